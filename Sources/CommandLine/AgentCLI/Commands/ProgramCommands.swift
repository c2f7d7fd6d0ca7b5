// The commands that agents and shims use to start this program: the shim, its exec stage, and the built-in engine.

import AgentRuntime
import Base
import Engines
import EventLoop
import Glibc
import Host
import Profiles
import RehearsalEngine
import Shell

func runShim(_ invocation: Invocation) -> ExitCode {
    exit(ShimProgram.run(arguments: invocation.arguments.positionals))
}

func runShimStage(_ invocation: Invocation) -> ExitCode {
    exit(ExecStage.run(arguments: invocation.arguments.positionals))
}

/// `image-inventory WEIGHTS PYTHON SCRIPT… NAME=VALUE…`
func showImageInventory(_ invocation: Invocation) throws -> ExitCode {
    let words = invocation.arguments.positionals
    guard words.count >= 2 else { throw invocation.misuse("expected WEIGHTS PYTHON SCRIPT…") }
    let sources = Array(words[2...].prefix { $0.hasPrefix("/") || !$0.contains("=") })
    var request = InventoryRequest(weights: words[0], python: words[1], sources: sources, scope: .image)
    request.searchPaths = words.dropFirst(2 + sources.count).map { word in
        let name = word.prefix { $0 != "=" }
        return NamedValue(String(name), String(word.dropFirst(name.count + 1)))
    }
    let loop = try Loop()
    let collector = InventoryCollector(loop, environment: currentEnvironment())
    let routers = SGLang.known.routers.map { (name: $0.name, isModule: $0.isModule) }
    let found: ImageInventory = try loop.result {
        collector.collectInside(request, routers: routers, completion: $0)
    }
    invocation.console.outRaw(found.json.compact + "\n")
    return .success
}

/// `warm-weights DIRECTORY`
func runWarmingPass(_ invocation: Invocation) throws -> ExitCode {
    guard let directory = invocation.arguments.positional(0) else {
        throw invocation.misuse("expected DIRECTORY")
    }
    WarmingPass.run(in: directory) { invocation.console.outRaw($0.json.compact + "\n") }
    return .success
}

func runRehearsalEngine(_ invocation: Invocation) -> ExitCode {
    exit(RehearsalProgram.run(arguments: invocation.arguments.positionals, environment: currentEnvironment()))
}
