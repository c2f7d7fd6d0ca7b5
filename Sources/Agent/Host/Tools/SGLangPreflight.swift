// Checks whether the installed SGLang accepts a command. It runs SGLang's own argument parser with the engine's Python
// and environment. No engine starts. The check takes as long as the import of SGLang.

public import Ascend
import EventLoop

extension SGLangFinder {
    /// Lets SGLang parse an engine's command: `python3 -m sglang.launch_server …`. The result is SGLang's error
    /// message, or nil if it accepts the command.
    public func preflight(
        _ argv: [String], source: [String], within limit: Duration,
        completion: @escaping (Fact<String?>) -> Void
    ) {
        guard let python = argv.first, Array(argv.dropFirst().prefix(2)) == Self.module else {
            let gap = Gap(.notAsked, "the command", "it does not start sglang.launch_server")
            return runner.loop.soon { completion(.unknown(gap)) }
        }
        run([python, "-c", Self.program] + argv.dropFirst(3), source, limit) { result in
            completion(Self.fact(result, python))
        }
    }

    private static let module = ["-m", "sglang.launch_server"]
    private static let mark = "glm-preflight "

    /// SGLang and its libraries print messages during the import. The mark identifies the answer.
    private static let program = """
        import argparse, contextlib, io, logging, sys
        def answer(text):
            print("\\n\(mark)" + " ".join(text.split()))
            sys.stdout.flush()
            sys.exit(0)
        logging.disable(logging.CRITICAL)
        try:
            from sglang.srt.server_args import ServerArgs
        except Exception as error:
            answer(f"SGLang cannot be imported: {type(error).__name__}: {error}")
        parser = argparse.ArgumentParser(prog="sglang.launch_server")
        ServerArgs.add_cli_args(parser)
        said = io.StringIO()
        try:
            with contextlib.redirect_stderr(said):
                parser.parse_args(sys.argv[1:])
        except SystemExit as end:
            if end.code:
                answer((said.getvalue().strip().splitlines() or [f"exit code {end.code}"])[-1])
        answer("")
        """

    private static func fact(
        _ result: Result<CommandResult, Gap>, _ python: String
    ) -> Fact<String?> {
        switch result {
        case .failure(let gap):
            // The full command line contains the whole program, so the message leaves it out.
            return .unknown(Gap(gap.kind, "the check of the command by \(python)", gap.detail))
        case .success(let result):
            let lines = result.text.split(separator: "\n")
            if let line = lines.last(where: { $0.hasPrefix(mark) }) {
                let text = line.dropFirst(mark.count)
                return .known(text.isEmpty ? nil : String(text))
            }
            return .known("\(python) \(result.ending)")
        }
    }
}
