// Changes the published benchmark so that it can run. Each difference is listed with its reason, like the deviations of
// a profile, so that readers know how far the results are comparable.

import Base
import Profiles

/// What the command line changes in the benchmark.
struct BenchmarkOptions: Hashable, Sendable {
    /// The number of requests; nil for the published number.
    var requests: Int?
    /// Divides the lengths; nil if not given.
    var scale: Int?
    /// A local copy of the data for the dataset `random`.
    var dataset: String?

    /// Why the load differs from the published one; nil if it does not.
    var objection: String? {
        var changed: [String] = []
        if requests != nil { changed.append("--requests") }
        if let scale, scale != 1 { changed.append("--scale") }
        guard !changed.isEmpty else { return nil }
        return "the load is not the published one (\(changed.joined(separator: ", ")))"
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
        scale(options)
        if let resultFile {
            add("--output-file", resultFile, why: "The result is read from there.")
        }
    }

    private func value(_ flag: String) -> String? { profile.benchmark?.text(flag) }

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
                place: .init(nil, .argument, flag), published: published ?? Deviation.absent,
                ours: value, why: why))
    }

    private mutating func scale(_ options: BenchmarkOptions) {
        if let requests = options.requests {
            let why = "Asked for with --requests."
            if value("--dataset-name") == "generated-shared-prefix" {
                // For this dataset, the number of requests is the product of these two.
                add("--gsp-num-groups", "1", why: why)
                add("--gsp-prompts-per-group", String(requests), why: why)
            }
            add("--num-prompts", String(requests), why: why)
        }
        guard let scale = options.scale, scale > 1 else { return }
        for flag in [
            "--random-input-len", "--random-output-len", "--gsp-system-prompt-len",
            "--gsp-question-len", "--gsp-output-len",
        ] {
            guard let length = value(flag).flatMap({ Int($0) }) else { continue }
            add(flag, String(max(1, length / scale)), why: "Asked for with --scale \(scale).")
        }
    }
}
