// The shards that the plan assigns to this node, launched or not. The doctor checks whether they could run.

public import Ascend
public import Base
public import Doctor
public import Planning
import ClusterState
import Profiles
import Supervision

/// A shard that the plan assigns to this node.
public struct ShardOfPlan: Sendable {
    /// `prefill-0/1`.
    public let name: String
    public let spec: LaunchSpec
    /// The endpoints that it binds on its own address.
    public let endpoints: [Endpoint]
    /// All ports that any of its generations may bind, and the ports that HCCL searches.
    public let reservedPorts: [PortRange]
    /// The ranges in which it searches for a free port that its peers must reach.
    public let searchedPorts: [SearchedPorts]
    public let stage: Stage
    /// Why the profile cannot be translated for the given SGLang version. `spec` is then not translated.
    public let refusal: String?

    public enum Stage: Hashable, Sendable {
        /// Not launched.
        case planned
        /// The shard was launched. Its processes start once its ports are free.
        case waitsForPorts
        /// The shard runs or is starting, so it uses its ports itself.
        case begun
    }
}

extension Worker {
    /// The shards by group, in the plan's order. Empty before the first plan. The commands are translated for the given
    /// SGLang version. Without a version they are as the profile has them.
    mutating func shardsOfPlan(sglang: Version? = nil) -> [ShardOfPlan] {
        guard let deployment else { return [] }
        let profile = deployment.profile
        return (state.plan?.groups ?? []).compactMap { planned in
            guard let rank = planned.rank(of: local), profile.hasCommand(for: planned) else {
                return nil
            }
            let shard = nextShard(of: planned, rank)
            let group = planned.launched(in: shard.generation, of: profile)
            var spec = LaunchSpec.make(
                profile: profile, modelPath: deployment.modelPath, group: group, rank: rank,
                interface: configuration.interface)
            var refusal: String?
            do throws(DialectRefusal) {
                spec = try LaunchSpec.make(
                    profile: profile, modelPath: deployment.modelPath, group: group, rank: rank,
                    interface: configuration.interface, sglang: sglang)
            } catch {
                refusal = "\(error)"
            }
            return ShardOfPlan(
                name: group.role.isEngine ? "\(group.name)/\(rank)" : group.name.name, spec: spec,
                endpoints: ports(of: shard, group),
                reservedPorts: PortMap.everyClaim(of: group, rank, profile).compactMap {
                    PortRange($0.ports)
                },
                searchedPorts: PortMap(
                    profile: profile, group: group, rank: rank, generation: shard.generation
                ).searched.compactMap { claim in
                    PortRange(claim.ports).map { SearchedPorts($0, by: claim.purpose) }
                }, stage: stage(of: group.name), refusal: refusal)
        }
    }

    private func stage(of group: GroupName) -> ShardOfPlan.Stage {
        let own = shards.filter { $0.key.group == group && !$0.value.isGone }.map(\.value)
        if own.isEmpty { return .planned }
        return own.allSatisfy { $0.report.state == .waiting } ? .waitsForPorts : .begun
    }

    /// The shard that runs now, or the one that will run next.
    func nextShard(of group: PlannedGroup, _ rank: NodeRank) -> ShardID {
        let record = state.record(of: group.name)
        return ShardID(
            group: group.name,
            generation: record.phase == .running ? record.generation : record.generation.next,
            rank: rank)
    }
}

extension PortRange {
    /// Nil if the numbers are not valid ports.
    fileprivate init?(_ ports: ClosedRange<Int>) {
        guard let first = UInt16(exactly: ports.lowerBound),
            let last = UInt16(exactly: ports.upperBound)
        else { return nil }
        self.init(first: first, last: last)
    }
}
