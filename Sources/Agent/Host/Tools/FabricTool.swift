// Asks hccn_tool, which shows the network state of the NPUs, about one die at a time.

public import Ascend
import Base

/// Runs hccn_tool. An agent has one of these.
public final class FabricTool {
    private let tool: VendorTool

    /// How long a question may wait for its turn. A slow tool must not delay an examination until the node counts as silent.
    static let patience = Duration.seconds(35)

    init(_ runner: CommandRunner) {
        tool = VendorTool(.hccnTool, runner, limit: .seconds(10))
    }

    /// Runs `hccn_tool -i DIE` with the arguments. The completion is called after this call has returned.
    func ask<Value>(
        _ die: DieID, _ arguments: [String], patience: Duration?, parse: @escaping Parser<Value>,
        completion: @escaping (Fact<Value>) -> Void
    ) {
        let arguments = ["-i", "\(die)"] + arguments
        let line = tool.line(arguments)
        tool.ask(arguments, patience: patience) { completion($0.parsed(line, parse)) }
    }

    /// Pings an address on the HCCS fabric from a die. Success proves that the two dies can communicate.
    public func ping(
        from die: DieID, to vnicAddress: String, completion: @escaping (Fact<FabricPing>) -> Void
    ) {
        ask(
            die, ["-hccs_ping", "-g", "address", vnicAddress], patience: nil,
            parse: HCCNOutput.ping, completion: completion)
    }
}

@available(*, unavailable) extension FabricTool: Sendable {}
