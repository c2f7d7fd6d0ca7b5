// The engines of the world answer the test requests of the program's own `Canary`.

import Base
import ClusterState
import Planning
import Profiles
import Supervision

struct Tester {
    /// The time between two looks while a verdict may change.
    static let interval = Duration.seconds(5)

    private(set) var canary = Canary()
    private(set) var analysis = CanaryAnalysis()
    private(set) var isInDoubt = false
    /// The engines that a test has crashed.
    private(set) var crashed: Set<InstanceID> = []
    /// The pairs through which the last look has sent a test. MemFabric counts these ranks too.
    private(set) var pairs: [(prefill: InstanceID, decode: InstanceID)] = []
    private var open: [(call: CanaryCall, until: Duration)] = []
    /// When an engine was last new, or did not work.
    private var changedAt = Duration.zero

    /// How long the oldest test has waited for its answer.
    func longestWait(at now: Instant) -> Int {
        let began: [Int64] = open.filter { $0.call.readsOnly != true }.map(\.call.request)
        return began.min().map { Int(now.nanoseconds / 1_000_000 - $0) / 1000 } ?? 0
    }

    /// The tester of the next leader has no readings. So it needs the whole time for what is still in doubt.
    func successor(at now: Duration) -> Tester {
        var new = Tester()
        if isInDoubt { new.changedAt = now }
        return new
    }

    mutating func test(_ instances: [(Instance, GroupView)], in world: World) {
        let (state, now) = (world.state, world.instant)
        let tested = instances.filter { instance, view in
            (instance.role.isEngine || world.traffic != nil) && instance.hasLoaded && instance.stage != .withdrawn
                && !view.isBroken(at: now)
        }.map(\.0)
        var engines = tested.map(state.canaryEngine)
        for index in engines.indices { world.traffic?.describe(&engines[index], in: world) }
        canary.doUsersFail = state.failedPercent != nil
        canary.watch(
            engines,
            canPair: { prefill, decode in
                let pair = [prefill.id, decode.id].compactMap(state.instance)
                return state.canPair(pair[0], pair[1])
            }, at: now)
        var calls = open + canary.calls(every: .seconds(10), at: now).map { ($0, world.now + $0.wait) }
        (open, pairs) = ([], [])
        while !calls.isEmpty {
            let (call, until) = calls.removeFirst()
            guard let sender = state.instance(call.route.sender.id), world.absences[sender.nodes[0]] == nil
            else { continue }
            crashed.formUnion(call.route.engines.map(\.id).filter { world.engines[$0]?.launch.crashesAtTest == true })
            let answer = world.traffic?.answer(to: call, in: world) ?? answer(to: call, in: world)
            if let prefill = call.route.prefill, case .answered = answer.generator.reply {
                pairs.append((prefill.id, call.route.generator.id))
            }
            // A test that took no time would always be within its budget.
            let isRunning = world.traffic?.fault.areEnginesFull == true && until - world.now == call.wait
            if answer.generator.reply == nil || isRunning, call.readsOnly != true, world.now < until {
                open.append((call, until))
            } else if let next = canary.answered(answer, at: now, wall: world.stamp.wall) {
                calls.append((next, world.now + next.wait))
            }
        }
        analysis.judge(canary, Timing(), at: now, wall: world.stamp.wall)
        let isChanging = tested.contains { instance in
            if instance.isEjected || instance.stageSince == world.stamp.time { return true }
            switch analysis[instance.shard(.master)] {
            case .healthy: return !world.works(instance.id)
            case .busy, .saturated: return true
            case .failing(let finding, _): return !finding.isSlow || !instance.takesTraffic
            case .unknown: return world.hangs(instance.id)
            case .neverAnswered: return false
            }
        }
        if isChanging { changedAt = world.now }
        isInDoubt = world.now - max(changedAt, world.client.lastChange) < Leader.findingTime
    }

    private func answer(to call: CanaryCall, in world: World) -> CanaryAnswer {
        var answer = CanaryAnswer(to: call)
        let route = call.route
        for shard in route.engines {
            answer[shard].earlier = signs(of: shard.id, at: world.now - CanaryCall.readingGap, in: world)
            answer[shard].signs = signs(of: shard.id, at: world.now, in: world)
        }
        guard call.readsOnly != true,
            route.engines.allSatisfy({ world.answers($0.id) && !world.hangs($0.id) && !crashed.contains($0.id) })
        else {
            return answer
        }
        let words = TestQuestion.all[call.question].knownAnswer
        let reply: CanaryAnswer.Reply =
            if world.talksNonsense(route.sender.id) {
                .answered("no such words")
            } else if world.talksNonsense(route.generator.id) {
                .answered("\(words[0]) and others")
            } else if let prefill = route.prefill, !world.transfers(from: prefill.id, to: route.generator.id) {
                .failed("the transfer has failed")
            } else {
                .answered(words.joined(separator: " "))
            }
        for shard in route.engines {
            answer[shard].reply = reply
            answer[shard].earlier = nil
        }
        return answer
    }

    /// An engine makes one pass in each second. Its snapshot stands still while it hangs.
    private func signs(of id: InstanceID, at time: Duration, in world: World) -> EngineSigns {
        let stillSince = world.hangs(id) ? world.engines[id]?.hang?.lowerBound : nil
        let steps = Int(min(time, stillSince ?? time).components.seconds)
        let isSlow = world.has(.slow, id) || world.engines[id]?.launch.isSlow == true
        let work = EngineSigns.Work(steps: steps, units: steps, microseconds: steps * (isSlow ? 300_000 : 30_000))
        var rank = EngineSigns.Rank()
        rank.timestamp = steps * 1000
        rank.held = 1
        rank.limit = 8
        rank.prefill = work
        if id.group.role != .prefill { rank.decode = work }
        return EngineSigns([rank])
    }
}
