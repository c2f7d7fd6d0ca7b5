// The preview of `apply` hides the URLs and secrets of webhooks.

import Testing

@testable import AgentCLI
@testable import Fleet
@testable import Shell

@Suite struct WebhookRedactionTests {
    @Test func `a webhook is hidden in every notation, and other URLs stay`() {
        let other = "proxy: http://proxy:3128\nsecret_file: secret\n"
        for text in [
            "notify: [{url: 'https://h/PRIVATE', secret: PRIVATE}]",
            "notify:\n  - url: >-\n      https://h/PRIVATE\n    secret:\n      PRIVATE",
            "notify:\n  - url: # ours\n      https://h/PRIVATE", "#  - url: https://h/x?t=PRIVATE",
            #"notify: [{"url":"http://h/PRIVATE""#, "notify: https://h/PRIVATE",
        ] {
            let shown = ConfigurationText(other + text, origin: "").shownLines.text
            let changed = changedLines(from: text, to: text.replacing("PRIVATE", with: "PRIVATE2"))
            #expect(shown.hasPrefix(other) && !changed.isEmpty)
            #expect(!(shown + changed.text).contains("PRIVATE"), "\(text)")
        }
    }
}
