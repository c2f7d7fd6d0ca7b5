// The file of the setting `api_key_file`. Only its path is in the deployment, so each node reads the key itself.

public import Base
public import Profiles

/// The key in a file, without the line break after it.
/// - Throws: why the file cannot be used, with the remedy. The message never has the content.
func readAPIKey(_ path: String) throws(PlainError) -> String {
    let create = "(umask 077; openssl rand -hex 32 > \(path))"
    let file: ConfigurationFile
    do throws(FileReadError) {
        file = try readConfigurationFile(path)
    } catch {
        let remedy = error.adviceToReader ?? "copy it from another node, or create it once: \(create)"
        throw PlainError("\(error); \(remedy)")
    }
    guard file.mode & 0o077 == 0 else {
        let mode = String(file.mode, radix: 8)
        throw PlainError("other users can read \(path) (mode \(mode)); run: chmod 600 \(path)")
    }
    // A log cannot be cleared of a shorter key, and a router would take a hyphen for the beginning of a flag.
    let words = String(decoding: file.bytes, as: UTF8.self).split(whereSeparator: \.isWhitespace)
    guard words.count == 1, let key = words.first, (8...1024).contains(key.count), key.first != "-",
        key.utf8.allSatisfy({ (0x21...0x7E).contains($0) })
    else {
        throw PlainError(
            "\(path) must have one word of at least 8 ASCII characters that does not begin with a hyphen; "
                + "create it with: \(create)")
    }
    return String(key)
}

extension Profile {
    /// The key that a client on this host must send to the routers. Nil if they demand none.
    public func clientKey() throws(PlainError) -> String? {
        guard let routerKeyFile else { return routerKey }
        return try readAPIKey(routerKeyFile)
    }
}
