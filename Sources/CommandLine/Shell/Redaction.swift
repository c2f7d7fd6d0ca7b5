// Replaces addresses and secrets in a text that leaves the cluster. The same address always gets the same number, so a
// reader can still tell the nodes apart.

import Base
import YAML

/// `hosts` are the addresses of the nodes, which may be host names, with or without a port. `versions` are kept,
/// although a part of them may look like an address.
public func redacted(_ text: String, hosts: [String], versions: [String] = []) -> String {
    let names = Set(hosts.map { $0.prefix { $0 != ":" } })
    var numbers: [Substring: Int] = [:]
    func replacement(_ address: Substring) -> String {
        // These are the same on every host, and are often the cause of a failure.
        if ["127.0.0.1", "127.0.1.1", "0.0.0.0"].contains(address) { return String(address) }
        let number = numbers[address] ?? numbers.count + 1
        numbers[address] = number
        return "<address-\(number)>"
    }
    let address =
        #/
        \d{1,3} (?: \. \d{1,3} ){3}                                        # IPv4
        | \b (?:
            [0-9a-f]{1,4} (?: : [0-9a-f]{1,4} )* :: [0-9a-f] [0-9a-f:]*    # short IPv6
          | [0-9a-f]{1,4} (?: : [0-9a-f]{1,4} ){5,7}                       # IPv6 and MAC
        ) \b
        /#
    return withoutSecrets(text).replacing(address.ignoresCase().wordBoundaryKind(.simple)) { match -> String in
        let isVersion = versions.contains { $0.contains(match.output) }
        return isVersion && !names.contains(match.output) ? String(match.output) : replacement(match.output)
    }
    .replacing(#/(://(?:<secret>@)?)([\w.\-]+)/#) { "\($0.1)\(replacement($0.2))" }
    .replacing(#/[\w\-]+(?:\.[\w\-]+)*/#) {
        names.contains($0.output) ? replacement($0.output) : String($0.output)
    }
}

/// Replaces the values of keys, tokens and passwords. The lines keep their numbers.
public func withoutSecrets(_ text: String) -> String {
    let named =
        #/
        (
            (?: api_?key | [_\-]key(?:s|_b)? | -?token | _(?:pass|pwd|ak|sk)
              | secret | passw(?:or)?d | credentials? | authorization )
            ["'\\]* \h* [=:] \h* (?: bearer\h | basic\h )?
          | -- [\w\-]* (?: key(?:s|-b)? | token | secret | password ) ["',:=\\\s]+
          | bearer \h
        )
        ( \{[^}]*\} | \[[^\]]*\] | [>|][+\-]?\n[^\n]* | -\h[^\n]* (?: \n\h*-\h[^\n]* )*
          | "[^"\n]*" | '[^'\n]*' | [^\s,]+ )
        /#
    var secrets: [Substring] = []
    var text = text.replacing(named.ignoresCase()) { match -> String in
        // SGLang logs the sizes of batches as `#new-token: 12`.
        if match.1 == "-token: " && match.2.allSatisfy(\.isNumber) { return String(match.0) }
        secrets += match.2.split { $0.isNewline || "\"'\\".contains($0) }
        return "\(match.1)\(hiddenSecret)" + match.2.filter(\.isNewline)
    }
    // A secret may also appear without its name. Short values such as `None` would match ordinary text.
    for secret in Set(secrets).sorted(by: >) where secret.count >= 8 {
        text.replace(secret, with: hiddenSecret)
    }
    return text.replacing(#/://[^\s\/]+@/#, with: "://\(hiddenSecret)@")
        .replacing(#/\b(?:hf_|sk-|ghp_)[\w\-]{20,}/#.wordBoundaryKind(.simple), with: hiddenSecret)
}

/// Replaces the secrets and the URLs of webhooks in an agent.yaml or a profile, also in comments and in a file with a
/// syntax error. The lines keep their numbers.
public func configurationWithoutSecrets(_ text: String) -> String {
    let url = #/([\s{,"'](?:url|notify)["']?\h*:[\s>|\[\-"']*)https?://[\w\[][^\s"'}]*[^\s"'},]/#
    let secret = #/([\s{,"']secret["']?\h*:[\s>|\-]*)(?:"[^"\v]*"|'[^'\v]*'|[^\s,}]+)/#
    var text = text
    // The parser finds a value in any notation. The patterns find those that the parser does not read.
    let document = try? YAMLNode(parsing: text, file: "")
    let urls = (document?["notify"]?.elements ?? []).compactMap { $0["url"]?.scalarText }
    for value in urls + (document?.secretValues ?? [])
    where value.count >= 8 && !value.contains(where: \.isNewline) {
        text.replace(value, with: hiddenSecret)
    }
    let hidden = [url, secret].reduce(" " + text) { text, pattern in
        text.replacing(pattern) { "\($0.1)\(hiddenSecret)" }
    }
    return withoutSecrets(String(hidden.dropFirst()))
}

extension YAMLNode {
    /// The values of all members whose names indicate a secret.
    fileprivate var secretValues: [String] {
        (elements ?? []).flatMap(\.secretValues)
            + (members ?? []).flatMap { member in
                let own = member.name.isSecretName ? member.value.scalarText : nil
                return own.map { [$0] } ?? member.value.secretValues
            }
    }
}
