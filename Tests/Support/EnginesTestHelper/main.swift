// The shim as a separate program, with the same commands as `glm-agent shim` and `glm-agent shim-exec`.

import CSystem
import Engines
import Glibc

let arguments = Array(CommandLine.arguments.dropFirst())
switch arguments.first {
case "shim": exit(ShimProgram.run(arguments: Array(arguments.dropFirst())))
case "shim-exec": exit(ExecStage.run(arguments: Array(arguments.dropFirst())))
case "schedulers":
    // Starts a main process with one scheduler per title. The engine's own arguments follow the titles.
    for title in arguments.dropFirst().prefix(while: { !$0.hasPrefix("-") }) {
        guard csystem_titled_child("sglang::scheduler_\(title)") > 0 else { exit(71) }
    }
    while true { pause() }
case "rehearsal-engine":
    // Replaces the rehearsal engine and prints its arguments.
    print(arguments.joined(separator: " "))
default: exit(64)
}
