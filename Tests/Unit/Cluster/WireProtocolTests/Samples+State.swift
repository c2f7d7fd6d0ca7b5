// Samples of log entries and snapshots.

import Ascend
import Base
@testable import ClusterState
import Diagnosis
import Doctor
import Planning
import Profiles
import Supervision

extension Sample {
    private static func endpoint(_ host: String, _ port: UInt16) -> Endpoint {
        Endpoint(host: host, port: port)
    }

    /// A small profile that has every optional part.
    private static let profile: Profile = {
        let text = """
            profile: small
            summary: 中文
            published: {heading: h, category: c, deploy_mode: d, dataset: s, tpot: 50ms, configuration: o}
            model: m
            hardware: h
            cards: 3
            sglang: ">=0.5.9"
            command: [serve]
            environment: {A: b}
            roles:
              prefill:
                {groups: 2, nodes: 1, devices: [[0], [1]], ports: {http: 8000, bootstrap: 8998, step: 10},
                 arguments: {--disaggregation-mode: prefill}}
              decode: {groups: 1, nodes: 1, devices: 1, ports: {http: 8001}, arguments: {--disaggregation-mode: decode}}
            store: {port: 24670, process: standalone}
            router: {groups: 2, command: [route], host: "{address}", port: 6688}
            benchmark: {command: [bench]}
            deviations: {router argument --host: {published: a, ours: b, why: c}}
            """
        do { return try Profile.parse(text, file: "sample") } catch { fatalError("\(error)") }
    }()

    private static func deployment(_ engine: EngineKind) -> Deployment {
        var profile = profile
        if engine == .sglang { profile.store?.process = .owner }
        return Deployment(
            profile: profile, modelPath: "/data/GLM-5.1", engine: engine,
            policy: policy(for: engine))
    }

    private static func policy(for engine: EngineKind) -> Policy {
        var policy = Policy()
        if engine == .rehearsal { (policy.launchGate, policy.timing.canaryInterval) = (.off, nil) }
        guard engine == .sglang else { return policy }
        let finding = AcceptedFinding(check: .dies, node: NodeID("node-1"), die: DieID(5))
        policy.launchGate = .check(accepting: [finding], always: true)
        policy.hasPreflight = true
        return policy
    }

    private static let prefill = Assignment(
        name: GroupName("prefill-0"), role: .prefill, index: 0,
        ranks: [
            PlannedRank(node: NodeID("node-1"), address: "10.0.0.1"),
            PlannedRank(node: NodeID("node-2"), address: "10.0.0.2"),
        ],
        distInit: endpoint("10.0.0.1", 5000), http: endpoint("10.0.0.1", 8000),
        bootstrap: endpoint("10.0.0.1", 8998), store: endpoint("10.0.0.1", 24670))

    private static let decode = Assignment(
        name: GroupName("decode-0"), role: .decode, index: 0,
        ranks: [PlannedRank(node: NodeID("node-3"), address: "fd00::3")], distInit: nil,
        http: endpoint("fd00::3", 65535), bootstrap: nil, store: nil)

    private static let mixed = Assignment(
        name: GroupName("mixed-0"), role: .mixed, index: largestCount, ranks: [], distInit: nil,
        http: endpoint("", 0), bootstrap: nil, store: nil)

    private static let router = Assignment(
        name: GroupName("router"), role: .router, index: 0,
        ranks: [PlannedRank(node: NodeID("node-1"), address: "10.0.0.1")], distInit: nil,
        http: endpoint("0.0.0.0", 6688), bootstrap: nil, store: nil,
        needs: [GroupName("store")], launchHash: LaunchHash(.max))

    private static func plan(_ epoch: UInt64) -> Plan {
        Plan(
            epoch: Epoch(epoch), groups: [prefill, decode, router],
            unplaced: [
                UnplacedGroup(
                    name: GroupName("prefill-1"), role: .prefill, formerNodes: [NodeID("node-5")],
                    reason: .notEnoughNodes(needed: 5, usable: 4))
            ], spares: [NodeID("node-4")])
    }

