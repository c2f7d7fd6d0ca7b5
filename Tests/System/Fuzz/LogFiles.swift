// The files that an agent reads at its start, and the logs of engines.

import Base
import CBOR
import ClusterState
import Consensus
import Planning
import Profiles
import StateStore
import Supervision
import WireProtocol

@testable import AgentRuntime
@testable import ControlAPI
@testable import Diagnosis
@testable import Engines
@testable import Host
@testable import Node
@testable import Simulation
@testable import Storage

extension FuzzTarget {
    /// A checksum stops nearly every change. So all decoders but the first compute it anew.
    static let logFiles = FuzzTarget(
        name: "log-files",
        decoders: [
            FuzzedDecoder(name: "write-ahead-log", seeds: { try validRecords().map(logFile) }, read: startFromLog),
            FuzzedDecoder(
                name: "log-records", seeds: { try validRecords().map(\.encoded) },
                read: { try startFromLog(logFile([WriteAheadLogRecord](decoding: $0))) }),
            FuzzedDecoder("identity", texts: { [#"{"format":2,"node":"a","cluster":"c","id":"1f","machine":"2"}"#] }) {
                let file = try JSONValue(parsing: $0).sealed.pretty
                _ = try StateIdentity(file: Array(file.utf8), path: "identity").on(1).disk
            },
            FuzzedDecoder("shim-files", texts: { try ShimFiles.seeds().map(\.json.pretty) }) {
                try ShimFiles(json: JSONValue(parsing: $0)).adopt()
            },
        ])

    static let engineLogs = FuzzTarget(
        name: "engine-logs", decoders: [FuzzedDecoder(name: "engine-log", seeds: validEngineLogs, read: readEngineLog)])
}

/// The log of a node: with a snapshot and a later write, and from the beginning.
private func validRecords() throws -> [[WriteAheadLogRecord]] {
    let cluster = ServingCluster.start
    let machine = try cluster.machine(1)
    let raft = machine.consensus
    let disk = cluster.simulation.hosts[cluster.order[1]].disk
    let snapshot = Snapshot(
        index: raft.lastIndex, term: raft.term, state: machine.agreed.replica.store.encoded,
        participants: raft.participants)
    var stopped = machine.state
    stopped.apply(.stop(nil), Stamp(machine.wall))
    let stop = machine.agreed.replica.transaction(to: stopped).encoded
    let next = LogEntry(index: raft.lastIndex.next, term: raft.term, payload: .command(stop))
    let token = PersistToken(0)
    let later = PersistRequest(token: token, truncateFrom: next.index, entries: [next])
    return [
        PersistRequest(token: token, snapshot: snapshot, hardState: disk.hardState),
        PersistRequest(token: token, snapshot: disk.snapshot, entries: disk.entries, hardState: disk.hardState),
    ].map { [WriteAheadLogRecord($0), WriteAheadLogRecord(later)] }
}

func logFile(_ records: [WriteAheadLogRecord]) -> [UInt8] {
    WriteAheadLog.magic + records.enumerated().flatMap { WriteAheadLog.frame($1.request, sequence: UInt32($0)) }
}

func startFromLog(_ bytes: [UInt8]) throws {
    let disk = try WriteAheadLog.recover(bytes, path: "log").state
    try disk.checkSnapshot(path: "log")
    var cluster = ServingCluster.start
    cluster.restart(1, with: disk)
    cluster.pass(.seconds(2))
    cluster.askEverything()
}

/// The files in the directory of one shard.
struct ShimFiles: Codable {
    var launch: Record<ShardLaunch>
    var status: Record<ShimStatus>
    var claim: Record<ShimClaim>
    var scheduler: SchedulerProcess

    static func seeds() throws -> [ShimFiles] {
        let machine = try ServingCluster.start.machine(1)
        let process = ProcessIdentity(processID: 77, startTicks: 5, boot: "boot")
        let status = ShimStatus(
            phase: .ended, engine: process, exit: .code(137), endedAt: EndTime(machine.wall), since: machine.wall)
        return machine.hostPlan().shards.map(\.spec).map { spec in
            let launch = ShardLaunch(
                shard: ShardID(group: spec.group, generation: Generation(1), rank: spec.rank),
                spec: spec,
                engine: .sglang, stateDirectory: "/state", launcher: ["glm-agent"],
                graceMilliseconds: 30_000, logLimits: .standard)
            return ShimFiles(
                launch: Record(launch), status: Record(status),
                claim: Record(ShimClaim(shim: process)),
                scheduler: SchedulerProcess(identity: process, ranks: "PP1 TP3"))
        }
    }

    /// Tells a node what an agent tells it about a shard that it finds at its start.
    func adopt() {
        let (launch, status) = (launch.value, status.value)
        _ = (launch.argv, launch.environment, launch.source, launch.grace.millisecondsRoundedUp)
        let layout = launch.spec.schedulers
        _ = layout?.die(ofRanks: scheduler.ranks)
        _ = EngineShape(argv: launch.spec.argv, dies: layout?.dies ?? [])?.die(of: 3)
        var cluster = ServingCluster.start
        let shard = launch.shard
        cluster.give(.inherited(shard, by: launch.cluster), to: 1)
        cluster.give(.shard(shard, .adopted(processID: status.engine?.processID)), to: 1)
        cluster.pass(.milliseconds(100))
        let end = ShardInput.exited(status.exit ?? .unknown, at: status.endedAt, logTail: [])
        cluster.give(.shard(shard, end), to: 1)
        cluster.pass(.seconds(1))
        cluster.askEverything()
    }
}

/// The samples of the known faults, each after the lines of a load.
private func validEngineLogs() -> [[UInt8]] {
    let beginning = """
        [2026-11-24 19:05:28 PP0 TP3] server_args=ServerArgs(mem_fraction_static=0.85)
        [2026-11-24 19:05:29.120 TP3] Load weight begin. avail mem=60.8 GB
        Loading safetensors checkpoint shards:  25% Completed | 20/80 [00:10<00:30]\r
        [ERROR] HCCL(81,python):2026-11-24-19:05:30.123.456 (PID:81, Device:3, RankID:19)
        [rank3]: Traceback (most recent call last):
          File "scheduler.py", line 9, in run

        """
    return FailureKind.all.map { Array((beginning + $0.samples.joined(separator: "\n")).utf8) }
}

/// Reads the log as an agent does while the engine runs, and as `explain` and `logs` do.
private func readEngineLog(_ bytes: [UInt8]) {
    var reader = EngineLogReader(shape: EngineShape(tensorParallel: 16, pipelineParallel: 2, nodes: 2))
    let seen = TimeSpan(earliest: 1_795_547_000_000_000, latest: 1_795_548_000_000_000)
    reader.read(Array(bytes.prefix(bytes.count / 2)), within: seen)
    reader.read(Array(bytes.dropFirst(bytes.count / 2)) + [10], within: seen, zone: 3600)
    invariant(reader.findings.count <= Recogniser.limit, "the findings grow")
    invariant((try? [LogFinding](decoding: reader.findings.encoded)) != nil, "the findings cannot be sent")
    _ = reader.progress?.text
    _ = LogExplanation([("a", bytes), ("b", bytes.suffix(200))]).first.map {
        ClusterStatus.Diagnosis($0)
    }
    var ranks = [FollowedRank(name: "a", shard: nil, next: 0)]
    _ = ranks.merge([String(decoding: bytes, as: UTF8.self)], since: WallTime(millisecondsSinceEpoch: 0))
}
