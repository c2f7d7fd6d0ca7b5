// Reads the stacks of Python processes with py-spy. They show which rank hangs: the others wait in a collective
// operation.

import Base
public import EventLoop

/// Runs `py-spy dump`, if it is installed.
public final class StackDumper {
    private let runner: CommandRunner

    /// `path` lists the directories of programs.
    public init(_ loop: Loop, path: String) {
        runner = CommandRunner(loop, root: HostRoot(), environment: ["PATH": path])
    }

    /// The completion gets one text for all processes. It is not called if py-spy is missing. No process is paused.
    public func dump(_ processes: [ProcessEntry], completion: @escaping (String) -> Void) {
        guard let program = runner.find("py-spy"), !processes.isEmpty else { return }
        processes.gather { [runner] process, completion in
            let arguments = ["dump", "--nonblocking", "--pid", "\(process.processID)"]
            runner.run(program, arguments, within: .seconds(10)) {
                let text =
                    switch $0 {
                    case .success(let result): result.text
                    case .failure(let gap): "\(gap)\n"
                    }
                completion("==== \(process.processID) \(process.name), state \(process.state)\n\(text)")
            }
        } then: {
            completion($0.joined(separator: "\n"))
        }
    }
}
