// The encoding of a profile in the log and in snapshots. Protocols/wire.cddl specifies it.

public import Base
public import CBOR
import YAML

extension Profile: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(
            name, summary, published, model, hardware, cards, devicesPerCard, quantization, sglang,
            command, paths, sysctl, governor, unset, source, environment, arguments, roles, store,
            router, benchmark, deviations, notes)
    }

    /// - Throws: an error also for values that no profile file can have, because the scheduler relies on their limits.
    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            name: fields.next(), summary: fields.next(), published: fields.next(),
            model: fields.next(), hardware: fields.next(), cards: fields.next(),
            devicesPerCard: fields.next(), quantization: fields.next(), sglang: fields.next(),
            command: fields.next(), paths: fields.next(), sysctl: fields.next(),
            governor: fields.next(), unset: fields.next(), source: fields.next(),
            environment: fields.next(), arguments: fields.next(), roles: fields.next(),
            store: fields.next(), router: fields.next(), benchmark: fields.next(),
            deviations: fields.next(), notes: fields.next())
        let log = DiagnosticLog()
        guard YAMLReader(node, log: log).profile()?.roles == roles, log.diagnostics.isEmpty else {
            throw fields.invalid(Self.self)
        }
    }
}

extension Role: CBORWrapper {}
extension StoreProfile.Process: CBORWrapper {}

extension VersionRange: CBORWrapper {
    public var wrapped: String { description }
    public init?(wrapped: String) { self.init(wrapped) }
}

extension Deviation.Place: CBORWrapper {
    public var wrapped: String { description }
    public init?(wrapped: String) { self.init(scalar: wrapped) }
}

extension DeviceSelection: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .count(let count): output.record(1, count)
        case .list(let devices): output.record(2, devices)
        case .perGroup(let lists): output.record(3, lists)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .count(fields.next())
        case 2: self = try .list(fields.next())
        case 3: self = try .perGroup(fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension RoleProfile: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(role, groups, nodes, devices, ports, environment, arguments)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            role: fields.next(), groups: fields.next(), nodes: fields.next(),
            devices: fields.next(), ports: fields.next(), environment: fields.next(),
            arguments: fields.next())
    }
}

extension RolePorts: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(http, distInit, bootstrap, step, turns)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            http: fields.next(), distInit: fields.next(), bootstrap: fields.next(),
            step: fields.next(), turns: fields.next())
    }
}

extension RouterProfile: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(groups, command, host, port, metricsPort, arguments)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            groups: fields.next(), command: fields.next(), host: fields.next(), port: fields.next(),
            metricsPort: fields.next(), arguments: fields.next())
    }
}

extension StoreProfile: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(port, process, command) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(port: fields.next(), process: fields.next(), command: fields.next())
    }
}

extension BenchmarkProfile: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(command, arguments) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(command: fields.next(), arguments: fields.next())
    }
}

extension Publication: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(heading, category, deployMode, dataset, tpot, configuration, date, ttft)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            heading: fields.next(), category: fields.next(), deployMode: fields.next(),
            dataset: fields.next(), tpot: fields.next(), configuration: fields.next(),
            date: fields.next(), ttft: fields.next())
    }
}

extension Deviation: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(place, published, ours, why) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            place: fields.next(), published: fields.next(), ours: fields.next(), why: fields.next())
    }
}

extension NamedValue: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(name, value) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), fields.next())
    }
}

extension Argument: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(flag, values) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(fields.next(), fields.next())
    }
}
