// Escapes the values in the query of a URL.

import CCurl

extension String {
    /// The text with all bytes escaped, except the unreserved characters of RFC 3986.
    public var percentEncoded: String {
        guard let escaped = curl_easy_escape(nil, self, Int32(clamping: utf8.count)) else {
            fatalError("curl has no memory to escape \(utf8.count) bytes")
        }
        defer { curl_free(escaped) }
        return String(cString: escaped)
    }
}
