// A replacement for a Python with SGLang, which the agent takes for a real one. Engines are rehearsal engines. The
// benchmark records its arguments and writes a prepared result. The router can be missing.

import EventLoop

struct StandInPython {
    let directory: String
    var program: String { "\(directory)/python" }

    /// - Throws: if the files cannot be written.
    init(in directory: String, hasRouter: Bool = true) throws {
        self.directory = directory
        try Files.makeDirectories(directory, permissions: 0o700)
        try Files.replace(program, with: Array(script.utf8), permissions: 0o700)
        try setTPOT("12.5")
        if hasRouter { try installRouter() }
    }

    /// The error with which its SGLang refuses every command; nil: it accepts every command.
    func setRefusal(_ text: String?) throws {
        let file = "\(directory)/refusal"
        if let text {
            try Files.replace(file, with: Array(#"{"step": "command", "text": "\#(text)"}"#.utf8))
        } else {
            try Files.remove(file)
        }
    }

    /// What the resolution of the arguments finds.
    func setMisfit(_ text: String) throws {
        try Files.replace("\(directory)/misfit", with: Array(#"{"step": "resolution", "text": "\#(text)"}"#.utf8))
    }

    /// The arguments of the last preflight.
    var preflightWords: [String] { words(of: "preflight") }

    /// Lets its SGLang have this version, and a parser with these flags. Without flags, the parser cannot be asked.
    func installSGLang(_ version: String, flags: [String]) throws {
        let members = flags.map { "\"\($0)\": []" }.joined(separator: ", ")
        let answer = flags.isEmpty ? "" : "glm-preflight {\(members)}\n"
        try Files.replace("\(directory)/flags", with: Array(answer.utf8))
        try Files.replace("\(directory)/version", with: Array("\(version)\n".utf8))
    }

    /// The arguments of the last engine.
    var engineWords: [String] { words(of: "engine") }

    func installMemFabric(_ version: String) throws {
        try Files.replace("\(directory)/wheels", with: Array("memfabric-hybrid \(version)\n".utf8))
    }

    func installRouter() throws {
        try Files.replace("\(directory)/sglang_router", with: [])
    }

    func installSGLRouter() throws {
        let program = try Files.read("\(repository)/Tests/Support/StandInRouter/sgl-router")
        try Files.replace("\(directory)/sgl-router", with: program, permissions: 0o700)
    }

    /// The mean time per output token that the benchmark reports, in milliseconds.
    func setTPOT(_ milliseconds: String) throws {
        let result = """
            {"completed": 1, "duration": 2.5, "total_input_tokens": 65536, "total_output_tokens": 1024, \
            "mean_ttft_ms": 900.5, "median_ttft_ms": 900.5, "p99_ttft_ms": 900.5, \
            "mean_tpot_ms": \(milliseconds), "median_tpot_ms": 12, "p99_tpot_ms": 14, \
            "mean_itl_ms": 12, "median_itl_ms": 12, "p99_itl_ms": 30, "concurrency": 0.9, \
            "accept_length": null}

            """
        try Files.replace("\(directory)/result", with: Array(result.utf8))
    }

    /// The arguments of the last benchmark.
    var benchmarkArguments: [String] { words(of: "arguments") }

    private func words(of file: String) -> [String] {
        let text = String(decoding: (try? Files.read("\(directory)/\(file)")) ?? [], as: UTF8.self)
        return text.split(separator: "\n").map(String.init)
    }

    /// A profile that uses this Python.
    func profile(extending name: String) -> String {
        let router = """

            router:
              command: [\(program), -m, sglang_router.launch_router]
            """
        return """
            profile: with-a-python
            extends: [\(name)]
            published: {heading: "", category: "", deploy_mode: "", dataset: "", tpot: 20ms, configuration: ""}
            command: [\(program), -m, sglang.launch_server]
            source: []\(name == Topology.mixed.rawValue ? "" : router)

            """
    }

    private var script: String {
        """
        #!/bin/sh
        # Stands in for python3 with sglang and sglang-router.
        here=\(directory)
        # The agent uses this form to hide the admin key. The rehearsal router starts without it.
        if [ "$1 $3" = "-c sglang_router.launch_router" ]; then shift 2 && set -- -m "$@"; fi
        case "$1 $2" in
        "-c "*sglang_router*) if [ -e "$here/sglang_router" ]; then exec echo sglang_router.launch_router; fi
            PATH=$here exec /usr/bin/python3 "$@" ;;
        "-c "*Misfit*) exec echo "glm-preflight [$(cat "$here/misfit" 2>/dev/null)]" ;;
        "-c "*option_strings*) exec cat "$here/flags" ;;
        "-c "*glm-preflight*)
            echo "glm-preflight [$(cat "$here/refusal" 2>/dev/null)]"
            printf '%s\\n' "$@" "HCCL_BUFFSIZE=${HCCL_BUFFSIZE:-}" > "$here/preflight"
            exit 0 ;;
        "-c "*) cat "$here/version" 2>/dev/null || echo 0.5.12 ; cat "$here/wheels" 2>/dev/null ; exit 0 ;;
        "-m sglang.bench_serving")
            printf '%s\\n' "$@" > "$here/arguments"
            echo "Starting benchmark"
            while [ $# -gt 0 ]; do
                if [ "$1" = --output-file ]; then cat "$here/result" >> "$2"; fi
                shift
            done
            exit 0 ;;
        "-m sglang.launch_server")
            printf '%s\\n' "$@" > "$here/engine.$$" && mv "$here/engine.$$" "$here/engine"
            if [ -e "$here/endless-load-$GLM_AGENT_GENERATION" ]; then export GLM_REHEARSAL_LOAD_SECONDS=1000; fi ;;
        "-m sglang_router.launch_router") echo "the router of the stand-in" ;;
        esac
        exec \(Command.program) rehearsal-engine python3 "$@"

        """
    }
}
