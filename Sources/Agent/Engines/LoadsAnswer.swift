// The answer of `GET /v1/loads`, which SGLang gives without --enable-metrics. It has one snapshot for each DP rank.
// Source:
// managers/load_snapshot.py of SGLang 1.0.1. Older versions lack the optional members.

import Base
public import Supervision

private struct LoadsAnswer: Decodable {
    struct Rank: Decodable {
        let timestamp: Double?
        let dpRank, maxRunningRequests: Int?
        let numRunningReqs, numWaitingReqs, numUsedTokens: Int
        let queues: Queues
        let disaggregation: Transfers?
        let totalPrefillUncachedTokens, totalPrefillBusyUs, totalPrefillSteps: Int?
        /// Sums over the steps: 1, the batch, microseconds, two products, and the tokens.
        let decodeMoments: [Double]?
    }

    struct Queues: Decodable {
        let waiting: Int
    }

    struct Transfers: Decodable {
        let prefillInflightQueueReqs: Int
        let prefillBootstrapQueueReqs, decodePreallocQueueReqs, decodeTransferQueueReqs,
            decodeRetractedQueueReqs: Int?
    }

    let loads: [Rank]
}

extension EngineSigns {
    /// Nil if the body has no known form.
    public init?(loads body: [UInt8]) {
        guard let answer = try? LoadsAnswer(json: JSONValue(parsing: body)), !answer.loads.isEmpty else { return nil }
        self.init(answer.loads.enumerated().map { Rank($1, index: $0) })
    }
}

extension EngineSigns.Rank {
    fileprivate init(_ load: LoadsAnswer.Rank, index: Int) {
        func whole(_ value: Double) -> Int { Int(exactly: value.rounded()) ?? 0 }
        let moments = (load.decodeMoments ?? []).map(whole) + Array(repeating: 0, count: 6)
        self.init()
        (number, timestamp) = (load.dpRank ?? index, load.timestamp.map { whole($0 * 1000) })
        (running, limit) = (load.numRunningReqs, load.maxRunningRequests)
        let transfers = load.disaggregation
        let awaitsPartner = (transfers?.prefillBootstrapQueueReqs ?? 0) &+ (transfers?.decodeTransferQueueReqs ?? 0)
        let awaitsRoom = (transfers?.decodePreallocQueueReqs ?? 0) &+ (transfers?.decodeRetractedQueueReqs ?? 0)
        // The total may include queues that this version of the agent does not know.
        queued = max(load.numWaitingReqs &- awaitsPartner, load.queues.waiting &+ awaitsRoom)
        held = queued &+ awaitsPartner
        sending = load.disaggregation?.prefillInflightQueueReqs ?? 0
        usedTokens = load.numUsedTokens
        prefill = load.totalPrefillUncachedTokens.map {
            .init(steps: load.totalPrefillSteps ?? 0, units: $0, microseconds: load.totalPrefillBusyUs ?? 0)
        }
        decode = .init(steps: moments[0], units: moments[1], microseconds: moments[2])
        generated = moments[5]
    }
}
