// The program's entry point. AgentCLI does all the work.

import AgentCLI
import Glibc
import Shell

exit(runCommandLine(Array(CommandLine.arguments.dropFirst())).rawValue)
