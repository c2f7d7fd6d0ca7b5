// The routes along which test requests go. Their number grows with the groups, and not with the pairs of groups.

import Profiles
public import Base

/// The engines that one request passes, each named by its rank 0.
public struct CanaryRoute: Codable, Hashable, Comparable, Sendable {
    public let prefill: ShardID?
    /// What gives the answer: a decode group, a mixed group or a router.
    public let generator: ShardID

    public init(prefill: ShardID? = nil, _ generator: ShardID) {
        self.prefill = prefill
        self.generator = generator
    }

    public var engines: [ShardID] { prefill.map { [$0, generator] } ?? [generator] }
    /// The agent of this shard sends the requests.
    public var sender: ShardID { prefill ?? generator }
    /// Whether the request goes through a router, as those of clients do.
    public var isEntry: Bool { generator.group.role == .router }

    public static func < (left: Self, right: Self) -> Bool {
        (left.sender, left.generator) < (right.sender, right.generator)
    }

    /// An engine is tested with so many partners. Two show which side of a route is to blame.
    private static let partners = 2

    /// Each mixed group and each router alone, and each prefill and decode group with up to `partners` others.
    static func all(among engines: [CanaryEngine], _ canPair: (ShardID, ShardID) -> Bool) -> [CanaryRoute] {
        let prefills = engines.filter { $0.role == .prefill }.map(\.shard)
        let decodes = engines.filter { $0.role == .decode }.map(\.shard)
        func choose(for index: Int, from others: [ShardID], _ fits: (ShardID) -> Bool) -> [ShardID] {
            var chosen: [ShardID] = []
            for step in others.indices where chosen.count < partners {
                let other = others[(index + step) % others.count]
                if fits(other) { chosen.append(other) }
            }
            return chosen
        }
        var routes = engines.filter { [.mixed, .router].contains($0.role) }.map {
            CanaryRoute($0.shard)
        }
        for (index, prefill) in prefills.enumerated() {
            routes += choose(for: index, from: decodes) { canPair(prefill, $0) }
                .map { CanaryRoute(prefill: prefill, $0) }
        }
        for (index, decode) in decodes.enumerated() {
            routes += choose(for: index, from: prefills) { canPair($0, decode) }
                .map { CanaryRoute(prefill: $0, decode) }
        }
        return routes.uniqued.sorted()
    }
}