    private static let failure = EndCause(
        .rankFailed(
            RankProblem(RankPlace(NodeRank(1), on: NodeID("node-2")), .exited, .exited(.signal(9)))),
        logTail: ["loading shard 7", "显存不足"])

    private static let diagnosis = FailureDiagnosis(
        kind: "npu-memory", rank: NodeRank(1), node: NodeID("node-2"), worldRank: 19, die: 3,
        line: "RuntimeError: NPU out of memory 显存不足",
        time: TimeSpan(earliest: 1_795_547_128_119_000, latest: 1_795_547_128_119_999),
        accuser: nil, tiedRanks: [NodeRank(0)],
        otherFindings: [
            .init(
                rank: .master, node: NodeID("node-1"), kind: "peer-closed",
                line: "Connection closed by peer", milliseconds: 250),
            .init(rank: .master, node: NodeID("node-1"), kind: "x", line: "", milliseconds: .min),
        ])

    private static let diagnosedFailure = EndCause(
        failure.reason,
        diagnosis: diagnosis)

    private static let generation = Generation(3)

    static let command: [Sample] = [
        Sample("restart a group", .restart(GroupName("prefill-0"))),
        Sample("seed with SGLang", seed(deployment(.sglang))),
        Sample("seed a rehearsal", seed(deployment(.rehearsal)), at: 0),
        Sample("seed a command", seed(deployment(.command(["sh", "-c", ""]))), at: -1),
        Sample("seed an image", seed(deployment(.container(ContainerImage(name: "a:1"))))),
        Sample(
            "seed an image with options",
            seed(
                deployment(
                    .container(ContainerImage(name: "a", dockerOptions: ["-t"], mounts: ["/b"]))))),
        Sample("seed an empty command", seed(deployment(.command([]))), at: .max),
        Sample("plan of three groups", .plan(plan(1))),
        Sample(
            "plan of nothing",
            .plan(Plan(epoch: Epoch(largest), groups: [], spares: [])), at: .min),
        Sample("launch a prefill group", .launch(prefill, generation, sglang: Version("0.5.20"))),
        Sample("launch a router", .launch(router, Generation(1))),
        Sample("launch a group at the edges", .launch(mixed, Generation(largest))),
        Sample(
            "end after a failure",
            .end(GroupName("prefill-0"), generation, failure)),
        Sample(
            "give up",
            .giveUp(GenerationID(GroupName("prefill-0"), generation))),
        Sample(
            "end with a lost node",
            .end(
                GroupName("decode-0"), generation,
                EndCause(.nodeLost(RankPlace(.master, on: NodeID("node-3")))))),
        Sample(
            "end with a changed plan",
            .end(
                GroupName("decode-0"), generation, EndCause(.planChanged))),
        Sample(
            "end by the operator",
            .end(
                GroupName("decode-0"), generation, EndCause(.stopped))),
        Sample("settle", .settle(GroupName("prefill-0"), generation)),
        Sample("stop everything", .stop(nil)),
        Sample("stop a group", .stop(GroupName("decode-0"))),
        Sample("start everything", .start(nil)),
        Sample("start a group", .start(GroupName("组-0"))),
        Sample("elected", .elected(NodeID("node-1"), term: largest)),
        Sample(
            "elected without asking two nodes",
            .elected(NodeID("node-1"), term: 1, unasked: [NodeID("node-2"), NodeID("节点-3")])),
        Sample("adopt", .adopt(GroupName("mixed-0"), generation, mixed)),
        Sample("adopt nothing", .adopt(GroupName("mixed-0"), generation, nil)),
        Sample(
            "adopt of another cluster",
            .adopt(GroupName("mixed-0"), generation, mixed, of: ClusterNumber(7))),
        Sample("joined", .joined([NodeID("node-1"), NodeID("node-2")])),
        Sample("joined by nobody", .joined([])),
        Sample("lost", .lost([NodeID("node-2")])),
        Sample("serves", .serves(GroupName("prefill-0"), generation)),
        Sample(
            "end with the owner of its store",
            .end(
                GroupName("decode-0"), generation,
                EndCause(.storeLost(owner: GroupName("prefill-0"), ended: nil)))),
        Sample("launch a store", .launch(store, generation)),
        Sample(
            "end with a diagnosis",
            .end(GroupName("prefill-0"), generation, diagnosedFailure)),
        Sample("amend", .amend(GroupName("prefill-0"), generation, diagnosis)),
        Sample(
            "amend with what a newer agent knows",
            .amend(
                GroupName("prefill-0"), Generation(largest),
                FailureDiagnosis(
                    kind: "of-tomorrow", rank: .master, node: NodeID("节点-2"), worldRank: nil,
                    die: nil, line: "", time: TimeSpan(earliest: .min, latest: .max),
                    accuser: NodeRank(1), tiedRanks: [], otherFindings: []))),
        Sample("cordon", .cordon(NodeID("node-2"), .cordon)),
        Sample("drain", .cordon(NodeID("节点-2"), .drain)),
        Sample("drain by force", .cordon(NodeID("node-2"), .force)),
        Sample("uncordon", .uncordon(NodeID("node-2"))),
        Sample("record", .record(.drill("kill-shard", target: "decode-0/1"))),
        Sample("scale", .scale([RoleCount(.prefill, groups: 3)])),
        Sample("fall back", .fallBack(from: 3, to: 0)),
        Sample(
            "undo",
            .undo(revision: 3, GenerationID(GroupName("decode-0"), Generation(2)), .planChanged)),
        Sample("pairs checked", .pairsChecked(decode.name, generation, failure: brokenPair)),
        Sample("roll out", .rollOut(rolloutStep, at: 9)),
        Sample(
            "launch with MemFabric", .launch(decode, generation, transfer: TransferRule(memfabric))),
        Sample("apply", .apply(deployment(.sglang))),
        Sample("apply at once", .apply(deployment(.command(["x"])), .atOnce)),
        Sample(
            "launch with the end of the generation before",
            .launch(
                decode, generation,
                stoppedAt: WallTime(millisecondsSinceEpoch: 1_795_547_128_120))),
        Sample(
            "end with the time of the failure",
            .end(
                GroupName("prefill-0"), generation, failure,
                failedAt: WallTime(millisecondsSinceEpoch: .min))),
    ]

