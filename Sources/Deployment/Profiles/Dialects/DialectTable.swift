// The translation rules. `from` is the first version whose parser refuses the old name. If the old name still works,
// `from` is the first version in which the new one is better. Values are converted like SGLang's own deprecated aliases
// (0.5.19 server_args.py and arg_groups/parallel_hook.py, handle_legacy_cp_arguments). To extend the table, compare the
// options of two parsers (see Tests/Preflight/README.md), add a rule for every removed option, and raise `newestRead`.

enum DialectTable {
    /// The newest version whose parser was compared.
    static let newestRead = "0.5.23"

    /// The rules by the first version to which they apply. Only the first matching rule applies to a name.
    static let rules: [(from: Version, rule: DialectRule)] = [
        ("0.5.13", since13), ("0.5.19", since19), ("0.5.20", since20), ("0.5.21", since21),
        ("0.5.22", since22), ("0.5.23", since23),
    ].flatMap { (version: String, rules: [Rule]) in rules.map { (Version(known: version), $0) } }

    private typealias Rule = DialectRule
    private static let gone = Rule.aliasRemoved

    private static let since13 = [
        Rule(
            "--enable-piecewise-cuda-graph", .removed,
            "a deprecated argument without effect in 0.5.12; 0.5.14 does not know it"),
        Rule(
            "--record-nolora-graph --no-record-nolora-graph", .refused,
            "0.5.14 does not know it and has nothing like it"),
        Rule(
            "--hybrid-kvcache-ratio", .removed,
            "a deprecated argument without effect in 0.5.12; 0.5.14 does not know it"),
        Rule(
            "--enable-nan-detection", .refused,
            "0.5.14 does not know it, and 0.5.23 has no variable for it either"),
        Rule(
            "--custom-sigquit-handler", .refused, "0.5.14 does not know it and has nothing like it"),
        Rule(
            "--debug-tensor-dump-inject", .refused,
            "0.5.14 does not know it and has nothing like it"),
    ]

    private static let since19 = [
        Rule(
            "--enable-deepep-waterfill", .renamed, to: "--enable-waterfill *",
            "0.5.19 knows only the new name, because it is for other backends too"),
        Rule("--torchao-config", .refused, "0.5.19 does not know it and has nothing like it"),
    ]

    private static let since20 = [
        Rule(
            "--prefill-round-robin-balance", .removed,
            "a deprecated argument without effect since before 0.5.12; 0.5.20 removed it"),
        Rule(
            "--enable-nsa-prefill-context-parallel", .renamed, to: "--enable-prefill-cp",
            with: "--nsa-prefill-cp-mode"),
        Rule(
            "--enable-nsa-prefill-context-parallel", .changed,
            to: "--enable-prefill-cp --cp-strategy interleave",
            "\(gone); the layout has no default any more: the old default, round-robin-split, is now "
                + "interleave"),
        Rule(
            "--nsa-prefill-cp-mode", .changed, to: "--cp-strategy *",
            values: ["in-seq-split": "zigzag", "round-robin-split": "interleave"],
            "\(gone); in-seq-split is zigzag, round-robin-split is interleave"),
        Rule(
            "--cuda-graph-bs", .ambiguous, to: "--cuda-graph-bs-decode *",
            "\(gone); the parser reads it as a short form of --cuda-graph-bs-decode or "
                + "--cuda-graph-bs-prefill; it always meant decode"),
        Rule(
            "--cuda-graph-max-bs", .ambiguous, to: "--cuda-graph-max-bs-decode *",
            "\(gone); the parser reads it as a short form of --cuda-graph-max-bs-decode or "
                + "--cuda-graph-max-bs-prefill; it always meant decode"),
        Rule(
            "--disable-cuda-graph", .changed,
            to: "--cuda-graph-backend-decode disabled --cuda-graph-backend-prefill disabled",
            "deprecated; 0.5.23 still accepts it, and sets these two arguments instead"),
        Rule(
            "--moe-dense-tp", .ambiguous, to: "--moe-dense-tp-size *",
            "a short form of an argument: it works only while no other argument begins with it"),
        Rule(
            "--disable-piecewise-cuda-graph", .changed, to: "--cuda-graph-backend-prefill disabled"),
        Rule(
            "--enable-breakable-cuda-graph", .changed, to: "--cuda-graph-backend-prefill breakable"),
        Rule(
            "--enforce-piecewise-cuda-graph", .refused,
            "0.5.20 removed it, and 0.5.23 has no piecewise graphs any more"),
        Rule("--piecewise-cuda-graph-tokens", .renamed, to: "--cuda-graph-bs-prefill *"),
        Rule("--piecewise-cuda-graph-max-tokens", .renamed, to: "--cuda-graph-max-bs-prefill *"),
        Rule(
            "--piecewise-cuda-graph-compiler", .refused,
            "0.5.20 removed it, and 0.5.23 has no piecewise graphs any more"),
        Rule(
            "--enable-prefill-context-parallel", .renamed, to: "--enable-prefill-cp",
            with: "--prefill-cp-mode"),
        Rule(
            "--enable-prefill-context-parallel", .changed,
            to: "--enable-prefill-cp --cp-strategy zigzag",
            "\(gone); the layout has no default any more: the old default, in-seq-split, is now "
                + "zigzag"),
        Rule(
            "--prefill-cp-mode", .changed, to: "--cp-strategy *",
            values: ["in-seq-split": "zigzag"], "\(gone); in-seq-split is zigzag"),
        Rule("--nsa-prefill-backend", .renamed, to: "--dsa-prefill-backend *"),
        Rule("--nsa-decode-backend", .renamed, to: "--dsa-decode-backend *"),
        Rule("--mamba-scheduler-strategy", .renamed, to: "--mamba-radix-cache-strategy *"),
        Rule(
            "--collect-tokens-histogram", .removed,
            "a deprecated argument without effect: --enable-metrics has replaced it"),
        Rule(
            "--speculative-dflash-draft-window-size", .renamed,
            to: "--speculative-draft-window-size *"),
        Rule("--stream-output", .renamed, to: "--incremental-streaming-output *"),
        Rule(
            "--enable-expert-distribution-metrics", .refused,
            "deprecated by 0.5.19 and removed by 0.5.20"),
        Rule(
            "SGLANG_ENABLE_SPEC_V2", .removed, values: ["1": "", "true": "", "True": ""],
            "on by default since 0.5.12, and later versions cannot turn it off; up to 0.5.20, they warn "
                + "about the variable; since 0.5.21, they ignore it"),
    ]

    private static let since21 = [
        Rule("--elastic-ep-rejoin", .refused, "0.5.21 removed it; ranks join in another way"),
        Rule("--keep-mm-feature-on-device", .refused, "0.5.21 removed it and has nothing like it"),
    ]

    private static let since22 = [
        Rule(
            "--dp-size --data-parallel-size --dp", .changed, to: "--attn-dp-size *",
            with: "--enable-dp-attention",
            "since 0.5.22, --attn-dp-size is the number of attention groups, and --dp-size that of replicas"
        ),
        Rule(
            "--enable-dp-attention", .removed,
            "deprecated by 0.5.22, which replaces it and --dp-size by --attn-dp-size; according to its "
                + "source, it will be removed after 2026-12-31"),
    ]

    private static let since23 = [
        Rule(
            "--speculative-skip-dp-mlp-sync", .refused, "0.5.23 removed it and has nothing like it")
    ]
}
