// Chooses the kinds of faults for a seed, and their frequency. Every seed gets its own mix with about half of the
// kinds. Many bugs are visible only if other faults do not hide them and if the faults that would correct them are
// missing (Groce, Zhang, Eide, Chen, Regehr: "Swarm Testing", ISSTA 2012).

import Base

/// The kinds of faults in one simulation, and their weights.
struct FaultMix: Sendable {
    private let drawn: [Fault.Kind]
    private let longestPause: Duration

    /// No drawn fault lasts longer.
    static let longestFault = Duration.seconds(15)

    /// One mix in four contains all kinds with their usual weights.
    init(using generator: inout SeededGenerator, without unwanted: Set<Fault.Kind> = []) {
        longestPause = generator.pick([.seconds(1), .seconds(5)])
        var kinds = Fault.Kind.mixed
        if !generator.chance(0.25) { kinds = kinds.filter { _ in generator.chance(0.5) } }
        if kinds.isEmpty { kinds = [.agentCrash] }
        let isUsual = kinds.count == Fault.Kind.mixed.count
        drawn = kinds.flatMap { kind in
            let factor = isUsual ? 1 : 1 << Int.random(in: 0...3, using: &generator)
            let count = unwanted.contains(kind) ? 0 : kind.weight * factor
            return Array(repeating: kind, count: count)
        }
    }

    /// Draws the faults for a period.
    func faults(
        from start: Duration, for period: Duration, nodeCount: Int, using generator: inout SeededGenerator
    ) -> [Fault] {
        var faults: [Fault] = []
        var at = start
        while at < start + period {
            faults.append(fault(at: at, nodeCount: nodeCount, using: &generator))
            at += generator.milliseconds(in: 100...longestPause.wholeMilliseconds)
        }
        return faults
    }

    /// Draws the faults for a period, with quiet times between them that are long enough for repairs.
    func spells(
        from start: Duration, for period: Duration, nodeCount: Int, using generator: inout SeededGenerator
    ) -> [Fault] {
        var faults: [Fault] = []
        var at = start
        while at < start + period {
            let lasts = min(generator.milliseconds(in: 5000...90_000), start + period - at)
            faults += self.faults(from: at, for: lasts, nodeCount: nodeCount, using: &generator)
            at += lasts + generator.milliseconds(in: 5000...240_000)
        }
        return faults
    }

    /// Draws maintenance of nodes by operators. It occurs in one simulation of three.
    static func maintenance(from start: Duration, for period: Duration, nodeCount: Int, seed: UInt64) -> [Fault] {
        var generator = SeededGenerator(seed: seed ^ 0xD4A1)
        guard generator.chance(0.34) else { return [] }
        return (0..<Int.random(in: 1...4, using: &generator)).map { _ in
            Fault(
                kind: generator.pick([.cordon, .drain, .drain, .forcedDrain]),
                at: start + generator.milliseconds(in: 0...period.wholeMilliseconds / 2),
                lasts: generator.milliseconds(in: 1000...longestFault.wholeMilliseconds),
                nodes: [Int.random(in: 0..<nodeCount, using: &generator)],
                choice: generator.next() >> 40)
        }
    }

    /// Draws periods in which frames are repeated and arrive in a wrong order. They occur in one simulation of four.
    static func disorder(from start: Duration, for period: Duration, seed: UInt64) -> [Fault] {
        var generator = SeededGenerator(seed: seed ^ 0x0D15)
        guard generator.chance(0.25) else { return [] }
        return (0..<Int.random(in: 1...3, using: &generator)).map { _ in
            Fault(
                kind: .disorder,
                at: start + generator.milliseconds(in: 0...period.wholeMilliseconds),
                lasts: generator.milliseconds(in: 1000...12_000), nodes: [], choice: 0)
        }
    }

    private func fault(at: Duration, nodeCount: Int, using generator: inout SeededGenerator) -> Fault {
        let kind = drawn.randomElement(using: &generator) ?? .agentCrash
        let index = Int.random(in: 0..<nodeCount, using: &generator)
        let others = (0..<nodeCount).filter { $0 != index }
        let nodes: [Int] =
            switch kind {
            case .powerCut, .lossySpell, .disorder, .engineKill, .engineWedge, .newFile,
                .leaderStorm, .voteStorm, .nodeJoins, .rapidChange, .operatorPause, .timedPause, .election:
                []
            case .partition: (0..<nodeCount).filter { _ in generator.chance(0.4) }
            case .oneWayCut: [index] + others.filter { _ in generator.chance(0.5) }
            case .agentCrash, .agentFlap, .hostCrash, .slowSender, .pause, .clockJump, .slowDisk,
                .otherVersion, .writeCrash, .diskLoss, .bitFlip, .fullDisk,
                .operatorStop, .operatorRestart, .logRequest, .abandonedRequest, .nodeLeaves,
                .nodeReplaced, .voterMoves, .cordon, .drain, .forcedDrain:
                [index]
            }
        let lasts = generator.milliseconds(in: 500...12_000)
        let choice = generator.next() >> 40
        return Fault(kind: kind, at: at, lasts: lasts, nodes: nodes, choice: choice)
    }
}

extension SeededGenerator {
    /// One of the choices. There must be at least one.
    mutating func pick<Choice>(_ choices: [Choice]) -> Choice {
        guard let choice = choices.randomElement(using: &self) else {
            fatalError("there is nothing to choose from")
        }
        return choice
    }

    mutating func milliseconds(in range: ClosedRange<Int64>) -> Duration {
        .milliseconds(Int64.random(in: range, using: &self))
    }
}
