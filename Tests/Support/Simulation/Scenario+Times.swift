// Draws what concerns time: long loads, wrong clocks, pauses of an operator, and elections during waits. It has its own
// random numbers, so a seed keeps its cluster and its other faults.

import Base
import Planning
import Supervision

extension SimulationConfiguration {
    /// The same scenario with the times that its seed draws.
    public func withDrawnTimes() -> SimulationConfiguration {
        var new = self
        var generator = SeededGenerator(seed: seed ^ 0x71_3E5)
        new.hasDrawnTimes = true
        if generator.chance(0.35) { new.drawLongLoads(using: &generator) }
        if generator.chance(0.3) { new.drawElections(using: &generator) }
        if generator.chance(0.3) { new.drawClocks(using: &generator) }
        if generator.chance(0.25) { new.drawPauses(using: &generator) }
        return new
    }

    /// Sets the longest load, and the limits that are in proportion to it. Above 12 s, patience exceeds `stable_view`.
    mutating func lengthenLoads(to load: Duration) {
        guard load > ClusterSimulation.shortLoad else { return }
        loads = (load * 0.85)...load
        deployment.policy.timing.stableView = .seconds(3)
        deployment.policy.timing.settleAfter = load * 3 / 4
        deployment.policy.timing.loadStall = loadLimit / 5
    }

    /// Whether the limits of the waits are so low that a long load reaches them.
    var hasLowLimits: Bool {
        get { deployment.policy.timing.patienceLimit < Timing().patienceLimit }
        set {
            deployment.policy.timing.patienceLimit = newValue ? .milliseconds(3500) : Timing().patienceLimit
            deployment.policy.timing.loadWaitLimit = newValue ? .seconds(26) : Timing().loadWaitLimit
            deployment.policy.timing.returnLimit = newValue ? .seconds(150) : Timing().returnLimit
        }
    }

    private mutating func drawLongLoads(using generator: inout SeededGenerator) {
        let load = Duration.seconds(generator.pick([16, 16, 16, 30]))
        lengthenLoads(to: load)
        hasLowLimits = generator.chance(0.5)
        restartBudget = min(restartBudget, Int.random(in: 3...5, using: &generator))
        convergenceLimit += load * 4
        // The faults begin during the first load, or after it.
        let delay = generator.pick([load / 4, load, load])
        quietStart += delay
        for index in faults.indices { faults[index].at += delay }
    }

    /// The leader changes soon after the first faults that begin a wait.
    private mutating func drawElections(using generator: inout SeededGenerator) {
        let causes: Set<Fault.Kind> = [.hostCrash, .partition, .engineKill, .engineWedge, .newFile, .drain]
        for cause in faults.filter({ causes.contains($0.kind) }).prefix(3) {
            add(.election, at: cause.at + generator.milliseconds(in: 500...5000), using: &generator)
        }
    }

    /// Some clocks differ from the start, and step during the first load and once more.
    private mutating func drawClocks(using generator: inout SeededGenerator) {
        for node in (0..<nodeCount).shuffled(using: &generator).prefix(3) {
            for latest in [.zero, loads.upperBound + .seconds(2), quietStart + faultPeriod] {
                let time = generator.milliseconds(in: 0...latest.wholeMilliseconds)
                add(.clockJump, at: time, on: [node], using: &generator)
            }
        }
    }

    private mutating func drawPauses(using generator: inout SeededGenerator) {
        for _ in 0..<generator.pick([1, 2]) {
            let time = quietStart + generator.milliseconds(in: 0...faultPeriod.wholeMilliseconds / 2)
            add(generator.pick([.operatorPause, .timedPause]), at: time, using: &generator)
        }
    }

    private mutating func add(
        _ kind: Fault.Kind, at time: Duration, on nodes: [Int] = [], using generator: inout SeededGenerator
    ) {
        let lasts = generator.milliseconds(in: 3000...FaultMix.longestFault.wholeMilliseconds)
        faults.append(Fault(kind: kind, at: time, lasts: lasts, nodes: nodes, choice: generator.next() >> 40))
    }
}
