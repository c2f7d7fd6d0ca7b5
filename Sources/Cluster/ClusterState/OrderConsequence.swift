// The reply that an operator gets to an order: what was ordered and what happens next. It is computed from the state
// before the order is applied.

public import Base
import Planning
import Profiles

extension ReplicatedState {
    /// Describes the consequence of an order for the operator.
    /// - Parameters:
    ///   - action: the order.
    ///   - unmoved: for a drain, the groups whose ranks on that node no spare can take; nil if unknown.
    /// - Returns: the text; nil for commands that no operator gives.
    public func consequence(
        of action: Command.Action, unmoved: [GroupName]? = nil
    ) -> String? {
        switch action {
        case .restart(let group): "\(group): restart agreed; \(restartText(record(of: group)))"
        case .stop(let group?): "\(group): stop agreed; \(stopText(record(of: group)))"
        case .start(let group?): "\(group): start agreed; \(startText(record(of: group)))"
        case .stop(nil):
            "the deployment: stop agreed; what runs of it ends\(runningText), and nothing is "
                + "launched until: glm-agent start"
        case .start(nil):
            "the deployment: start agreed; every group that does not run is launched. \(Self.watch)"
        case .apply(let new, let atOnce) where new == deployment && !(atOnce && !rollout.isAtOnce):
            "\(new.profile.name): agreed already; nothing changes"
        case .deploy(let new), .apply(let new, atOnce: false):
            "\(new.profile.name): agreed; the changed groups restart one at a time, each when "
                + "the previous group serves\(storeText)\(outageText(restarting: running)). \(Self.watch)"
        case .apply(let new, atOnce: true):
            "\(new.profile.name): agreed; the changed groups restart all at "
                + "once\(outageText(restarting: running)). \(Self.watch)"
        case .cordon(let node, let kind): cordonText(node, kind, unmoved: unmoved)
        case .uncordon(let node): uncordonText(node)
        case .admit(let new):
            "\(new.node): added. It gets the log as soon as its agent runs (with `join: true` in its "
                + "file). Then it becomes a voter, if there are fewer than five. \(Self.watchMembers)"
        case .dismiss(let node):
            "\(node): removed; it loses its vote, stops its engines and is notified. "
                + Self.watchMembers
        case .seat(let node, mayVote: true):
            "\(node): may vote; it does once it has the log. \(Self.watchMembers)"
        case .seat(let node, mayVote: false):
            "\(node): is a learner from now on. \(Self.watchMembers)"
        case .invite(let node, let token):
            "\(node.node): may join once with this token, until \(token.expires). Write the token into "
                + "its secret file, and start its agent. A new node also needs `join: true` in its file"
        case .revoke(let node):
            "\(node): revoked and removed; its engines are not stopped. A group with a rank on it ends, and "
                + "waits for a spare. See what it has ordered: glm-agent events"
        case .plan, .launch, .adopt, .end, .settle, .elected, .joined, .lost, .serves, .amend,
            .enrol, .recoverAlone, .record, .identify:
            nil
        }
    }

    /// The reply to a roster order that was refused because it changes nothing; nil in all other cases.
    public func repetition(of action: Command.Action) -> String? {
        switch action {
        case .admit(let new) where roster.nodes.contains(new):
            "\(new.node) is a node of the cluster already, at \(new.address); nothing changes"
        case .dismiss(let node) where roster.departures.contains(where: { $0.node.node == node }):
            "\(node) was removed already; nothing changes"
        case .seat(let node, mayVote: true) where roster.entry(of: node)?.mayVote == true:
            "\(node) may vote already; nothing changes. \(Self.watchMembers)"
        case .seat(let node, mayVote: false) where roster.entry(of: node)?.mayVote == false:
            "\(node) is a learner already; nothing changes"
        default: nil
        }
    }

    private static let watch = "Watch: glm-agent status"
    private static let watchMembers = "Watch: glm-agent members"

    private var runningText: String {
        let names = groups.filter { $0.phase == .running }.map(\.name.name)
        return names.isEmpty ? "" : " (\(names.joined(separator: ", ")))"
    }

    private func restartText(_ record: GroupRecord) -> String {
        let next = record.generation.next
        let ends = record.phase == .running ? "generation \(record.generation) ends, " : ""
        guard isWanted else {
            return ends + "the whole deployment is stopped, so generation \(next) waits for: "
                + "glm-agent start"
        }
        let outage = outage(restarting: record.name).map { "; \($0)" } ?? ""
        return ends + "generation \(next) follows\(sharersText(record))\(outage). \(Self.watch)"
    }

    /// The running groups that share the group's transfer store and must restart with it.
    private func sharersText(_ record: GroupRecord, after lead: String = "; ") -> String {
        let names = sharers(ofStoreIn: record.name)
            .filter { self.record(of: $0).phase == .running }.map(\.name)
        guard !names.isEmpty else { return "" }
        return "\(lead)\(names.joined(separator: ", ")) restart\(names.count == 1 ? "s" : "") too: "
            + "\(names.count == 1 ? "it shares" : "they share") its transfer store"
    }

    /// Groups that share a transfer store restart together with its owner and do not wait for their turn.
    private var storeText: String {
        guard let owner = plan?.storeOwner else { return "" }
        return sharersText(record(of: owner), after: "; if \(owner) is among them, ")
    }

    /// The outage as an addition to another text; empty if users notice nothing.
    func outageText(restarting names: [GroupName]) -> String {
        outage(restarting: names).map { "; \($0)" } ?? ""
    }

    /// Connected engines keep working without the store. They restart only when the owner comes back with a new store.
    private func stopText(_ record: GroupRecord) -> String {
        let ends =
            record.phase == .running
            ? "generation \(record.generation) ends" : "no generation of it runs"
        return "\(ends), and none is launched until: glm-agent start \(record.name)"
            + (outage(stopping: record.name).map { "; \($0)" } ?? "")
            + sharersText(record, after: "; then ")
    }

    private func startText(_ record: GroupRecord) -> String {
        guard isWanted else {
            return "the whole deployment is stopped, so it waits for: glm-agent start"
        }
        if case .failed = record.phase {
            return "it had failed too often, and starts again. \(Self.watch)"
        }
        if record.phase == .running {
            return record.isStoppedByOperator
                ? "generation \(record.generation) goes on if it has not been ended. \(Self.watch)"
                : "generation \(record.generation) runs and goes on"
        }
        return "generation \(record.generation.next) follows\(sharersText(record)). \(Self.watch)"
    }
}
