// Checks the relations between the fields of a profile. SGLang 0.5.12 checks the same rules for arguments itself
// (server_args.py), but only on each node and minutes after the launch. Here errors are reported at once, with the line
// to change.

import Base
import YAML

struct ProfileValidation {
    let profile: Profile
    let document: YAMLNode
    let origins: ProfileResolution
    private var log: DiagnosticLog { origins.log }

    /// The default ports of the agent.
    static let agentClaims = [
        PortClaim(7600...7600, "the agent's peers"), PortClaim(7601...7601, "the agent's HTTP"),
    ]

    func check() {
        checkRoles()
        if log.diagnostics.isEmpty { checkCards() }
        checkPlaceholders()
        checkPorts()
        if let router = profile.router, router.arguments.number(["--port"]) ?? router.port != router.port {
            report(
                ["router", "arguments", "--port"],
                "expected {router_port}: the agent uses port \(router.port); set router.port instead"
            )
        }
        for role in profile.roles {
            RoleValidation(
                whole: self, role: role, arguments: profile.arguments(of: role),
                environment: profile.environment(of: role)
            ).check()
        }
    }

    /// Reports a finding at a field that the operator can change: the first of the involved fields that the operator
    /// wrote or removed. If there is none, reports it where the field was inherited.
    func report(_ path: [String], _ message: String, because causes: [[String]] = [], as severity: Severity = .error) {
        let place = deepestNode(on: path).location
        let isOwn = place.file == document.location.file
        for field in isOwn ? [path] : [path] + causes {
            guard let place = ownPlace(of: field) else { continue }
            return log.report(message, at: place, field: field.joined(separator: "."), as: severity)
        }
        let field = path.joined(separator: ".")
        guard let base = origins.bases[place.file] else {
            return log.report(message, at: place, field: field, as: severity)
        }
        log.report(
            "\(message); inherited through \(base.name) (\(place))", at: base.location, field: field, as: severity)
    }

    private func deepestNode(on path: [String]) -> YAMLNode {
        var node = document
        for name in path {
            guard let next = node[name] else { break }
            node = next
        }
        return node
    }

    /// The position of the field, or of its removal, in the operator's own file.
    private func ownPlace(of path: [String]) -> SourceLocation? {
        var node: YAMLNode? = document
        for name in path { node = node?[name] }
        let place = node?.location ?? origins.removals[path.joined(separator: ".")]
        return place?.file == document.location.file ? place : nil
    }

    private func checkRoles() {
        let roles = profile.roles.map(\.role)
        if roles != [.mixed], roles != [.prefill, .decode] {
            report(["roles"], "expected mixed alone, or prefill and decode")
        }
        if roles.contains(.prefill), profile.router == nil {
            report(
                [],
                "there is no field \"router\": unless agent.yaml adds routers, as `endpoint` does, "
                    + "clients need their own to reach prefill and decode", as: .warning)
        }

        for role in profile.roles where role.role != .prefill && role.ports.bootstrap != nil {
            report(
                ["roles", role.role.rawValue, "ports", "bootstrap"], "expected no bootstrap port: only prefill has one")
        }
        if let prefill = profile.role(.prefill), prefill.ports.bootstrap == nil {
            report(["roles", "prefill", "ports"], "expected the field \"bootstrap\"")
        }
    }

    private func checkCards() {
        let wanted = profile.cardsInUse
        if wanted != profile.cards {
            report(
                ["cards"], "the groups use \(wanted) cards, not \(profile.cards)",
                because: profile.roles.flatMap { role in
                    ["groups", "nodes", "devices"].map { ["roles", role.role.rawValue, $0] }
                }, as: .warning)
        }
    }

    // MARK: Placeholders

