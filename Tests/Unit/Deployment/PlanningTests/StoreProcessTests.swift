// The transfer store in its own process, from the profile to the launch.

import Base
import Planning
import Profiles
import Testing

@Suite struct StoreProcessTests {
    private static func profile(_ store: String) throws -> Profile {
        try ProfileCatalog.profile(named: "glm-5.1-w4a8-2p1d-48p-in128k-out1k-prefix90-50ms")
            .applying(ProfileOverrides("store: {\(store)}", file: "test"))
    }

    @Test func `as published, the first prefill group owns the transfer store`() throws {
        let profile = try ProfileCatalog.profile(named: ProfileCatalog.names[0])
        let made = try plan(profile, nodes(4))
        #expect(made.storeOwner == GroupName("prefill-0"))
        #expect(made.group(GroupName("store")) == nil)
        #expect(!profile.yaml.contains("standalone"))
    }

    @Test func `a mixed deployment has no transfer store`() throws {
        let profile = try ProfileCatalog.profile(named: "glm-5.1-w4a8-16p-in3k5-out1k5-50ms")
        #expect(try plan(profile, nodes(2)).storeOwner == nil)
    }

    @Test
    func `a separate transfer store is planned on the node of its address and launched there`() throws {
        let profile = try Self.profile("process: standalone")
        let read = try Profile.parse(profile.yaml, file: "again")
        #expect(read == profile)
        let made = try plan(profile, nodes(6))
        #expect(made.storeOwner == GroupName("store"))
        let store = try #require(made.group(GroupName("store")))
        let first = try #require(made.group(GroupName("prefill-0")))
        #expect(store.ranks == [first.ranks[0]] && store.http == first.store)
        #expect(made.spares.isEmpty && made.groups.last?.role == .router)
        #expect(made.workers.map(\.role) == [.prefill, .prefill, .decode])

        let spec = LaunchSpec.make(
            profile: profile, modelPath: "/m", plan: made, group: store.name, rank: .master, interface: "eth0")
        #expect(spec.argv == StoreProfile.standardCommand)
        #expect(spec.environment == [NamedValue("ASCEND_MF_STORE_URL", "tcp://\(store.http)")])
        #expect(spec.source == profile.source && spec.schedulers == nil)
    }

    @Test
    func `a separate transfer store requires its own port, and the engine beside it does not`() throws {
        let profile = try Self.profile("process: standalone")
        let made = try plan(profile, nodes(6))
        func ports(_ name: String) throws -> [UInt16] {
            let group = try #require(made.group(GroupName(name)))
            return PortMap(
                profile: profile, group: group, rank: .master, generation: Generation(1)
            ).mustBeFree.map(\.port)
        }
        #expect(try ports("store") == [24670])
        #expect(try !ports("prefill-0").contains(24670))
    }

    @Test func `a separate transfer store stays on its node if the first group starts elsewhere`() throws {
        let profile = try Self.profile("process: standalone")
        let first = try plan(profile, nodes(6))
        let lost = try plan(profile, nodes(6, down: [2, 6]), after: first)
        let back = try plan(profile, nodes(6), after: lost)
        #expect(back.group(GroupName("prefill-0"))?.ranks[0].node != NodeID("n1"))
        #expect(back.group(GroupName("store")) == first.group(GroupName("store")))
    }

    @Test func `the profile can set another command for the transfer store`() throws {
        let profile = try Self.profile("process: standalone, command: [/opt/store, --quiet]")
        #expect(
            try Profile.parse(profile.yaml, file: "again").store?.command == [
                "/opt/store", "--quiet",
            ])
    }
}
