// Finds the installed version of SGLang, and whether its router package is installed. It runs the same Python as the
// engines, with the environment from the vendor's scripts, as both decide where Python looks for packages.

import Ascend
public import EventLoop

/// Asks Python which parts of SGLang are installed.
public final class SGLangFinder {
    let runner: CommandRunner
    private let container: Container?

    /// `environment` is the whole environment before the scripts are sourced. With a container, every question is
    /// asked in its image.
    public init(_ loop: Loop, environment: [String: String], in container: Container? = nil) {
        self.container = container
        runner = CommandRunner(loop, root: HostRoot(), environment: environment)
    }

    /// Why the question could not be answered.
    public struct Failure: Error, Hashable, Sendable, CustomStringConvertible {
        public let description: String
    }

    /// Finds the version of SGLang.
    /// - Parameters:
    ///   - python: the interpreter: a path, or a name on the `PATH` of the sourced environment.
    ///   - source: shell scripts to source first. Their output and exit codes are ignored.
    ///   - limit: the timeout.
    ///   - completion: called once with the version, after this call has returned.
    public func find(
        python: String, source: [String], within limit: Duration,
        completion: @escaping (Result<String, Failure>) -> Void
    ) {
        ask(python, Self.question, source, limit, completion) { result in
            guard result.exit == .exited(code: 0) else { return nil }
            return result.text.split(separator: "\n").first.map(String.init)
        }
    }

    /// Finds out whether `sglang_router` is installed. The parameters are those of ``find``. A broken package counts as
    /// installed, as its own error message explains best what is wrong.
    public func findRouter(
        python: String, source: [String], within limit: Duration,
        completion: @escaping (Result<Bool, Failure>) -> Void
    ) {
        let answers: [ChildExit: Bool] = [
            .exited(code: 0): true, .exited(code: Self.missingCode): false,
        ]
        ask(python, Self.routerQuestion, source, limit, completion) { answers[$0.exit] }
    }

    private func ask<Value>(
        _ python: String, _ question: String, _ source: [String], _ limit: Duration,
        _ completion: @escaping (Result<Value, Failure>) -> Void,
        read: @escaping (CommandResult) -> Value?
    ) {
        run([python, "-c", question], source, limit) { result in
            switch result {
            case .failure(let gap): completion(.failure(Failure(description: "\(gap)")))
            case .success(let result):
                let failure = Failure(description: "python \(result.ending)")
                completion(read(result).map { .success($0) } ?? .failure(failure))
            }
        }
    }

    func run(
        _ words: [String], _ source: [String], _ limit: Duration,
        completion: @escaping (Result<CommandResult, Gap>) -> Void
    ) {
        let command = SourcedCommand(words, source: source, in: container, within: limit)
        runner.run(command.executable, command.arguments, within: limit) { [self] result in
            // The caller may drop this object at once, but the runner must live until here.
            _ = runner
            completion(result)
        }
    }

    private static let question =
        "import importlib.metadata as m; print(m.version(\"sglang\"))"

    /// Python uses this exit code for nothing else.
    private static let missingCode: Int32 = 3

    /// Python also accepts a plain directory of that name as a package, but that has no origin.
    private static let routerQuestion = """
        import importlib.util, sys
        found = importlib.util.find_spec("sglang_router")
        sys.exit(0 if found and found.origin else \(missingCode))
        """

}

extension CommandResult {
    /// The exit status and the last line, in which Python names its error.
    var ending: String { "\(exit)" + (text.split(separator: "\n").last.map { ": \($0)" } ?? "") }
}

@available(*, unavailable) extension SGLangFinder: Sendable {}
