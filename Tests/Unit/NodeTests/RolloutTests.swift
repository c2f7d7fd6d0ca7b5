// Tests a changed deployment. The groups restart one after the other, and a group whose launch does not change is not
// restarted.

import Base
import ClusterState
import Consensus
import Planning
import Profiles
import Supervision
import Testing
import WireProtocol

@testable import Node
@testable import Simulation

@Suite struct RolloutTests {
    /// The deployment of a cluster with other overrides.
    private func changed(_ cluster: Cluster, _ overrides: String) throws -> Deployment {
        let old = try cluster.machine(0).configuration.deployment
        let profile = try old.profile.applying(ProfileOverrides(overrides, file: "test"))
        return Deployment(profile: profile, modelPath: old.modelPath, engine: old.engine, policy: old.policy)
    }

    private func ownStore(_ configuration: inout SimulationConfiguration) {
        configuration.givesStoreAProcess()
    }

    private func apply(_ cluster: inout Cluster, _ deployment: Deployment, atOnce: Bool = false) throws -> PeerAnswer {
        return try cluster.ask(0, .propose(.apply(deployment, Strategy(isAtOnce: atOnce, mayBorrow: false))))
    }

    /// Whether every group runs the wanted deployment and serves.
    private func isDone(_ cluster: Cluster, _ serial: UInt64) -> Bool {
        guard let leader = cluster.leader, let machine = try? cluster.machine(leader),
            let status = try? cluster.status(leader)
        else { return false }
        return machine.state.revision == serial && status.rollout == nil && status.ready
    }

