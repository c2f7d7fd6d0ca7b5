// Runs hccn_tool, which shows the network state of the NPUs. Several calls may run at the same time. A node needs four
// calls for each of 16 dies, so a few run in parallel.

public import Ascend
import Base
import EventLoop

/// Runs hccn_tool. An agent has one of these.
public final class FabricTool {
    private let runner: CommandRunner
    /// The timeout of one call.
    private let limit = Duration.seconds(10)
    private var waiting: [() -> Void] = []
    private var runningCount = 0

    /// The number of parallel calls.
    public static let width = 4
    private static let places = [
        "/usr/local/Ascend/driver/tools/hccn_tool", "/usr/local/bin/hccn_tool",
    ]

    init(_ runner: CommandRunner) {
        self.runner = runner
    }

    /// Runs `hccn_tool -i DIE` with the arguments. The completion is called after this call has returned.
    func ask<Value>(
        _ die: DieID, _ arguments: [String], parse: @escaping Parser<Value>,
        completion: @escaping (Fact<Value>) -> Void
    ) {
        guard let executable = runner.find("hccn_tool", orAt: Self.places) else {
            let gap = Gap(
                .notInstalled, "hccn_tool", "not on PATH, and not in the directory of the driver")
            runner.loop.soon { completion(.unknown(gap)) }
            return
        }
        let arguments = ["-i", "\(die)"] + arguments
        let line = "hccn_tool " + arguments.joined(separator: " ")
        waiting.append { [weak self, runner, limit] in
            runner.run(executable, arguments, within: limit) { result in
                self?.runningCount -= 1
                self?.startNext()
                completion(result.map(\.text).parsed(line, parse))
            }
        }
        startNext()
    }

    /// Pings an address on the HCCS fabric from a die. Success proves that the two dies can communicate.
    public func ping(
        from die: DieID, to vnicAddress: String, completion: @escaping (Fact<FabricPing>) -> Void
    ) {
        ask(
            die, ["-hccs_ping", "-g", "address", vnicAddress],
            parse: HCCNOutput.ping, completion: completion)
    }

    private func startNext() {
        while runningCount < Self.width, !waiting.isEmpty {
            runningCount += 1
            waiting.removeFirst()()
        }
    }
}

@available(*, unavailable) extension FabricTool: Sendable {}
