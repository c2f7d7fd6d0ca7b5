// What the shim of a router reports about the floating address. Protocols/shim.md has the rules.

/// Who has the floating address, as the node of one router sees it.
public enum AddressState: Codable, Hashable, Sendable {
    case held
    /// The node of another router holds it.
    case standby
    /// Nobody is known to have it.
    case vacant
    /// A host without a router of this cluster answers for it.
    case foreign(mac: String)
    /// This node cannot hold it. The text is the error of the system.
    case failed(error: String)
    /// This node holds it, but cannot redirect it to a second router. So it moves when the router is replaced.
    case heldWithoutRedirect(error: String)

    public var isHeld: Bool {
        if case .heldWithoutRedirect = self { true } else { self == .held }
    }
}
