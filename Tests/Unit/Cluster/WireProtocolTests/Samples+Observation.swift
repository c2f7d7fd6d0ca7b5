// Samples of reports, the leader's view, requests and answers.

import Ascend
import Base
import ClusterState
import Consensus
import Diagnosis
import Doctor
import Profiles
import Supervision
import WireProtocol

extension Sample {
    private static func shard(
        _ state: ShardState, process: Int32? = nil, since: Int64 = 1_795_547_128_120,
        exit: ExitStatus? = nil, logTail: [String] = [], endedAt: Int64? = nil
    ) -> ShardReport {
        ShardReport(
            shard: ShardID(group: GroupName("prefill-0"), generation: Generation(3), rank: .master),
            state: state, processID: process, since: WallTime(millisecondsSinceEpoch: since),
            reason: exit.map { .exited($0) }, logTail: logTail,
            endedAt: endedAt.map { EndTime(microsecondsSinceEpoch: $0) })
    }

    private static var shardOfAnotherCluster: ShardReport {
        var report = shard(.ready, process: 4711)
        report.formerCluster = ClusterNumber(7)
        return report
    }

    private static func nodeReport(_ shards: [ShardReport]) -> NodeReport {
        NodeReport(node: NodeID("node-1"), applied: LogIndex(42), shards: shards)
    }

    private static var reportWithMetrics: NodeReport {
        var metrics = EngineMetrics()
        (metrics.firstRank, metrics.caches) = (16, 16)
        for (index, metric) in EngineMetrics.all.enumerated() {
            metrics[metric] = Double(index) / 4
        }
        var report = nodeReport([])
        report.metrics = [.summary(metrics), .off, .failed("timed out")].map {
            ShardMetrics(shard: shard(.ready).shard, reading: $0)
        }
        return report
    }

    private static var reportWithLoads: NodeReport {
        let time = WallTime(millisecondsSinceEpoch: 1_700_000_000_000)
        var report = nodeReport([])
        report.loads.starts = [.served, .failed, .stopped, nil].map {
            (outcome: StartRecord.Outcome?) in
            StartRecord(
                shard(.ready).shard, launchedAt: time, phases: [PhaseStart(.weights, at: time)],
                end: outcome.map { .init($0, at: time) })
        }
        report.loads.weights = CachedWeights(
            totalBytes: 420 << 30, cachedBytes: 1 << 30, roomBytes: 1 << 40, error: "no progress")
        return report
    }

    static let report: [Sample] = [
        Sample("report with loads", .report(reportWithLoads)),
        Sample("report with metrics", .report(reportWithMetrics)),
        Sample("report of an idle node", .report(NodeReport(node: NodeID("n"), applied: .zero, shards: []))),
        Sample("report of an engine of another cluster", .report(nodeReport([shardOfAnotherCluster]))),
        Sample(
            "report of every shard state",
            .report(
                nodeReport([
                    shard(.waiting),
                    shard(.starting), shard(.loading, process: 4711),
                    shard(.ready, process: .max), shard(.unresponsive, process: 1),
                    shard(.stopping, process: 4711), shard(.exited, exit: .unknown),
                    shard(.stopped, exit: .code(0)),
                ]))),
        Sample(
            "report of every exit",
            .report(
                nodeReport([
                    shard(.exited, exit: .code(.min), logTail: [""]),
                    shard(.exited, exit: .code(.max)),
                    shard(.exited, exit: .signal(9), logTail: ["first line", "显存不足 🙂", "\t\"\\"]),
                    shard(.exited, exit: .notStarted("no such file: python3")),
                    shard(.exited, exit: .unknown),
                ]))),
        Sample(
            "report at the edges of time",
            .report(
                nodeReport([
                    shard(.waiting, since: .min), shard(.waiting, since: -1),
                    shard(.waiting, since: 0), shard(.waiting, since: .max),
                ]))),
        Sample(
            "report of ends that the shim saw",
            .report(
                nodeReport([
                    shard(.exited, exit: .signal(9), endedAt: 1_795_547_128_119_250),
                    shard(.stopped, exit: .code(0), endedAt: .min),
                    shard(.exited, exit: .code(0), endedAt: .max),
                ]))),
        Sample(
            "report of loads",
            .report(
                nodeReport(
                    [
                        LoadingProgress(phase: .meeting, moves: 1),
                        LoadingProgress(phase: .weights, steps: .init(done: 13, total: 29), moves: 16),
                        LoadingProgress(phase: .memory, moves: 33),
                        LoadingProgress(phase: .graphs, steps: .init(done: 0, total: 12), moves: 40),
                        LoadingProgress(phase: .warmup, moves: 53),
                        LoadingProgress(phase: .ready, moves: largestCount),
                    ].map { progress in
                        var report = shard(.loading, process: 4711)
                        report.progress = progress
                        report.work = 7
                        report.blocked = BlockedProcesses(inKernel: [.init(4711)])
                        return report
                    }))),
        Sample(
            "report of routers with a floating address",
            .report(
                nodeReport(
                    [
                        AddressState.held, .heldWithoutRedirect(error: "no nftables"), .standby,
                        .vacant, .foreign(mac: "02:00:00:00:00:09"),
                        .failed(error: "eth0 has no carrier"),
                    ].map { state in
                        var report = shard(.ready, process: 4711)
                        report.address = state
                        return report
                    }))),
        Sample(
            "report of the largest generation and rank",
            .report(
                nodeReport([
                    ShardReport(
                        shard: ShardID(
                            group: GroupName(""), generation: Generation(largest), rank: NodeRank(largestCount)),
                        state: .loading, processID: 1, since: WallTime(millisecondsSinceEpoch: 1))
                ]))),
    ]

