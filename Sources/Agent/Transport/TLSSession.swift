// TLS 1.3 with an external pre-shared key (RFC 8446 §2.2, §4.2.11). It converts bytes in memory and uses no socket. The
// key exchange is always psk_dhe_ke, so a key that leaks later does not decrypt recorded traffic.
//
// If no key matches, OpenSSL could fall back to a handshake with certificates. Three measures prevent that: neither
// side has a certificate, the client requires verification, and a session that did not use the key is refused.

import Base
import COpenSSL

/// The common state of all sessions of a cluster.
final class TLSContext {
    fileprivate let key: ClusterKey
    /// The name of the key. The bytes stay at the same address so that OpenSSL can copy them.
    fileprivate let identity: UnsafeMutableBufferPointer<UInt8>
    fileprivate let raw: OpaquePointer

    /// - Throws: an error if OpenSSL does not support TLS 1.3 with this cipher.
    init(cluster: String, key: ClusterKey) throws(PlainError) {
        guard let raw = SSL_CTX_new(TLS_method()) else {
            throw PlainError(openSSL: "create a TLS context")
        }
        self.raw = raw
        self.key = key
        let name = key.identity(cluster: cluster)
        identity = .allocate(capacity: name.count)
        _ = identity.initialize(from: name)
        guard copenssl_require_tls13(raw) == 1,
            SSL_CTX_set_ciphersuites(raw, "TLS_AES_256_GCM_SHA384") == 1,
            SSL_CTX_set_num_tickets(raw, 0) == 1
        else { throw PlainError(openSSL: "configure TLS 1.3") }
        copenssl_disable_session_cache(raw)
        copenssl_release_idle_buffers(raw)
        SSL_CTX_set_psk_use_session_callback(raw) { ssl, _, identity, length, session in
            guard let offered = TLSSession.of(ssl)?.context else { return 0 }
            identity?.pointee = UnsafePointer(offered.identity.baseAddress)
            length?.pointee = offered.identity.count
            session?.pointee = pskSession(ssl, key: offered.key)
            return session?.pointee == nil ? 0 : 1
        }
        SSL_CTX_set_psk_find_session_callback(raw) { ssl, identity, length, session in
            let wanted = Array(UnsafeBufferPointer(start: identity, count: length))
            let key = TLSSession.of(ssl)?.acceptKey(named: wanted)
            // A missing key is not an error of the callback. The handshake fails afterwards.
            session?.pointee = key.flatMap { pskSession(ssl, key: $0) }
            return 1
        }
    }

    deinit {
        SSL_CTX_free(raw)
        identity.deallocate()
    }
}

/// The session object through which OpenSSL receives a pre-shared key. The caller owns it.
private func pskSession(_ ssl: OpaquePointer?, key: ClusterKey) -> OpaquePointer? {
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

    /// The handshake is complete, and both ends have proved that they know the key.
    private(set) var isOpen = false
    /// The peer has sent a close_notify alert, so it ended the session on purpose. A dead process cannot send one.
    private(set) var peerSaidGoodbye = false
    /// This side has offered or accepted the cluster key.
    private var usesKey = false
    /// The client has offered a key that this side does not have.
    private var wasOfferedUnknownKey = false

    fileprivate let context: TLSContext
    private let ssl: OpaquePointer
    private let incoming: OpaquePointer
    private let outgoing: OpaquePointer

    /// - Throws: an error if OpenSSL has no memory.
    init(_ context: TLSContext, _ side: Side) throws(PlainError) {
        guard let ssl = SSL_new(context.raw), let incoming = BIO_new(BIO_s_mem()),
            let outgoing = BIO_new(BIO_s_mem())
        else { throw PlainError(openSSL: "create a TLS session") }
        self.context = context
        self.ssl = ssl
        self.incoming = incoming
        self.outgoing = outgoing
        SSL_set_bio(ssl, incoming, outgoing)  // takes both over
        switch side {
        case .client:
            usesKey = true
            // Every certificate is rejected, as there is no certificate authority.
            SSL_set_verify(ssl, SSL_VERIFY_PEER, nil)
            SSL_set_connect_state(ssl)
        case .server:
            SSL_set_accept_state(ssl)
        }
        SSL_set_ex_data(ssl, 0, Unmanaged.passUnretained(self).toOpaque())
    }

    deinit {
        SSL_free(ssl)
    }

    /// Continues the handshake. On the client, the first call produces the first message.
    /// - Throws: an error if the peer does not know the key or does not support TLS 1.3.
    func handshake() throws(PlainError) {
        guard !isOpen else { return }
        ERR_clear_error()
        let result = SSL_do_handshake(ssl)
        guard result == 1 else {
            guard SSL_get_error(ssl, result) == SSL_ERROR_WANT_READ else {
                guard !wasOfferedUnknownKey else {
                    // OpenSSL's message describes the later failure without a key, not its cause.
                    ERR_clear_error()
                    throw PlainError(
                        "the other agent has another secret, or belongs to another cluster")
                }
                throw PlainError(openSSL: "TLS handshake")
            }
            return
        }
        guard SSL_session_reused(ssl) == 1, usesKey else {
            throw PlainError("TLS handshake: the peer has not proved that it knows the cluster key")
        }
        isOpen = true
    }

    /// Decrypts bytes from the peer.
    /// - Returns: the plaintext that is complete; may be empty.
    /// - Throws: an error if the peer does not know the key or the bytes were changed.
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
    func takeOutput() -> [UInt8] {
        let pending = BIO_ctrl_pending(outgoing)
        guard pending > 0 else { return [] }
        return [UInt8](unsafeUninitializedCapacity: pending) { buffer, count in
            count = max(0, Int(BIO_read(outgoing, buffer.baseAddress, Int32(pending))))
        }
    }

    fileprivate func acceptKey(named identity: [UInt8]) -> ClusterKey? {
        usesKey = identity.elementsEqual(context.identity)
        wasOfferedUnknownKey = !usesKey
        return usesKey ? context.key : nil
    }

    fileprivate static func of(_ ssl: OpaquePointer?) -> TLSSession? {
        SSL_get_ex_data(ssl, 0).map {
            Unmanaged<TLSSession>.fromOpaque($0).takeUnretainedValue()
        }
    }
}
