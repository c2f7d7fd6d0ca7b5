// SHA-256 from OpenSSL. It identifies files by content. An operator can compare the result with `sha256sum`.

import Base
import COpenSSL

/// The hash of the text as 64 lower-case hexadecimal digits.
public func sha256(_ text: String) -> String { sha256(bytes: Array(text.utf8)) }

public func sha256(bytes: [UInt8]) -> String {
    var digest = [UInt8](repeating: 0, count: Int(SHA256_DIGEST_LENGTH))
    SHA256(bytes, bytes.count, &digest)
    return hexadecimal(digest)
}

/// HMAC-SHA256.
public func hmac(_ text: String, key: [UInt8]) -> [UInt8] {
    var digest = [UInt8](repeating: 0, count: Int(SHA256_DIGEST_LENGTH))
    HMAC(EVP_sha256(), key, Int32(key.count), text, text.utf8.count, &digest, nil)
    return digest
}

/// The SHA-256 of bytes that come in pieces. Only one thread at a time may use it.
public final class SHA256Stream {
    private let context: OpaquePointer? = EVP_MD_CTX_new()

    public init() {
        invariant(EVP_DigestInit_ex(context, EVP_sha256(), nil) == 1, "OpenSSL has no SHA-256")
    }

    deinit { EVP_MD_CTX_free(context) }

    public func add(_ bytes: UnsafeRawBufferPointer) { EVP_DigestUpdate(context, bytes.baseAddress, bytes.count) }

    public func finish() -> String {
        var digest: [UInt8] = Array(repeating: 0, count: Int(SHA256_DIGEST_LENGTH))
        EVP_DigestFinal_ex(context, &digest, nil)
        return hexadecimal(digest)
    }
}
