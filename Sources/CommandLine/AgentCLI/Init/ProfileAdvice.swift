// Which published profiles suit the weights and the software that `init` has found.

import Base
import Profiles

struct ProfileAdvice {
    let facts: SiteFacts
    let modelPath: String

    /// GLM-5.2 has introduced layers that share an indexer. We know no mark that tells GLM-5.3 from it.
    private static let modelWithoutSharedIndexer = "GLM-5.1"

    /// Weights in W4A8 also have layers in W8A8.
    private var quantization: String? {
        [SiteFacts.Mark.w4a8, .w8a8].first { facts.marks?.contains($0) == true }?.rawValue
    }

    /// The models that the weights may be. The strongest evidence comes first. Evidence that would leave no model is
    /// ignored.
    var models: [String] {
        var candidates = Array(ProfileCatalog.published)
        for evidence in [fitsConfiguration, fitsPath, fitsQuantization] {
            let left = candidates.filter(evidence)
            if !left.isEmpty { candidates = left }
        }
        return candidates.map(\.model).uniqued
    }

    private func fitsConfiguration(_ profile: Profile) -> Bool {
        guard let marks = facts.marks, marks.contains(.glm5) else { return true }
        let sharesIndexer = profile.model != Self.modelWithoutSharedIndexer
        return marks.contains(.sharedIndexer) == sharesIndexer
    }

    private func fitsPath(_ profile: Profile) -> Bool {
        func plain(_ text: String) -> String { text.lowercased().filter { !"-_".contains($0) } }
        return plain(modelPath).contains(plain(profile.model))
    }

    private func fitsQuantization(_ profile: Profile) -> Bool {
        guard let quantization else { return true }
        return profile.quantization?.hasPrefix(quantization) == true
    }

    /// The best comes first: the one with the fewest doubts, then the oldest model, the newest page, and the most
    /// nodes. A page ends with its general profile.
    func profiles(for nodes: Int) -> [Profile] {
        let models = models
        let fitting = ProfileCatalog.published.reversed().filter {
            models.contains($0.model) && $0.nodesNeeded <= nodes
        }
        return fitting.sorted { one, other in
            let more = doubts(about: one).count - doubts(about: other).count
            if more != 0 { return more < 0 }
            if one.model != other.model { return one.model < other.model }
            let dates = [one, other].map { $0.published?.date ?? "" }
            if dates[0] != dates[1] { return dates[0] > dates[1] }
            return one.nodesNeeded > other.nodesNeeded
        }
    }

    /// A mixed profile for the same weights on fewer nodes.
    func fallback(of profile: Profile) -> Profile? {
        // The operator may have chosen another model than the evidence suggests.
        let advice = Self(facts: SiteFacts(versions: facts.versions), modelPath: profile.model)
        return advice.profiles(for: profile.nodesNeeded - 1).first {
            $0.model == profile.model && $0.quantization == profile.quantization
                && $0.servedModel == profile.servedModel && $0.role(.mixed) != nil
        }
    }

    // MARK: - Sentences

    var summary: [String] {
        let isRead = facts.marks?.contains(.glm5) == true
        let model = models.joined(separator: " or ") + (quantization.map { ", \($0)" } ?? "")
        let basis = isRead ? "by their files and their path" : "no config.json of GLM-5 was read"
        return ["weights: probably \(model) (\(basis))"]
            + facts.versions.map { "SGLang: \($0)" }
            + facts.routers.map { "router: \($0.name)" }.uniqued
    }

    /// Why the profile may not start here.
    func doubts(about profile: Profile) -> [String] {
        var doubts = facts.versions.compactMap(profile.obstacle(in:))
        if !models.contains(profile.model) {
            let found = models.joined(separator: " or ")
            doubts.append("the profile is for \(profile.model), but the weights look like \(found)")
        }
        if let quantization, !fitsQuantization(profile) {
            doubts.append("the profile is not for weights in \(quantization)")
        }
        return doubts
    }

    /// Why no key can be demanded, and the ways to a key. Nil if nothing is known against one.
    func obstacleToKey(with profile: Profile) -> (reason: String, ways: [String])? {
        var reasons: [String] = []
        var ways: [String] = []
        if let router = facts.routers.first(where: { !$0.canDemandKey }) {
            reasons.append("only \(router.name) is installed")
            ways.append(
                "For a key, run `pip install sglang-router==0.3.2` where SGLang is, or use an image that has it."
            )
        }
        if let router = profile.routerWithoutKey {
            reasons.append("\(profile.name) uses \(router.name)")
            let other = fallback(of: profile).map { ", such as \($0.name)" } ?? ""
            ways.append("For a key, choose a profile with the other router\(other).")
        }
        guard !reasons.isEmpty else { return nil }
        return ("the router cannot demand a key: " + reasons.joined(separator: ", and "), ways)
    }
}

extension Profile {
    /// The router that the profile names, if it cannot demand a key.
    var routerWithoutKey: RouterProgram? {
        guard let router, let program = RouterProgram(command: router.command) else { return nil }
        return program.canDemandKey ? nil : program
    }
}
