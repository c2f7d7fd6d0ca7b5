// Describes how one deployment differs from another, with the place of each difference in the file. Not only the
// operator reads a status. If a value may be a secret, only its name is shown.

import Ascend
import Base
import Planning
import Profiles
import YAML

extension Deployment {
    /// The maximum number of differences in the text. The others are only counted.
    private static let shownDifferences = 4

    /// `model_path: /new instead of /old`: the value in the file and the agreed value.
    func difference(from agreed: Deployment) -> String {
        guard profile.name == agreed.profile.name else {
            return "profile: \(profile.name) instead of \(agreed.profile.name)"
        }
        let (own, theirs) = (lines, agreed.lines)
        let places = (own + theirs).map(\.place).uniqued
        let differences = places.compactMap { place -> String? in
            let old = theirs.first { $0.place == place }?.value
            let new = own.first { $0.place == place }?.value
            guard old != new else { return nil }
            let hasPassword = [old, new].contains { $0?.hasURLWithPassword == true }
            return hasPassword || Self.mayBeSecret(place)
                ? place : "\(place): \(new ?? "nothing") instead of \(old ?? "nothing")"
        }
        guard !differences.isEmpty else { return "the way in which the profile is written" }
        let more = differences.count - Self.shownDifferences
        return differences.prefix(Self.shownDifferences).joined(separator: ", ")
            + (more > 0 ? ", and \(more) more" : "")
    }

    /// Environment variables, an operator's own command, and arguments such as `--api-key` may contain secrets.
    private static func mayBeSecret(_ place: String) -> Bool {
        let names = place.split(separator: ".")
        return place == "engine" || names.dropLast().last == "environment"
            || names.last?.isSecretName == true
    }

    private typealias Line = (place: String, value: String)

    private var lines: [Line] {
        let engine =
            switch engine {
            case .sglang: "sglang"
            case .rehearsal: "rehearsal"
            case .container(let image): image.words.joined(separator: " ")
            case .command(let words): words.joined(separator: " ")
            }
        // Both texts were written by this program and parsed before they were agreed.
        let fields = (try? YAMLNode(parsing: profile.yaml, file: profile.name))?.lines(at: []) ?? []
        return [("model_path", modelPath), ("engine", engine)] + fields
    }
}

extension YAMLNode {
    /// Every value with the names that lead to it. A list counts as one value.
    fileprivate func lines(at names: [String]) -> [(place: String, value: String)] {
        switch content {
        case .map(let members): members.flatMap { $0.value.lines(at: names + [$0.name]) }
        case .scalar, .list: [(names.joined(separator: "."), text)]
        }
    }

    private var text: String {
        switch content {
        case .scalar(let scalar): scalar.text
        case .list(let nodes): "[\(nodes.map(\.text).joined(separator: ", "))]"
        case .map(let members):
            "{\(members.map { "\($0.name): \($0.value.text)" }.joined(separator: ", "))}"
        }
    }
}
