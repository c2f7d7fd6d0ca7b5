// Remembers silent hosts. A cut of the network explains failed probes and tests, also for a while after it has healed,
// because TCP needs time to recover.

import Base

/// The silent hosts of one generation and of its partners.
struct SilenceHistory: Hashable, Sendable {
    /// When the last silent host returned. It is the present while one is silent, and nil after the recovery.
    private var silentUntil: Instant?
    /// Whether a host was silent at the last decision. Nil before the first one.
    private var wasSilent: Bool?

    /// Whether a host is silent, or has just returned.
    var awaitsNetwork: Bool { silentUntil != nil }

    mutating func observe(_ round: inout GroupRound) {
        let isSilent = round.view.isPartnerSilent || !round.silent.isEmpty
        // A new leader may follow a cut of the network that it has not seen.
        let isInherited = round.view.hasLoaded && round.view.load != nil
        let mayHaveBeenSilent = wasSilent ?? isInherited
        if isSilent || mayHaveBeenSilent { silentUntil = round.now }
        wasSilent = isSilent

        guard let returnedAt = silentUntil else { return }
        let recoveredAt = returnedAt + round.silenceLimit
        if !round.waits(until: recoveredAt) { silentUntil = nil }
    }
}
