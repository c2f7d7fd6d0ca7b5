// Which profile fits which SGLang. A command may parse, and then be refused, lose a feature, or crash the engine.
// `Tests/run fit` compares the rules in sglang.yaml with each release. An image may have a patched SGLang, so a misfit
// is a warning.

import Base
import YAML

/// Why a profile probably does not work with an SGLang.
public struct Misfit: Codable, Hashable, Sendable {
    public let evidence: String
    /// Names the releases that fit, and another profile if one is known to fit.
    public let remedy: String

    public var text: String { "\(evidence); \(remedy)" }
}

/// One row of `misfits`. Tests/System/Preflight/README.md describes its fields.
struct MisfitRule: Sendable {
    let versions: VersionRange
    let model: String?
    let required, excluded: [Argument]
    let why: String

    init?(_ row: YAMLReader) {
        guard let fields = row.fields(["sglang", "model", "with", "without", "why"]),
            let range = fields.required("sglang")?.string(), let versions = VersionRange(range),
            let why = fields.required("why")?.string()
        else {
            row.report("expected a range of versions and a reason")
            return nil
        }
        self.versions = versions
        self.why = why
        model = fields["model"]?.string()
        required = Argument.list(fields["with"]?.words ?? [])
        excluded = Argument.list(fields["without"]?.words ?? [])
    }

    func applies(to arguments: [Argument], of model: String, in version: Version) -> Bool {
        func has(_ pattern: Argument) -> Bool {
            guard let found = arguments.named([pattern.flag]) else { return false }
            return pattern.values.isEmpty ? found.text != "1" : pattern.values.contains(found.text)
        }
        guard versions.contains(version), self.model ?? model == model else { return false }
        return required.allSatisfy(has) && !excluded.contains(where: has)
    }
}

extension Profile {
    /// Why the engines probably do not work with that version. Nil if no reason is known.
    public func obstacle(in version: Version) -> String? {
        guard version.isTagged else { return nil }
        if sglang?.isAbove(version) == true { return "this version is older than the profile" }
        for role in roles {
            do {
                let arguments = try translated(role, for: version).arguments
                let rule = SGLang.known.misfits.first { $0.applies(to: arguments, of: model, in: version) }
                if let rule { return rule.why }
            } catch {
                return "\(error)"
            }
        }
        return nil
    }

    /// Nil if nothing is known against that version.
    public func misfit(with version: Version) -> Misfit? {
        guard let why = obstacle(in: version) else { return nil }
        let others = ProfileCatalog.published.filter { $0.model == model && $0.obstacle(in: version) == nil }
        let alike = others.filter { $0.cards == cards }
        let other =
            alike.last { $0.published?.dataset == published?.dataset } ?? alike.last
            ?? others.last { $0.cards < cards }
        return Misfit(
            evidence: "\(name) does not fit SGLang \(version): \(why)",
            remedy: "use \(fittingSGLang)" + (other.map { ", or the profile \($0.name)" } ?? ""))
    }

    /// The misfit for a finding of the preflight, which has asked the installed code.
    public func misfit(found why: String) -> Misfit {
        Misfit(
            evidence: "\(name) may not fit the installed SGLang: \(why)",
            remedy: "use \(fittingSGLang), and check your `overrides`")
    }

    /// A warning if no release runs the commands as they are written.
    public var untranslatedWarning: String? {
        let own = SGLang.known.examined.filter { sglang?.contains($0) == true }
        guard !own.isEmpty, own.allSatisfy({ obstacle(in: $0) != nil }) else { return nil }
        return "no release runs these commands as they are: use \(fittingSGLang), and name it with --sglang"
    }

    /// For example `SGLang 0.5.12 to 0.5.19 or 1.0.1`.
    public var fittingSGLang: String {
        let runs = SGLang.known.examined.split { obstacle(in: $0) != nil }.map { run in
            (run.prefix(1) + run.dropFirst().suffix(1)).map(\.description).joined(separator: " to ")
        }
        return runs.isEmpty ? "the image that its page names" : "SGLang " + runs.joined(separator: " or ")
    }
}
