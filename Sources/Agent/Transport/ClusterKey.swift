// The content of a node's secret file: the secret of the cluster, or a join token. It lets a node join. After that, the
// node's own key identifies it.

public import Base
import CBOR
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
    /// Identifies the key without revealing it. It is the first 16
    /// hexadecimal digits of the SHA-256 of a label and the key.
    public let fingerprint: String

    /// - Parameter bytes: the secret. Use ``lengthBytes`` random bytes, not a phrase.
    /// - Throws: an error if the length is wrong.
    public init(_ bytes: [UInt8]) throws(PlainError) {
        guard Self.lengthBytes.contains(bytes.count) else {
            throw PlainError(
                "the cluster key has \(bytes.count) bytes, but needs \(Self.lengthBytes.lowerBound)"
                    + " to \(Self.lengthBytes.upperBound); make one with: openssl rand -hex 32")
        }
        self.bytes = bytes
        let labelled = Array("glm-agent key fingerprint".utf8) + bytes
        var digest = [UInt8](repeating: 0, count: Int(SHA256_DIGEST_LENGTH))
        SHA256(labelled, labelled.count, &digest)
        fingerprint = hexadecimal(Array(digest.prefix(8)))
    }

    /// The fingerprint, never the secret.
    public var description: String { "cluster key \(fingerprint)" }

    /// The name of the key in the first message of an agent without a certificate.
    func identity(cluster: String) -> [UInt8] {
        Array("glm-agent/\(cluster)/\(fingerprint)".utf8)
    }
}
