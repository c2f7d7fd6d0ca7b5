// Changes the published benchmark so that it can run. Each difference is listed with its reason, like the deviations of
// a profile, so that readers know how far the results are comparable.

import Base
import Profiles

/// What the command line changes in the benchmark.
struct BenchmarkOptions: Hashable, Sendable {
    /// The number of requests; nil for the published number.
    var requests: Int?
    /// A local copy of the data for the dataset `random`.
    var dataset: String?

    /// Why the load differs from the published one; nil if it does not.
    var refusal: String? {
        requests == nil ? nil : "the load is not the published one (--requests)"
    }
}

/// A profile whose benchmark sglang.bench_serving can run.
struct RepairedBenchmark {
    /// The profile. Only its benchmark differs from the published one.
    private(set) var profile: Profile
    /// The changes made here, without the deviations of the profile.
    private(set) var repairs: [Deviation] = []
    /// Problems that may still prevent the run.
    private(set) var warnings: [String] = []

    /// The profile must have a benchmark. bench_serving writes its result to `resultFile`, if one is given.
    init(_ profile: Profile, _ options: BenchmarkOptions, resultFile: String?) {
        self.profile = profile
        repairInterpreter()
        if value("--tokenizer") == nil {
            add(
                "--tokenizer", "{model}",
                why:
                    "Without it the benchmark asks Hugging Face for a tokenizer of the served name, "
                    + "and fails.")
        }
        let isRandom = value("--dataset-name") == "random"
        if let dataset = options.dataset {
            add("--dataset-path", dataset, why: "Asked for with --dataset.")
        } else if isRandom, value("--dataset-path") == nil {
            warnings.append(
                "the data set random is made from ShareGPT, which bench_serving downloads from Hugging "
                    + "Face unless it has it; --dataset FILE names a copy")
        }
        if let requests = options.requests { limit(to: requests) }
        if let resultFile {
            add("--output-file", resultFile, why: "The result is read from there.")
        }
    }

    /// The number of requests that the benchmark sends; nil if its arguments do not tell it.
    var requestCount: Int? {
        let count = { value($0).flatMap { Int32($0) }.map(Int.init) }
        guard hasSharedPrefix else { return count("--num-prompts") }
        guard let groups = count("--gsp-num-groups") else { return nil }
        return count("--gsp-prompts-per-group").map { $0 * groups }
    }

    /// For this dataset, the number of requests is the number of groups times the prompts of a group.
    private var hasSharedPrefix: Bool { value("--dataset-name") == "generated-shared-prefix" }

    /// The last value of a repeated flag, as in argparse.
    private func value(_ flag: String) -> String? {
        profile.benchmark?.arguments.last { $0.flag == flag }?.values.first
    }

    private mutating func repairInterpreter() {
        guard let command = profile.benchmark?.command, command.count > 2, command[1] == "-m",
            let python = profile.command.first, command[0] != python
        else { return }
        profile.benchmark?.command[0] = python
        repairs.append(
            Deviation(
                place: .init(nil, .command), published: command[0], ours: python,
                why: "The interpreter that the engines are started with has sglang."))
    }

    private mutating func add(_ flag: String, _ value: String, why: String) {
        let published = self.value(flag)
        let argument = Argument(flag, [value])
        var arguments = profile.benchmark?.arguments ?? []
        if let index = arguments.lastIndex(where: { $0.flag == flag }) {
            arguments[index] = argument
        } else {
            arguments.append(argument)
        }
        profile.benchmark?.arguments = arguments
        repairs.append(
            Deviation(
                place: .init(nil, .argument, flag), published: published ?? Deviation.absent, ours: value, why: why))
    }

    private mutating func limit(to requests: Int) {
        let why = "Asked for with --requests."
        if hasSharedPrefix {
            add("--gsp-num-groups", "1", why: why)
            add("--gsp-prompts-per-group", String(requests), why: why)
        }
        add("--num-prompts", String(requests), why: why)
    }
}
