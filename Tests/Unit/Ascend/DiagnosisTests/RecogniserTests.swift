// Log lines in the formats of the vendors, and the findings in them.

import Testing

@testable import Diagnosis

@Suite struct RecogniserTests {
    private static let now: Int64 = 1_900_000_000_000_000

    static func read(
        _ text: String, shape: EngineShape? = nil, from earliest: Int64 = 0, until latest: Int64 = now
    ) -> [LogFinding] {
        var reader = EngineLogReader(shape: shape)
        reader.read(Array(text.utf8), within: TimeSpan(earliest: earliest, latest: latest))
        RedactionTests.expectSameFault(in: reader.findings.map(\.line))
        return reader.findings
    }

    /// A log line and the kind of its finding.
    struct Case: Sendable, CustomTestStringConvertible {
        let line: String
        let kind: String
        var testDescription: String { "\(kind): \(line)" }

        init(_ kind: String, _ line: String) {
            self.kind = kind
            self.line = line
        }
    }

    /// The sample lines of the table.
    static let samples = FailureKind.all.flatMap { kind in
        kind.samples.map { Case(kind.id, $0) }
    }

    @Test func `the table of faults has no mistake`() {
        #expect(FaultTable.standard.mistakes == [])
        #expect(FailureKind.all.count > 80)
    }

    @Test(arguments: samples)
    func `every sample line of the table is recognised as its kind of failure`(line: Case) {
        let isNoise = FailureKind.named(line.kind).role == .noise
        #expect(FailureKind.of(line: line.line)?.id == line.kind)
        let found = Self.read(line.line + "\n")
        #expect(found.map(\.kind) == (isNoise ? [] : [line.kind]))
    }

    @Test func `every kind of failure has a title, a meaning and a remedy`() {
        for kind in FailureKind.all {
            #expect(!kind.samples.isEmpty || (kind.patterns + kind.codes).isEmpty, "\(kind.id) needs a sample line")
            #expect(!kind.meaning.hasSuffix(".") && !kind.remedy.hasSuffix("."), "\(kind.id)")
            #expect(FailureKind.named(kind.id) == kind)
            #expect(!kind.isGuess || kind.outlook == .mayHeal, "\(kind.id)")
            #expect(!kind.title.isEmpty && !kind.meaning.isEmpty && !kind.remedy.isEmpty)
        }
        #expect(FailureKind.named("of-tomorrow").title == "of-tomorrow")
        #expect(Set(FailureKind.all.map(\.id)).count == FailureKind.all.count)
    }

    @Test(arguments: [
        "[2026-05-06 07:08:09 TP0] Decode batch. #running-req: 507011, #token: 207001",
        "[2026-05-06 07:08:09] INFO: 10.0.0.1:9 - \"POST /generate HTTP/1.1\" 200 OK",
        "Port 5003 is already in use, trying port 5004", "", "\u{1B}[0m",
        "[2026-05-06 07:08:09 TP0] error code is 5070112",
        "[2026-05-06 07:08:09 TP0] elapsed 507999 ms, secret=507999, model E-EB1234-x",
    ])
    func `normal log lines of a healthy engine are no findings`(line: String) {
        #expect(Self.read(line + "\n").isEmpty)
    }

    @Test func `a traceback is classified by its last line and belongs to the rank that began it`() throws {
        let found = Self.read(
            """
            [2026-05-06 07:08:09 PP1 TP3] Scheduler hit an exception: Traceback (most recent call last):
              File "scheduler.py", line 7, in run
                raise MemoryError("NPU out of memory")
                ^^^^^
            torch.OutOfMemoryError: NPU out of memory. Tried to allocate 3.00 GiB
            [2026-05-06 07:08:10] Received sigquit from a child process. It usually means the child failed.

            """, shape: EngineShape(tensorParallel: 4, pipelineParallel: 8, nodes: 2))
        let first = try #require(found.first)
        #expect(found.map(\.kind) == ["npu-memory", "child-failed"])
        #expect(first.worldRank == 7 && first.die == 7)
        #expect(first.line.hasPrefix("torch.OutOfMemoryError"))
        #expect(first.time.latest - first.time.earliest == 999_999)
    }

