import Base
import Planning
import Profiles
import Testing

@Suite struct RehearsedVersionTests {
    private func versions(_ profile: Profile) throws -> [String] {
        let plan = try profile.plan(on: nodes(8))
        var spec = LaunchSpec.make(
            profile: profile, modelPath: "/m", group: plan.groups[0], rank: .master, interface: "lo"
        )
        spec.selectRehearsedVersion(of: profile)
        return spec.environment.filter { $0.name == "GLM_REHEARSAL_SGLANG" }.map(\.value)
    }

    @Test func `published profiles are rehearsed with a version that accepts them`() throws {
        for profile in ProfileCatalog.published where profile.model == "GLM-5.1" {
            let grammar = CommandGrammar.engines[
                ProfileCatalog.firstPage.contains(profile.name) ? 0 : 1]
            #expect(try versions(profile) == [grammar.version.description])
            for argument in profile.roles.flatMap(profile.arguments(of:)) {
                #expect(grammar.refusal(of: argument.flag) == nil)
            }
        }
    }

    @Test(arguments: [
        ("sglang: '>=0.5.22 <1'", ["0.5.23"]), ("sglang: '>=0.5.9'", []), ("sglang: null", []),
        ("environment: {GLM_REHEARSAL_SGLANG: 0.5.23}", ["0.5.23"]),
        ("environment: {GLM_REHEARSAL_MEMFABRIC: 1.0.8}", ["0.5.12.post1"]),
        ("environment: {GLM_REHEARSAL_MEMFABRIC: 1.3.0}", []),
    ])
    func `the profile selects the version`(change: String, expected: [String]) throws {
        let profile = try ProfileCatalog.published[0].applying(ProfileOverrides(change, file: "o"))
        #expect(try versions(profile) == expected)
    }
}
