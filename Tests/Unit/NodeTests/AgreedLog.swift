// A replicated log for tests of single parts of the node machine. It has one voter, so every proposal is committed at
// once.

import Base
import CBOR
import ClusterState
import Consensus
import Membership
import Planning
import Profiles
import StateStore
import Supervision
import Testing
import WireProtocol

@testable import Node
@testable import Simulation

struct AgreedLog {
    private(set) var consensus: Raft
    private(set) var applied: AppliedLog
    private(set) var now = Instant.zero + .seconds(1)
    var configuration: NodeConfiguration
    private var writes: [PersistToken] = []
    private var proposals: UInt64 = 0

    /// The log of `node-1`, the leader of a cluster with four nodes. `edit` changes the text of the profile.
    init(_ shape: Shape = .onePrefill, engine: EngineKind = .rehearsal, edit: (String) -> String = { $0 }) throws {
        let scenario = try SimulationConfiguration.scenario(
            seed: 1, profileName: shape.rawValue, nodeCount: 4, asPublished: true)
        let nodes = (1...4).map {
            ConfiguredNode(node: NodeID("node-\($0)"), address: "10.0.0.\($0)")
        }
        let deployment = Deployment(
            profile: try Profile.parse(edit(scenario.deployment.profile.yaml), file: "test"),
            modelPath: scenario.deployment.modelPath, engine: engine)
        configuration = NodeConfiguration(
            cluster: "test", version: "0", local: nodes[0].node, interface: "eth0", nodes: nodes,
            deployment: deployment)
        consensus = Raft(
            configuration: .standard, local: nodes[0].node,
            bootstrap: Participants(voters: [nodes[0].node]), restored: .empty,
            disk: DiskID(1), seed: 1, at: .zero)
        consensus.logRank = .longest
        applied = AppliedLog(restoredIndex: consensus.lastIndex)
        while consensus.role != .leader || !applied.isCaughtUp { pass(.seconds(1)) }
        // No group is launched before the cluster has its number.
        drive(.form)
    }

    var profile: Profile { configuration.deployment.profile }

    /// The current input of a part.
    var view: NodeView { view() }

    func view(nodes: KnownNodes? = nil, controller: Controller? = nil) -> NodeView {
        NodeView(
            configuration: configuration, agreed: applied, consensus: consensus,
            nodes: nodes ?? present, reportTimes: controller?.cluster.reportTimes,
            reports: controller?.cluster.reports.all ?? [:], at: now, wall: wall)
    }

    /// The input of a part on a node that has applied the same log and does not lead.
    var viewOfFollower: NodeView {
        let follower = Raft(
            configuration: .standard, local: configuration.local, bootstrap: nil, restored: .empty, seed: 1, at: now)
        return NodeView(
            configuration: configuration, agreed: applied, consensus: follower, nodes: present, at: now, wall: wall)
    }

    /// All nodes in the file are present.
    private var present: KnownNodes {
        let roster = applied.state.roster
        let contacts = Contacts(file: configuration.nodes, roster: roster, update: nil, participants: [])
        let members = contacts.names.map { node in
            Member(node: node, state: .alive, incarnation: Incarnation(1), since: .zero)
        }
        return KnownNodes(
            contacts: contacts, roster: RosterKnowledge(),
            memberships: Dictionary(uniqueKeysWithValues: members.map { ($0.node, $0) }))
    }

    /// A directory that takes the nodes from the file.
    var directory: Directory {
        Directory(
            configuration, applied, consensus, disk: Roster(), incarnation: Incarnation(1), seed: 1,
            at: now, wall: wall)
    }

    private var wall: WallTime {
        WallTime(millisecondsSinceEpoch: (now - .zero).nanoseconds / 1_000_000)
    }

    mutating func pass(_ duration: Duration) {
        now = now + duration
        drive(.tick)
    }

    /// Commits what `change` makes of the state.
    mutating func commit(_ change: (inout ReplicatedState, Stamp) -> Void) {
        var next = applied.state
        change(&next, Stamp(wall))
        proposals += 1
        drive(.propose(applied.replica.transaction(to: next).encoded, ProposalID(proposals)))
    }

    mutating func agree(_ order: Order) { commit { $0.apply(order, $1) } }

    mutating func agree(roster: [ConfiguredNode]) {
        commit { state, _ in state.initializeRoster(roster) }
    }

    mutating func change(_ change: ParticipantsChange) {
        proposals += 1
        drive(.change(change, ProposalID(proposals)))
    }

    /// Commits the deployment and a plan with all nodes.
    mutating func plan() throws -> Plan {
        commit { [configuration] in $0.seed(configuration.deployment, from: configuration.local, $1)
        }
        return replan()
    }

    /// Commits a plan for the agreed deployment.
    @discardableResult mutating func replan() -> Plan {
        let state = applied.state
        var plan = Scheduler.schedule(
            state.deployment ?? configuration.deployment,
            on: configuration.nodes.map { $0.candidate() }, keeping: Holdings(state.plan))
        plan.revision = state.revision
        commit { $0.replan(plan, $1) }
        return plan
    }

    private mutating func drive(_ input: RaftInput) {
        var effects: [RaftAction] = []
        consensus.step(input, at: now, into: &effects)
        for effect in effects {
            switch effect {
            case .persist(let request):
                applied.writes(request.token)
                writes.append(request.token)
            case .commit(let entry): _ = applied.apply(entry, at: .zero)
            default: break
            }
        }
        applied.catchUp(with: consensus)
        while let token = writes.popLast() {
            applied.persisted(token)
            drive(.persisted(token))
        }
    }
}