    @Test func `the reason in the lines after an exception is found with its rank and time`() throws {
        let found = Self.read(
            """
            [2026-05-06 07:08:09 TP1] Scheduler hit an exception: Traceback (most recent call last):
              File "scheduler.py", line 7, in run
            RuntimeError: The Inner error is reported as above.
            [ERROR] 2026-05-06-07:08:09 (PID:35, Device:1, RankID:-1) ERR00100 PTA call acl api failed.
            [PID: 35] 2026-05-06-07:08:09.191.752 Execution_Error(EZ1008): Failed to execute operator.
                    HCCL_BUFFSIZE_EP is too SMALL, NEEDED_HCCL_BUFFSIZE = 600MB, HCCL_BUFFSIZE=256MB.

            """)
        #expect(found.count == 1)
        let reason = try #require(found.first { $0.kind == "buffer-too-small" })
        #expect(reason.die == 1)
        #expect(reason.time.earliest == 1_778_051_289_191_752)
    }

    /// The numbers in the line, or the setting that the engine logged at its start, decide which remedy helps.
    @Test(arguments: [
        ("Not enough memory. Please try to increase --mem-fraction-static.", "run npu-smi info"),
        ("mem_fraction_static=0.2)\nNot enough memory. Please try to increase", "raise"),
        ("mem_fraction_static=0.92)\nNot enough memory. Please try to increase", "run npu-smi"),
        ("Not enough memory. Please try to increase it: mem_fraction_static=0.2", "raise"),
        ("NPU out of memory. Tried to allocate 2.00 GiB", "run npu-smi info"),
        (
            "NPU out of memory. Tried to allocate 72.00 MiB (NPU 0; 61.27 GiB total capacity; 56.05 GiB "
                + "already allocated; 5.04 MiB free; 58.39 GiB reserved in total by PyTorch)",
            "lower"
        ),
        (
            "NPU out of memory. Tried to allocate 72.00 MiB (NPU 0; 61.27 GiB total capacity; 6.05 GiB "
                + "already allocated; 5.04 MiB free; 8.39 GiB reserved in total by PyTorch)",
            "find the other process"
        ),
    ])
    func `the numbers near a message about memory decide the remedy`(log: String, remedy: String) throws {
        let found = try #require(Self.read(log + "\n").last)
        let kind = FailureKind.named(found.kind, saying: found.line)
        #expect(kind.remedy.hasPrefix(remedy), "\(found.line): \(kind.remedy)")
    }

    @Test func `an unknown exception is reported too`() {
        let found = Self.read("Traceback (most recent call last):\n  File\nKeyError: 'x'\n")
        #expect(found.map(\.kind) == ["exception"])
        #expect(found.first?.line == "KeyError: 'x'")
    }

    @Test func `the ranks of the second node follow those of the first`() {
        let shape = EngineShape(tensorParallel: 32, pipelineParallel: 1, nodes: 2)
        let found = Self.read("[2026-05-06 07:08:09 TP19] EI0020: bound\n", shape: shape)
        #expect(found.first?.worldRank == 19 && found.first?.die == 3)
    }

    @Test func `a log line that blames another rank is parsed`() {
        let shape = EngineShape(tensorParallel: 32, pipelineParallel: 1, nodes: 2)
        let agents = Self.read("x Failed to connect agent[17,18,] y\n", shape: shape).first?.accused
        #expect(agents == Accused(worldRanks: [17, 18], nodeRank: 1, die: 1))
        let row = Self.read(
            "| 10.9.8.7(20) | 16666 | 10.9.8.6(0) | 0 | server | time out | DISABLE |\n", shape: shape
        ).first?.accused
        #expect(row == Accused(worldRanks: [20], nodeRank: 1, die: 4))
        let beat = Self.read("Cluster Exception Location[IP/ID]:[10.9.8.7/3], [Stuck Occurred]\n").first?.accused
        #expect(beat == Accused(worldRanks: [], nodeRank: nil, address: "10.9.8.7", die: 3))
    }

