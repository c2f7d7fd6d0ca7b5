// Samples of orders, rows and snapshots.

import Ascend
import Base
import CBOR
@testable import ClusterState
import Diagnosis
import Doctor
import Planning
import Profiles
import StateStore
import Supervision
import WireProtocol

extension Sample {
    private static func endpoint(_ host: String, _ port: UInt16) -> Endpoint {
        Endpoint(host: host, port: port)
    }

    /// A small profile that has every optional part.
    static let profile: Profile = {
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
        var deployment = Deployment(
            profile: profile, modelPath: "/data/GLM-5.1", engine: engine, policy: policy(for: engine))
        if engine == .sglang { deployment.endpoint = .floating(endpoint("10.0.0.100", 8000)) }
        if engine == .rehearsal {
            (deployment.endpoint, deployment.fallbacks) = (.balancer(port: 8000), [profile])
        }
        return deployment
    }

    private static func policy(for engine: EngineKind) -> Policy {
        var policy = Policy()
        if engine == .rehearsal { (policy.launchGate, policy.timing.canaryInterval) = (.off, nil) }
        guard engine == .sglang else { return policy }
        let finding = GateException(check: .dies, node: NodeID("node-1"), die: DieID(5))
        policy.launchGate = .check(accepting: [finding], always: true)
        policy.hasPreflight = true
        policy.returnsFromFallback = false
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
        name: GroupName("mixed-0"), role: .mixed, index: largestCount, ranks: decode.ranks,
        distInit: nil, http: endpoint("::", 0), bootstrap: nil, store: nil)

    private static let router = Assignment(
        name: GroupName("router"), role: .router, index: 0,
        ranks: [PlannedRank(node: NodeID("node-1"), address: "10.0.0.1")], distInit: nil,
        http: endpoint("0.0.0.0", 6688), bootstrap: nil, store: nil,
        needs: [GroupName("store")], launchHash: LaunchHash(.max))

    private static func plan(_ epoch: UInt64) -> Plan {
        Plan(
            epoch: Epoch(epoch), groups: [prefill, decode, mixed, router, store],
            unplaced: [
                UnplacedGroup(
                    name: GroupName("prefill-1"), role: .prefill, formerNodes: [NodeID("node-5")],
                    reason: .notEnoughNodes(needed: 5, usable: 4))
            ], spares: [NodeID("node-4")])
    }

