// TLS 1.3 with a certificate on both sides. It converts bytes in memory and uses no socket. The handshake proves only
// that the peer has the private key of its certificate. The transport then checks that the key belongs to the node.
//
// Agents of the version before node keys use the secret as a pre-shared key (RFC 8446 §4.2.11). The listener accepts
// that too, so that a running cluster can be upgraded one node after the other.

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
            SSL_CTX_set_session_id_context(raw, [0], 1) == 1,
            SSL_CTX_use_PrivateKey(raw, configuration.identity.raw) == 1
        else { throw PlainError(openSSL: "configure TLS 1.3") }
        copenssl_disable_session_cache(raw)
        copenssl_release_idle_buffers(raw)
        SSL_CTX_set_verify(raw, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nil)
        // Keys are checked against the roster, not a CA. Dates are ignored, so a wrong clock cannot split a cluster.
        SSL_CTX_set_cert_verify_callback(raw, { _, _ in 1 }, nil)
        SSL_CTX_set_psk_find_session_callback(raw) { ssl, identity, length, session in
            let wanted = Array(UnsafeBufferPointer(start: identity, count: length))
            let key = TLSSession.of(ssl)?.key(named: wanted)
            session?.pointee = key.flatMap { pskSession(ssl, key: $0) }
            return 1
        }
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

/// The session object through which OpenSSL receives a pre-shared key. The caller owns it.
func pskSession(_ ssl: OpaquePointer?, key: ClusterKey) -> OpaquePointer? {
    let suite: [UInt8] = [0x13, 0x02]  // TLS_AES_256_GCM_SHA384
    guard let cipher = SSL_CIPHER_find(ssl, suite), let session = SSL_SESSION_new() else {
        return nil
    }
    guard SSL_SESSION_set1_master_key(session, key.bytes, key.bytes.count) == 1,
        SSL_SESSION_set_cipher(session, cipher) == 1,
        SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION) == 1
    else {
        SSL_SESSION_free(session)
        return nil
    }
    return session
}

/// One end of a TLS connection.
final class TLSSession {
    enum Side {
        case client, server
    }

    private(set) var isOpen = false
    /// The name and the key in the peer's certificate. Nil if the peer has used the secret as a pre-shared key.
    private(set) var peer: KeyedNode?
    /// The peer has sent a close_notify alert, so it ended the session on purpose. A dead process cannot send one.
    private(set) var peerSaidGoodbye = false

    private let side: Side
    fileprivate let context: TLSContext
    private let ssl: OpaquePointer
    private let incoming: OpaquePointer
    private let outgoing: OpaquePointer

    /// - Throws: an error if OpenSSL has no memory.
    init(_ context: TLSContext, _ side: Side, at now: WallTime) throws(PlainError) {
        try context.renewCertificate(at: now)
        guard let ssl = SSL_new(context.raw), let incoming = BIO_new(BIO_s_mem()),
            let outgoing = BIO_new(BIO_s_mem())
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
        SSL_set_ex_data(ssl, 0, Unmanaged.passUnretained(self).toOpaque())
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
        if SSL_session_reused(ssl) != 1 {
            peer = KeyedNode(certificate: SSL_get0_peer_certificate(ssl))
            guard peer != nil else {
                throw PlainError("TLS handshake: the peer has no Ed25519 key")
            }
        }
        isOpen = true
    }

    /// The proof that this side, or its peer, knows a secret. It is valid only in this session and in this direction.
    func proof(of secret: [UInt8], byPeer: Bool) -> [UInt8] {
        let label = "EXPORTER-glm-agent-" + ((side == .client) != byPeer ? "client" : "server")
        let cluster = Array(context.configuration.cluster.utf8)
        var exported = [UInt8](repeating: 0, count: 32)
        var proof = [UInt8](repeating: 0, count: 32)
        let isMade =
            SSL_export_keying_material(
                ssl, &exported, 32, label, label.utf8.count, cluster, cluster.count, 1) == 1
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

    fileprivate func key(named identity: [UInt8]) -> ClusterKey? {
        let key = context.configuration.key
        return identity == key.identity(cluster: context.configuration.cluster) ? key : nil
    }

    fileprivate static func of(_ ssl: OpaquePointer?) -> TLSSession? {
        SSL_get_ex_data(ssl, 0).map {
            Unmanaged<TLSSession>.fromOpaque($0).takeUnretainedValue()
        }
    }
}
