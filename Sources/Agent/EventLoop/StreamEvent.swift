// The events of a stream and the ways in which it can end. Failure detection uses the difference: a reset or a refused
// connection shows that the host is up.

public import Base

/// The address that a stream connects to or listens on.
public enum StreamAddress: Hashable, Sendable, CustomStringConvertible {
    case tcp(Endpoint)
    /// A Unix socket at that path.
    case unix(String)

    public var description: String {
        switch self {
        case .tcp(let endpoint): endpoint.description
        case .unix(let path): path
        }
    }
}

/// An event of a stream.
public enum StreamEvent: Sendable {
    /// An outgoing connection is open. Accepted connections and pipes are open from the start.
    case opened
    /// Bytes have arrived; never empty.
    case received([UInt8])
    /// The peer will send no more but may still read. This event comes only if half-closing is allowed. Otherwise the
    /// stream closes.
    case peerFinished
    /// The connection is closed. This is the last event. It does not come if this side called `close()`.
    case closed(StreamCloseReason)
}

/// Why a stream is closed.
public enum StreamCloseReason: Hashable, Sendable, CustomStringConvertible {
    /// The peer closed the stream normally.
    case endOfStream
    /// The peer's host reported that the connection does not exist or no longer exists.
    case reset
    /// The peer's host refused the connection, as no process listens on that port.
    case refused
    /// The peer did not answer in time.
    case timedOut
    /// There is no route to the host, or the host is down.
    case unreachable
    /// This side closed it.
    case local
    /// Any other error.
    case failed(UVError)

    init(_ error: UVError) {
        switch error.name {
        case "EOF": self = .endOfStream
        case "ECONNRESET", "EPIPE", "ECONNABORTED", "ENOTCONN": self = .reset
        case "ECONNREFUSED": self = .refused
        case "ETIMEDOUT": self = .timedOut
        case "EHOSTUNREACH", "ENETUNREACH", "EHOSTDOWN", "ENETDOWN": self = .unreachable
        default: self = .failed(error)
        }
    }

    public var description: String {
        switch self {
        case .endOfStream: "closed by the peer"
        case .reset: "reset by the peer"
        case .refused: "connection refused"
        case .timedOut: "timed out"
        case .unreachable: "host unreachable"
        case .local: "closed by this side"
        case .failed(let error): error.description
        }
    }
}
