// Splits bytes into texts. A scan of /proc does this for every process, so it is in a module that is always optimized.

extension ArraySlice<UInt8> {
    /// The UTF-8 texts between the separators, without empty ones.
    public func fields(separatedBy separator: UInt8) -> [String] {
        split(separator: separator).map { String(decoding: $0, as: UTF8.self) }
    }
}