    static let notes: [Sample] = [
        Sample(
            "report with a note",
            .report(
                NodeReport(
                    node: NodeID("node-3"), applied: LogIndex(7), shards: [],
                    notes: [.missingScript(path: "/usr/local/Ascend/set_env.sh")]))),
        Sample(
            "report with several notes",
            .report(
                NodeReport(
                    node: NodeID("node-3"), applied: LogIndex(7), shards: [],
                    notes: [
                        .planWaits(.firstReport(NodeID("node-4"))),
                        .deploymentDifference(file: "/a.yaml", settings: ["model_path"], more: 2),
                        .nodesDifference([
                            .address(NodeID("node-9"), listed: "10.0.0.9", agreed: "10.0.1.9")
                        ]),
                        .settingsDifference(
                            [SettingDifference("notify", here: "off", there: "checksum 0a1b2c")], from: NodeID("node-1")
                        ), .unusableRows(count: 2, key: "plan", .unreadable), .differingState,
                    ]))),
    ]

    private static var limitedWait: GroupSummary {
        var group = GroupSummary(group: GroupName("decode-0"), condition: .degraded)
        (group.until, group.then) = (time, .noSpare([]))
        return group
    }

    static let stateDigest = StateDigest(.max, at: LogIndex(42), of: Term(7))

    private static var viewWithDigest: LeaderView {
        var view = LeaderView(groups: [], reports: [], voters: 3)
        view.digest = stateDigest
        return view
    }

    static let view: [Sample] = [
        Sample("view with the digest of the store", .view(viewWithDigest)),
        Sample("view of a limited wait", .view(LeaderView(groups: [limitedWait], reports: [], voters: 3))),
        Sample(
            "view of a group that the launch gate holds back",
            .view(
                LeaderView(
                    groups: [
                        GroupSummary(
                            group: GroupName("decode-0"), condition: .waiting,
                            gate: [
                                GateFinding(
                                    .blocks, .holders, node: NodeID("node-4"),
                                    dies: [DieID(5), DieID(6)],
                                    evidence: "held by process 4711", remedy: "end it"),
                                GateFinding(.accepted, .dies, node: NodeID("node-4"), evidence: ""),
                                GateFinding(.unknown, .hostName, node: nil, evidence: "x"),
                            ])
                    ], reports: [], voters: 3))),
        Sample(
            "view of groups that serve, may serve and wait for a launch",
            .view(
                LeaderView(
                    groups: [
                        GroupSummary(group: GroupName("decode-0"), condition: .degraded, answers: .yes),
                        GroupSummary(
                            group: GroupName("decode-1"), condition: .backoff,
                            answers: .no, launchAt: WallTime(millisecondsSinceEpoch: 1_000)),
                        GroupSummary(
                            group: GroupName("decode-2"), condition: .waiting,
                            launchAt: WallTime(millisecondsSinceEpoch: -1)),
                        GroupSummary(
                            group: GroupName("decode-3"), condition: .waiting,
                            gate: [
                                GateFinding(.unknown, .hostName, node: nil, evidence: "x")
                            ], answers: .no),
                    ], reports: [], voters: 3))),
        Sample("view of nothing", .view(LeaderView(groups: [], reports: [], voters: 1))),
        Sample(
            "view with the leader's settings",
            .view(
                LeaderView(
                    groups: [], reports: [], voters: 3,
                    settings: [
                        FileSetting("notify", "checksum 1a2b3c"),
                        FileSetting("access.tokens", "off"),
                    ]))),
        Sample(
            "view of every condition",
            .view(
                LeaderView(
                    groups: GroupCondition.allCases.map {
                        GroupSummary(group: GroupName("decode-0"), condition: $0)
                    },
                    reports: [nodeReport([shard(.ready, process: 4711)]), nodeReport([])],
                    voters: 4))),
    ]

