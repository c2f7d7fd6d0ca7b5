// What the replicated state records when one deployment replaces another.

import Base
import ClusterState
import Planning
import Supervision
import Testing

@Suite struct RolloutTests {
    private var state = ReplicatedState()
    private let a = Fixture.deployment("a")
    private let b = Fixture.deployment("b")
    private let c = Fixture.deployment("c")

    init() {
        state.take(.deploy(a))
        state.take(.plan(Fixture.plan(1)))
        state.take(.launch(Fixture.group("prefill-0"), Generation(1)))
    }

    @Test
    mutating func `the previous deployment is kept, and older ones while one of their groups runs`()
    {
        state.take(.deploy(b))
        state.take(.launch(Fixture.group("decode-0"), Generation(1)))
        state.take(.deploy(c))
        #expect(state.rollout.past.map(\.serial) == [1, 2])
        #expect(state.deployment(ofSerial: 1) == a)
        #expect(state.deployment(ofSerial: 3) == c)
        state.take(
            .end(
                GroupName("prefill-0"), Generation(1), EndCause(.planChanged),
                isTerminal: false))
        state.take(.launch(Fixture.group("prefill-0"), Generation(2)))
        #expect(state.rollout.past.map(\.serial) == [2])
    }

    @Test
    mutating func `a deployment that an operator replaced stays outdated until a file changes`() {
        state.take(.apply(b, atOnce: false))
        #expect(state.rollout.setAside == [a])
        state.take(.deploy(c))
        #expect(state.rollout.setAside.isEmpty)
        #expect(state.rollout.past.last?.deployment == b)
    }

    @Test mutating func `all deployments that operators replaced stay outdated, up to a limit`() {
        for new in [b, c, b, a, c] { state.take(.apply(new, atOnce: false)) }
        #expect(state.rollout.setAside == [b, a])
        for number in 0..<40 {
            let new = Deployment(
                profile: .named("\(number)"), modelPath: "/m", engine: .rehearsal)
            state.take(.apply(new, atOnce: false))
        }
        #expect(state.rollout.setAside.count == 16 && state.rollout.setAside.first == b)
    }

    @Test func `an operator who changes the deployment reads when no request is answered`() {
        let outage =
            "prefill-0 is the only prefill group that runs: no request is answered while it restarts and loads"
        #expect(
            state.consequence(of: .apply(b, atOnce: false)).text
                == "b: agreed; the changed groups restart one at a time, each when the previous group "
                + "serves; \(outage). Watch: glm-agent status")
        #expect(
            state.consequence(of: .apply(b, atOnce: true)).text
                == "b: agreed; the changed groups restart all at once; \(outage). "
                + "Watch: glm-agent status")
    }

    @Test mutating func `an operator can let the rest of a gradual change happen at once`() {
        state.take(.apply(b, atOnce: false))
        #expect(!state.rollout.isAtOnce)
        let serial = state.deploymentSerial
        state.take(.apply(b, atOnce: true))
        #expect(state.rollout.isAtOnce)
        #expect(state.deploymentSerial == serial)
        let before = state
        #expect(
            state.consequence(of: .apply(b, atOnce: true)).text
                == "b: agreed already; nothing changes")
        state.take(.apply(b, atOnce: true))
        #expect(state == before)
    }
}