    private func checkPlaceholders() {
        check(profile.environment, profile.arguments, in: [], Placeholder.engine, profile.roles)
        for role in profile.roles {
            let part = ["roles", role.role.rawValue]
            check(role.environment, role.arguments, in: part, Placeholder.engine, [role])
        }
        check(profile.router?.host ?? "", at: ["router", "host"], ["address"], [])
        let workers = profile.role(.mixed) == nil ? ["prefill_url", "decode_url"] : ["mixed_url"]
        check([], profile.router?.arguments ?? [], in: ["router"], Placeholder.router + workers, [])
        check([], profile.benchmark?.arguments ?? [], in: ["benchmark"], Placeholder.benchmark, [])
        let literal: [(path: [String], words: [String]?)] = [
            (["command"], profile.command), (["source"], profile.source),
            (["paths"], profile.paths.map(\.value)),
            (["host", "sysctl"], profile.sysctl.map(\.value)),
            (["router", "command"], profile.router?.command),
            (["store", "command"], profile.store?.command),
            (["benchmark", "command"], profile.benchmark?.command),
        ]
        for (path, words) in literal
        where (words ?? []).contains(where: { NamedValue("", $0).inherits }) {
            report(path, Self.misplacedInherited)
        }
    }

    private static let misplacedInherited = "expected {inherited} only in a value of environment"

    private func check(
        _ environment: [NamedValue], _ arguments: [Argument], in part: [String], _ known: [String],
        _ roles: [RoleProfile]
    ) {
        for variable in environment {
            check(variable.value, at: part + ["environment", variable.name], known + [NamedValue.inherited], roles)
        }
        for argument in arguments {
            check(argument.text, at: part + ["arguments", argument.flag], known, roles)
        }
    }

    private func check(_ text: String, at path: [String], _ known: [String], _ roles: [RoleProfile]) {
        for name in Template(text).placeholders where profile.paths[name] == nil {
            if name == NamedValue.inherited, !known.contains(name) {
                report(path, Self.misplacedInherited)
            } else if !known.contains(name) {
                let nearest = suggestion(for: name, in: known + profile.paths.map(\.name))
                report(path, "unknown placeholder {\(name)}\(nearest)")
            }
            for source in roles.compactMap({ missingSource(of: name, in: $0) }) {
                report(
                    path, "{\(name)} has no value here: expected \(source.joined(separator: "."))",
                    because: [source, source.dropLast()])
            }
        }
    }

    /// The setting without which a placeholder has no value in a role. Nil if nothing is missing.
    private func missingSource(of name: String, in role: RoleProfile) -> [String]? {
        let ports = ["roles", role.role.rawValue, "ports"]
        switch name {
        case "dist_init" where role.ports.distInit == nil: return ports + ["dist_init"]
        case "bootstrap_port" where role.ports.bootstrap == nil: return ports + ["bootstrap"]
        case "store" where profile.store == nil: return ["store", "port"]
        default: return nil
        }
    }

    // MARK: Ports

    private func checkPorts() {
        let shapes = profile.groupShapes
        for shape in shapes {
            let path = ["roles", shape.role.rawValue, "ports"]
            let claims = shape.claims(ofMaster: true)
            for claim in claims where claim.ports.upperBound > 65535 {
                report(path, "\(claim.purpose) would need port \(claim.ports.upperBound)")
            }
            check(claims, against: Self.agentClaims, at: path)
        }
        let master = shapes.first?.claims(ofMaster: true) ?? []
        check(profile.routerClaims, against: Self.agentClaims + master, at: ["router", "port"])
    }

    /// Reports the claims that collide with each other or with the others.
    private func check(_ claims: [PortClaim], against others: [PortClaim], at path: [String]) {
        for (index, claim) in claims.enumerated() {
            guard let (_, other, port) = [claim].collision(with: claims[..<index] + others) else {
                continue
            }
            // A program that searches a range skips the ports that are in use.
            report(
                path, "\(claim.purpose) and \(other.purpose) both use port \(port)",
                as: claim.isSearched || other.isSearched ? .warning : .error)
        }
    }
}
