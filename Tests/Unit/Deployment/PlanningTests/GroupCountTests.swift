// The group is the unit: a change of a count or of one role leaves all other assignments as they are.

import Base
import Planning
import Profiles
import Testing

@Suite struct GroupCountTests {
    private let four: Profile
    private let mixed: Profile

    init() throws {
        four = try ProfileCatalog.profile(named: "glm-5.1-w4a8-4p1d-48p-in64k-out1k-prefix90-50ms")
        mixed = try ProfileCatalog.profile(named: "glm-5.1-w4a8-16p-in3k5-out1k5-50ms")
    }

    /// The groups of both plans whose assignment differs.
    private func changed(_ edit: (inout Deployment) throws -> Void) throws -> [String] {
        var deployment = Deployment(profile: four, modelPath: "/w", engine: .sglang)
        let before = Scheduler.schedule(deployment, on: nodes(8))
        try edit(&deployment)
        let after = Scheduler.schedule(deployment, on: nodes(8), keeping: Holdings(before))
        return after.groups.filter { before.group($0.name) ?? $0 != $0 }.map(\.name.name)
    }

    @Test(arguments: [[Role.prefill: 3], [.prefill: 6], [.decode: 2], [.router: 3], [.router: 0]])
    func `another count changes no assignment of the groups that stay`(counts: [Role: Int]) throws {
        #expect(try changed { $0.profile = $0.profile.scaled(to: counts) } == [])
    }

    @Test(arguments: [
        ("roles: {decode: {arguments: {--mem-fraction-static: 0.5}}}", ["decode-0"]),
        ("roles: {decode: {environment: {HCCL_BUFFSIZE: 7}}}", ["decode-0"]),
        ("roles: {decode: {ports: {http: 9100}}}", ["decode-0"]),
        ("router: {arguments: {--policy: random}}", ["router"]),
        ("router: {arguments: {--prefill: ['{prefill_url}', none]}}", ["router"]),
        ("benchmark: {arguments: {--seed: 7}}", []),
    ])
    func `an override changes only the groups whose command it changes`(overrides: String, groups: [String]) throws {
        let overrides = try ProfileOverrides(overrides, file: "test")
        #expect(try changed { $0.profile = try $0.profile.applying(overrides) } == groups)
    }

    @Test func `other weights change every engine, and another engine program changes every group`() throws {
        #expect(try changed { $0.modelPath = "/new" }.count { $0 != "router" } == 5)
        #expect(try changed { $0.engine = .command(["wrapper"]) }.count == 6)
    }

    @Test func `a floating address changes only the router`() throws {
        let address = Endpoint(host: "10.0.0.100", port: 6688)
        #expect(try changed { $0.endpoint = .floating(address) } == ["router"])
    }

    /// If this fails, an upgrade of glm-agent restarts all groups.
    @Test func `the launch hash of a published deployment stays the same in every version`() throws {
        let hashes = try plan(mixed, nodes(2)).groups.map(\.launchHash.value)
        #expect(hashes == [7_284_644_596_019_272_126])
    }

    @Test func `each group needs the owner of its transfer store`() throws {
        let needs = try plan(four, nodes(6)).groups.map { $0.needs.map(\.name) }
        #expect(needs == [[], ["prefill-0"], ["prefill-0"], ["prefill-0"], ["prefill-0"], []])
    }

    @Test func `with too few nodes, each role gets one group before a role gets a second`() throws {
        #expect(
            told(try plan(four, nodes(4)))
                == """
                prefill-0: n1; prefill-1: n4; decode-0: n2 n3; router: n1; prefill-2 does not fit; \
                prefill-3 does not fit
                """
        )
    }

    @Test func `a node that returns goes to a role without a group, whichever group had it`() throws {
        let two = try shape(prefill: (2, 2), decode: (1, 2))
        let lost = try plan(two, nodes(6, down: [4, 5, 6]), after: plan(two, nodes(6)))
        #expect(
            told(try plan(two, nodes(6, down: [5, 6]), after: lost))
                == "prefill-0: n1 n2; decode-0: n3 n4; router: n1; prefill-1 does not fit")
    }

    @Test func `each router has a node of its own, and keeps it when another router moves`() throws {
        let three = four.scaled(to: [.router: 3])
        let first = try plan(three, nodes(6))
        #expect(told(first).hasSuffix("router: n1; router-1: n2; router-2: n3"))
        let second = try plan(three, nodes(6, down: [2]), after: first)
        #expect(told(second).contains("router: n1; router-1: n4; router-2: n3"))
        let many = try plan(mixed.scaled(to: [.router: 3]), nodes(2))
        #expect(many.unplaced.map(\.reason) == [.notEnoughNodes(needed: 3, usable: 2)])
    }

    @Test(arguments: [["python3", "-m", "sglang_router.launch_router"], ["sgl-router"]])
    func `a router in front of mixed groups starts with their addresses`(command: [String]) throws {
        let profile = try mixed.scaled(to: [.mixed: 2, .router: 1]).withRouter(command)
        let spec = LaunchSpec.make(
            profile: profile, modelPath: "/w", plan: try plan(profile, nodes(4)),
            group: GroupName("router"),
            rank: .master, interface: "eth0")
        let arguments = Argument.list(spec.argv)
        let port = try #require(mixed.role(.mixed)).ports.http
        #expect(
            arguments.filter { $0.flag == "--worker-urls" }.map(\.values) == [
                ["http://10.0.0.1:\(port)", "http://10.0.0.3:\(port)"]
            ])
        #expect(!spec.argv.contains("--pd-disaggregation"))
    }
}
