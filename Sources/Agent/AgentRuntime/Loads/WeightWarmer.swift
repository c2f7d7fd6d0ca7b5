// Keeps the weights in the page cache of an idle spare. A child process makes one pass and ends, so the agent needs no
// memory for this and never waits for the disk.

import Base
import Engines
import EventLoop
import Glibc
import Host
import Node
import Supervision

/// Starts and ends the passes. At most one runs, even if it hangs in the kernel.
final class WeightWarmer {
    /// The time between two passes. Other programs may evict pages, and an operator may replace files.
    private static let interval = Duration.seconds(600)
    /// A pass that reports nothing for this time counts as stuck.
    private static let silenceLimit = Duration.seconds(120)

    private let loop: Loop
    private let root: HostRoot
    private let launcher: [String]
    private var wanted: WeightWarming?
    private var child: ChildProcess?
    private var output: DescriptorReader?
    private var due = Instant.zero
    private var heardAt = Instant.zero
    /// Nil unless this node is a spare that has looked at the weights.
    private(set) var state: CachedWeights?

    init(_ loop: Loop, root: HostRoot, launcher: [String]) {
        self.loop = loop
        self.root = root
        self.launcher = launcher
    }

    /// Call this every few seconds, and when the decision may have changed.
    func follow(_ new: WeightWarming?) {
        if new != wanted {
            if new?.modelPath != wanted?.modelPath { state = nil }
            (wanted, output, due) = (new, nil, .zero)
            do throws(UVError) { try child?.kill(SIGKILL) } catch { fail(error.description) }
        }
        guard let wanted, !wanted.yieldsToLoad else { return }
        if child == nil {
            if due <= loop.now { start(wanted.modelPath) }
        } else if loop.now - heardAt > Self.silenceLimit {
            fail("reading \(wanted.modelPath) makes no progress; check its disk or mount")
        }
    }

    private func start(_ path: String) {
        (due, heardAt) = (loop.now + Self.interval, loop.now)
        do throws(UVError) {
            let ends = try PipeEnds()
            defer { close(ends.writing) }
            var lines = LineBuffer(limitBytes: 16 << 10)
            output = try DescriptorReader(
                loop, descriptor: ends.reading,
                onBytes: { [weak self] in lines.append($0).forEach { self?.read($0) } },
                onEnd: { [weak self] in self?.output = nil })
            let command = ChildSpecification(
                executable: launcher[0],
                arguments: launcher.dropFirst() + ["warm-weights", root.path(path)],
                descriptors: [.null, .inherit(ends.writing), .inherit(STDERR_FILENO)])
            child = try ChildProcess(loop, command) { [weak self] in self?.ended($0) }
        } catch {
            fail(error.description)
        }
    }

    private func read(_ line: String) {
        heardAt = loop.now
        do { state = try CachedWeights(json: JSONValue(parsing: line)) } catch { fail("\(error)") }
    }

    private func ended(_ exit: ChildExit) {
        child = nil
        // A pass that the agent has ended is due again at once.
        guard due != .zero else { return }
        due = loop.now + Self.interval
        if exit != .exited(code: 0) { fail("the process that reads them \(exit)") }
    }

    private func fail(_ error: String) { state = CachedWeights(error: error) }
}
