// Agents mix only with those of the previous release, 2.3. This file has what they need of us.
//
// They also compare the digest of their state with ours. So a row keeps its unused slots, and a new field at its end
// is written only if it has a value. `FormerSeries`, the zeros in `GroupRecord` and `Instance`, and two members of
// `End` are such slots, and so is the fifth field of `AgentReport`. They cannot read the trouble `keys`, so only a
// deployment with smg reports it.

import Base
public import Planning

public enum PreviousRelease {
    /// The step before an upgrade from an older version.
    public static let firstStep: String = "Upgrade to 2.3.0 first, with the program of that release."

    /// Whether the text of `glm-agent version`, or a bare number, is that of the previous release.
    public static func includes(_ version: some StringProtocol) -> Bool { numbers(of: version) == [2, 3] }

    /// If it is, agents of that version cannot mix with ours. An unknown version does not count.
    public static func isNewer(than version: some StringProtocol) -> Bool {
        let numbers: [Int] = numbers(of: version)
        return numbers.count == 2 && numbers.lexicographicallyPrecedes([2, 3])
    }

    private static func numbers(of version: some StringProtocol) -> [Int] {
        String(version).trimmingPrefix("glm-agent ").split(separator: ".").prefix(2).compactMap { Int($0) }
    }

    /// The first setting of a file that its agents would misread or drop. `isSet` tells whether the file has a field.
    public static func unknownSetting(of deployment: Deployment, givesUpKey: Bool, isSet: (String) -> Bool) -> String? {
        // They would take `none` for the name of a file.
        if givesUpKey { return "api_key_file" }
        return deployment.routing == nil ? EngineSetup.fields.first(where: isSet) : "router"
    }

    /// Whether its leader would compute other launch hashes for one of these deployments, and restart all groups.
    public static func wouldRestart(_ deployments: [Deployment?]) -> Bool {
        deployments.contains { $0?.setup ?? EngineSetup() != EngineSetup() }
    }

    /// A deployment as one of its agents reports it. It has no setup.
    public static func completed(_ deployment: Deployment) -> Deployment {
        deployment.with(deployment.setup ?? EngineSetup())
    }
}
