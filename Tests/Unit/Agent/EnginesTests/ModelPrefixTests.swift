// The special tokens with which a test request begins.

import Testing

@testable import Engines

@Suite struct ModelPrefixTests {
    @Test(arguments: [
        ("[gMASK]<sop>\n{%- if tools -%}", "[gMASK]<sop>"),
        ("[gMASK]<sop>{% for turn in messages %}", "[gMASK]<sop>"),
        ("{# a comment #}\n{{- '[gMASK]<sop>' -}}", "[gMASK]<sop>"), ("{{ bos_token }}", ""),
        ("{% for turn in messages %}<|user|>", ""), ("You are an assistant.", ""), ("", ""),
    ])
    func `the prefix is what the chat template writes before everything else`(template: String, prefix: String) {
        #expect(ModelPrefixes.prefix(ofTemplate: template) == prefix)
    }
}
