// The encoding of plans and deployments in the log and in snapshots.

import Ascend
import Base
public import CBOR
public import Planning
public import Profiles

extension Deployment: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(profile, modelPath, engine, policy, endpoint, fallbacks)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            profile: fields.next(), modelPath: fields.next(),
            engine: fields.next(), policy: fields.next())
        endpoint = try fields.next()
        fallbacks = try fields.next()
    }
}

extension ServiceEndpoint: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .floating(let address): output.record(1, address)
        case .balancer(let port): output.record(2, port)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .floating(fields.next())
        case 2: self = try .balancer(port: fields.next())
        default: throw fields.invalid(Self.self)
        }
        guard Self(scalar: scalar) == self else { throw fields.invalid(Self.self) }
    }
}

extension EngineKind: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .sglang: output.record(1)
        case .rehearsal: output.record(2)
        case .command(let words): output.record(3, words)
        case .container(let image): output.record(4, image.name, image.dockerOptions, image.mounts)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = .sglang
        case 2: self = .rehearsal
        case 3: self = try .command(fields.next())
        case 4:
            self = try .container(
                ContainerImage(
                    name: fields.next(), dockerOptions: fields.next(), mounts: fields.next()))
        default: throw fields.invalid(Self.self)
        }
    }
}

extension Plan: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(epoch, revision, groups, unplaced, spares)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            epoch: fields.next(), revision: fields.next(), groups: fields.next(),
            unplaced: fields.next(), spares: fields.next())
    }
}

extension Assignment: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(
            name, role, index, ranks, distInit, http, bootstrap, store, needs, launchHash,
            metricsPort)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            name: fields.next(), role: fields.next(), index: fields.next(), ranks: fields.next(),
            distInit: fields.next(), http: fields.next(), bootstrap: fields.next(),
            store: fields.next(), needs: fields.next(), launchHash: fields.next(),
            metricsPort: fields.next())
    }
}

extension LaunchHash: CBORWrapper {
    public var wrapped: Bits { Bits(value) }
    public init(wrapped: Bits) { self.init(wrapped.value) }
}

extension UnplacedGroup: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(name, role, formerNodes, reason)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            name: fields.next(), role: fields.next(), formerNodes: fields.next(),
            reason: fields.next())
    }
}

extension PlanFailure: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .notEnoughNodes(let needed, let usable): output.record(1, needed, usable)
        case .noSuperPodFits(let group, let nodes): output.record(2, group, nodes)
        case .portCollision(let first, let second, let port): output.record(3, first, second, port)

        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .notEnoughNodes(needed: fields.next(), usable: fields.next())
        case 2: self = try .noSuperPodFits(group: fields.next(), nodes: fields.next())
        case 3:
            self = try .portCollision(
                first: fields.next(), second: fields.next(), port: fields.next())

        default: throw fields.invalid(Self.self)
        }
    }
}

extension PlannedRank: CBORRecord {
    public func write(to output: inout CBORWriter) { output.record(node, address) }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(node: fields.next(), address: fields.next())
    }
}

extension PlannedWorker: CBORRecord {
    public func write(to output: inout CBORWriter) {
        output.record(group, role, http, bootstrapPort)
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        try self.init(
            group: fields.next(), role: fields.next(), http: fields.next(),
            bootstrapPort: fields.next())
    }
}

extension AllowList: CBORWrapper {}

extension Objection: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .unlisted(let entry, let list, let node): output.record(1, entry, list, node)
        case .invalidProfile(let name, let error): output.record(2, name, error)
        case .unprotected(let name, let node): output.record(3, name, node)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1: self = try .unlisted(fields.text(), in: fields.next(), on: fields.next())
        case 2: self = try .invalidProfile(name: fields.text(), error: fields.text())
        case 3: self = try .unprotected(fields.text(), on: fields.next())
        default: throw fields.invalid(Self.self)
        }
    }
}

extension DialectRefusal: CBORRecord {
    public func write(to output: inout CBORWriter) {
        switch self {
        case .tooOld(let profile, let range, let version): output.record(1, profile, range, version)
        case .noTranslation(let flag, let program, let why): output.record(2, flag, program, why)
        case .unknownValue(let flag, let value, let program, let known):
            output.record(3, flag, value, program, known)
        case .keyWithTokenizerWorkers: output.record(4)
        }
    }

    public init(fields: inout CBORReader) throws(CBORError) {
        switch try fields.choice() {
        case 1:
            self = try .tooOld(profile: fields.text(), range: fields.next(), version: fields.next())
        case 2:
            self = try .noTranslation(
                flag: fields.text(), program: fields.text(), why: fields.text())
        case 3:
            self = try .unknownValue(
                flag: fields.text(), value: fields.text(), program: fields.text(),
                known: fields.nextShortened())
        case 4: self = .keyWithTokenizerWorkers
        default: throw fields.invalid(Self.self)
        }
    }
}
