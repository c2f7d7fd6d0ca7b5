@testable import AgentCLI
@testable import CommandSupport
@testable import Shell

/// Runs a command line in this process.
func runLine(_ line: String) -> (ExitCode, Printed) {
    let (console, printed) = testConsole()
    let code = runCommandLine(line.split(separator: " ").map(String.init), on: console)
    return (code, printed)
}
