// Tests the goals of waiting commands with recorded statuses and with small ones made here.

import Base
import Membership
import Supervision
@testable import CommandSupport
@testable import Node
import GoldenFiles
import Testing

@testable import AgentCLI

@Suite struct GoalTests {
    private static func recorded(_ name: String) throws -> ClusterStatus {
        try ClusterStatus(json: JSONValue(parsing: readText("\(repository)/Protocols/vectors/status/\(name).json")))
    }

    /// The pending items. A mark shows whether an obstacle is lasting (`!`) or temporary (`?`).
    private func pending(_ goal: any Goal, _ status: ClusterStatus) -> [String] {
        goal.progress(at: status).pending.map { pending in
            let mark =
                switch pending.obstacle {
                case .lasting: "!"
                case .passing: "?"
                case nil: ""
                }
            return "\(pending.subject)\(mark)"
        }
    }

    // MARK: - Serving

    @Test(arguments: [
        ("ready", []), ("recovered", []), ("unwatched", []), ("backoff", ["prefill-0"]),
        ("gated", ["prefill-0"]), ("stopped", ["decode-0!"]), ("unplanned", ["the deployment"]),
    ])
    func `the goal names groups that do not serve, and marks those that need an operator`(
        name: String, expected: [String]
    ) throws {
        #expect(pending(ServingGoal(), try Self.recorded(name)) == expected)
    }

    @Test func `without a leader every goal has an obstacle`() throws {
        #expect(try Self.recorded("ready").missingLeader == nil)
        let missing = try #require(try Self.recorded("no-quorum").missingLeader)
        #expect(missing.obstacle?.text.contains("no quorum: 1 of 4 voters are here") == true)
    }

    @Test func `a restart is complete when a later generation serves`() throws {
        let status = try Self.recorded("ready")
        #expect(pending(ServingGoal(group: "decode-0", ended: 0), status) == [])
        #expect(pending(ServingGoal(group: "decode-0", ended: 1), status) == ["decode-0"])
    }

