// The launch gate. A leftover process, an unhealthy die or a different CANN version on one node makes a whole group
// fail, minutes after its launch and often on another node. Therefore the doctor's checks examine the nodes of a group
// before its launch, each alone and compared with one another. While they find an error, the group does not start, and
// `status` shows the error.
//
// The leader starts the examination when the previous generation is gone, and repeats it while the group waits. A
// result is valid for one launch only. It also gives the version of SGLang, which is agreed with the launch.
//
// A serving group ends only for a successor that can start. So its new nodes are examined before a rank moves, and all
// its nodes are examined before it ends for a changed deployment.

import Ascend
import Base
import ClusterState
import Doctor
import Planning
import Profiles
import Supervision
import WireProtocol

/// The results of examining the nodes of one group.
struct LaunchGate: Equatable, Sendable {
    /// The launch for which the nodes are examined.
    struct Subject: Hashable, Sendable {
        let group: Assignment
        let generation: Generation
        let deployment: UInt64
        /// Whether the previous generation still runs. Such a result does not count for a launch.
        let isRunning: Bool
    }

    let subject: Subject
    /// The examination under way.
    var round: GateRound?
    /// How often it has begun again.
    var restarts = 0
    /// The findings of the last examination. Nil before the first one ends.
    var findings: [GateFinding]?
    /// The version of SGLang on the nodes. Nil if the group does not run SGLang.
    var sglang: Version?
    /// The files of the model on rank 0, and their identity. Nil if they are not compared with those of other groups.
    var files: [WeightsDigest.File]?
    var weights: String?
    /// The MemFabric on the nodes. Nil if it is unknown or not needed.
    var transfer: TransferRule?
    /// The router on the node. Nil for other groups, and if it is unknown.
    var router: [String]?
    /// What the last examination has found of the operator's scripts.
    var scripts: ScriptState?
    /// When the last examination ended.
    var foundAt = Instant.zero
    /// How many examinations of `subject` have ended.
    var examinations = 0
    /// When to decide again. Nil if nothing is planned.
    var due: Instant?

    /// The findings that prevent the launch. Nil while they are not known.
    var obstacles: [GateFinding]? { findings?.filter { $0.effect == .blocks } }
}
