// The commands that agents and shims use to start this program: the shim, its exec stage, and the built-in engine.

import AgentRuntime
import Engines
import Glibc
import RehearsalEngine

func runShim(_ invocation: Invocation) -> ExitCode {
    exit(ShimProgram.run(arguments: invocation.arguments.positionals))
}

func runShimStage(_ invocation: Invocation) -> ExitCode {
    exit(ExecStage.run(arguments: invocation.arguments.positionals))
}

func runRehearsalEngine(_ invocation: Invocation) -> ExitCode {
    exit(
        RehearsalProgram.run(
            arguments: invocation.arguments.positionals, environment: currentEnvironment()))
}
