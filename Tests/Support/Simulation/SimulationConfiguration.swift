// The input and the result of one simulation.

import Base
import Consensus
import Node
public import Planning
import Profiles
import Supervision

public struct SimulationConfiguration: Sendable {
    public var seed: UInt64
    /// The number of nodes at the start.
    public var nodeCount: Int
    /// The number of additional nodes that may join later.
    public var newcomerCount = 0
    public var deployment: Deployment
    /// How long faults are injected. Before this period, the cluster has ``quietStart`` to form. After it, everything
    /// is repaired. Then the cluster must converge within ``convergenceLimit`` and stay stable.
    public var faultPeriod: Duration = .seconds(20)
    public var quietStart: Duration = .seconds(6)
    public var convergenceLimit: Duration = .seconds(120)
    public var calmEnd: Duration = .seconds(2)
    /// How long a rank of an engine group loads.
    var loads = ClusterSimulation.shortLoads
    /// Whether it comes from ``withDrawnTimes()``.
    var hasDrawnTimes = false
    /// The faults and their times.
    public var faults: [Fault] = []
    /// The largest payload of one append message. With a small value, the log is sent entry by entry.
    public var appendBytesLimit = 256 * 1024
    /// The number of entries before the log is compacted. With a small value, snapshots are sent often.
    public var logLimit = NodeConfiguration.standardLogLimit
    /// The number of entries that are kept although a snapshot contains them. With a small value, a node needs the
    /// snapshot even after a short absence.
    var tailEntriesLimit = RaftConfiguration.standard.tailEntriesLimit
    /// The longest delay before a node connects again.
    public var dialTimeout = Duration.seconds(1)
    /// The probability that an engine hangs forever when another rank of its generation has ended.
    public var hangChance = 0.15
    /// The probability that an examination finds an obstacle that is gone at the next one.
    public var obstacleChance = 0.0
    /// The probability that an examination takes seconds.
    var slowExaminationChance = 0.1
    /// Whether a pair cannot transfer after a lone restart, although its version of MemFabric should allow that.
    var breaksLoneRestarts = false
    /// How many nodes are lost for a long time after the cluster has converged.
    var lostNodeCount = 0
    /// Whether disks are lost after the cluster has converged.
    public var losesManyDisks = false
    /// The nodes whose agents never end, by index. They show the effects of a long run time.
    var survivors: Set<Int> = []
    var plantedBug: PlantedBug?
    /// Which shards end right after their start.
    var failsAtStart: (@Sendable (ShardID) -> Bool)?
    /// The shards whose load does not end.
    var neverLoads: (@Sendable (ShardID) -> Bool)?

    var restartBudget: Int {
        get { deployment.policy.timing.restartBudget }
        set { deployment.policy.timing.restartBudget = newValue }
    }

    /// The version of MemFabric on all hosts. The rehearsal engine imitates it.
    var memfabric: String {
        get {
            let variables = deployment.profile.environment
            let value = variables.last { $0.name == MemFabric.rehearsalVariable }?.value
            return value ?? (deployment.engine == .rehearsal ? "1.3.0" : "1.0.8")
        }
        set {
            deployment.profile.environment.removeAll { $0.name == MemFabric.rehearsalVariable }
            deployment.profile.environment.append(NamedValue(MemFabric.rehearsalVariable, newValue))
        }
    }

    var hostCount: Int { nodeCount + newcomerCount }

    /// How long a load may show no progress.
    var loadLimit: Duration { loads.upperBound + ClusterSimulation.probeDelay + Invariants.loadSlack }

    /// The deployment gets short time limits, so that a simulation of half a minute contains many launches.
    public init(seed: UInt64, nodeCount: Int, deployment: Deployment) {
        self.seed = seed
        self.nodeCount = nodeCount
        self.deployment = deployment
        var timing = Timing()
        timing.backoff = Backoff(initial: .milliseconds(500), limit: .seconds(4))
        timing.restartBudget = Timing.budgetRange.upperBound
        timing.stableView = ClusterSimulation.stableView
        timing.unresponsiveAfter = .seconds(5)
        // A simulated engine shows no progress, so it gets five times this setting.
        timing.loadStall = loadLimit / 5
        timing.stopGrace = .seconds(3)
        timing.drainTimeout = .seconds(6)
        timing.planGrace = .seconds(8)
        timing.returnHold = ClusterSimulation.returnHold
        self.deployment.policy.timing = timing
    }
}

public struct SimulationResult: Sendable {
    /// The first broken invariant. Nil if none was broken.
    public let violation: String?
    public let simulated: Duration
    public let steps: Int
    /// The events as readable text. Empty if it was not requested.
    public let transcript: [String]
    public let counters: [String: Int]
    /// The states that were reached. Empty if it was not requested.
    public let coverage: Coverage
}
