// Checks the values of a role's arguments, and settings that must agree. SGLang notices most of these mistakes only
// after the load, and some only at the first request.

import Base
import YAML

extension RoleValidation {
    func checkSettings() {
        for argument in arguments { checkNumbers(argument) }
        if role.role == .decode, let prefill = whole.profile.role(.prefill) {
            checkCaches(against: whole.profile.arguments(of: prefill))
        }
        checkDispatchLimit()
    }

    /// A type counts if all recorded parsers that know the argument agree. The parallel sizes have their own check.
    private func checkNumbers(_ argument: Argument) {
        guard !(Flag.tensor + Flag.pipeline + Flag.data + Flag.context).contains(argument.flag) else { return }
        for value in argument.values where Template(value).placeholders.isEmpty {
            // Python reads 1_000 as a number.
            let digits = value.filter { $0 != "_" }
            let (number, isWhole) = (Double(digits), Int(digits) != nil)
            if isWhole, !argument.flag.contains("frac") { continue }
            let known = CommandGrammar.engines.compactMap { $0.argument(named: argument.flag) }
            let types = Set(known.map(\.type))
            var expected: String?
            if types == ["float"], known[0].names[0].contains("fraction") {
                if !(0...1).contains(number ?? -1) { expected = "a number from 0 to 1" }
            } else if types == ["float"], number == nil {
                expected = "a number"
            } else if types == ["int"], !isWhole {
                expected = "an integer"
            }
            guard let expected else { continue }
            whole.report(place(of: argument.flag), "expected \(expected), found \(value)")
        }
    }

    /// Decode ends at its first request if the pages or the type of its cache differ from those of prefill. On an NPU a
    /// page has 128 tokens by default. The default type depends on the model, so it proves nothing.
    private func checkCaches(against prefill: [Argument]) {
        let page = arguments.value(["--device"]) == "npu" ? "128" : "auto"
        for (flag, standard) in [("--page-size", page), ("--kv-cache-dtype", "auto")] {
            let values = [arguments, prefill].map {
                ($0.value([flag]) ?? standard).replacing("bfloat16", with: "bf16")
            }
            guard values[0] != values[1] else { continue }
            whole.report(
                path(flag),
                "expected the same \(flag) in both roles: prefill has \(values[1]), decode has \(values[0])",
                because: [["roles", "prefill", "arguments", flag], ["arguments", flag]],
                as: values.contains("auto") ? .warning : .error)
        }
    }

    /// In its low-latency mode, DeepEP has a buffer for a fixed number of tokens of each rank. The capture of the
    /// graphs tries the largest graph, so that fails at every start. A larger batch fails only if so many requests
    /// come.
    private func checkDispatchLimit() {
        let name = "SGLANG_DEEPEP_NUM_MAX_DISPATCH_TOKENS_PER_RANK"
        func number(_ flags: [String]) -> Int? {
            arguments.named(flags)?.values.compactMap { Int($0) }.max().map {
                min(max($0, 1), 1 << 20)
            }
        }
        guard role.role != .prefill, arguments.value(["--moe-a2a-backend"]) == "deepep",
            arguments.value(["--deepep-mode"]) != "normal", number(Flag.pipeline) ?? 1 == 1,
            let limit = Int(environment[name] ?? "128")
        else { return }
        let groups = arguments.usesDPAttention ? number(Flag.data) ?? 1 : 1
        let ranks = max(1, (number(Flag.tensor) ?? 1) / groups)
        let drafts = number(["--speculative-num-draft-tokens"]) ?? 1
        let graphs = ["--cuda-graph-bs", "--cuda-graph-max-bs"].flatMap { [$0, $0 + "-decode"] }
        let running = number(["--max-running-requests"]).map { $0 / groups }
        let isEager = arguments.contains {
            $0.flag.hasPrefix("--disable") && $0.flag.hasSuffix("cuda-graph")
                || $0.flag == "--cuda-graph-backend-decode" && $0.values == ["disabled"]
        }
        let captured = isEager ? nil : number(graphs).map { min($0, running ?? $0) }
        for (batch, severity) in [(captured, Severity.error), (running, .warning)] {
            guard let batch, case let tokens = (batch * drafts + ranks - 1) / ranks, tokens > limit else { continue }
            return whole.report(
                (role.environment[name] == nil ? [] : field()) + ["environment", name],
                "expected \(name) of at least \(tokens), found \(limit): a batch of \(role.role.rawValue) has "
                    + "\(batch) requests x \(drafts) tokens on \(ranks) of its ranks",
                because: (graphs + ["--max-running-requests", "--speculative-num-draft-tokens"]).map(place),
                as: severity)
        }
    }

    /// The path of a flag in this role, or among the common arguments.
    private func place(of flag: String) -> [String] {
        role.arguments.named([flag]) == nil ? ["arguments", flag] : path(flag)
    }
}
