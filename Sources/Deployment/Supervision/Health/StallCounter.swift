// Counts the stalls that end by themselves. They end no engine, so only an alert can call the operator.

import Base

struct StallCounter: Sendable {
    /// An operator is called for so many stalls of one engine within ``memory``.
    private static let many: Int = 3
    static let memory: Duration = .seconds(1800)

    /// The stalls of the engines that have not worked since. Such an engine may lose its finding before that, because
    /// the blame for a late test moves to the partner when the engine resumes.
    private var open: [ShardID: CanaryFinding] = [:]
    private var recoveries: [(shard: ShardID, time: Instant)] = []

    /// Nil if they are few.
    func count(of shard: ShardID) -> Int? {
        let count: Int = recoveries.count { $0.shard == shard }
        return count < Self.many ? nil : count
    }

    /// `all` has each instance that is tested.
    mutating func observe(_ all: [(shard: ShardID, health: Health)], at now: Instant) {
        recoveries.removeAll { now - $0.time > Self.memory }
        var stalls: [ShardID: CanaryFinding] = [:]
        for (shard, health) in all {
            switch health {
            case .failing(let finding, _): if finding.isStall, finding.silentNode == nil { stalls[shard] = finding }
            case .healthy, .saturated: if open[shard] != nil { recoveries.append((shard, now)) }
            case .busy, .unknown: stalls[shard] = open[shard]
            case .neverAnswered: break
            }
        }
        // If one side of a route restarts or shows a fault, the suspected side has only waited for it.
        let withoutFault: [GroupName] = all.compactMap { shard, health in
            let isSound: Bool = stalls[shard]?.mayLieInPair ?? (health.finding == nil)
            return isSound ? shard.group : nil
        }
        open = stalls.filter { _, stall in !stall.mayLieInPair || stall.route.allSatisfy(withoutFault.contains) }
    }
}
