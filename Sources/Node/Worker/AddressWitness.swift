// A few nodes take the way of a client: they ask the floating address, and each router at its own address. The holder
// cannot do that for itself, because its requests pass neither the network nor most rules of its firewall.

import Base
import ClusterState
import Planning
import Profiles
import Supervision
import WireProtocol

/// The tests that this node sends, and their recent results.
struct AddressWitness: Sendable {
    /// The leader and so many other nodes test. At least two of them do not hold the address.
    private static let witnesses = 3
    private static let interval = Duration.seconds(3)
    private static let intervalInDoubt = Duration.seconds(1)

    /// The last results at one address. Nil is a test that has passed.
    private struct Results: Sendable {
        private static let limit = 6

        private var errors: [String?] = []

        mutating func add(_ error: String?) { errors = errors.suffix(Self.limit - 1) + [error] }

        /// A move of the address costs fewer than half of the tests.
        var failure: String? {
            let failures = errors.compactMap { $0 }
            return failures.count * 2 >= Self.limit ? failures.last : nil
        }

        var passes: Bool { failure == nil && errors.contains(nil) }
        var hasJustPassed: Bool { errors.last == .some(nil) }
        var hasError: Bool { errors.contains { $0 != nil } }
    }

    /// Nil unless this node is a witness.
    private(set) var report: AddressTest?
    private var results: [Endpoint: Results] = [:]
    private var asked: [Endpoint] = []
    private var wasHolderKnown = false
    private var due = Instant.zero

    var nextDeadline: Instant? { report != nil && asked.isEmpty ? due : nil }

    /// - Returns: the addresses that the agent must ask now.
    mutating func step(_ node: some NodePart) -> [Endpoint] {
        guard let address = node.floatingAddress, let verdict = node.leaderView.address,
            node.view.leader?.node == node.local || node.state.present.prefix(Self.witnesses).contains(node.local)
        else {
            report = nil
            results = [:]
            return []
        }
        let routers = node.readyRouters.filter { !$0.has(node.local) }.map {
            (node: $0.nodes[0], http: Endpoint(host: $0.assignment.ranks[0].address, port: $0.assignment.http.port))
        }
        let targets = [address] + routers.map(\.http)
        results = results.filter { targets.contains($0.key) }
        // A new holder inherits no result. One that returns inherits no failure from the time without a holder.
        let hasReturned = verdict.isHolderKnown && !wasHolderKnown && results[address]?.hasError == true
        if verdict.lastHolder?.node != report?.holder || hasReturned {
            results[address] = nil
            due = node.now
        }
        wasHolderKnown = verdict.isHolderKnown

        var test = AddressTest(holder: verdict.lastHolder?.node)
        test.passes = results[address]?.passes == true
        test.failure = results[address]?.failure
        test.hasJustPassed = results[address]?.hasJustPassed == true
        test.reached = routers.filter { results[$0.http]?.passes == true }.map(\.node)
        test.unreached = routers.filter { results[$0.http]?.failure != nil }.map(\.node)
        report = test
        guard asked.isEmpty, due <= node.now else { return [] }
        asked = targets
        return targets
    }

    mutating func answered(errors: [Endpoint: String], at now: Instant) {
        for target in asked { results[target, default: Results()].add(errors[target]) }
        asked = []
        due = now + (results.values.contains(where: \.hasError) ? Self.intervalInDoubt : Self.interval)
    }
}