    static let reports: [Sample] = [
        Sample("question for all reports", .reportsWanted(after: nil)),
        Sample(
            "question for the reports that have changed",
            .reportsWanted(after: ReportMark(term: Term(7), number: largest))),
        Sample(
            "all reports of a leader",
            .reports(
                ReportChanges(
                    mark: ReportMark(term: Term(7), number: 3), isWhole: true,
                    reports: [nodeReport([shard(.ready, process: 4711)]), nodeReport([])]))),
        Sample(
            "reports that have not changed",
            .reports(ReportChanges(mark: ReportMark(term: Term(7), number: 3), isWhole: false, reports: []))),
        Sample(
            "report of a node that does not lead",
            .reports(ReportChanges(mark: nil, isWhole: false, reports: [nodeReport([])]))),
    ]

    static let request: [Sample] = [
        Sample(
            "request to restart a group",
            .request(RequestID(1), .propose(.restart(GroupName("prefill-0"))), by: "user root")),
        Sample(
            "request for the last lines of a log",
            .request(RequestID(largest), .log(shard: "prefill-0.g3.r1", lastLines: 50, from: nil))
        ),
        Sample(
            "request for a log from an offset",
            .request(RequestID(0), .log(shard: "router.g1.r0", lastLines: 0, from: .max))),
        Sample("request for the facts of a node", .request(RequestID(7), .examine(.facts(launchOf: nil)))),
        Sample(
            "request for the facts of a node before a launch",
            .request(RequestID(7), .examine(.facts(launchOf: GroupName("decode-0"))))),
        Sample("request for a preflight", .request(RequestID(7), .examine(.preflight(launchOf: nil)))),
        Sample(
            "request for a preflight of a group",
            .request(RequestID(7), .examine(.preflight(launchOf: GroupName("decode-0"))))),
        Sample(
            "request for the software of a group",
            .request(RequestID(7), .examine(.software(launchOf: GroupName("decode-0")), after: LogIndex(9)))),
        Sample(
            "request to kill a shard",
            .request(
                RequestID(1),
                .examine(
                    .inject(
                        .killShard(
                            ShardID(group: GroupName("组-0"), generation: Generation(largest), rank: NodeRank(1))))))),
        Sample(
            "request to freeze a shard",
            .request(
                RequestID(2),
                .examine(
                    .inject(
                        .freezeShard(
                            ShardID(group: GroupName("prefill-0"), generation: Generation(3), rank: .master)))))),
        Sample(
            "request to thaw a shard",
            .request(
                RequestID(3),
                .examine(
                    .inject(
                        .thawShard(
                            ShardID(group: GroupName("prefill-0"), generation: Generation(3), rank: .master)))))),
        Sample("request to kill an agent", .request(RequestID(4), .examine(.inject(.killAgent)))),
        Sample("request to freeze an agent", .request(RequestID(5), .examine(.inject(.freezeAgent(seconds: 10))))),
        Sample("request to reach nobody", .request(RequestID(8), .examine(.reach(dials: [], pings: [])))),
        Sample(
            "request to reach others",
            .request(
                RequestID(9),
                .examine(
                    .reach(
                        dials: [
                            DialTarget(node: NodeID("node-2"), endpoint: Endpoint(host: "10.0.0.2", port: 8000))
                        ],
                        pings: [
                            PingTarget(die: 15, node: NodeID("node-3"), address: "192.3.3.184")
                        ])))),
    ]

    static let answer: [Sample] = [
        Sample("answer: accepted", .answer(RequestID(1), .accepted(.admit(NodeID("node-5"))))),
        Sample(
            "answer: an unknown name", .answer(RequestID(2), .refused(.unknownName(.group, "x", known: ["decode-0"])))),
        Sample("answer: timed out", .answer(RequestID(4), .refused(.noAnswer(NodeID("node-2"), isOrder: true)))),
        Sample("answer: an empty log", .answer(RequestID(5), .log(text: "", next: 0))),
        Sample("answer: a log of two lines", .answer(RequestID(6), .log(text: "加载中…\nready\n", next: .max))),
        Sample("answer: a document", .answer(RequestID(7), .document(Document(["wall_ms": 1_795_547_128_120])))),
    ]

    static let time = WallTime(millisecondsSinceEpoch: 1_795_547_128_120)
}
