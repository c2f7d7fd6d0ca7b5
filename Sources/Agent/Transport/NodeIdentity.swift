// The private key of a node, and the certificate that binds the key to the node's name. The node signs the certificate
// itself. There is no certificate authority, so no node can make an identity for another one.

public import Base
import CBOR
import COpenSSL
public import ClusterState

/// The Ed25519 key of this node.
public final class NodeIdentity {
    /// The public key.
    public let key: NodeKey
    /// The private key in PKCS #8, as the text of a PEM file.
    public let pem: [UInt8]
    let raw: OpaquePointer

    /// Reads a key. Makes a new one if `pem` is nil.
    /// - Throws: an error if the text is not an Ed25519 key.
    public init(pem: [UInt8]? = nil) throws(PlainError) {
        let buffer = BIO_new(BIO_s_mem())
        defer { BIO_free(buffer) }
        let raw: OpaquePointer?
        if let pem {
            BIO_write(buffer, pem, Int32(clamping: pem.count))
            // Without this function, OpenSSL would ask the terminal for a password.
            raw = PEM_read_bio_PrivateKey(buffer, nil, { _, _, _, _ in 0 }, nil)
        } else {
            raw = copenssl_new_ed25519()
            PEM_write_bio_PrivateKey(buffer, raw, nil, nil, 0, nil, nil)
        }
        guard let raw, let key = NodeKey(raw) else {
            EVP_PKEY_free(raw)
            throw PlainError(openSSL: "not an Ed25519 key")
        }
        self.raw = raw
        self.key = key
        self.pem = pem ?? buffer.map(takeBytes) ?? []
    }

    deinit {
        EVP_PKEY_free(raw)
    }

    /// A new certificate, valid from a day before `now` for 30 days. The caller must free it.
    func certificate(for node: NodeID, at now: WallTime) throws(PlainError) -> OpaquePointer {
        var time = time_t(now.millisecondsSinceEpoch / 1000)
        guard let certificate = X509_new() else { throw PlainError(openSSL: "make a certificate") }
        let name = X509_get_subject_name(certificate)
        guard X509_set_version(certificate, Int(X509_VERSION_3)) == 1,
            ASN1_INTEGER_set(X509_get_serialNumber(certificate), time) == 1,
            X509_NAME_add_entry_by_NID(name, NID_commonName, MBSTRING_UTF8, node.name, -1, -1, 0) == 1,
            X509_set_issuer_name(certificate, name) == 1,
            X509_time_adj_ex(X509_getm_notBefore(certificate), -1, 0, &time) != nil,
            X509_time_adj_ex(X509_getm_notAfter(certificate), 30, 0, &time) != nil,
            X509_set_pubkey(certificate, raw) == 1, X509_sign(certificate, raw, nil) > 0
        else {
            X509_free(certificate)
            throw PlainError(openSSL: "make the certificate of \(node)")
        }
        return certificate
    }
}

extension NodeKey {
    /// The public part of an OpenSSL key. Nil unless it is an Ed25519 key.
    fileprivate init?(_ raw: OpaquePointer?) {
        var bytes = [UInt8](repeating: 0, count: 32)
        var count = bytes.count
        guard raw != nil, EVP_PKEY_get_id(raw) == NID_ED25519, EVP_PKEY_get_raw_public_key(raw, &bytes, &count) == 1
        else { return nil }
        self.init(hexadecimal(bytes))
    }
}

extension KeyedNode {
    /// The name and the key in a certificate.
    init?(certificate: OpaquePointer?) {
        var name = [CChar](repeating: 0, count: 256)
        guard let certificate, let key = NodeKey(X509_get0_pubkey(certificate)) else { return nil }
        let count = X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName, &name, 256)
        let bytes = name.prefix(max(0, Int(count))).map { UInt8(bitPattern: $0) }
        self.init(NodeID(String(decoding: bytes, as: UTF8.self)), key: key)
    }
}

/// Empties a memory buffer of OpenSSL.
func takeBytes(from buffer: OpaquePointer) -> [UInt8] {
    let pending = BIO_ctrl_pending(buffer)
    guard pending > 0 else { return [] }
    return [UInt8](unsafeUninitializedCapacity: pending) { bytes, count in
        count = max(0, Int(BIO_read(buffer, bytes.baseAddress, Int32(pending))))
    }
}
