// All constants of the membership protocol, each with its reason. They are chosen for 2 to 16 members on one network,
// where the usual libraries are slowest. They also work for hundreds of members: the cost per interval does not grow
// with the cluster. Protocols/membership.md derives the time bounds from them.

/// The timeouts and limits of the membership protocol.
public struct SwimConfiguration: Hashable, Sendable {
    /// The values for which Protocols/membership.md states its bounds.
    public static let standard = SwimConfiguration()

    // MARK: Probing

    /// The time between probe rounds. It is half of memberlist's second, as streams are cheap and clusters are small.
    public var probeInterval: Duration = .milliseconds(500)
    /// The time between probe rounds while a leader checks all members by heartbeats. These rounds compare the clocks
    /// and find broken streams between followers.
    public var quietProbeInterval: Duration = .seconds(10)
    /// How long probe rounds keep their full rate after a member has changed its state, or after this node was accused.
    public var alertPeriod: Duration = .seconds(1)
    /// The number of members probed per round. With 16 members, each node probes each other one in every third round,
    /// so the bounds do not depend on chance.
    public var probesPerInterval = 5
    /// How long a direct probe waits before relays are asked. It is far above any round trip in a cluster.
    public var directTimeout: Duration = .milliseconds(300)
    /// When a probe fails, relays included.
    public var probeTimeout: Duration = .milliseconds(500)
    /// The number of relays. At 5 % packet loss, three relayed paths fail together about once in 150 times.
    public var relayCount = 3
    /// When a relay reports that the target did not answer. The report must arrive before `probeTimeout` and
    /// `urgentTimeout`.
    public var relayTimeout: Duration = .milliseconds(150)
    /// When an urgent probe fails. It goes directly and through relays at the same time.
    public var urgentTimeout: Duration = .milliseconds(200)
    /// The time between probes of a suspect. It gets five chances to answer before the longest suspicion ends.
    public var suspectRecheckInterval: Duration = .milliseconds(400)
    /// The limit of simultaneous probes after one has failed. Several members often fail together, for example with a
    /// switch. An isolated node must find that out by itself.
    public var alarmFanOut = 16
    /// The number of gone members that are pinged per round. So a healed network is noticed without a new stream.
    public var recontactFanOut = 4
    /// The limit of pings relayed for other members at once. Further requests get a nack.
    public var relayLimit = 64

    // MARK: Suspicion

    /// The shortest suspicion, with all confirmations. A member that stalls for less than this is not declared dead.
    public var suspicionMinimum: Duration = .milliseconds(1200)
    /// The longest suspicion. The bound of 4 s consists of 0.5 s until the probe, 0.5 s until it fails, 0.5 s for the
    /// probes of other members, this time, and 0.5 s of reserve.
    public var suspicionMaximum: Duration = .milliseconds(2000)
    /// The number of confirmations that shorten a suspicion to its minimum.
    public var confirmationCount = 2
    /// In clusters up to this size, every node checks a reported death itself. In larger ones only nodes that heard
    /// from the member within `freshness` do, so that a suspect is not flooded with probes.
    public var everyoneChecksLimit = 32
    /// How long a received message counts for more than another node's report about the sender.
    public var freshness: Duration = .seconds(1)

    // MARK: Evidence of streams

    /// The time from the first evidence that an agent is gone until it is declared dead. An agent that restarts faster
    /// is not declared dead.
    public var goneConfirmation: Duration = .milliseconds(200)
    /// Evidence within this time after the first is the same event, seen on another stream.
    public var goneSameEvent: Duration = .milliseconds(50)

    // MARK: Gossip

    /// The time between gossip rounds while updates are pending.
    public var gossipInterval: Duration = .milliseconds(100)
    /// The number of members per gossip round.
    public var gossipFanOut = 4
    /// The number of members that hear of a suspicion, a death or a refutation at once. In a cluster of 16 these are
    /// all.
    public var urgentFanOut = 16
    /// The limit of updates in a message other than push-pull. This many updates take about one kilobyte.
    public var updatesPerMessage = 32
    /// How often an update is sent, per doubling of the cluster size.
    public var retransmitFactor = 3
    /// The time between push-pulls, which repair what gossip lost. It grows with the cluster.
    public var pushPullInterval: Duration = .seconds(10)

    // MARK: This node's own health

    /// A step that is later than this shows that the process or its host was stopped or overloaded. Replies may then be
    /// unread, so no member may be declared dead in this step.
    public var lateTolerance: Duration = .milliseconds(200)
    /// How long this node must be on time before it reports `inTime`.
    public var lateRetention: Duration = .seconds(3)
    /// The worst local health score. Each point adds half to the probe timeouts.
    public var healthLimit = 4

    public init() {}
}

extension SwimConfiguration {
    /// The number of doublings for that many members: 3 for 4 to 7, 5 for 16 to 31.
    static func doublings(of memberCount: Int) -> Int {
        Int.bitWidth - memberCount.leadingZeroBitCount
    }

    /// How much longer gossip takes than with 16 members: one third more per further doubling.
    static func stretch(for memberCount: Int) -> Double {
        1 + Double(max(0, doublings(of: memberCount - 1) - 4)) / 3
    }

    /// A push-pull is longer in a larger cluster. It is sent less often there, so that its cost stays the same.
    func pushPullInterval(memberCount: Int) -> Duration {
        pushPullInterval * max(1, memberCount / everyoneChecksLimit)
    }

    /// An urgent update must reach all members of its first round.
    func retransmitLimit(memberCount: Int) -> Int {
        max(retransmitFactor * Self.doublings(of: memberCount), min(memberCount, urgentFanOut))
    }
}
