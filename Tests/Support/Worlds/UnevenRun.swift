// Runs one `UnevenFault` second by second, and judges what the users get. Excuse.swift has the bounds.

import Base
import ClusterState
import Planning
import Profiles
import Supervision

struct UnevenRun {
    static let layouts = [
        Layout(shape: "mixed", nodes: 3), Layout(shape: "mixed", nodes: 5, groups: [.mixed: 2, .router: 2]),
        Layout(shape: "1P1D", nodes: 5), Layout(shape: "1P1D", nodes: 7, groups: [.decode: 2, .router: 2]),
        Layout(shape: "4P1D", nodes: 7), Layout(shape: "2P2D", nodes: 7),
    ]

    private(set) var world: World
    let fault: UnevenFault
    private let bounds: UnevenBounds
    private var generator: SeededGenerator
    private let loadsBefore: Int
    /// The groups of the other role.
    private let partners: [InstanceID]
    private let hasPeer: Bool

    private var second = 0
    private var nextSwitch = 0
    private var recentShares: [Double] = []
    private var lastHarm = 0
    private var totalHarmSeconds = 0
    /// How long requests have failed without a break, and how long the leader has called that ready.
    private var harmSeconds = 0
    private var untoldSeconds = 0

    init(seed: UInt64, isHealthy: Bool = false) throws {
        generator = SeededGenerator(seed: seed)
        var layout = generator.pick(Self.layouts)
        layout.memfabric = "1.1.3"
        world = try layout.world(load: .seconds(240))
        fault = isHealthy ? UnevenFault(healthyIn: world, using: &generator) : UnevenFault(in: world, using: &generator)
        loadsBefore = world.loads
        partners = world.state.current.filter { [fault] in $0.role.isEngine && $0.role != fault.role }.map(\.id)
        let isRouter = if case .router = fault.part { true } else { false }
        hasPeer = !isRouter && world.state.current.count { [fault] in $0.role == fault.role } > 1
        bounds = UnevenBounds(fault: fault, load: world.load, hasPeer: hasPeer, hasPartnerPeer: partners.count > 1)
        world.client.isJudging = false
        world.traffic = Traffic(fault)
        world.elect()
        second = -generator.pick(Array(30..<50))
    }

    /// - Returns: the first bound that does not hold.
    mutating func run() -> String? {
        if fault.isHealthy { return runHealthyTraffic() }
        let lasts = fault.course == .stays || fault.course == .returns && !bounds.isOnlyLate
        while second < (lasts ? lastHarm + 400 : fault.course == .passes ? bounds.calmSeconds : 1200) {
            passSecond()
            if !lasts, world.loads > loadsBefore { return "a fault that passes has cost a load" }
            if world.loads - loadsBefore > bounds.loads {
                return "the repair has cost \(world.loads - loadsBefore) loads"
            }
            if bounds.isOutOfReach, second > bounds.repairSeconds { break }
            if bounds.isOutOfReach { continue }
            if lasts, lastHarm > bounds.repairSeconds {
                return bounds.hasSecondTrouble ? nil : "requests still fail after \(lastHarm) s"
            }
            if hasPeer, !partners.allSatisfy(world.answers) { return "a partner is ended, and has served others" }
            if hasPeer, harmSeconds > bounds.noticeSeconds { return "requests fail for \(harmSeconds) s beside a peer" }
            let mostHarm = bounds.harmSeconds(loads: world.loads - loadsBefore)
            if hasPeer, lasts, !bounds.hasSecondTrouble, totalHarmSeconds > mostHarm {
                return "requests have failed for \(totalHarmSeconds) s in all beside a peer"
            }
            if harmSeconds > 0, untoldSeconds > bounds.noticeSeconds { return "ready is told for \(untoldSeconds) s" }
        }
        return fault.course == .passes && !world.leader.tellsReady ? "the fault has passed, and is still told" : nil
    }

    private mutating func runHealthyTraffic() -> String? {
        while second < 900 {
            passSecond()
            if world.loads > loadsBefore { return "healthy traffic has cost a load" }
            if second > 0, !world.leader.tellsReady { return "healthy traffic is told as a fault" }
        }
        return nil
    }

    private mutating func passSecond() {
        if second == nextSwitch { switchFault() }
        if let term = fault.termSeconds, second % term == 3 {
            world.note("ELECTION")
            let lost: Int = bounds.secondsOfElection(watched: world.leader.tester.longestWait(at: world.instant))
            world.elect()
            untoldSeconds = max(untoldSeconds - lost, 0)
            // A stall leaves no bad time that would keep its group ejected. So each return must be found again.
            if bounds.isOnlyLate { harmSeconds = max(harmSeconds - lost, 0) }
        }
        second += 1
        world.passSecondOfTraffic()
        let share = world.traffic?.failedShare ?? 0
        if share > 0 { (lastHarm, totalHarmSeconds) = (second, totalHarmSeconds + 1) }
        harmSeconds = share > 0 ? harmSeconds + 1 : 0
        // Failures that were told do not count against a later "ready". Neither does a stall that has ended.
        let beginsAnew = !world.leader.tellsReady || bounds.isOnlyLate && share == 0
        recentShares = beginsAnew ? [] : recentShares.suffix(29) + [share]
        let doesTenthFail = recentShares.reduce(0, +) / Double(max(recentShares.count, 1)) >= 0.1
        untoldSeconds = doesTenthFail ? untoldSeconds + 1 : 0
    }

    private mutating func switchFault() {
        let isActive = world.traffic?.isFaultActive == false
        world.traffic?.isFaultActive = isActive
        let mean = Double(isActive ? fault.badSeconds : fault.goodSeconds)
        let seconds = max(1, Int((mean * Double.random(in: 0.7...1.3, using: &generator)).rounded()))
        nextSwitch = second + seconds
        if isActive, seconds > 6 { world.note("FAULT for \(seconds) s") }
        guard case .link(let node) = fault.part else { return }
        let absence = World.Absence(kind: .unplugged, time: world.now..<world.now + .seconds(seconds))
        world.absences[node] = isActive ? absence : nil
        world.updateRouters()
    }
}
