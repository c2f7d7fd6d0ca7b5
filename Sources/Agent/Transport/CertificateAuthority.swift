// Signs the certificates of one service. Clients trust the authority, so a new certificate changes nothing for them.

public import Base
import COpenSSL

public struct CertificateAuthority {
    private static let days: Int32 = 20 * 365
    /// Apple's systems refuse a certificate that lasts more than 825 days.
    private static let daysOfService: Int32 = 2 * 365

    /// Its certificate in PEM.
    public let certificate: String
    private let key: String

    /// The content of its file.
    public var pem: String { key + certificate }

    public init(for cluster: String, at now: WallTime) throws(PlainError) {
        key = try Self.newKey()
        certificate = try sign(
            key, named: "glm-agent \(cluster.prefix(50))", by: nil, days: Self.days, at: now,
            [NID_basic_constraints: "critical,CA:TRUE,pathlen:0", NID_key_usage: "critical,keyCertSign"])
    }

    public init(pem: [UInt8], from path: String) throws(PlainError) {
        let raw: OpaquePointer = try readKey(pem, from: path)
        let chain: [OpaquePointer] = readCertificates(pem)
        defer {
            chain.forEach(X509_free)
            EVP_PKEY_free(raw)
        }
        guard let own: OpaquePointer = chain.first, X509_check_private_key(own, raw) == 1 else {
            throw PlainError("\(path) lacks the certificate of its key; restore it from a backup")
        }
        key = writePEM { PEM_write_bio_PrivateKey($0, raw, nil, nil, 0, nil, nil) }
        certificate = writePEM { PEM_write_bio_X509($0, own) }
    }

    /// A private key in PEM. Not all clients take Ed25519.
    public static func newKey() throws(PlainError) -> String {
        guard let raw: OpaquePointer = copenssl_new_p256() else { throw PlainError(openSSL: "make a key") }
        defer { EVP_PKEY_free(raw) }
        return writePEM { PEM_write_bio_PrivateKey($0, raw, nil, nil, 0, nil, nil) }
    }

    /// A certificate for this key, followed by that of the authority.
    public func issue(for key: String, addresses: [String], hostNames: [String], at now: WallTime) throws(PlainError)
        -> String
    {
        let names: [String] = addresses.map { "IP:\($0)" } + hostNames.map { "DNS:\($0)" }
        let leaf: String = try sign(
            key, named: "glm-agent service", by: self, days: Self.daysOfService, at: now,
            [
                NID_basic_constraints: "critical,CA:FALSE", NID_key_usage: "critical,digitalSignature",
                NID_ext_key_usage: "serverAuth", NID_subject_alt_name: names.joined(separator: ","),
            ])
        return leaf + certificate
    }
}

/// Without an `issuer`, the certificate signs itself. It is valid from a day ago, for clocks that are behind.
private func sign(
    _ key: String, named name: String, by issuer: CertificateAuthority?, days: Int32, at now: WallTime,
    _ extensions: KeyValuePairs<Int32, String>
) throws(PlainError) -> String {
    let own: OpaquePointer = try readKey(Array(key.utf8), from: "the key")
    defer { EVP_PKEY_free(own) }
    let signer: OpaquePointer = try readKey(Array((issuer?.pem ?? key).utf8), from: "the authority")
    let (made, chain): (OpaquePointer?, [OpaquePointer]) = (
        X509_new(), readCertificates(Array((issuer?.pem ?? "").utf8))
    )
    defer {
        EVP_PKEY_free(signer)
        X509_free(made)
        chain.forEach(X509_free)
    }
    var time: time_t = time_t(now.millisecondsSinceEpoch / 1000)
    var context: X509V3_CTX = X509V3_CTX()
    X509V3_set_ctx(&context, chain.first ?? made, made, nil, nil, 0)
    func add(_ number: Int32, _ value: String) -> Bool {
        let entry: OpaquePointer? = X509V3_EXT_conf_nid(nil, &context, number, value)
        defer { X509_EXTENSION_free(entry) }
        return entry != nil && X509_add_ext(made, entry, -1) == 1
    }
    guard made != nil, X509_set_version(made, Int(X509_VERSION_3)) == 1,
        ASN1_INTEGER_set_uint64(X509_get_serialNumber(made), UInt64.random(in: 1 ... .max)) == 1,
        X509_NAME_add_entry_by_NID(X509_get_subject_name(made), NID_commonName, MBSTRING_UTF8, name, -1, -1, 0) == 1,
        X509_set_issuer_name(made, X509_get_subject_name(chain.first ?? made)) == 1,
        X509_time_adj_ex(X509_getm_notBefore(made), -1, 0, &time) != nil,
        X509_time_adj_ex(X509_getm_notAfter(made), days, 0, &time) != nil, X509_set_pubkey(made, own) == 1,
        add(NID_subject_key_identifier, "hash"), add(NID_authority_key_identifier, "keyid:always"),
        extensions.allSatisfy({ add($0.key, $0.value) }), X509_sign(made, signer, EVP_sha256()) > 0
    else { throw PlainError(openSSL: "make a certificate") }
    return writePEM { PEM_write_bio_X509($0, made) }
}