    private static let failure = EndCause(
        .rankFailed(RankProblem(RankPlace(NodeRank(1), on: NodeID("node-2")), .exited, .exited(.signal(9)))),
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

    private static let store = Assignment(
        name: GroupName("store"), role: .store, index: 0, ranks: [prefill.ranks[0]],
        distInit: nil, http: endpoint("10.0.0.1", 24670), bootstrap: nil,
        store: endpoint("10.0.0.1", 24670))

    private static let diagnosedFailure = EndCause(failure.reason, diagnosis: diagnosis)
    private static let generation = Generation(3)
    private static let decodeID = InstanceID(decode.name, generation)
    private static let memfabric = MemFabric.rehearsed("1.3.0")
    private static let node = NodeID("node-2")
    private static let requester = Requester(name: "user a", node: node)

    // MARK: - Orders

    static let order: [Sample] = [
        Sample("apply with SGLang", order: .apply(deployment(.sglang))),
        Sample("apply a rehearsal at once", order: .apply(deployment(.rehearsal), .atOnce)),
        Sample("apply a command", order: .apply(deployment(.command(["sh", "-c", ""])))),
        Sample(
            "apply an image",
            order: .apply(deployment(.container(ContainerImage(name: "a", dockerOptions: ["-t"], mounts: ["/b"]))))),
        Sample("scale", order: .scale([RoleCount(.prefill, groups: 3)], Strategy(mayBorrow: false))),
        Sample("stop everything", order: .stop(nil)),
        Sample("stop a group", order: .stop(decode.name, .atOnce)),
        Sample("start everything", order: .start(nil)),
        Sample("start a group", order: .start(GroupName("组-0"))),
        Sample("restart a group", order: .restart(prefill.name, Strategy(mayInterrupt: false))),
        Sample("cordon", order: .cordon(node, .cordon)),
        Sample("drain", order: .cordon(NodeID("节点-2"), .drain)),
        Sample("drain by force", order: .cordon(node, .force)),
        Sample("uncordon", order: .uncordon(node)),
        Sample("maintain", order: .maintain(.save(maintenance))),
        Sample("pause", order: .pause(for: .seconds(600))),
        Sample("resume", order: .resume),
        Sample(
            "record a file",
            order: .recordFile(AppliedFile(FileFingerprint(settings: [NamedValue("api_key", "0a")], keyFile: "/k")))),
        Sample("record", order: .record(.drill("kill-shard", target: "decode-0/1"))),
    ]

    // MARK: - Rows

    private static func changed(_ change: (inout ReplicatedState) -> Void) -> ReplicatedState {
        var state = ReplicatedState()
        change(&state)
        return state
    }

    /// Together, these states have every kind of row.
    static let states: [(name: String, state: ReplicatedState)] = [
        ("a stopped deployment", changed { $0.isWanted = false }),
        ("a plan", changed { $0.plan = plan(4) }),
        ("an election", changed { $0.elected(node, term: 7, unasked: [NodeID("节点-3")], Stamp(time)) }),
        ("the present nodes", changed { $0.present = [first.node, node] }),
        ("a roster", changed { $0.roster = members }),
        ("a revision", changed { $0.revisions = [revision(10, by: .order(requester))] }),
        ("two groups", changed { $0.groups = [failedGroup, GroupRecord(name: router.name)] }),
        ("every stage", changed { $0.instances = instances }),
        (
            "a taint",
            changed { $0.taint(node, .failures(of: decode.name), at: LogTime(stored: time), for: .seconds(60)) }
        ),
        ("a restart", changed { $0.restartHistory = RestartHistory(records: [restart], tallies: [tally]) }),
        ("the full service", changed { $0.service.current = Service(.full) }),
        ("a reduced service", changed { $0.service.current = Service(.reduced, because: .noNodes) }),
        ("an outage", changed { $0.service = outage }),
        ("a maintenance", changed { $0.maintenance = maintenance }),
        (
            "a pause",
            changed {
                $0.pause = Pause(since: WallTime(millisecondsSinceEpoch: 1), until: nil, askedBy: nil)
            }
        ),
        ("a stamp", changed { $0.setClock(Stamp(time)) }),
        ("a wait", changed { $0.recordWaits([TimedWait(.absence, on: node): .seconds(2)], Stamp(time)) }),
        (
            "bad time",
            changed { $0.badTimes = [BadTimeRecord(id: InstanceID(prefill.name, generation), value: BadTime())] }
        ),
        ("requests fail", changed { $0.userFailures = 25 }),
        (
            "a file in force",
            changed { $0.record(AppliedFile(FileFingerprint(settings: [], keyFile: nil)), Stamp(time)) }
        ),
        ("a holder of the address", changed { $0.addressHolder = node }),
        ("the addresses of a node", changed { $0.addresses = [NodeAddresses(node: node, addresses: ["10.1.0.2"])] }),
        ("a failed return", changed { $0.fallback.failedReturns = 1 }),
    ]

    static let transaction: [Sample] =
        [
            Sample(
                "transaction that writes and deletes",
                transaction: Transaction(
                    basedOn: largest, writes: [Write("wanted", true.encoded), Write("taint/node-2 order", nil)])),
            Sample("transaction without writes", transaction: Transaction(basedOn: 0, writes: [])),
        ]
        + states.map {
            Sample("rows of \($0.name)", transaction: Replica().transaction(to: $0.state))
        }

    static let state: [Sample] = [
        Sample("store before everything", store: StateStore()),
        Sample("store with a roster", store: changed { $0.roster = members }.wrapped),
        Sample("question for the leader's store", .snapshotWanted(offset: 1 << 20)),
        Sample(
            "piece of the leader's store",
            .snapshot(StatePiece(of: stateDigest, offset: 0, bytes: [0x82, 0], isLast: false))),
    ]

    private static var members: Roster {
        var entries = [
            Roster.Entry(first),
            Roster.Entry(ConfiguredNode(node: node, address: "fd00::2"), mayVote: false),
        ]
        entries[0].credential = Credential(key: key, token: token)
        var departure = Roster.Departure(ConfiguredNode(node: NodeID("node-3"), address: "10.0.0.3"), serial: 6)
        departure.credential = Credential(isRevoked: true)
        return Roster(serial: 7, entries: entries, departures: [departure])
    }

    private static func revision(_ number: UInt64, by author: Revision.Author) -> Revision {
        Revision(
            number: number, time: time, author: author, deployment: deployment(.sglang),
            strategy: .atOnce,
            isProven: true)
    }

    static var failedGroup: GroupRecord {
        var record = GroupRecord(name: decode.name)
        (record.generation, record.lastGeneration, record.lastEnd) = (generation, generation.next, failure.reason)
        (record.needsTest, record.isGivenUp, record.restarts) = (true, true, 2)
        record.gaveWrongText = true
        var end = End(.failure, revision: 1, at: LogTime(stored: time))
        end.evidence = NodeEvidence(diagnosedFailure, on: decode.nodes, isStart: true, at: end.time)
        record.ends.add(end)
        record.lastFailure = GroupFailure(generation: generation, cause: failure, time: time, amendments: 1)
        (record.lastLoad, record.formerCluster) = (.seconds(361), ClusterNumber(.max))
        return record
    }

    private static let ejection = CanaryFinding(route: [decode.name], rank: 1, .timeout, .frozen, since: time)

    static var instances: [Instance] {
        let stages: [Stage] = [
            .ended(failure.reason), .draining(.restarted), .withdrawn, .serving, .testing,
            .loading(needsTest: true), .ejected(ejection),
        ]
        var instances = stages.enumerated().map { index, stage in
            Instance(
                id: InstanceID(decode.name, Generation(UInt64(index + 8))), assignment: decode,
                revision: 2, stage: stage)
        }
        (instances[3].restartOrder, instances[3].retirement) = (Strategy(), Replacement(.restarted))
        (instances[3].workers, instances[3].sglang) = ([PlannedWorker(prefill)], Version("0.5.20"))
        (instances[3].launchedAt, instances[3].servesSince, instances[3].storeGeneration) = (time, time, generation)
        instances[3].pairing = Pairing(rule: TransferRule(memfabric), partners: [prefill.name], decodeRanks: 32)
        return instances
    }

    private static let restart = RestartRecord(
        number: 5, group: decode.name, ended: Generation(1), launched: Generation(2),
        epoch: Epoch(1),
        reason: .storeLost(owner: prefill.name, ended: Generation(1)), failure: "npu-memory",
        die: 3,
        isOrdered: true, leader: node, failedAt: time, detectedAt: time, stoppedAt: time,
        launchedAt: time)

    private static let tally = RepairTally(
        group: decode.name, outageSince: time, repairs: 2, milliseconds: 9, ends: [1, 2])

    private static let outage = ServiceRecord(
        current: Service(.notServing, because: .failure), since: time, causeSince: time,
        reducedSince: time,
        downtimes: Service.Cause.allCases.map { .init(day: 20_781, cause: $0, milliseconds: 5) })

    /// A state with the cases of the documents in rows. It has no vector.
    static let everyDocument = changed { state in
        let group = decode.name
        let capacity = [RoleCapacity(.prefill, serving: 3, wanted: 4)]
        let brokenPair = CanaryFinding(route: [group], .timeout, .unexplained, since: time)
        let contents: [ClusterEvent.Content] = [
            .deployed(revision: 2, profile: "p", atOnce: false), .rolloutAtOnce(profile: "p"),
            .fellBack(revision: 3, profile: "p", wanted: 2),
            .retried(revision: 4, profile: "p", wanted: 2),
            .undone(revision: 3, returnsTo: 2, decodeID, .stopped),
            .retired(decodeID, .preempted(by: prefill.name)),
            .retired(decodeID, .decodeRankLimit(64, memfabric: memfabric)),
            .retired(decodeID, .jointRestart(with: prefill.name, brokenPair)),
            .admitted(decodeID), .withdrawn(decodeID), .reinstated(decodeID),
            .planned(Epoch(4), [.init(group: group, nodes: [node])]),
            .launched(group, generation, after: .stopped), .adopted(group, generation, runs: true),
            .ended(group, generation, diagnosedFailure), .gaveUp(decodeID, failure, .repeated),
            .diagnosed(group, generation, diagnosis),
            .ready(group, generation, load: .seconds(61), restart: restart),
            .settled(group, generation), .wanted(nil, false), .restarted(group),
            .elected(node, term: 7, unasked: []), .joined([node]), .lost([node]),
            .cordoned(node, .drain), .cordoned(node, nil), .added(second),
            .removed(node), .voterSet(node, mayVote: true), .recovered(node),
            .invited(node, expires: time), .identified(KeyedNode(node, key: key)), .uninvited(node),
            .revoked(node), .ordered(.maintenance(.expired)), .ordered(.lead(node)),
            .ordered(.external("the upgrade to 1.2")),
            .ejected(InstanceID(decode.name, generation), ejection),
            .notServing(.failure, capacity), .reduced(nil, capacity), .serving(after: .seconds(1)),
            .restored(after: nil),
        ]
        for (index, content) in contents.enumerated() {
            state.note(Stamp(time, askedBy: index % 2 == 0 ? nil : requester), content)
        }
        let causes: [Taint.Cause] = [
            .order(.drain, .atOnce), .losses(2), .failures(of: group),
            .gate(of: group, evidence: "die 5 is held", .error),
        ]
        for cause in causes { state.taint(node, cause, at: LogTime(stored: time)) }
        state.maintenance = maintenance
        let authors: [Revision.Author] = [
            .file(of: node), .order(nil), .fallback(of: 2), .retry(of: 2),
            .undo(of: 4, decodeID, failure.reason),
        ]
        state.revisions = authors.enumerated().map { revision(UInt64($0 + 8), by: $1) }
    }
}

extension Sample {
    fileprivate static var maintenance: Maintenance {
        var maintenance = Maintenance(id: "0a1b2c3d-7", nodes: [node])
        (maintenance.turns, maintenance.stopped) = ([.init(of: node, in: ReplicatedState())], [GroupName("decode-0")])
        return maintenance
    }
}
