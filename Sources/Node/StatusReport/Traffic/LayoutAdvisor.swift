// Finds the numbers of groups that would answer the most requests. A role that passes 3 requests per second at a
// utilization of 50 % has a capacity of 6. Its capacity grows with its groups, and the smaller capacity of the roles is
// that of the cluster. Deploy/Guide/slow.md has the model and its limits.

import Base
import ClusterState
import Profiles

/// Compares the present layout with the others that fit on the nodes.
struct LayoutAdvisor {
    typealias Advice = TrafficStatus.Advice
    typealias Layout = [Role: Int]

    /// Why `scale` cannot make another layout now.
    enum Obstacle: String {
        case change = "a change is under way"
        case fallback = "a fallback runs"
        case noRouter = "more groups need a router, and the deployment has none"
    }

    let groups: [GroupMetrics]
    /// The `--max-running-requests` of a group that generates. Nil if SGLang chooses it.
    var runningLimit: Int?
    var timePerTokenTarget: Double?
    var obstacle: Obstacle?
    /// The number of spares that a layout leaves. Nil if it does not fit, or if `scale` would refuse it.
    let spares: (Layout) -> Int?

    private static let fewestRequests = 10.0
    /// Below this utilization of the busiest role, no capacity was measured at all.
    private static let busy = 0.8
    /// A role is saturated if this many requests wait for each of its data parallel ranks.
    private static let longQueue = 2.0
    private static let smallestGain = 0.1
    /// A smaller layout is preferred if it has this share of the best capacity.
    private static let nearlyBest = 0.95

    private var chain: RequestChain { RequestChain(groups) }
    private var rate: Double { chain.decode[.requests] }
    private var requests: Double { rate * MetricsWindow.length.inSeconds }
    /// The relative error of a count of random events.
    private var noise: Double { max(Self.smallestGain, 1 / requests.squareRoot()) }

    /// The advice for a cluster with that kind of bottleneck.
    func advice(for kind: TrafficStatus.Kind) -> Advice {
        if let reason = lack(kind) { return Advice(sentence: "No layout is advised: \(reason).") }
        let roles = groups.map(\.role).uniqued.map { role in
            let count = groups.count { $0.role == role }
            let utilization = min(1, max(0.001, utilization(of: role, groups: count)))
            return Advice.Capacity(
                role: role, groups: count, utilization: utilization.figure,
                groupRequestsPerSecond: (rate / utilization / Double(count)).figure)
        }
        let usage = roles.map { "\($0.role) is \(percent($0.utilization)) busy" }.joined(separator: " and ")
        guard roles.contains(where: { $0.utilization >= Self.busy }) else {
            let reason = "\(usage), so this traffic does not show the limit of a group"
            return Advice(roles: roles, sentence: "No layout is advised: \(reason).")
        }
        guard let best = bestLayout(roles) else {
            let finding = "No other layout on these nodes gains more than \(percent(noise))"
            return Advice(roles: roles, sentence: "\(finding): \(usage). More capacity needs more nodes.")
        }
        return advice(best, roles, usage: usage)
    }

    // MARK: - The measurement

    /// Why the metrics do not show the capacities. Nil if they do.
    private func lack(_ kind: TrafficStatus.Kind) -> String? {
        let window = MetricsWindow.length.wholeSeconds
        if let obstacle { return obstacle.rawValue }
        if let group = groups.first(where: { $0.missing != nil }) {
            return "\(group.name) has no metrics"
        }
        if requests < Self.fewestRequests {
            return "fewer than \(Int(Self.fewestRequests)) requests ended in the last \(window)"
        }
        if kind == .network { return "the network limits the speed" }
        if kind == .unknown { return "the cause of the delay is not known" }
        if chain.prefill[.prefillSeconds] == 0 { return "the engines report no time for prompts" }
        if abs(chain.prefill[.requests] / rate - 1) > 2 * noise {
            return "prefill and decode end different numbers of requests, so the traffic is not steady"
        }
        return nil
    }

    private func utilization(of role: Role, groups: Int) -> Double {
        switch role {
        case .prefill: prefillUtilization
        case .decode: decodeUtilization(groups: groups)
        default: max(prefillUtilization, decodeUtilization(groups: groups))
        }
    }

    /// The share of the time in which a rank computes. The prompts of one batch each count, so it can be too high.
    private var prefillUtilization: Double {
        let prefill = chain.prefill
        let ranks = Double(max(1, prefill.caches))
        let isFull = chain.isPrefillSaturated && prefill[.queued] >= Self.longQueue * ranks
        return isFull ? 1 : prefill[.prefillSeconds] / ranks
    }

