// Simulates one cluster for hours or a day. The mix of faults changes every half hour, with quiet times between, and
// some agents never restart. At the end of every period the cluster must have converged. At the end of the simulation,
// the memory of the nodes must not have grown (`GrowthWatch`). A short simulation cannot show this.

import Base
import ClusterState
import Node
import Supervision

extension SimulationConfiguration {
    /// Prepares the configuration for a long simulation. Every third agent never ends, and small logs cause many
    /// snapshots.
    public mutating func endures() {
        faults = []
        survivors = Set(0..<max(1, nodeCount / 3))
        (logLimit, tailEntriesLimit) = (8, 4)
    }
}

extension ClusterSimulation {
    /// The duration of one mix of faults.
    public static let mixPeriod = Duration.seconds(1800)
    /// The time without faults at the end of each period. It is shorter if the periods are short.
    private static let quietEnd = Duration.seconds(240)
    /// Within this time, operators have repaired everything.
    private static let repairTime = Duration.seconds(60)

    /// Simulates the given time. Calls `tell` with the progress after every period.
    public mutating func endure(
        _ length: Duration, period: Duration = mixPeriod, tell: (Duration) -> Void = { _ in }
    ) -> SimulationResult {
        var generator = SeededGenerator(seed: configuration.seed ^ 0xDA7)
        var growth = GrowthWatch(samples: max(1, Int(length.nanoseconds / period.nanoseconds)), bounds: bounds)
        start()
        if keepsCoverage { sample() }
        advance(to: faultsBegin)
        for _ in 0..<growth.samples {
            simulatePeriod(period, using: &generator)
            invariants.broken(growth.sample(sizes))
            guard invariants.violation == nil else { break }
            tell(now - .zero)
        }
        counters["collections and texts watched"] = growth.pathCount
        return result
    }

    private mutating func simulatePeriod(_ period: Duration, using generator: inout SeededGenerator) {
        // An order that waits for consent may still be carried out.
        if !restsAsOrdered { invariants.excusesNothingMore() }
        let end = now + period
        configuration.faultPeriod = period - min(Self.quietEnd, period / 2)
        drawFaults(using: &generator)
        runFaults()
        let launches = counters["launches"]
        advance(to: max(end, faultsBegin + configuration.faultPeriod + Self.repairTime))
        // A probe may still be running.
        let isWhole = advance(upTo: ClusterSimulation.probeLimit * 2) {
            $0.hasConverged || $0.restsAsOrdered
        }
        if counters["launches"] != launches || !isWhole {
            invariants.broken("the cluster was quiet and did not stay as it was: \(missing)")
        }
    }

    /// Draws the faults of one period. New configuration files restart every agent, so they occur only in short
    /// simulations.
    private mutating func drawFaults(using generator: inout SeededGenerator) {
        faultsOn = true
        faultsBegin = now
        let (start, period) = (now - .zero, configuration.faultPeriod)
        let mix = FaultMix(using: &generator, without: [.newFile])
        configuration.faults = mix.spells(from: start, for: period, nodeCount: nodes.count, using: &generator)
        configuration.faults += FaultMix.maintenance(
            from: start, for: period, nodeCount: configuration.nodeCount, seed: generator.next())
        configuration.faults += FaultMix.disorder(from: start, for: period, seed: generator.next())
    }

    // MARK: - Growth

    /// The sizes of all machines, and of the records of ended shards on the hosts.
    private var sizes: Sizes {
        var sizes = Sizes()
        for machine in machines.compactMap({ $0 }) { sizes.add(machine, at: "") }
        for host in hosts { sizes.add(host.ended, at: "host.ended") }
        return sizes
    }

    /// Collections that have their own size limit.
    private var bounds: [String: Int] {
        // A node has one taint for an order, one for its losses, and two for each group.
        let groups = newestMachine?.state.groups.count ?? 0
        let tables = [
            "events": ReplicatedState.eventLimit,
            "restartHistory.records": RestartHistory.limit,
            "service.downtimes": ServiceRecord.limit,
            "roster.departures": Roster.departureLimit,
            // Older revisions stay while a group runs them, or while they are proven or wanted.
            "revisions": ReplicatedState.historyLimit + nodes.count + 2,
            "taints": nodes.count * (2 + 2 * groups),
        ]
        var bounds = [
            "agreed.replica.keys[]": tables.values.max() ?? 0,
            // The members, a few rows for each group, and the single values come in addition.
            "agreed.replica.store.rows": tables.values.reduce(nodes.count + 4 * groups + 16, +),
            // The longest row has all downtimes.
            "agreed.replica.store.rows[].value": ServiceRecord.limit * 64 + (16 << 10),
            // The content of the snapshot is also counted separately.
            "consensus.log.snapshot.state":
                (ReplicatedState.eventLimit + RestartHistory.limit) * 1024,
            // The entries kept before the snapshot, the newer ones, and those not committed yet.
            "consensus.log.entries":
                configuration.tailEntriesLimit + Int(configuration.logLimit) + 64,
        ]
        for (table, limit) in tables.merging(["groups[].ends.all": EndHistory.limit], uniquingKeysWith: max) {
            for state in ["agreed.state", "agreed.replica.state"] {
                bounds["\(state).\(table)"] = limit
            }
        }
        return bounds
    }
}
