// The certificate that the routers show to clients.

public import Base
import COpenSSL
import Glibc

/// What a PEM file says whose first certificate is that of the service.
public struct ServiceCertificate: Hashable, Sendable {
    public let beginsAt: WallTime
    public let expiresAt: WallTime
    public private(set) var hostNames: [String] = []
    public private(set) var addresses: [String] = []
    /// The last certificate in PEM, if it has signed itself. Without one, clients must already trust the issuer.
    public let authority: String?
    private let pem: [UInt8]

    public init(pem: [UInt8], from path: String) throws(PlainError) {
        let chain: [OpaquePointer] = readCertificates(pem)
        defer { chain.forEach(X509_free) }
        guard let leaf: OpaquePointer = chain.first, let last: OpaquePointer = chain.last else {
            throw PlainError("\(path) has no certificate in PEM. If it has one in DER, run: openssl x509 -in \(path)")
        }
        // The signature is for clients to check. The command line starts OpenSSL without its digests.
        let root: OpaquePointer? = X509_self_signed(last, 0) == 1 ? last : nil
        self.pem = pem
        authority = root.map { root in writePEM { PEM_write_bio_X509($0, root) } }
        beginsAt = WallTime(X509_get0_notBefore(leaf))
        expiresAt = min(WallTime(X509_get0_notAfter(leaf)), WallTime(X509_get0_notAfter(root ?? leaf)))
        readNames(of: leaf)
        guard !(hostNames + addresses).isEmpty else {
            throw PlainError("the first certificate of \(path) names no host; put that of the service first")
        }
    }

    /// 30 days before the end, or later if the certificate lasts less than 90 days.
    public var renewalTime: WallTime { expiresAt + (.zero - min(.seconds(30 * 86400), (expiresAt - beginsAt) / 3)) }

    /// The host that a client must write to reach this address. Nil if no name of the certificate can be meant.
    public func host(for address: String) -> String? {
        addresses.contains(address) ? address : hostNames.first { !$0.hasPrefix("*") }
    }

    /// Whether a client accepts it for this address or host name.
    public func covers(_ host: String) -> Bool {
        let forms: [String] = [host.lowercased(), "*" + host.lowercased().drop { $0 != "." }]
        return addresses.contains(host) || hostNames.contains { forms.contains($0.lowercased()) }
    }

    /// - Throws: why no router can use this key with the certificate.
    public func check(key: [UInt8], from path: String) throws(PlainError) {
        let raw: OpaquePointer = try readKey(key, from: path)
        let chain: [OpaquePointer] = readCertificates(pem)
        defer {
            chain.forEach(X509_free)
            EVP_PKEY_free(raw)
            ERR_clear_error()
        }
        guard X509_check_private_key(chain.first, raw) == 1 else {
            throw PlainError("\(path) is not the key of the first certificate; use the two files that belong together")
        }
    }

    private mutating func readNames(of leaf: OpaquePointer) {
        var index: Int32 = 0
        let names: OpaquePointer? = OpaquePointer(X509_get_ext_d2i(leaf, NID_subject_alt_name, nil, nil))
        defer { GENERAL_NAMES_free(names) }
        while let name = OPENSSL_sk_value(names, index)?.assumingMemoryBound(to: GENERAL_NAME.self) {
            index += 1
            var kind: Int32 = 0
            let value = GENERAL_NAME_get0_value(name, &kind)?.assumingMemoryBound(to: ASN1_STRING.self)
            guard [GEN_DNS, GEN_IPADD].contains(kind) else { continue }
            let bytes: [UInt8] = Array(
                UnsafeBufferPointer(start: ASN1_STRING_get0_data(value), count: Int(ASN1_STRING_length(value))))
            if kind == GEN_DNS {
                let text: String = String(decoding: bytes, as: UTF8.self)
                if Self.isHostName(text) { hostNames.append(text) }
            } else if [4, 16].contains(bytes.count) {
                var text: [CChar] = Array(repeating: 0, count: Int(INET6_ADDRSTRLEN))
                let address = inet_ntop(bytes.count == 4 ? AF_INET : AF_INET6, bytes, &text, socklen_t(text.count))
                if address != nil {
                    addresses.append(String(decoding: text.prefix { $0 != 0 }.map(UInt8.init), as: UTF8.self))
                }
            }
        }
    }

    /// Whether a name can stand in a certificate and in a URL.
    public static func isHostName(_ text: String) -> Bool {
        text.utf8.count <= 253 && text.wholeMatch(of: #/(\*\.)?[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*/#) != nil
    }
}

/// The caller must free the results.
func readCertificates(_ pem: [UInt8]) -> [OpaquePointer] {
    let buffer: OpaquePointer? = BIO_new(BIO_s_mem())
    defer {
        BIO_free(buffer)
        ERR_clear_error()
    }
    BIO_write(buffer, pem, Int32(clamping: pem.count))
    return Array(AnyIterator { PEM_read_bio_X509(buffer, nil, { _, _, _, _ in 0 }, nil) })
}

/// The caller must free the result.
func readKey(_ pem: [UInt8], from path: String) throws(PlainError) -> OpaquePointer {
    let buffer: OpaquePointer? = BIO_new(BIO_s_mem())
    defer {
        BIO_free(buffer)
        ERR_clear_error()
    }
    BIO_write(buffer, pem, Int32(clamping: pem.count))
    // Without this function, OpenSSL would ask the terminal for a password.
    guard let key: OpaquePointer = PEM_read_bio_PrivateKey(buffer, nil, { _, _, _, _ in 0 }, nil) else {
        throw PlainError(
            "\(path) has no private key in PEM without a password; convert it with: openssl pkey -in \(path)")
    }
    return key
}

func writePEM(_ write: (OpaquePointer?) -> Int32) -> String {
    let buffer: OpaquePointer? = BIO_new(BIO_s_mem())
    defer { BIO_free(buffer) }
    invariant(write(buffer) == 1, "no memory for a text in PEM")
    return String(decoding: buffer.map(takeBytes) ?? [], as: UTF8.self)
}

extension WallTime {
    fileprivate init(_ time: UnsafePointer<ASN1_TIME>?) {
        var parts: tm = tm()
        ASN1_TIME_to_tm(time, &parts)
        self.init(millisecondsSinceEpoch: Int64(timegm(&parts)) * 1000)
    }
}
