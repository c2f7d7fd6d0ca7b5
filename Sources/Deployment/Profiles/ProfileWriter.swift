// Converts a complete profile to a YAML tree, for `Profile.yaml`.

import Base
public import YAML

extension Profile {
    /// The complete profile.
    public var node: YAMLNode {
        .fields([
            "profile": name, "summary": summary, "published": published, "model": model,
            "hardware": hardware, "cards": cards, "devices_per_card": devicesPerCard,
            "quantization": quantization, "sglang": sglang?.description, "command": command,
            "paths": paths, "host": YAMLNode.fields(["governor": governor, "sysctl": sysctl]),
            "unset": unset, "source": source, "environment": environment, "arguments": arguments,
            "roles": roles, "store": store, "router": router, "benchmark": benchmark,
            "deviations": deviations, "notes": notes,
        ])
    }
}

private protocol Writable {
    var node: YAMLNode { get }
}

/// An array of entries is written as a map.
private protocol Entry: Writable {
    var name: String { get }
}

extension StoreProfile: Writable {
    /// Values that equal the publication are omitted.
    var node: YAMLNode {
        guard process == .standalone else { return .fields(["port": port]) }
        let command = command == Self.standardCommand ? [] : command
        return .fields(["port": port, "process": process.rawValue, "command": command])
    }
}

extension Publication: Writable {
    var node: YAMLNode {
        .fields([
            "heading": heading, "category": category, "deploy_mode": deployMode, "dataset": dataset,
            "tpot": tpot, "ttft": ttft, "configuration": configuration, "date": date,
        ])
    }
}

extension RoleProfile: Entry {
    fileprivate var name: String { role.rawValue }

    var node: YAMLNode {
        let devices =
            switch devices {
            case .count(let count): count.node
            case .list(let devices): devices.node
            case .perGroup(let lists): lists.node
            }
        let step: Int? = ports.step == 0 ? nil : ports.step
        let turns: Int? = ports.turns == 1 ? nil : ports.turns
        let allPorts = YAMLNode.fields([
            "http": ports.http, "dist_init": ports.distInit, "bootstrap": ports.bootstrap,
            "step": step, "turns": turns,
        ])
        return .fields([
            "groups": groups, "nodes": nodes, "devices": devices, "ports": allPorts,
            "environment": environment, "arguments": arguments,
        ])
    }
}

extension RouterProfile: Writable {
    var node: YAMLNode {
        .fields([
            "groups": groups == 1 ? nil : groups, "command": command, "host": host, "port": port,
            "metrics_port": metricsPort,
            "arguments": arguments,
        ])
    }
}

extension BenchmarkProfile: Writable {
    var node: YAMLNode { .fields(["command": command, "arguments": arguments]) }
}

extension Deviation: Entry {
    fileprivate var name: String { place.description }
    var node: YAMLNode { .fields(["published": published, "ours": ours, "why": why]) }
}

extension NamedValue: Entry {
    var node: YAMLNode { value.node }
}

extension Argument: Entry {
    fileprivate var name: String { flag }

    var node: YAMLNode {
        if values.isEmpty { return .plain("true") }
        return values.count == 1 ? values[0].node : values.node
    }
}

extension String: Writable {
    /// An integer is written without quotes, because it is read back as the same text.
    fileprivate var node: YAMLNode {
        YAMLNode(.scalar(.init(self, isPlain: Int(self)?.description == self)), at: nowhere)
    }
}

extension Int: Writable {
    fileprivate var node: YAMLNode { description.node }
}

extension Array: Writable where Element: Writable {
    fileprivate var node: YAMLNode {
        guard let entries = self as? [any Entry] else {
            return YAMLNode(.list(map { $0.node }), at: nowhere)
        }
        return YAMLNode(.map(entries.map { YAMLMember($0.name, at: nowhere, $0.node) }), at: nowhere)
    }
}

extension YAMLNode: Writable {
    fileprivate var node: YAMLNode { self }

    /// A map without the members that are nil or empty.
    fileprivate static func fields(_ fields: KeyValuePairs<String, (any Writable)?>) -> YAMLNode {
        let members = fields.compactMap { name, value -> YAMLMember? in
            guard let node = value?.node, node.members != [], node.elements != [] else {
                return nil
            }
            return YAMLMember(name, at: nowhere, node)
        }
        return YAMLNode(.map(members), at: nowhere)
    }
}

private let nowhere = YAMLNode.nowhere
