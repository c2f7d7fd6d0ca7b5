// Asks the SGLang that is installed on a node whether it accepts the commands that the plan has for this node.

public import Ascend
import Base

/// The result for one command, from the node's own Python.
public struct ReadCommand: Codable, Hashable, Sendable {
    /// For example `prefill-0/1`.
    public let shard: String
    /// The error message of SGLang. Nil if SGLang accepts the command.
    public let refusal: Fact<String?>

    public init(_ shard: String, _ refusal: Fact<String?>) {
        self.shard = shard
        self.refusal = refusal
    }
}

extension Checker {
    /// Part of check 7. An engine ends at once if it does not understand an argument.
    mutating func checkCommands() {
        for preflight in cluster.preflights {
            guard let commands = known(preflight.fact, on: preflight.node) else { continue }
            for command in commands {
                guard let text = known(command.refusal, on: preflight.node) ?? nil else { continue }
                report(
                    .error, preflight.node,
                    "SGLang rejects the command of \(command.shard): \(text)",
                    remedy:
                        "compare with `glm-agent render … --sglang VERSION`. Correct the arguments of "
                        + "the profile, or install an SGLang version that the profile supports")
            }
        }
    }
}