    @Test func `a group that has failed too often does not serve again by itself`() {
        let status = status(state: .failed, why: "4 failures")
        let progress = ServingGoal().progress(at: status)
        #expect(
            progress.pending.first?.obstacle
                == .lasting(
                    "decode-0 has failed too often and does not start again by itself: 4 failures\n"
                        + "  `glm-agent why decode-0` shows the cause. Remove it, then run: "
                        + "glm-agent restart decode-0"))
    }

    @Test func `control characters from a log do not reach the terminal`() throws {
        let progress = ServingGoal().progress(at: status(state: .failed, why: "\u{1B}[2Jgone"))
        let pending = try #require(progress.pending.first)
        let texts = [pending.state, pending.obstacle?.text ?? ""]
        #expect(texts.allSatisfy { $0.contains("gone") && !$0.contains("\u{1B}") })
    }

    @Test func `a command does not wait for an obstacle that only an operator can remove`() {
        let waits = "for n1: port 8000 is held by nginx"
        #expect(pending(ServingGoal(), status(state: .waiting, why: waits)) == ["decode-0"])
        var stuck = status(state: .waiting, why: waits)
        stuck.groups[0].availability.needsOperator = true
        #expect(pending(ServingGoal(), stuck) == ["decode-0!"])
    }

    @Test func `a group that waits for a node needs the node's agent or a spare`() {
        let alone = status(state: .waiting, agent: .dead)
        #expect(pending(ServingGoal(), alone) == ["decode-0?"])
        let spared = status(state: .waiting, agent: .dead, others: ["n2"])
        #expect(pending(ServingGoal(), spared) == ["decode-0"])
    }

    // MARK: - Stopped

    @Test func `a stop is complete when no process of the group is left`() {
        #expect(pending(StoppedGoal(group: "decode-0"), status(pid: 7)) == ["decode-0/0 on n1"])
        #expect(pending(StoppedGoal(group: "decode-0"), status(pid: nil, router: 8)) == [])
        #expect(pending(StoppedGoal(group: nil), status(pid: nil, router: 8)) == ["router on n1"])
    }

    @Test func `an engine without an agent cannot be stopped`() {
        let gone = status(pid: nil, agent: .dead)
        let progress = StoppedGoal(group: "decode-0").progress(at: gone)
        #expect(progress.pending.map(\.subject) == ["decode-0/0 on n1"])
        #expect(progress.pending.first?.obstacle?.text.contains("systemctl start glm-agent") == true)
    }

    @Test func `the wait for a stop ends if another person starts the group again`() {
        let goal = StoppedGoal(group: nil, generations: status(pid: 7).generations)
        #expect(pending(goal, status(pid: 9, generation: 2)) == ["decode-0!", "router on n1"])
    }

    // MARK: - Rolled out

    @Test func `a rollout is complete when every group runs the new deployment and serves`() {
        let serves = status()
        #expect(pending(RolloutGoal(), serves) == [])
        let next = status(rollout: (["decode-0"], "until prefill-0 serves", false))
        #expect(pending(RolloutGoal(), next) == ["decode-0"])
        let halted = status(rollout: (["decode-0"], "prefill-0 does not come up", true))
        #expect(pending(RolloutGoal(), halted) == ["decode-0?"])
        #expect(pending(RolloutGoal(), status(state: .stopped)) == [], "nobody wants it to run")
    }

    @Test func `a change is not done before its first right answer`() {
        var now = status()
        now.groups[0].tests = .unverified
        now.groups[0].unverified = "nonsense"
        #expect(pending(RolloutGoal(), now) == ["decode-0?"])
        now.groups[0].tests = .passed
        now.groups[0].unverified = nil
        #expect(pending(RolloutGoal(), now) == [])
    }

    @Test func `a change does not wait for a group that was failing before`() {
        var now = status(state: .backoff)
        #expect(pending(RolloutGoal(), now) == ["decode-0"])
        now.groups[0].failedBeforeChange = true
        #expect(pending(RolloutGoal(), now) == [])
    }

    @Test func `a change waits for its trial in one line`() {
        var now = status(generation: 2, rollout: (["decode-0"], "", false))
        now.rollout?.predecessors = [.init(group: "decode-0", generation: 1, nodes: ["n2"], state: .finishing)]
        now.trial = .init(revision: 2, returnsTo: 1, groups: ["decode-0"], until: StatusSamples.start)
        #expect(pending(RolloutGoal(), now) == ["the change"])
        now.rollout = nil
        now.trial?.until = nil
        #expect(pending(RolloutGoal(), now) == ["the change"])
    }

    @Test func `a good change is done, although a group then waits for nodes`() {
        var now = status(state: .waiting)
        now.groups[0].availability.unplaced = true
        #expect(pending(RolloutGoal(), now) == ["decode-0?"])
        let progress = RolloutGoal(groupsBefore: ["decode-0"]).progress(at: now)
        #expect(progress.pending.isEmpty && progress.hasExceptions)
    }

    @Test func `an order is not complete while a predecessor finishes its requests`() {
        var now = status(generation: 2, rollout: (["decode-0"], "", false))
        now.rollout?.predecessors = [
            .init(group: "decode-0", generation: 1, nodes: ["n2"], state: .finishing)
        ]
        let restart = RestartedGoal(group: "decode-0", ended: 1, before: status())
        #expect(pending(restart, now) == ["decode-0.g1"] && pending(RolloutGoal(), now) == ["decode-0.g1"])
        #expect(pending(restart, status(generation: 2)) == [])
    }

    /// With `ended` 2, the order has met a successor that was loading.
    @Test(arguments: [1, 2] as [UInt64])
    func `a restart that is given up ends the wait, unless that was an earlier one`(ended: UInt64) {
        var now = status()
        now.groups[0].lastFailure = StatusSamples.failure
        now.groups[0].lastFailure?.generation = 3
        let goals = [status(), now].map { RestartedGoal(group: "decode-0", ended: ended, before: $0) }
        #expect(goals.map { pending($0, now) } == [["the restart!"], ["decode-0"]])
    }

    @Test func `a restart that is given up names the partner whose successor has failed`() {
        var now = status()
        var prefill = now.groups[0]
        prefill.name = "prefill-0"
        prefill.lastFailure = StatusSamples.failure
        prefill.lastFailure?.generation = 3
        now.groups.append(prefill)
        let progress = RestartedGoal(group: "decode-0", ended: 1, before: status()).progress(at: now)
        #expect(progress.pending.first?.obstacle?.text.contains("why prefill-0") == true)
    }

    @Test func `a restart waits for the groups that have lent their nodes`() {
        let goal = RestartedGoal(group: "router", ended: 0, before: status())
        #expect(pending(goal, status(state: .starting)) == ["decode-0"])
    }

    @Test func `a rolled-back change ends the wait with its cause, unless it was rolled back before`() {
        var now = status()
        now.undone = .init(revision: 2, group: "decode-0", generation: 2, why: "exit code 1", failure: nil)
        let obstacle = RolloutGoal().progress(at: now).pending.first?.obstacle
        #expect(pending(RolloutGoal(), now) == ["the change!"])
        #expect(obstacle?.text.contains("decode-0 failed: exit code 1") == true)
        #expect(pending(RolloutGoal(rolledBackBefore: 2), now) == [])
    }

    @Test func `a change that another order has replaced is not done`() {
        var now = status()
        now.revision = 3
        #expect(pending(RolloutGoal(revision: 3), now) == [])
        #expect(pending(RolloutGoal(revision: 2), now) == ["the change!"])
    }

    @Test func `without a terminal, only a change is printed`() {
        var follower = Follower(at: .zero, limit: .seconds(60))
        let printed = [GroupCondition.waiting, .waiting, .starting].map { state in
            follower.sees(ServingGoal().progress(at: status(state: state)), at: .zero, wall: StatusSamples.start)
            return follower.changes.count
        }
        #expect(printed == [1, 0, 1])
    }

    // MARK: - Drained

    private func drained(_ now: ClusterStatus, isForced: Bool = false) -> [String] {
        pending(DrainedGoal(nodes: ["n1"], isForced: isForced, before: status()), now)
    }

    @Test func `a drain is complete when the node is empty and the service works again`() {
        #expect(drained(status(cordon: .draining, holder: "n2")) == ["n1"])
        #expect(drained(status(state: .starting, cordon: .drained, holder: "n2")) == ["decode-0"])
        let unserved = status(cordon: .drained, holder: "n2", serving: false)
        #expect(drained(unserved) == ["the router"])
        #expect(drained(unserved, isForced: true) == [])
        #expect(drained(status(cordon: .drained, holder: "n2")) == [])
    }

    @Test func `a drain cannot complete if it was cancelled or if the node's agent is gone`() {
        #expect(drained(status(holder: "n2")) == ["n1!"])
        #expect(drained(status(agent: .dead, cordon: .draining, holder: "n2")) == ["n1?"])
        #expect(drained(status(state: .failed, cordon: .drained, holder: "n2")) == ["decode-0!"])
    }

    // MARK: - A small cluster

    /// One group with one rank, and a router.
    private func status(
        state: GroupCondition = .ready, why: String = "", pid: Int32? = 7, router: Int32? = 8,
        generation: UInt64 = 1, agent: MemberState = .alive, others: [String] = [],
        cordon: ClusterStatus.Member.Cordon? = nil, holder: String = "n1", serving: Bool = true,
        rollout: (pending: [String], waits: String, isHalted: Bool)? = nil
    ) -> ClusterStatus {
        var status = StatusSamples.ready
        status.serving = serving
        status.members = (["n1"] + others).map { node in
            ClusterStatus.Member(
                node: node, address: "10.0.0.1", state: node == "n1" ? agent : .alive,
                since: StatusSamples.start, cordon: node == "n1" ? cordon : nil)
        }
        var group = status.groups[1]
        (group.state, group.why, group.generation) = (state, why, generation)
        group.availability.serving = state == .ready
        group.ranks = [
            .init(
                rank: 0, node: holder, state: .init(rawValue: state.rawValue) ?? .absent, pid: pid,
                restarts: 0, since: nil, why: "")
        ]
        status.groups = [group]
        status.routers[0].node = "n1"
        status.routers[0].pid = router
        status.rollout = rollout.map {
            .init(profile: "new", pending: $0.pending, waits: $0.waits, isHalted: $0.isHalted)
        }
        return status
    }
}