    private static func record(
        _ group: Assignment, _ phase: GroupPhase, generation: UInt64 = 3
    ) -> GroupRecord {
        var record = GroupRecord(name: group.name)
        record.generation = Generation(generation)
        record.phase = phase
        record.launched = group
        record.revision = 2
        record.failures = 1
        record.restarts = 2
        return record
    }

    private static let stoppedRecord: GroupRecord = {
        var record = GroupRecord(name: GroupName("unused"))
        record.isStoppedByOperator = true
        return record
    }()

    static let state: [Sample] = [
        Sample("state before everything", ReplicatedState()),
        Sample(
            "state with every group phase",
            ReplicatedState(
                revisions: [revision(2, .rehearsal)], isWanted: false,
                plan: plan(4), epoch: Epoch(4),
                groups: [
                    record(decode, .ended(failure)), record(mixed, .failed(failure)),
                    record(prefill, .running, generation: largest), stoppedRecord,
                ],
                ledger: [],
                nextSequence: largest)),
        Sample("state with every event", everyEvent),
        Sample("state with a history", historic),
        Sample("state with groups that share a store", sharing),
        Sample("state with a diagnosis", diagnosed),
        Sample("state with restarts", restarted),
        Sample("state with cordons", cordoned),
        Sample("state with a roll-out", rollingOut),
    ]

