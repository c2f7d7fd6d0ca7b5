// The file of the setting `api_key_file`. Only its path is in the deployment, so each node reads the key itself.

public import Base
public import Profiles

/// The one rule for a key, on the operator's machine and on the nodes.
public enum APIKey {
    public static func remedy(_ path: String) -> String {
        "create it with: (umask 077; openssl rand -hex 32 > \(path))"
    }

    /// 256 bits. The default generator uses getrandom(2).
    public static func random() -> String { hexadecimal((0..<32).map { _ in UInt8.random(in: .min ... .max) }) }

    /// The key in the content of a file, without the line break after it.
    /// - Throws: why no router can use it, with the remedy. The message never has the content.
    public static func read(_ bytes: [UInt8], from path: String) throws(PlainError) -> String {
        // Clients that read the same file would send the mark as a part of the key.
        guard !bytes.starts(with: "\u{FEFF}".utf8) else {
            throw PlainError("\(path) begins with a byte order mark; save it without one")
        }
        // A log cannot be cleared of a shorter key, and a router would take a hyphen for the beginning of a flag.
        let words = bytes.split { " \t\r\n".utf8.contains($0) }
        guard words.count == 1, let key = words.first, (8...1024).contains(key.count), key.first != UInt8(ascii: "-"),
            key.allSatisfy({ (0x21...0x7E).contains($0) })
        else {
            throw PlainError(
                "\(path) must have one word of at least 8 ASCII characters that does not begin with a hyphen; "
                    + remedy(path))
        }
        return String(decoding: key, as: UTF8.self)
    }
}

/// - Throws: why the file cannot be used, with the remedy.
func readAPIKey(_ path: String) throws(PlainError) -> String {
    let file: ConfigurationFile
    do throws(FileReadError) {
        file = try readConfigurationFile(path)
    } catch {
        let remedy = error.adviceToReader ?? "copy it from another node, or \(APIKey.remedy(path))"
        throw PlainError("\(error); \(remedy)")
    }
    guard file.mode & 0o077 == 0 else {
        let mode = String(file.mode, radix: 8)
        throw PlainError("other users can read \(path) (mode \(mode)); run: chmod 600 \(path)")
    }
    return try APIKey.read(file.bytes, from: path)
}

extension Profile {
    /// The key that a client on this host must send to the routers. Nil if they demand none.
    public func clientKey() throws(PlainError) -> String? {
        guard let routerKeyFile else { return routerKey }
        return try readAPIKey(routerKeyFile)
    }
}
