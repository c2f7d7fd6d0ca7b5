// TLS 1.3 with a certificate on both sides. It converts bytes in memory and uses no socket. The handshake proves only
// that the peer has the private key of its certificate. The transport then checks that the key belongs to the node.

import Base
import COpenSSL
import ClusterState

/// The common state of all sessions of an agent.
final class TLSContext {
    fileprivate let configuration: TransportConfiguration
    let raw: OpaquePointer
    private var issuedAt: WallTime?

    /// - Throws: an error if OpenSSL does not support TLS 1.3 with this cipher.
    init(_ configuration: TransportConfiguration) throws(PlainError) {
        guard let raw = SSL_CTX_new(TLS_method()) else {
            throw PlainError(openSSL: "create a TLS context")
        }
        self.raw = raw
        self.configuration = configuration
        guard copenssl_require_tls13(raw) == 1,
            SSL_CTX_set_ciphersuites(raw, "TLS_AES_256_GCM_SHA384") == 1,
            SSL_CTX_set_num_tickets(raw, 0) == 1,
            SSL_CTX_use_PrivateKey(raw, configuration.identity.raw) == 1
        else { throw PlainError(openSSL: "configure TLS 1.3") }
        copenssl_disable_session_cache(raw)
        copenssl_release_idle_buffers(raw)
        SSL_CTX_set_verify(raw, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nil)
        // Keys are checked against the roster, not a CA. Dates are ignored, so a wrong clock cannot split a cluster.
        SSL_CTX_set_cert_verify_callback(raw, { _, _ in 1 }, nil)
    }

    deinit {
        SSL_CTX_free(raw)
    }

    /// Issues a new certificate if the present one is a day old, or if the clock was set back.
    fileprivate func renewCertificate(at now: WallTime) throws(PlainError) {
        if let issuedAt, issuedAt <= now, now - issuedAt < .seconds(86_400) { return }
        let certificate = try configuration.identity.certificate(for: configuration.node, at: now)
        defer { X509_free(certificate) }
        guard SSL_CTX_use_certificate(raw, certificate) == 1 else {
            throw PlainError(openSSL: "use the certificate")
        }
        issuedAt = now
    }
}

/// One end of a TLS connection.
final class TLSSession {
    enum Side {
        case client, server
    }

    var isOpen: Bool { peer != nil }
    /// The name and the key in the peer's certificate. Nil until the session is open.
    private(set) var peer: KeyedNode?
    /// The peer has sent a close_notify alert, so it ended the session on purpose. A dead process cannot send one.
    private(set) var peerSaidGoodbye = false

    private let side: Side
    private let context: TLSContext
    private let ssl: OpaquePointer
    private let incoming: OpaquePointer
    private let outgoing: OpaquePointer

    /// - Throws: an error if OpenSSL has no memory.
    init(_ context: TLSContext, _ side: Side, at now: WallTime) throws(PlainError) {
        try context.renewCertificate(at: now)
        guard let ssl = SSL_new(context.raw), let incoming = BIO_new(BIO_s_mem()), let outgoing = BIO_new(BIO_s_mem())
        else { throw PlainError(openSSL: "create a TLS session") }
        self.context = context
        self.side = side
        self.ssl = ssl
        self.incoming = incoming
        self.outgoing = outgoing
        SSL_set_bio(ssl, incoming, outgoing)  // takes both over
        switch side {
        case .client: SSL_set_connect_state(ssl)
        case .server: SSL_set_accept_state(ssl)
        }
    }

    deinit {
        SSL_free(ssl)
    }

    /// Continues the handshake. On the client, the first call produces the first message.
    /// - Throws: an error if the peer has no Ed25519 certificate or does not support TLS 1.3.
    func handshake() throws(PlainError) {
        guard !isOpen else { return }
        ERR_clear_error()
        let result = SSL_do_handshake(ssl)
        guard result == 1 else {
            guard SSL_get_error(ssl, result) == SSL_ERROR_WANT_READ else {
                throw PlainError(openSSL: "TLS handshake")
            }
            return
        }
        peer = KeyedNode(certificate: SSL_get0_peer_certificate(ssl))
        guard peer != nil else { throw PlainError("TLS handshake: the peer has no Ed25519 key") }
    }

    /// The proof that this side, or its peer, knows a secret. It is valid only in this session and in this direction.
    func proof(of secret: [UInt8], byPeer: Bool) -> [UInt8] {
        let label = "EXPORTER-glm-agent-" + ((side == .client) != byPeer ? "client" : "server")
        let cluster = Array(context.configuration.cluster.utf8)
        var exported = [UInt8](repeating: 0, count: 32)
        var proof = [UInt8](repeating: 0, count: 32)
        let isMade =
            SSL_export_keying_material(ssl, &exported, 32, label, label.utf8.count, cluster, cluster.count, 1) == 1
            && HMAC(EVP_sha256(), secret, Int32(secret.count), exported, 32, &proof, nil) != nil
        invariant(isMade, "OpenSSL makes no proof for an open session")
        return proof
    }

    /// Decrypts bytes from the peer.
    /// - Returns: the plaintext that is complete; may be empty.
    /// - Throws: an error if the handshake fails or the bytes were changed.
    func open(_ ciphertext: [UInt8]) throws(PlainError) -> [UInt8] {
        guard BIO_write(incoming, ciphertext, Int32(ciphertext.count)) == ciphertext.count else {
            throw PlainError(openSSL: "buffer ciphertext")
        }
        try handshake()
        guard isOpen else { return [] }
        var plaintext: [UInt8] = []
        // Most messages are short, and the plaintext is shorter than the ciphertext.
        var chunk = [UInt8](repeating: 0, count: min(max(ciphertext.count, 1), 16 * 1024))
        while true {
            ERR_clear_error()
            let count = SSL_read(ssl, &chunk, Int32(chunk.count))
            if count > 0 {
                plaintext += chunk[..<Int(count)]
                continue
            }
            switch SSL_get_error(ssl, count) {
            case SSL_ERROR_WANT_READ: return plaintext
            case SSL_ERROR_ZERO_RETURN:
                peerSaidGoodbye = true
                return plaintext
            default: throw PlainError(openSSL: "TLS record")
            }
        }
    }

    /// Encrypts the plaintext. The result is available in ``takeOutput()``.
    /// - Throws: an error if the session has ended.
    func seal(_ plaintext: [UInt8]) throws(PlainError) {
        invariant(isOpen, "plaintext before the handshake was done")
        ERR_clear_error()
        guard SSL_write(ssl, plaintext, Int32(plaintext.count)) == plaintext.count else {
            throw PlainError(openSSL: "TLS write")
        }
    }

    /// Sends a close_notify alert: nothing follows, and the end is intended.
    func sayGoodbye() {
        if isOpen { SSL_shutdown(ssl) }
    }

    /// The ciphertext to send to the peer.
    func takeOutput() -> [UInt8] { takeBytes(from: outgoing) }
}
