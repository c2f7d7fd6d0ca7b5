// Process 1 of a container that has the agent and its engines. The kernel kills all processes of a container when
// process 1 ends. So the agent runs as a child, and process 1 does what systemd does on a host: it reaps orphans,
// restarts the agent, and stops the engines in order at the end.

import CSystem
import EventLoop
import Glibc
import Host

/// Runs the agent as the child of process 1.
public final class ContainerInit {
    private let loop: Loop
    private let command: ChildSpecification
    private var agent: ChildProcess?
    private var isStopping = false
    private var result: Result<Int32, UVError> = .success(0)
    private var restart: LoopTimer?

    private static let restartDelay = Duration.seconds(2)

    /// Runs until a signal has ended the agent and all engines, or until the agent fails while no engine runs.
    /// - Returns: the exit code.
    public static func run(_ program: String, _ arguments: [String]) throws -> Int32 {
        let loop = try Loop()
        let first = ContainerInit(loop, ChildSpecification(executable: program, arguments: arguments))
        let signals = [
            try SignalWatcher(loop, signal: SIGTERM, onSignal: first.stop),
            try SignalWatcher(loop, signal: SIGINT, onSignal: first.stop),
            try SignalWatcher(loop, signal: SIGCHLD, onSignal: first.reap),
        ]
        loop.soon { first.start() }
        withExtendedLifetime(signals) { loop.run() }
        return try first.result.get()
    }

    private init(_ loop: Loop, _ command: ChildSpecification) {
        self.loop = loop
        self.command = command
    }

    /// Process 1 becomes the parent of the shims when their agent ends.
    private var shims: [ProcessEntry] {
        ProcessTable().entries.filter { $0.parent == 1 && $0.arguments.suffix(2).first == "shim" }
    }

    private func start() {
        guard !isStopping else { return }
        do throws(UVError) {
            agent = try ChildProcess(loop, command) { [self] in agentEnded($0) }
        } catch {
            result = .failure(error)
            stop()
        }
    }

    private func agentEnded(_ exit: ChildExit) {
        agent = nil
        if case .exited(let code) = exit, code != 0, shims.isEmpty {
            result = .success(code)
            isStopping = true
        }
        if isStopping { return stop() }
        restart = loop.after(Self.restartDelay) { [self] in start() }
        reap()
    }

    /// The agent ends first, because it would restart the engines.
    private func stop() {
        isStopping = true
        if let agent {
            try? agent.kill(SIGTERM)
        } else {
            for shim in shims { shim.identity.send(signal: SIGTERM) }
        }
        reap()
    }

    private func reap() {
        // libuv reaps the agent itself.
        while case let ended = csystem_ended_child(), ended > 0, ended != agent?.pid {
            waitpid(ended, nil, 0)
        }
        if isStopping, agent == nil, shims.isEmpty { loop.stop() }
    }
}
