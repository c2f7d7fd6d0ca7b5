// What a node keeps about leaders: its controller while it leads, and the last view of whichever node led.

import Base
import ClusterState
import Consensus
import WireProtocol

/// The state of a node that changes with the leader.
struct Leadership: Sendable {
    /// For this many report intervals, the view of an earlier leader stays valid under a new one.
    private static let viewLifetimeIntervals = 2

    /// Nil while another node leads.
    var controller: Controller?
    /// The last view of a leader, which may be this node, and when it was last current.
    private(set) var leaderView = LeaderView(groups: [], reports: [], voters: 0)
    private(set) var leaderViewAt: Instant?
    /// When this node last handed over the leadership because it could not reach some nodes. It outlives `controller`.
    private var handedOverAt: Instant?
    /// Gives each new controller its seed.
    private var generator: SeededGenerator

    init(generator: SeededGenerator) {
        self.generator = generator
    }

    var isLeading: Bool { controller != nil }

    // MARK: - The terms of this node

    mutating func begin(_ term: Term, seeing view: NodeView) {
        invariant(controller == nil, "a node begins to lead while it has a controller")
        controller = Controller(view, term: term, handedOverAt: handedOverAt, seed: generator.next())
    }

    /// This node does not lead. `leaderView.settings` came from the file of the last leader, so they no longer count.
    mutating func follow() {
        controller = nil
        leaderView.settings = []
    }

    /// A proposal of the controller was committed or refused.
    mutating func settled(_ subject: ProposalSubject, isRefused: Bool, at now: Instant) {
        if subject == .succession, !isRefused { handedOverAt = now }
        controller?.settled(subject, isRefused: isRefused, at: now)
    }

    /// Whether the controller has nothing to do. True if there is none.
    func isIdle(at now: Instant) -> Bool { controller?.isIdle(at: now) ?? true }

    // MARK: - The view of the leader

    mutating func received(_ view: LeaderView, at now: Instant) {
        leaderView = view
        leaderViewAt = now
    }

    /// A leader sends no view to itself, so it takes that of its controller.
    mutating func adoptOwnView() {
        if let shown = controller?.publisher.shownView { leaderView = shown }
    }

    /// The view of this node's controller is current even after a step in which the controller did not run.
    mutating func confirmOwnView(at now: Instant) {
        if controller?.publisher.shownView != nil { leaderViewAt = now }
    }

    /// Discards the view of an earlier leader, unless it is very recent.
    mutating func forgetOldView(at now: Instant, reportInterval: Duration) {
        guard let leaderViewAt, now - leaderViewAt > reportInterval * Self.viewLifetimeIntervals else { return }
        leaderView.groups = []
        leaderView.reports = []
    }
}