    /// A line prefix, the microseconds within its second, and the uncertainty; nil without a time.
    @Test(arguments: [
        ("[2026-05-06 07:08:09] EI0016", 0, 999_999),
        ("[2026-05-06 07:08:09.250 TP1] EI0016", 250_000, 999),
        ("[ERROR] HCCL(1,p):2026-05-06-07:08:09.101.202 EI0016", 101_202, 0),
        ("[ERROR] HCCL(2817,):2026-05-06-07:08:09.101.202 EI0016", 101_202, 0),
        ("[ERROR]HCCL(1,p):2026-05-06-07:08:09.101.202[x]EI0016", 101_202, 0),
        ("[ERROR] 2026-05-06-07:08:09 (PID:7, Device:3, RankID:19) EI0016", 0, 999_999),
        ("[2026-05-06T07:08:09.250Z prefill-node0] EI0016", 250_000, 999),
    ])
    func `the time of a log line is as exact as it is written`(line: String, part: Int64, width: Int64) {
        let time = Self.read(line + "\n").first?.time
        #expect(time?.earliest == 1_778_051_289_000_000 + part)
        #expect(time.map { $0.latest - $0.earliest } == width)
    }

    @Test func `log times use the host's time zone, and impossible times are ignored`() {
        var reader = EngineLogReader()
        let seen = TimeSpan(earliest: 1_778_022_480_000_000, latest: 1_778_022_490_000_000)
        reader.read(Array("[2026-05-06 07:08:09] EI0016\n".utf8), within: seen, zone: 8 * 3600)
        #expect(reader.findings.first?.time.earliest == 1_778_022_489_000_000)
        reader = EngineLogReader()
        reader.read(Array("[2026-05-06 07:08:09] EI0016\n".utf8), within: seen)
        #expect(reader.findings.first?.time == seen)
    }

    @Test func `a log line without a time gets the time between two polls`() {
        let found = Self.read("EI0016\n", from: 500, until: 900)
        #expect(found.first?.time == TimeSpan(earliest: 500, latest: 900))
    }

    @Test func `the number of findings is limited, and the causes are kept`() {
        var text = "[2026-05-06 07:08:09 TP0] EI0016: tls\n"
        for minute in 10..<50 {
            text += "[2026-05-06 08:\(minute):09 TP0] Connection reset by peer\n"
            text += "[2026-05-06 08:\(minute):09 TP1] Broken pipe\n"
        }
        let found = Self.read(text)
        #expect(found.count == Recogniser.limit)
        #expect(found.first?.kind == "EI0016")
    }

    @Test(arguments: 0..<200 as Range<UInt64>) func `invalid log bytes never crash the parser`(seed: UInt64) {
        var generator = Generator(state: seed)
        let words =
            Self.samples.map(\.line) + [
                "Failed to connect agent[", "Cluster Exception Location[IP/ID]:[", "| time out |",
                "[2026-",
                "Traceback (most recent call last):", "[ERROR]", "\r", "\n", "TP", "| 9/",
            ]
        var bytes: [UInt8] = []
        for _ in 0..<60 {
            bytes += Array(words.randomElement(using: &generator)?.utf8 ?? "".utf8)
                .prefix(Int.random(in: 0...80, using: &generator))
            for _ in 0..<Int.random(in: 0...9, using: &generator) {
                bytes.append(UInt8.random(in: 0...255, using: &generator))
            }
        }
        bytes += [UInt8](repeating: 0x41, count: 300_000)
        var reader = EngineLogReader(shape: EngineShape(tensorParallel: 4, pipelineParallel: 8, nodes: 2))
        reader.read(bytes, within: TimeSpan(earliest: .min, latest: .max))
        #expect(reader.findings.count <= Recogniser.limit, "seed \(seed)")
        #expect(reader.findings.allSatisfy { $0.line.count <= LogFinding.lineLimit })
    }

    private struct Generator: RandomNumberGenerator {
        var state: UInt64

        mutating func next() -> UInt64 {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return state ^ (state >> 29)
        }
    }
}
