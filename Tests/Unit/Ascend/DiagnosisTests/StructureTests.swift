// Errors that no table knows are told by their structure, and an ambiguous text by its context.

import Base
import Testing

@testable import Diagnosis

@Suite struct StructureTests {
    private static let head = "Traceback (most recent call last):"
    private static let inSGLang = "  File \"/src/sglang/python/sglang/srt/a.py\", line 7, in run"
    private static let inPackage = "  File \"/usr/lib/python3.11/site-packages/pkg/b.py\", line 9, in f"
    private static let frames = [
        "pkg/b.py:9 in f (package pkg)", "sglang/srt/a.py:7 in run (package sglang)",
    ]
    private static let loads = "[2026-05-06 07:08:00 TP0] Load weight begin."
    private static let serves = "[2026-05-06 07:08:01] The server is fired up and ready to roll!"

    private func first(_ logs: [String]...) throws -> FailureDiagnosis {
        let texts = logs.enumerated().map { ("\($0)", Array($1.joined(separator: "\n").utf8)) }
        return try #require(LogExplanation(texts).first)
    }

    @Test(arguments: [
        "", "[rank3]: ", "\u{1B}[36m(Worker pid=7)\u{1B}[0m ERROR 05-06 07:08:09 [core.py:1] ",
    ])
    func `a chain is told by its last exception, whole message, innermost frame and origin`(margin: String) throws {
        let chain = [
            Self.head, Self.inSGLang, "KeyError: 'a'", "",
            "During handling of the above exception, another exception occurred:", "", Self.head,
            Self.inSGLang, Self.inPackage, "    raise MemoryError()", "pkg.Odd: one", "two",
            "  three",
            "Possible solutions:",
        ]
        let found = try first([Self.loads] + chain.map { margin + $0 })
        #expect(found.kind == "exception" && found.line == "pkg.Odd: one")
        let origin = "KeyError: 'a', at \(Self.frames[1])"
        #expect(
            found.context
                == LogContext(phase: .weights, message: ["two", "three"], frames: Self.frames, origin: origin)
        )
    }

    @Test func `tracebacks that several ranks write at the same time are kept apart`() {
        let lines = [
            "[rank1]: \(Self.head)", "[rank2]: \(Self.head)", "[rank1]: \(Self.inSGLang)",
            "[rank2]: \(Self.inPackage)", "[2026-05-06 07:08:09 TP0] Decode batch",
            "[rank2]: KeyError: 2", "[rank1]: ValueError: 1", "",
        ]
        let found = RecogniserTests.read(lines.joined(separator: "\n"))
        #expect(found.map(\.worldRank) == [1, 2])
        #expect(found.map(\.line) == ["ValueError: 1", "KeyError: 2"])
        #expect(found.map(\.context.frames) == [[Self.frames[1]], [Self.frames[0]]])
    }

    /// A log, and the kind, the deciding line and the innermost frame of its failure.
    @Test(
        arguments: [
            ([head, inSGLang, "INFO: another process", inPackage, "OSError: x"], "exception", "OSError: x", frames[0]),
            ([head, inPackage], "traceback-cut-off", head, frames[0]),
            (
                [
                    "  + Exception Group \(head)", "  | \(inSGLang)",
                    "  | ExceptionGroup: g (1 sub-exception)",
                    "  +-+---------------- 1 ----------------", "    | \(head)",
                    "    | \(inPackage)",
                    "    | KeyError: 'x'", "    +------------------------------------",
                ], "exception", "KeyError: 'x'", frames[0]
            ),
            (
                [
                    " 3%| | 1/30 [00:01<00:29, 1.0it/s]Fatal Python error: Segmentation fault",
                    "Thread 0x01 (most recent call first):", inSGLang,
                    "Current thread 0x02 (most recent call first):", inPackage, inSGLang,
                ], "crashed", "Fatal Python error: Segmentation fault", frames[0]
            ),
            (
                [
                    "terminate called after throwing an instance of 'E'", "  what():  odd",
                    "Fatal Python error: Aborted",
                ],
                "aborted", "what():  odd", nil
            ),
            (
                [
                    head, inPackage, "RuntimeError: call failed", "EZ9999: Inner Error!",
                    "  the axis is odd", "  Tiling failed",
                ],
                "inner-error", "the axis is odd", frames[0]
            ),
            (
                ["WARNING: ImportError: optional", head, inPackage, "KeyError: 1"], "exception", "KeyError: 1",
                frames[0]
            ),
            (
                ["py: symbol lookup error: a.so: undefined symbol: f"], "software",
                "py: symbol lookup error: a.so: undefined symbol: f", nil
            ),
            (
                ["Exception in ASGI application", head, inPackage, "KeyError: 1"], "request-failed",
                "KeyError: 1", frames[0]
            ),
            (["ERROR harmless", "Exit code: -9", head, inSGLang, "EOFError"], "child-killed", "Exit code: -9", nil),
            (["ERROR the disk is odd", "bye"], "error-line", "ERROR the disk is odd", nil),
        ] as [([String], String, String, String?)])
    func `each form of an error has a deciding line`(log: [String], kind: String, line: String, frame: String?) throws {
        let found = try first(log)
        #expect(found.kind == kind && found.line == line, "\(found)")
        #expect(found.context.frames.first == frame)
    }

    /// A log, a part of its remedy, and whether that is a guess.
    @Test(arguments: [
        (["Fatal Python error: Bus error"], "/dev/shm", true),
        ([loads, "Fatal Python error: Bus error"], "NFS", true),
        (
            [
                "Fatal Python error: Bus error", "Current thread 0x1",
                "  File \"l.py\", line 1 in load_weights",
            ],
            "local disk", false
        ),
        ([loads, "RuntimeError: NPU out of memory."], "more dies", false),
        ([serves, "RuntimeError: Decode out of memory. Try to lower"], "a larger --mem-fraction", false),
        (["Initialization failed. warmup error: \(head)", "AssertionError: <Response [502]>"], "no_proxy", true),
    ])
    func `the phase and the frames decide between meanings, or else the meaning is a guess`(
        log: [String], remedy: String, isGuess: Bool
    ) throws {
        let known = try first(log).known
        #expect(known.remedy.contains(remedy) && known.isGuess == isGuess, "\(known.remedy)")
    }

    @Test func `a wait that timed out names the rank that was late`() throws {
        let waits = [
            Self.loads, "[2026-05-06 07:09:00 TP0] Load weight end.",
            "[2026-05-06 07:17:00 TP0] ValueError: TP rank 0 could finish the model loading, but",
        ]
        let found = try first(waits, [Self.loads], Array(waits.prefix(2)))
        #expect(found.rank == NodeRank(1) && found.accuser == .master && found.context.phase == .weights)
        #expect(try first(waits, waits).accuser == nil)
        let barrier = "RuntimeError: [Rank 0]: Ranks 17, 18 failed to pass monitoredBarrier in 9 ms\n"
        #expect(RecogniserTests.read(barrier).first?.accused?.worldRanks == [17, 18])
    }

    @Test func `the facts of the host decide who has killed a process`() {
        func diagnosis(_ fact: String, count: Int, on rank: Int) -> FailureDiagnosis? {
            let time = TimeSpan(earliest: 9, latest: 9)
            let all = [
                (0, LogFinding(kind: "process-killed", line: "", time: time)),
                (rank, LogFinding(.kills, line: fact, count: count)),
            ]
            let findings = all.map {
                RankFinding(rank: NodeRank($0), node: NodeID("n"), finding: $1, time: $1.time)
            }
            return Diagnoser.diagnose(findings, nodes: [NodeID("n"), NodeID("m")])
        }
        let killed = diagnosis("The kernel has killed 1", count: 1, on: 0)
        #expect(killed?.known.title.contains("out of memory") == true && killed?.isAccident == false)
        for other in [
            diagnosis("The kernel has killed 1", count: 1, on: 1),
            diagnosis("The kernel has not killed", count: 0, on: 0),
        ] {
            #expect(other?.known.title == "the process was killed" && other?.isAccident == true)
        }
        #expect(diagnosis("Other words", count: 1, on: 0)?.context.hasOutOfMemoryKill == true)
    }

    @Test func `an error that repeats is counted, also among other errors`() {
        let lines = (10..<50).flatMap { minute in
            ["request \(minute)f failed", "ERROR \(String(repeating: "x", count: minute))"]
                .map { "[2026-05-06 08:\(minute):09] \($0)\n" }
        }
        #expect(RecogniserTests.read(lines.joined()).map(\.count).max() == 40)
    }

    @Test func `the line above a traceback is no error of its own`() {
        let log = ["Exception in ASGI application", Self.head, Self.inPackage, "KeyError: 1", ""]
        #expect(RecogniserTests.read(log.joined(separator: "\n")).map(\.line) == ["KeyError: 1"])
    }

    @Test func `the same exception in the same frame is the same failure`() throws {
        let one = try first([Self.head, Self.inPackage, "KeyError: 'a'"])
        #expect(one.signature == (try first([Self.head, Self.inPackage, "KeyError: 'b'"])).signature)
        #expect(one.signature != (try first([Self.head, Self.inSGLang, "KeyError: 'a'"])).signature)
        #expect(one.signature != (try first([Self.head, Self.inPackage, "OSError: 'a'"])).signature)
    }

    @Test func `a fault of an engine that has served may heal`() throws {
        let line = "ModuleNotFoundError: No module named 'x'"
        #expect(try first([line]).outlook == .needsOtherNode)
        #expect(try first([Self.serves, line]).outlook == .mayHeal)
    }

    @Test func `only an error of CANN sends the reader to the logs of CANN`() {
        for kind in FailureKind.all where kind.remedy.contains("plog") {
            #expect(!kind.codes.isEmpty || kind.id == "unknown-code", "\(kind.id)")
        }
    }

    @Test(arguments: [
        ("2026-05-06T07:08:09.123456789Z ", ""), ("May  6 07:08:09 node-1 python3[7]: ", ""),
        (#"{"log": ""#, #"\n", "stream": "stderr"}"#),
    ])
    func `what Docker or the journal adds to a line hides no traceback`(left: String, right: String) throws {
        let lines = [
            "Traceback (most recent call last):", "  File a.py, line 3, in f", "KeyError: 1",
        ]
        #expect(try first(lines.map { left + $0 + right }).line == "KeyError: 1")
    }

    @Test func `a log that only mentions an error is not called free of errors`() {
        let explanation = LogExplanation([("a", Array("fine\nan error occurred\n".utf8))])
        #expect(explanation.first == nil && explanation.mentions == ["an error occurred"])
    }
}
