// glm-simulate: whole clusters in simulated time, one history per seed. A failing test prints the command that replays
// its seed.

import Base
import Glibc
import Simulation

@main enum Simulate {
    static func main() async {
        do throws(PlainError) {
            let options = try Options(CommandLine.arguments.dropFirst())
            var run = HistoryRun(options)
            guard await run.holds(try options.scenarios) else {
                // Other histories still run, and the handlers of `exit` would free what they use.
                fflush(nil)
                _exit(1)
            }
            run.show()
        } catch {
            complain("\(error)\n\n\(Options.help)")
            exit(2)
        }
    }
}

func complain(_ message: String) {
    _ = "glm-simulate: \(message)\n".withCString { write(STDERR_FILENO, $0, strlen($0)) }
}
