// Makes the router and the benchmark of a profile from the commands of a recipe.

import Base
import YAML

extension Profile {
    mutating func addServices(_ effects: ScriptEffects, _ report: RecipeReport) {
        for command in effects.commands {
            switch command.program {
            case .engine: continue
            case .router where router == nil:
                router = router(command, effects)
                checkWorkers(of: command, report)
                let own = command.environment.filter { variable in
                    variable.inherits
                        || !effects.commands.contains {
                            $0.program == .engine && $0.environment[variable.name] != nil
                        }
                }
                for variable in own {
                    report(command.place, "the router of a profile gets no variables, so \(variable.name) is left out")
                }
            case .benchmark where benchmark == nil:
                benchmark = BenchmarkProfile(
                    command: command.command, arguments: arguments(of: command, effects, "service")
                )
            case .router: report(command.place, "left out: a profile has one router")
            case .benchmark: report(command.place, "left out: a profile has one benchmark")
            }
        }
    }

    /// A script for one node does not show how many nodes run it, but the router may.
    private func checkWorkers(of router: FoundCommand, _ report: RecipeReport) {
        for role in roles {
            let named = router.allArguments.count { $0.flag == "--\(role.role)" }
            guard named > 0, named != role.groups else { continue }
            report(
                router.place,
                "the router has \(named) \(role.role) workers, and the profile has \(role.groups); check `groups`"
            )
        }
    }

    private func router(_ command: FoundCommand, _ effects: ScriptEffects) -> RouterProfile {
        let host = command.value(["--host"]) ?? "0.0.0.0"
        let isNode = host.hasPrefix("<") || host.names(oneOf: effects.hosts)
        return RouterProfile(
            command: command.command, host: isNode ? "{address}" : host,
            port: command.number(["--port"]) ?? 30000,
            metricsPort: command.number(["--prometheus-port"]) ?? 29000,
            arguments: arguments(of: command, effects, "router").map { workers(in: $0, effects) })
    }

    /// The arguments with placeholders for the address of the service and for the weights.
    private func arguments(of command: FoundCommand, _ effects: ScriptEffects, _ service: String) -> [Argument] {
        let engine = effects.commands.first { $0.program == .engine }
        let weights = engine?.value(Flag.model) ?? ""
        return command.arguments.map { argument in
            var argument = argument
            if ["--host", "--port"].contains(argument.flag) {
                argument.values = ["{\(service)_\(argument.flag.dropFirst(2))}"]
            } else if weights.contains("/") {
                argument.values = argument.values.map {
                    $0.replacing(whole: weights, with: "{model}")
                }
            }
            return argument
        }
    }

    /// Replaces the addresses of the workers. The scheduler repeats the argument for every group.
    private func workers(in argument: Argument, _ effects: ScriptEffects) -> Argument {
        let (prefill, decode) = ("{prefill_url}", "{decode_url}")
        switch argument.flag {
        case "--prefill":
            let bootstrap = argument.values.dropFirst().map { _ in "{bootstrap_port}" }
            return Argument(argument.flag, [prefill] + bootstrap)
        case "--decode": return Argument(argument.flag, [decode])
        case "--worker-urls":
            let nodes = effects.commands.filter { $0.role == .prefill }
            let hosts = nodes.compactMap(\.host)
            let ports = nodes.map { $0.number(["--port"]) }
            let urls = argument.values.map { url in
                let isPrefill = hosts.isEmpty ? ports.contains(url.port) : url.names(oneOf: hosts)
                return isPrefill ? prefill : decode
            }
            return Argument(argument.flag, urls.uniqued)
        default: return argument
        }
    }
}
