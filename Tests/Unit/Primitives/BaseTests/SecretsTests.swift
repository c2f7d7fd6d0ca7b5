// The rule that tells secrets from other values.

import Base
import Testing

@Suite struct SecretsTests {
    @Test(arguments: [
        ("--api-key a --port 1", "--api-key <secret> --port 1"),
        ("--api-keys a b --admin-api-key=c=", "--api-keys <secret> <secret> --admin-api-key=<secret>"),
        ("env HF_TOKEN=a --env=HF_TOKEN=b", "env HF_TOKEN=<secret> --env=HF_TOKEN=<secret>"),
        ("--db redis://me:a@h/0 proxy=http://me:a@h", "--db <secret> proxy=<secret>"),
        ("--max-tokens 8 --url http://h/@a key", "--max-tokens 8 --url http://h/@a key"),
    ])
    func `only the values of keys, tokens and passwords are hidden`(line: String, shown: String) {
        #expect(line.split(separator: " ").map(String.init).masked.joined(separator: " ") == shown)
    }

    @Test func `a shortened text has a limited size even if it is one character`() {
        let text = "a" + String(repeating: "\u{301}", count: 1000)
        #expect(text.shortened(to: 10).utf8.count <= 40)
    }
}