    @Test func `groups change one after the other, and two are never down at the same time`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6, ownStore)
        cluster.settle()
        var new = try changed(cluster, "environment: {GLM_REHEARSAL_MARK: \"1\"}")
        new.policy.timing.settleAfter = .seconds(5)
        let first = cluster.processes(of: "prefill-0")
        #expect(try apply(&cluster, new).isAccepted)
        var mostDown = 0
        var seen: Set<String> = []
        for _ in 0..<1200 {
            if isDone(cluster, 2) { break }
            cluster.pass(.milliseconds(100))
            guard let leader = cluster.leader, let status = try? cluster.status(leader) else {
                continue
            }
            let down = status.groups.filter { $0.role != .store && $0.state != .ready }
            mostDown = max(mostDown, down.count)
            seen.formUnion(status.rollout?.pending ?? [])
        }
        #expect(isDone(cluster, 2), "\(cluster.simulation.missing)\n\(cluster.story)")
        #expect(mostDown == 1)
        #expect(seen.contains("decode-0"))
        #expect(cluster.processes(of: "prefill-0").isDisjoint(with: first))
    }

    @Test func `a group whose command does not change is not restarted`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6, ownStore)
        cluster.settle()
        let running = cluster.processes
        let new = try changed(cluster, "roles: {decode: {environment: {GLM_REHEARSAL_MARK: \"1\"}}}")
        #expect(try apply(&cluster, new).isAccepted)
        cluster.wait(.seconds(120)) { self.isDone($0, 2) }
        let kept = running.filter { $0.shard.group.name != "decode-0" }
        #expect(kept.isSubset(of: cluster.processes))
        #expect(cluster.processes(of: "decode-0").isDisjoint(with: running))
    }

    @Test func `no group is restarted while the engine of another group does not answer`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6, ownStore)
        cluster.settle()
        let first = cluster.processes(of: "prefill-0")
        let hung = try #require(cluster.processes(of: "prefill-1").first { $0.shard.rank == .master })
        cluster.simulation.wedge(cluster.index(hung.node), hung.shard)
        cluster.wait { (try? $0.group("prefill-1", by: 0).state) == .degraded }
        let new = try changed(cluster, "environment: {GLM_REHEARSAL_MARK: \"1\"}")
        #expect(try apply(&cluster, new).isAccepted)
        var wasDegraded = false
        cluster.wait(.seconds(60)) { cluster in
            let state = try? cluster.group("prefill-1", by: 0).state
            if state == .degraded { wasDegraded = true }
            let untouched = first.isSubset(of: cluster.processes)
            #expect(untouched || state == .ready, "\(cluster.story)")
            return !untouched
        }
        #expect(wasDegraded)
        cluster.wait(.seconds(120)) { self.isDone($0, 2) }
    }

    @Test func `an immediate rollout restarts all groups at the same time`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6, ownStore)
        cluster.settle()
        let new = try changed(cluster, "environment: {GLM_REHEARSAL_MARK: \"1\"}")
        #expect(try apply(&cluster, new, atOnce: true).isAccepted)
        cluster.wait { cluster in
            guard let status = try? cluster.status(0) else { return false }
            return status.groups.filter { $0.role != .store }.allSatisfy { $0.state != .ready }
        }
        cluster.wait(.seconds(120)) { self.isDone($0, 2) }
    }

    @Test func `a node that returns does not undo an apply with the file that all nodes have`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        let gone = cluster.spare
        let file = try changed(cluster, "roles: {decode: {environment: {GLM_REHEARSAL_MARK: 1}}}")
        let applied = try changed(cluster, "roles: {decode: {environment: {GLM_REHEARSAL_MARK: 2}}}")
        cluster.simulation.crashHost(gone)
        for index in cluster.indices { cluster.simulation.replaceFile(of: index, by: file) }
        cluster.pass(.seconds(20))
        #expect(try cluster.ask(cluster.follower, .propose(.apply(applied))).isAccepted)
        cluster.wait(.seconds(120)) { self.isDone($0, 2) }
        let running = cluster.processes
        cluster.simulation.repair { $0.boot(gone) }
        cluster.pass(.seconds(60))
        #expect(try cluster.machine(gone).state.deployment == applied)
        #expect(cluster.processes == running)
    }

    @Test func `a group that was stopped, removed and added again serves`() throws {
        var cluster = try Cluster(.twoPrefills, nodes: 6)
        cluster.settle()
        let both = try cluster.machine(0).configuration.deployment
        var one = both
        one.profile = both.profile.scaled(to: [.prefill: 1])
        #expect(try cluster.ask(0, .propose(.stop(GroupName("prefill-1")))).isAccepted)
        #expect(try apply(&cluster, one).isAccepted)
        cluster.wait(.seconds(120)) { self.isDone($0, 2) }
        #expect(try apply(&cluster, both).isAccepted)
        cluster.wait(.seconds(120)) { (try? $0.group("prefill-1", by: 0).state) == .ready }
    }

    @Test func `a new policy restarts no group, and counts on every node at once`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let running = cluster.processes
        var new = try cluster.machine(0).configuration.deployment
        new.policy.timing.backoff = Backoff(initial: .seconds(600), limit: .seconds(600))
        new.policy.timing.unresponsiveAfter = .seconds(40)
        #expect(try apply(&cluster, new).isAccepted)
        cluster.wait { self.isDone($0, 2) }
        let hung = try #require(cluster.processes(of: "decode-0").first { $0.shard.rank == .master })
        cluster.simulation.wedge(cluster.index(hung.node), hung.shard)
        // With the old time, the worker would have given up the engine by now.
        cluster.pass(.seconds(30))
        #expect(cluster.processes == running)
        // With the old backoff, the leader would launch the group again.
        cluster.pass(.seconds(60))
        #expect(try cluster.group("decode-0", by: 0).state == .backoff)
    }

    @Test func `a comparison shows every change and restarts nothing`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 4)
        cluster.settle()
        let new = try changed(cluster, "roles: {decode: {environment: {GLM_REHEARSAL_MARK: \"1\"}}}")
        let answer = try cluster.ask(cluster.follower, .compare(new))
        guard case .document(let result) = answer else {
            Issue.record("\(answer)")
            return
        }
        let document = result.tree
        let changes = (document["groups"]?.arrayValue ?? []).map { $0["change"]?.stringValue }
        #expect(changes == ["none", "restarts", "none"], "\(result)")
        let lines = document["groups"]?[1]?["ranks"]?[0]?["difference"]?["environment"]?.compact
        #expect(lines?.contains("GLM_REHEARSAL_MARK=1") == true, "\(lines ?? "")")
        let command = document["groups"]?[1]?["ranks"]?[0]?["difference"]?["argv"]
        #expect(command == [], "the port of the next generation is no difference")
        let running = cluster.processes
        cluster.pass(.seconds(5))
        #expect(cluster.processes == running)
    }

    @Test func `a comparison does not move a group whose agent is absent`() throws {
        var cluster = try Cluster(.onePrefill, nodes: 5)
        cluster.settle()
        let away = try #require(try cluster.nodes(of: "prefill-0").first { $0 != cluster.leader })
        let asked = try #require(cluster.indices.first { $0 != away && $0 != cluster.leader })
        let new = try changed(cluster, "roles: {decode: {environment: {GLM_REHEARSAL_MARK: \"1\"}}}")
        cluster.simulation.crashAgent(away)
        cluster.pass(.seconds(10))
        guard case .document(let result) = try cluster.ask(asked, .compare(new)) else {
            Issue.record("no document")
            return
        }
        #expect(result.tree["groups"]?[0]?["change"] == "none", "\(result)")
    }

    @Test func `a comparison includes the operator's own command, if the file allows it`() throws {
        var log = try AgreedLog()
        _ = try log.plan()
        let old = log.configuration.deployment
        let new = Deployment(
            profile: old.profile, modelPath: old.modelPath, engine: .command(["in-container"]), policy: old.policy)
        func preview() -> PeerAnswer {
            DeploymentPreview(
                admission: Controller(log.view, term: log.consensus.term, seed: 1).admission(seeing: log.view)
            ).answer(for: new)
        }
        #expect(preview().refusal == .unsafe)
        log.configuration.allowance = Allowance(own: old, lists: [.programs: ["in-container"]])
        guard case .document(let result) = preview() else {
            Issue.record("no document")
            return
        }
        let ranks = result.tree["groups"]?[0]?["ranks"]
        #expect(ranks?[0]?["difference"]?["argv"]?[0]?["new"]?[0]?.stringValue == "in-container", "\(result)")
    }

}
