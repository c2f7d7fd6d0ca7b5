// Reads the field `access` of agent.yaml. Names of users and groups are resolved once, at the start.

import Base
import ControlAPI
import Glibc
import YAML

extension AccessPolicy {
    /// Reads the field, and reports its mistakes.
    init(_ reader: YAMLReader?, nodes: [String]) {
        self.init()
        var name = [CChar](repeating: 0, count: 256)
        gethostname(&name, name.count - 1)
        hostNames =
            nodes + [
                String(decoding: name.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
            ]
        guard let fields = reader?.fields(["anonymous", "users", "groups", "tokens", "host_names"]) else {
            return
        }
        hostNames += fields["host_names"]?.list(of: "host names")?.compactMap { $0.string() } ?? []
        anonymous = fields["anonymous"].flatMap { Self.role($0, upTo: .read) }
        users = Self.roles(fields["users"], of: "user") { getpwnam($0)?.pointee.pw_uid }
        groups = Self.roles(fields["groups"], of: "group") { getgrnam($0)?.pointee.gr_gid }
        for entry in fields["tokens"]?.list(of: "tokens, each {name, role, sha256}") ?? [] {
            guard let token = entry.fields(["name", "role", "sha256"]),
                let name = token.required("name")?.string(),
                let role = token.required("role").flatMap({ Self.role($0) }),
                let hash = token.required("sha256")?.string()?.lowercased()
            else { continue }
            // The message does not quote the value, because it may be the token itself.
            if hash.count != 64 || !hash.allSatisfy(\.isHexDigit) {
                token["sha256"]?.report("expected the 64 digits that `glm-agent token` prints")
            } else if tokens.updateValue((name, role), forKey: hash) != nil {
                entry.report("this token is given twice")
            }
        }
    }

    private static func role(_ reader: YAMLReader, upTo limit: AccessRole = .change) -> AccessRole? {
        reader.choice(of: AccessRole.allCases.filter { $0 <= limit }.map(\.rawValue))
            .flatMap(AccessRole.init(rawValue:))
    }

    /// An unknown name is only a warning, because all nodes share the file and may have different users.
    private static func roles(
        _ reader: YAMLReader?, of kind: String, number: (String) -> UInt32?
    ) -> [UInt32: AccessRole] {
        var roles: [UInt32: AccessRole] = [:]
        for (name, value) in reader?.entries(of: "\(kind)s with their roles") ?? [] {
            let role = role(value)
            if let id = UInt32(name) ?? number(name) {
                roles[id] = role
            } else {
                value.log.report(
                    "this host has no \(kind) \"\(name)\", so the role has no effect here",
                    at: value.node.location, field: value.field, as: .warning)
            }
        }
        return roles
    }
}
