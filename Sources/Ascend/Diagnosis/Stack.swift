// The frames of a Python stack, and which of them a reader needs. The innermost frame says where an error happened. Its
// callers in SGLang say what the engine was doing.

import Base

/// Collects the frames of one stack. Its memory use is limited.
struct Stack: Hashable, Sendable {
    /// The innermost frame comes first.
    private var frames: [StackFrame] = []

    private static let frameLimit = 64
    private static let callerLimit = 5

    /// Functions that are in nearly every stack.
    private static let everywhere = PatternSet(
        [
            "in run_scheduler_process", "event_loop", "in run_batch", "in __call__", "in wrapper",
            "in __init__", "in <", "in forward_batch_generation", "in _forward_raw",
        ].map { ($0, true) })

    /// Adds a frame of a traceback, which lists the innermost frame last.
    mutating func add(inner frame: StackFrame) {
        guard !frame.isGenerated else { return }
        frames = [frame] + frames.filter(\.isOfEngine).prefix(Self.frameLimit)
    }

    /// Adds a frame of a dump, which lists the innermost frame first.
    mutating func add(outer frame: StackFrame) {
        guard !frame.isGenerated, frames.isEmpty || frame.isOfEngine, frames.count < Self.frameLimit else { return }
        frames.append(frame)
    }

    /// The innermost frame, the innermost one of SGLang, and some callers. One caller for each feature is kept, however
    /// far out it is.
    var texts: [String] {
        let inner = [frames.first, frames.first(where: \.isOfEngine)].compactMap { $0 }.uniqued
        let callers = frames.filter { !inner.contains($0) }.map(\.place).uniqued
        var features: Set<String> = []
        let naming = callers.reversed().filter { caller in
            FaultTable.standard.feature(of: caller).map { features.insert($0.id).inserted } == true
        }
        let telling = callers.filter { Self.everywhere.first(in: Array($0.utf8)) == nil }
        let kept = (naming + telling).uniqued.prefix(Self.callerLimit)
        return inner.map(\.text) + callers.filter(kept.contains)
    }
}

/// One frame of a Python stack.
struct StackFrame: Hashable, Sendable {
    /// Nil if the path does not show it.
    let package: String?
    /// For example `triton/runtime/jit.py:370 in run`.
    let place: String
    /// Whether the frame is one of SGLang. py-spy shortens paths, so each of its frames may be one.
    let isOfEngine: Bool

    var text: String { place + (package.map { " (package \($0))" } ?? "") }

    /// Whether the frame has no file, as in Python's own code for imports.
    var isGenerated: Bool { place.hasPrefix("<") }

    /// Reads `File "x.py", line 7, in f`. The fault handler writes no second comma.
    init?(_ line: [UInt8]) {
        var cursor = Cursor(line)
        cursor.skipSpaces()
        guard cursor.take("File \"") else { return nil }
        let path = String(decoding: cursor.text { $0 == UInt8(ascii: "\"") }, as: UTF8.self)
        guard cursor.take("\", line "), let number = cursor.number() else { return nil }
        let function = cursor.seek("in ") ? " in " + String(decoding: cursor.rest, as: UTF8.self) : ""
        let folders = path.split(separator: "/")
        let start =
            folders.lastIndex { $0.hasSuffix("-packages") }.map { $0 + 1 }
            ?? folders.dropLast().lastIndex { Self.checkouts.contains($0) }
        let inner = start.map { folders[$0...] } ?? []
        package = inner.first.map(String.init)
        place = (inner.isEmpty ? path : inner.joined(separator: "/")) + ":\(number)\(function)"
        isOfEngine = package == "sglang"
    }

    /// Reads `f (x.py:7)`, as py-spy writes it.
    init?(sampled line: String) {
        let parts = line.split(separator: " (")
        guard parts.count == 2, parts[1].contains(".py:"), parts[1].hasSuffix(")") else {
            return nil
        }
        (package, place) = (nil, "\(parts[1].dropLast()) in \(parts[0])")
        isOfEngine = !place.hasPrefix("torch") && !place.hasPrefix("multiprocessing")
    }

    /// Packages that often run from a folder outside of site-packages.
    private static let checkouts: Set<Substring> = [
        "sglang", "sglang_router", "sgl_kernel_npu", "transformers_modules", "torch", "torch_npu",
        "vllm", "vllm_ascend",
    ]
}