    private static let everyEvent: ReplicatedState = {
        let (node, group) = (NodeID("node-2"), decode.name)
        let contents: [LedgerEvent.Content] = [
            .deployed(revision: 2, profile: "glm-5.1-mixed", atOnce: false),
            .rolloutAtOnce(profile: "glm-5.1-mixed"),
            .fellBack(revision: 3, profile: "glm-5.1-mixed", wanted: 2),
            .undone(revision: 3, returnsTo: 2, decodeID, .stopped),
            .retired(decodeID, .preempted(by: prefill.name)),
            .retired(decodeID, .decodeRankLimit(64, memfabric: memfabric)),
            .retired(
                decodeID,
                .jointRestart(with: prefill.name, memfabric: memfabric, failure: brokenPair)),
            .traffic(decodeID, .pending), .traffic(decodeID, .admitted), .reinstated(decodeID),
            .planned(Epoch(4), [.init(group: group, nodes: [node])]),
            .launched(group, generation, after: .stopped), .adopted(group, generation, runs: true),
            .ended(group, generation, failure),
            .gaveUp(GenerationID(group, generation), failure, .repeated),
            .diagnosed(group, generation, diagnosis),
            .ready(
                group, generation, load: .seconds(61), restart: restarted.restartLedger.records[0]),
            .settled(group, generation), .wanted(nil, false), .restarted(group),
            .elected(node, term: 7, unasked: []), .joined([node]), .lost([node]),
            .cordoned(node, .drain), .added(ConfiguredNode(node: node, address: "10.0.0.2")),
            .removed(node), .voterSet(node, mayVote: true), .recovered(node),
            .invited(node, expires: time), .identified(KeyedNode(node, key: NodeKey("ab"))),
            .uninvited(node),
            .revoked(node), .ordered(.lead(node)), .ordered(.external("the upgrade to 1.2")),
        ]
        let skipped = ValidationError.allCases.map { LedgerEvent.Content.skipped($0, leader: nil) }
        var state = ReplicatedState()
        for (index, content) in (contents + skipped).enumerated() {
            let asker = index % 2 == 0 ? nil : Requester(name: "token ci", node: node)
            state.note(Command(.joined([]), at: time, askedBy: asker), content)
        }
        let services = [
            Service(.reduced, because: .noNodes), Service(.notServing, because: .failure),
            Service(.full),
        ]
        for (index, service) in services.enumerated() {
            let capacity = [RoleCapacity(.prefill, serving: 3, wanted: 4)]
            state.apply(
                Command(.service(service, capacity, since: time + .seconds(index)), at: time))
        }
        return state
    }()

    private static let diagnosed = ReplicatedState(
        revisions: [], isWanted: true, plan: nil, epoch: .none,
        groups: [record(decode, .ended(diagnosedFailure))],
        ledger: [],
        nextSequence: 2,
        electedTerm: 1)

    private static let historic: ReplicatedState = {
        let time = WallTime(millisecondsSinceEpoch: 1_795_547_128_120)
        var served = record(prefill, .running)
        served.launchedAt = WallTime(millisecondsSinceEpoch: -1)
        served.servesSince = time
        served.lastFailure = GroupFailure(
            generation: Generation(2), cause: failure, time: time)
        var launched = record(decode, .running)
        launched.launchedAt = time
        return ReplicatedState(
            revisions: [], isWanted: true, plan: nil, epoch: .none,
            groups: [launched, served],
            ledger: [],
            nextSequence: 5,
            electedTerm: 7,
            present: [NodeID("node-1"), NodeID("节点-2")])
    }()

    private static let cordoned: ReplicatedState = {
        let at = { WallTime(millisecondsSinceEpoch: $0) }
        return ReplicatedState(
            revisions: [], isWanted: true, plan: nil, epoch: .none,
            groups: [],
            ledger: [],
            nextSequence: 9, electedTerm: 7,
            restartLedger: RestartLedger(leader: NodeID("node-1")),
            cordons: [
                Cordon(node: NodeID("node-2"), kind: .force, since: at(.max)),
                Cordon(node: NodeID("node-3"), kind: .cordon, since: at(0)),
                Cordon(node: NodeID("节点-4"), kind: .drain, since: at(-1)),
            ])
    }()

    private static let rollingOut = ReplicatedState(
        revisions: [revision(1, .rehearsal), revision(4, .sglang)], isWanted: true, plan: nil,
        epoch: .none, groups: [], ledger: [], nextSequence: 1, electedTerm: 7,
        restartLedger: RestartLedger(leader: NodeID("node-1")),
        cordons: [
            Cordon(
                node: NodeID("node-2"), kind: .drain, since: WallTime(millisecondsSinceEpoch: 5))
        ],
        strategy: .atOnce, provenRevision: 1, predecessors: [predecessor],
        lostNodes: [
            LostNode(
                node: NodeID("node-3"), losses: 2, returnedAt: WallTime(millisecondsSinceEpoch: 5))
        ],
        failedLoneRestarts: [
            FailedLoneRestart(
                role: .prefill, memfabric: memfabric, time: WallTime(millisecondsSinceEpoch: 5))
        ])

