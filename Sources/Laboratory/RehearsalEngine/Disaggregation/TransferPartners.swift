// What MemFabric remembers of the engines with which it has exchanged a cache, and when it refuses a transfer.

import Base
import Profiles

/// One launch of a prefill or decode group.
struct TransferPartner: Codable, Hashable {
    /// The HTTP address of its rank 0.
    let address: String
    /// Differs between two launches at one address.
    let launch: String
    /// The number of its dies.
    let ranks: Int
    let modelPath: String
}

/// The connection of a prefill engine to one data parallel rank of a decode engine.
struct TransferSession: Codable, Hashable {
    let decode: TransferPartner
    let rank: Int
}

/// The partners that an engine has met in its life.
final class TransferPartners {
    let own: TransferPartner
    /// The fault `stale-partners`.
    var refusesRestartedPartners = false
    /// The fault `failed-write`.
    var failsNextWrite = false

    private let role: Role
    private let settings: EngineSettings
    private let usesMemFabric: Bool
    private var met: [TransferPartner] = []
    private var bannedAt: [TransferSession: Instant] = [:]

    init(_ arguments: EngineArguments, _ settings: EngineSettings, startedAt now: Instant) {
        own = TransferPartner(
            address: Endpoint(host: arguments.host, port: arguments.port).description,
            launch: String(now.nanoseconds, radix: 36), ranks: arguments.shape.deviceCount,
            modelPath: arguments.modelPath)
        role = arguments.role
        usesMemFabric = arguments.usesTransferStore
        self.settings = settings
    }

    /// Connects to a partner before a transfer. Every prefill rank is taken to write to all decode ranks.
    /// - Returns: the error of the transfer. Nil if it succeeds.
    func meet(_ partner: TransferPartner) -> String? {
        guard !met.contains(partner) else { return nil }
        // A real pair would give wrong answers without an error.
        guard partner.modelPath == own.modelPath else {
            return "\(partner.address) has other weights: \(partner.modelPath)"
        }
        if usesMemFabric, settings.announcesPortZero {
            return "\(partner.address) has announced the transfer port 0"
        }
        if refusesRestartedPartners, met.contains(where: { $0.address == partner.address }) {
            return "the connection to \(partner.address) is that of an earlier launch"
        }
        if usesMemFabric, role == .prefill, let limit = settings.memfabric.decodeRankLimit,
            met.reduce(partner.ranks, { $0 + $1.ranks }) > limit
        {
            return "invalid id: \(limit) valid range: [0, \(limit))"
        }
        met.append(partner)
        return nil
    }

    /// SGLang bans a session at its first failed write. MemFabric lacks the probe that would end the ban.
    /// - Returns: the error of the write. Nil if it succeeds.
    func write(to session: TransferSession, at now: Instant) -> String? {
        let name = session.decode.address
        if let since = bannedAt[session], settings.banTime.map({ now - since < $0 }) ?? true {
            return "remote mooncake session \(name) is not alive"
        }
        guard failsNextWrite else { return nil }
        failsNextWrite = false
        bannedAt[session] = now
        return "Session \(name) failed."
    }
}
