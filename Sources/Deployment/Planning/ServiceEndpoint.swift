// The setting `endpoint`: one address for clients, whatever the layout is and whichever nodes serve.

public import Base

/// How clients reach the routers.
public enum ServiceEndpoint: Hashable, Sendable {
    /// An IPv4 address that the node of one ready router holds.
    case floating(Endpoint)
    /// The routers listen on this port of their nodes, behind a load balancer of the operator.
    case balancer(port: UInt16)
}
