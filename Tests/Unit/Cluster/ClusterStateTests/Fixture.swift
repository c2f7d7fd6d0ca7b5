// A small deployment: prefill on two nodes, decode on one, and a router.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import Testing

enum Fixture {
    static let time = WallTime(millisecondsSinceEpoch: 1_795_547_128_120)
    static let stamp = Stamp(time)
    static let nodes = (1...8).map {
        ConfiguredNode(node: NodeID("node-\($0)"), address: "10.0.0.\($0)")
    }
    static let groups = ["prefill-0", "decode-0", "router"]

    /// A cause of that kind. Rank 1 on node-2 has failed or is lost.
    static func cause(_ kind: EndCause.Kind) -> EndCause {
        let place = RankPlace(NodeRank(1), on: NodeID("node-2"))
        return switch kind {
        case .failure: EndCause(.rankFailed(RankProblem(place, .exited, nil)))
        case .nodeLost: EndCause(.nodeLost(place))
        case .planChanged: EndCause(.planChanged)
        case .byOperator: EndCause(.stopped)
        case .dependency: EndCause(.storeLost(owner: GroupName("prefill-0"), ended: nil))
        }
    }

    static func deployment(_ name: String) -> Deployment {
        Deployment(profile: .named(name), modelPath: "/model", engine: .rehearsal)
    }

    /// The first deployment and its plan. Nothing is launched yet.
    static var planned: ReplicatedState {
        var state = ReplicatedState()
        state.seed(deployment("a"), from: NodeID("node-1"), stamp)
        state.replan(plan(1), stamp)
        return state
    }

    static func group(_ name: String, nodes: [String]? = nil) -> Assignment {
        let usual = [
            "prefill-0": ["node-1", "node-2"], "decode-0": ["node-3"], "router": ["node-1"],
        ]
        let roles: [String: Role] = ["prefill-0": .prefill, "decode-0": .decode]
        return Assignment(
            name: GroupName(name), role: roles[name] ?? .router, index: 0,
            ranks: (nodes ?? usual[name] ?? []).map {
                PlannedRank(node: NodeID($0), address: "10.0.0.1")
            },
            distInit: nil, http: Endpoint(host: "10.0.0.1", port: 8000), bootstrap: nil,
            store: nil)
    }

    static func plan(_ epoch: UInt64, revision: UInt64 = 1, nodes: [String]? = nil) -> Plan {
        Plan(
            epoch: Epoch(epoch), revision: revision, groups: groups.map { group($0, nodes: nodes) },
            spares: [NodeID("node-4")])
    }
}

extension ReplicatedState {
    /// Applies an order that must be accepted.
    mutating func take(_ order: Order, sourceLocation: SourceLocation = #_sourceLocation) {
        let refusal = apply(order, Fixture.stamp)
        #expect(refusal == nil, sourceLocation: sourceLocation)
    }

    /// Why an order would be refused. A refusal must change nothing.
    func refusal(_ order: Order, sourceLocation: SourceLocation = #_sourceLocation) -> OrderRefusal? {
        var copy = self
        let refusal = copy.apply(order, Fixture.stamp)
        #expect(refusal == nil || copy == self, sourceLocation: sourceLocation)
        return refusal
    }

    /// Launches the next generation of a planned group.
    mutating func launch(_ name: String = "prefill-0", memfabric: String = "unknown") {
        let group = plan?.group(GroupName(name)) ?? Fixture.group(name, nodes: ["node-4"])
        launch(group, transfer: group.store == nil ? nil : Version(memfabric).map(TransferRule.init), Fixture.stamp)
    }

    /// The latest generation of a group answers.
    mutating func load(_ name: String = "prefill-0", at time: WallTime = Fixture.time) {
        let id = record(of: GroupName(name)).id
        loaded(id, in: instance(id)?.launchedAt.map { time - $0 }, Stamp(time))
    }

    /// The latest generation of a group ends.
    mutating func end(_ name: String = "prefill-0", by cause: EndCause = Fixture.cause(.failure)) {
        end(record(of: GroupName(name)).id, cause, Fixture.stamp)
    }
}

extension Profile {
    /// A published profile under another name.
    static func named(_ name: String) -> Profile {
        var profile = ProfileCatalog.published[0]
        profile.name = name
        return profile
    }
}
