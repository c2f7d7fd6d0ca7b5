// A group that is known to give wrong text gets no requests, also if it is the last one of its role.

import Base
import Planning
import Profiles
import Supervision
import Testing

@testable import ClusterState
@testable import Worlds

@Suite struct WrongTextTests {
    private static let layouts = [Layout(shape: "1P1D", nodes: 4), Layout(shape: "mixed", nodes: 2)]

    /// The group that generates has just been ejected.
    private func ejected(_ layout: Layout, inPause: Bool = false) throws -> (World, GroupName) {
        var world = try layout.world()
        world.client.isJudging = false
        if inPause { world.give(.pause(for: nil)) }
        let group = try #require(world.state.current.first { [.decode, .mixed].contains($0.role) })
        world.defects[group.nodes[0]] = .nonsense
        world.run(for: .seconds(45))
        try #require(world.state.instance(group.id)?.isEjectedForWrongText == true, "\(world.story)")
        return (world, group.name)
    }

    private func expectNoRequests(for group: GroupName, in world: inout World, seconds: Int) {
        var admitted: Set<InstanceID> = []
        world.run(for: .seconds(seconds)) {
            admitted.formUnion($0.state.workers.map(\.id).filter { $0.group == group })
        }
        #expect(admitted == [], "\(world.story)")
    }

    @Test(arguments: layouts, [false, true])
    func `the last group stays out until its text is right`(layout: Layout, inPause: Bool) throws {
        var (world, group) = try ejected(layout, inPause: inPause)
        expectNoRequests(for: group, in: &world, seconds: 700)
        world.defects = [:]
        world.run(for: .seconds(900))
        #expect(world.client.isServed, "\(world.story)")
    }

    @Test func `an operator can restart its partner, although nothing serves`() throws {
        var (world, group) = try ejected(Self.layouts[0])
        world.inject(.kill(try #require(world.state.current(of: group)).nodes[0]))
        world.run(for: .seconds(30))
        let prefill = try #require(world.state.current(of: Role.prefill.group(0)))
        world.give(.restart(prefill.name, Strategy()))
        world.run(for: .seconds(30))
        #expect(world.state.current(of: prefill.name)?.id != prefill.id, "\(world.story)")
    }

    @Test func `its next generation waits for a partner with which it can be tested`() throws {
        var (world, group) = try ejected(Self.layouts[0])
        let prefill = try #require(world.state.current(of: Role.prefill.group(0)))
        world.inject(.kill(try #require(world.state.current(of: group)).nodes[0]))
        world.run(for: .seconds(120))
        world.inject(.kill(prefill.nodes[0]))
        expectNoRequests(for: group, in: &world, seconds: 600)
        world.defects = [:]
        world.run(for: .seconds(1200))
        #expect(world.client.isServed, "\(world.story)")
    }
}