    private static let memfabric = MemFabric.rehearsed("1.3.0")
    private static let decodeID = GenerationID(decode.name, generation)
    private static let brokenPair = CanaryFinding(
        route: [decode.name], .timeout(.seconds(30)), .unexplained)

    private static let predecessor: GroupRecord = {
        var record = GroupRecord(name: decode.name)
        (record.generation, record.phase, record.launched) = (generation, .running, decode)
        (record.traffic, record.retirement) = (.withdrawn, .restarted)
        record.pairing = Pairing(
            rule: TransferRule(memfabric), partners: [prefill.name], isUnchecked: true)
        return record
    }()

    private static let rolloutStep: RolloutStep = {
        var step = RolloutStep()
        step.retire(predecessor, because: .restarted, keepsTraffic: false)
        (step.admit, step.reinstate, step.forget) = ([decodeID], [decodeID], [decodeID])
        return step
    }()

    private static func revision(_ number: UInt64, _ engine: EngineKind) -> Revision {
        let node = NodeID("node-1")
        return Revision(
            number: number, time: WallTime(millisecondsSinceEpoch: 5),
            author: number == 1 ? .file(of: node) : .order(Requester(name: "user a", node: node)),
            deployment: deployment(engine))
    }

    private static func seed(_ deployment: Deployment) -> Command.Action {
        .seed(deployment, from: NodeID("node-1"))
    }

    private static let restarted: ReplicatedState = {
        let at = { WallTime(millisecondsSinceEpoch: $0) }
        let cause = diagnosedFailure
        let open = RestartRecord(
            group: prefill.name, ended: generation, epoch: Epoch(4), reason: cause.reason,
            failure: cause.diagnosis?.kind,
            die: cause.diagnosis?.die,
            isOrdered: false, leader: NodeID("节点-1"), failedAt: nil, detectedAt: at(.max))
        let whole = RestartRecord(
            group: decode.name, ended: Generation(1), launched: Generation(2), epoch: Epoch(1),
            reason: .storeLost(owner: prefill.name, ended: Generation(1)), isOrdered: true,
            leader: nil,
            failedAt: at(0), detectedAt: at(1), stoppedAt: at(2), launchedAt: at(3),
            readyAt: at(4))
        return ReplicatedState(
            revisions: [], isWanted: true, plan: nil, epoch: .none,
            groups: [], ledger: [], nextSequence: 1, electedTerm: 7,
            restartLedger: RestartLedger(
                records: [whole, open],
                tallies: [
                    RepairTally(group: decode.name, repairs: 2, milliseconds: 9, ends: [1, 2]),
                    RepairTally(group: prefill.name, outageSince: at(-1)),
                ], leader: NodeID("node-2")))
    }()

    private static let store = Assignment(
        name: GroupName("store"), role: .store, index: 0, ranks: [prefill.ranks[0]],
        distInit: nil, http: Endpoint(host: "10.0.0.1", port: 24670), bootstrap: nil,
        store: Endpoint(host: "10.0.0.1", port: 24670))

    private static let sharing: ReplicatedState = {
        var owner = record(prefill, .running)
        owner.storeGeneration = owner.generation
        owner.launchedAt = WallTime(millisecondsSinceEpoch: 1)
        var sharer = record(
            decode, .ended(EndCause(.storeLost(owner: prefill.name, ended: nil))))
        sharer.storeGeneration = Generation(largest)
        sharer.launchedAt = WallTime(millisecondsSinceEpoch: 0)
        return ReplicatedState(
            revisions: [], isWanted: true, plan: nil, epoch: .none,
            groups: [sharer, owner], ledger: [], nextSequence: 1, electedTerm: 1,
            present: [NodeID("node-1")])
    }()
}
