// The import leaves a text such as `<directory of the script>` where only a person knows the value. An engine would get
// that text as it is.

import Base
import YAML

extension String {
    /// The first text that a person must replace. Nil if there is none.
    var openValue: Substring? {
        guard contains("<") || contains("your ") else { return nil }
        // In JSON and in templates, one word in angle brackets is a token of the model.
        let mayHaveTokens = contains("\"") || contains("</") || contains("{{")
        let found = matches(of: #/<[A-Za-z][\w ./-]*\w>|\byour [a-z ]*ip\d*\b/#).map { $0.output }
        return found.first { !mayHaveTokens || $0.contains(" ") }
    }
}

extension ProfileValidation {
    /// These fields are only for people. They may quote a publication.
    private static let prose = ["summary", "published", "deviations", "notes"]

    func checkOpenValues(as severity: Severity) {
        func visit(_ node: YAMLNode, at path: [String]) {
            if let open = node.scalarText?.openValue {
                report(path, "\(open) is a placeholder; replace it with your own value", as: severity)
            }
            for element in node.elements ?? [] { visit(element, at: path) }
            for member in node.members ?? [] { visit(member.value, at: path + [member.name]) }
        }
        for field in profile.node.members ?? [] where !Self.prose.contains(field.name) {
            visit(field.value, at: [field.name])
        }
    }
}