    /// The share in use of what limits a batch: the cache, the number of running requests, or the time per token.
    private func decodeUtilization(groups: Int) -> Double {
        let (prefill, decode) = (chain.prefill, chain.decode)
        if let target = timePerTokenTarget, decode.figures.timePerTokenSeconds ?? 0 > target, chain.isDecodeSaturated {
            return 1
        }
        let queue = Self.longQueue * Double(max(1, decode.caches))
        if decode[.queued] >= queue { return 1 }
        let cache =
            decode[.awaitingRoom] >= queue
            ? 1 : min(1, decode.meanCacheUsage / BottleneckAnalysis.usableCacheShare)
        // A request has its room in decode while it waits for prefill. Enough prefill groups would free that room.
        let needed = decode[.tokenGapSeconds] + prefill[.prefillSeconds] + prefill[.transferSeconds]
        let held = needed + (chain.isMixed ? 0 : prefill[.queueSeconds])
        let batch = runningLimit.flatMap { decode[.running].per(Double($0) * Double(groups)) }
        return max(cache * needed / held, batch ?? 0)
    }

    // MARK: - The layouts

    /// The smallest layout with nearly the best capacity. Nil if no layout gains more than the noise.
    private func bestLayout(_ roles: [Advice.Capacity]) -> Layout? {
        // Only a further group of the limiting role adds capacity. So the best layout is one of this sequence.
        let smallest = Layout(uniqueKeysWithValues: roles.map { ($0.role, 1) })
        let growing = sequence(first: smallest) { layout in
            guard let role = roles.limit(in: layout)?.role, let count = layout[role],
                RoleCount.range.contains(count + 1)
            else { return nil }
            return layout.merging([role: count + 1]) { $1 }
        }
        let noise = noise
        let better = growing.filter { roles.gain(of: $0) > noise }.prefix { spares($0) != nil }
        let enough = better.last.map { roles.capacity(of: $0) * Self.nearlyBest } ?? 0
        guard var best = better.first(where: { roles.capacity(of: $0) >= enough }) else {
            return nil
        }
        // A group ends only if its nodes are needed.
        for role in roles {
            while let count = best[role.role], count < role.groups,
                spares(best.merging([role.role: count + 1]) { $1 }) != nil
            {
                best[role.role] = count + 1
            }
        }
        return best
    }

    private func advice(_ best: Layout, _ roles: [Advice.Capacity], usage: String) -> Advice {
        let counts = roles.map { ($0.role, best[$0.role] ?? $0.groups) }
        let command = "glm-agent scale " + counts.map { "\($0)=\($1)" }.joined(separator: " ")
        let layout = counts.map { "\($1) \($0)" }.joined(separator: " and ")
        let gain = roles.gain(of: best)
        let (now, then) = (rate / roles.highestUtilization, rate * roles.capacity(of: best))
        var sentences = [
            "Now \(usage).",
            "The best layout for these nodes has \(layout) group\(counts.last?.1 == 1 ? "" : "s").",
            "It can answer about \(percent(gain)) more requests of this kind, \(digits(then)) per second "
                + "instead of \(digits(now)), if the clients send that many.",
        ]
        if let decode = roles.first(where: { $0.role == .decode }),
            roles.capacity(of: best) / decode.capacity(in: best) > decode.utilization + noise
        {
            sentences.append("Decode gets larger batches, so slower tokens may reduce the gain.")
        }
        if spares(best) == 0, spares(roles.present) != 0 { sentences.append("No spare remains.") }
        return Advice(roles: roles, gain: gain.figure, command: command, sentence: sentences.joined(separator: " "))
    }

    private func percent(_ share: Double) -> String { "\(Int((share * 100).rounded())) %" }
    private func digits(_ rate: Double) -> String { "\((rate * 100).rounded() / 100)" }
}

extension TrafficStatus.Advice.Capacity {
    /// The capacity of the role in a layout, as a multiple of the present requests.
    fileprivate func capacity(in layout: LayoutAdvisor.Layout) -> Double {
        Double(layout[role] ?? groups) / Double(groups) / utilization
    }
}

extension [TrafficStatus.Advice.Capacity] {
    fileprivate var present: LayoutAdvisor.Layout { reduce(into: [:]) { $0[$1.role] = $1.groups } }
    fileprivate var highestUtilization: Double { map(\.utilization).max() ?? 1 }

    fileprivate func limit(in layout: LayoutAdvisor.Layout) -> Element? {
        self.min { $0.capacity(in: layout) < $1.capacity(in: layout) }
    }

    fileprivate func capacity(of layout: LayoutAdvisor.Layout) -> Double {
        limit(in: layout)?.capacity(in: layout) ?? 0
    }

    fileprivate func gain(of layout: LayoutAdvisor.Layout) -> Double {
        capacity(of: layout) * highestUtilization - 1
    }
}
