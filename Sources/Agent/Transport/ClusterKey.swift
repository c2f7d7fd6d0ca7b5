// The content of a node's secret file: the secret of the cluster, or a join token. It lets a node join. After that, the
// node's own key identifies it.

public import Base
import COpenSSL

extension PlainError {

    /// Uses the oldest error that OpenSSL has recorded in this thread.
    init(openSSL what: String) {
        let code = ERR_get_error()
        let reason = ERR_reason_error_string(code).map { String(cString: $0) }
        ERR_clear_error()
        self.init("\(what): \(reason ?? "no reason given")")
    }
}

/// The secret with which a node joins.
public struct ClusterKey: Hashable, Sendable, CustomStringConvertible {
    /// A shorter key could be guessed from one recorded handshake.
    public static let lengthBytes = 32...256

    let bytes: [UInt8]

    /// - Parameter bytes: the secret. Use ``lengthBytes`` random bytes, not a phrase.
    /// - Throws: an error if the length is wrong.
    public init(_ bytes: [UInt8]) throws(PlainError) {
        guard Self.lengthBytes.contains(bytes.count) else {
            throw PlainError(
                "the cluster key has \(bytes.count) bytes, but needs \(Self.lengthBytes.lowerBound)"
                    + " to \(Self.lengthBytes.upperBound); make one with: openssl rand -hex 32")
        }
        self.bytes = bytes
    }

    /// Never contains the secret.
    public var description: String { "a cluster key" }
}
