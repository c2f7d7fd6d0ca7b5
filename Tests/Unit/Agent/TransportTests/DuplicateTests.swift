import Base
import EventLoop
import Testing
import Transport

extension TransportTests {
    /// Two agents with the same node name: `b`, and a second one from a copied machine or directory.
    @Suite struct Duplicates {
        private struct Scene {
            let loop: Loop
            let a: Agent
            let b: Agent
            let duplicate: Agent
        }

        /// Starts the second agent after `a` and `b` are connected.
        private func scene(machine: UInt64, startedAt: Int64, silence: Duration = .zero) throws -> Scene {
            let loop = try Loop()
            let pair = try agents(2, on: loop)
            let (a, b) = (pair[0], pair[1])
            try a.start(loop, peers: [b])
            try b.start(loop, peers: [a]) {
                $0.machine = 1
                $0.startedAt = WallTime(millisecondsSinceEpoch: 1000)
            }
            try #require(loop.run(within: timeout) { a.isConnected(to: b) && b.isConnected(to: a) })
            _ = loop.run(within: silence) { false }
            // The port is chosen only now, so it is none of those that `b` uses at the same address.
            let duplicate = try agents(2, on: loop)[1]
            try duplicate.start(loop, peers: [a]) {
                $0.machine = machine
                $0.startedAt = WallTime(millisecondsSinceEpoch: startedAt)
            }
            return Scene(loop: loop, a: a, b: b, duplicate: duplicate)
        }

        private func isToldDuplicate(_ agent: Agent) -> Bool {
            agent.failed.contains { failure in
                if case .duplicate(let why) = failure.reason {
                    why.contains("started earlier")
                } else {
                    false
                }
            }
        }

        @Test func `the second agent of a node is refused, and the first one stays connected`() throws {
            // Streams between followers are silent for seconds. That must not look like a restart.
            let scene = try scene(machine: 2, startedAt: 2000, silence: .seconds(2))
            #expect(scene.loop.run(within: timeout) { scene.duplicate.failed.count >= 3 })
            #expect(isToldDuplicate(scene.duplicate))
            #expect(scene.duplicate.opened.isEmpty)
            #expect(scene.a.opened.count == 1 && scene.a.closed.isEmpty && scene.b.closed.isEmpty)
            #expect(scene.a.lines.contains { $0.contains("two agents run as b") })
            #expect(scene.a.contested.first == scene.b.node)
            #expect(scene.a.transport?.duplicates == [scene.b.node])
        }

        @Test
        func `if the agent that started later connected first, the earlier one replaces it once`() throws {
            let scene = try scene(machine: 2, startedAt: 500)
            #expect(scene.loop.run(within: timeout) { scene.b.failed.count >= 3 })
            #expect(isToldDuplicate(scene.b))
            #expect(scene.duplicate.opened.count == 1 && scene.duplicate.closed.isEmpty)
            #expect(scene.a.opened.count == 2 && scene.a.closed.count == 1)
        }

        @Test(arguments: [1, 0] as [UInt64])
        func `a second agent on the same or an unknown machine counts as a restart`(machine: UInt64) throws {
            let scene = try scene(machine: machine, startedAt: 2000)
            #expect(scene.loop.run(within: timeout) { !scene.duplicate.opened.isEmpty })
            #expect(!isToldDuplicate(scene.duplicate))
        }

        @Test func `an agent with the right key learns why it is refused`() throws {
            let loop = try Loop()
            let pair = try agents(2, on: loop)
            let nonMember = try Agent(NodeID("x"), at: pair[1].endpoint)
            try pair[0].start(loop, peers: [])
            try nonMember.start(loop, peers: [pair[0]])
            #expect(loop.run(within: timeout) { !nonMember.failed.isEmpty })
            #expect(nonMember.failed.first?.reason == .refused(because: "node x is not in the node list"))
        }
    }
}
