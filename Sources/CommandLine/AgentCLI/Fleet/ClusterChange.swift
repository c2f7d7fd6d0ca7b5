// `glm-agent apply` with a whole agent.yaml. It compares the file with the nodes and with the agreed state, shows one preview, and asks once.
// It keeps no record: each step follows from what differs, so a second run continues the first.

import AgentRuntime
import Base
import ClusterState
import ControlAPI
import Glibc
import Membership
import Node
import Planning
import Profiles
import Supervision
import YAML

struct ClusterChange {
    private var invocation: Invocation
    private let file: DeploymentFile
    private let whole: AgentConfiguration
    private var members: [ConfiguredNode] { whole.nodes }
    /// Nil if no agent knows an agreed cluster.
    private let cluster: (status: ClusterStatus, state: ReplicatedState)?
    private let survey: FleetSurvey
    /// Whether a second pass has finished the change.
    private var hasRepeated = false

    private var control: ControlClient { invocation.control }
    private var console: Console { invocation.console }

    /// How long an agent may take to start, and the agents to elect a leader.
    private static let patience = Duration.seconds(120)

    /// How long a node that has returned may need to report that it has old files.
    private static let reportTime = Duration.seconds(10)

    /// `allowances` are those that the nodes had before an earlier pass of this command.
    init(
        _ file: DeploymentFile, _ whole: AgentConfiguration, _ given: Invocation,
        allowances: [Allowance] = []
    ) throws {
        (invocation, self.file, self.whole) = (given, file, whole)
        let text = ConfigurationText(file.text, origin: file.path)
        invocation.access = ClusterAccess(given.arguments, file: text)
        var found = try invocation.control.agreedCluster()
        if found == nil, invocation.control.isLocal {
            invocation.access = ClusterAccess(given.arguments, file: text)
            invocation.access.asksOwnAgent = false
            found = try invocation.control.agreedCluster()
        }
        if let newest = found?.status.members.filter({ $0.state == .alive }).map(\.since).max(),
            case let rest = newest + Self.reportTime - currentWallTime(), rest > .zero
        {
            given.console.complain("a node has just joined; waiting some seconds for its report")
            sleep(UInt32(min(rest, Self.reportTime).inSeconds) + 1)
            found = try invocation.control.agreedCluster()
        }
        cluster = found.map { ($0.status, $0.state) }
        // A revoked node must not get a key.
        if let node = found?.revoked.first(where: whole.nodes.map(\.node).contains) {
            let remedy =
                "remove it from the file, or bring it back with `glm-agent members join-token \(node)`"
            throw ConfigurationError([whole.diagnostic("nodes", "\(node) is revoked; \(remedy)")])
        }
        if cluster != nil { try invocation.checkCluster(of: file) }
        for old in cluster?.state.roster.nodes ?? [] where !whole.nodes.contains(old) {
            // Another machine may take the address of one that is gone.
            let isPresent = cluster?.status.absence(of: old.node.name) == nil
            guard
                whole.nodes.contains(where: {
                    $0.node == old.node || $0.address == old.address && isPresent
                })
            else { continue }
            let problem =
                "the cluster knows \(old.node) at \(old.address), with another name, address or super pod"
            throw ConfigurationError([
                whole.diagnostic("nodes", "\(problem); apply the file without this node first")
            ])
        }
        survey = try FleetSurvey(
            file, members: whole.nodes, in: cluster, allowances: allowances, invocation)
    }

    // MARK: - What differs

    private var roster: [ConfiguredNode] { cluster?.state.roster.nodes ?? members }
    private var joining: [ConfiguredNode] {
        members.filter { !roster.contains($0) || survey.reinstalled.contains($0.node) }
    }
    private var leaving: [ConfiguredNode] { roster.filter { !members.contains($0) } }
    /// Nobody can drain a silent node, and the others may need its vote to be gone.
    private var gone: [NodeID] {
        leaving.map(\.node).filter { cluster?.status.absence(of: $0.name) != nil }
            + survey.reinstalled
    }
    private var draining: [NodeID] { leaving.map(\.node).filter { !gone.contains($0) } }

    /// Whether the fallback of the file's deployment must go on, because too few nodes answer.
    private var keepsFallback: Bool {
        guard let state = cluster?.state, state.isFallback else { return false }
        return state.wantedRevision?.deployment == file.deployment && lacksNodes
    }

    /// Whether too few nodes answer for one group of each role.
    private var lacksNodes: Bool {
        let usable = members.map(\.node.name).filter { name in
            survey.nodes.map(\.name).contains(name)
                || cluster.map { $0.status.absence(of: name) == nil } ?? false
        }
        let least = file.deployment.profile.scaled(
            to: [.prefill: 1, .decode: 1, .mixed: 1].filter {
                file.deployment.profile.role($0.key) != nil
            })
        return usable.count < least.nodesNeeded
    }

    private var target: Deployment {
        keepsFallback ? cluster?.state.deployment ?? file.deployment : file.deployment
    }

    private func preview(_ status: ClusterStatus, _ state: ReplicatedState) -> Preview {
        let first: [Order] =
            gone.map { .members(.remove($0, isForced: true)) } + joining.map { .members(.add($0)) }
            + draining.map { .cordon($0, .cordon) } + [.apply(target, invocation.strategy)]
        var stages = [
            first, draining.map { .cordon($0, .drain) }, survey.staleRouters().map { .restart($0) },
        ][...]
        let absent = status.members.filter {
            $0.state != .alive && !survey.nodes.map(\.name).contains($0.node)
        }
        return Preview(
            in: SchedulerInput(
                state, absent: absent.map { NodeID($0.node) }, holder: status.addressHolder)
        ) { _ in
            stages.popFirst()
        }
    }

    // MARK: - The steps

    func run() throws -> ExitCode {
        let isSame =
            survey.changes.allSatisfy(\.isEmpty) && joining.isEmpty && leaving.isEmpty
            && survey.staleRouters().isEmpty
        console.warn(survey.failures.map { "left out: \($0)" })
        if keepsFallback {
            console.warn([
                "the fallback \(target.profile.name) goes on, because too few nodes answer"
            ])
        }
        var change = self
        let code = try isSame && cluster != nil ? changeDeployment() : change.changeAll()
        guard code == .success else { return code }
        if invocation.arguments.has(.preview) {
            return invocation.arguments.has(.exitCode) && !survey.failures.isEmpty
                ? .notReady : .success
        }
        if !invocation.arguments.has(.noWait), !change.hasRepeated { try showRequest() }
        guard !survey.failures.isEmpty else { return .success }
        console.complain("some nodes were left out. Run this command again when they answer")
        return .notReady
    }

    private func changeDeployment() throws -> ExitCode {
        guard !keepsFallback else { return .success }
        try invocation.checkNeeds(of: file)
        guard cluster?.state.deployment == file.deployment, invocation.prose != nil,
            !invocation.arguments.has(.preview), !invocation.arguments.has(.atOnce)
        else {
            return try invocation.apply(file.deployment)
        }
        console.out("nothing to change: the cluster is as \(file.path) says")
        try awaitScripts()
        return invocation.arguments.has(.noWait) ? .success : try awaitGroups()
    }

    /// A reinstalled voter has lost its key, and only a majority can accept the new one.
    private func checkMajority() throws {
        guard let status = cluster?.status, status.leader == nil else { return }
        let lost = status.members.filter {
            $0.role == .voter && survey.reinstalled.contains(NodeID($0.node))
        }
        guard status.quorum.voters - lost.count < status.quorum.need else { return }
        throw CommandFailure(
            "\(status.node) belongs to a cluster whose voters \(lost.map(\.node).joined(separator: ", ")) have lost their files",
            whatToDo:
                "Nothing was changed. To begin anew, run `glm-agent uninstall` first. To keep the cluster, see `glm-agent recover --help`."
        )
    }

    private mutating func changeAll() throws -> ExitCode {
        try checkMajority()
        guard !invocation.isJSON else {
            throw invocation.misuse(
                "the nodes would change too, and --json describes only the deployment")
        }
        let update = FleetUpdate(
            invocation, survey.changes, limit: min(try invocation.waitLimit(), Self.patience))
        defer { update.removeStages() }
        try update.checkAndShow()
        try checkEndpoint(update.changes.first)
        let preview = cluster.map { self.preview($0.status, $0.state) }
        console.show(
            steps.text
                + (preview.map { PreviewView(preview: $0, screen: console.screen).text } ?? ""))
        if invocation.arguments.has(.preview) {
            return invocation.arguments.has(.exitCode) ? .notReady : .success
        }
        let warning =
            "this changes the nodes"
            + (preview?.interrupts ?? false ? ", and interrupts the service" : "")
        guard try invocation.confirms(warning) else { return .failure }
        invocation.accepted = preview

        return try perform(update)
    }

    private mutating func perform(_ update: FleetUpdate) throws -> ExitCode {
        // A reinstalled node shows only until it has its files. But without a leader, the files may be what brings one back.
        let hasLeader = cluster?.status.leader != nil
        for node in gone where hasLeader { try order(.remove, node, force: true) }
        try update.perform()
        try wait("has no leader yet") {
            $0.leader == nil || $0.profile == nil ? ["the cluster"] : []
        }
        if cluster == nil, !survey.allowances.isEmpty {
            // The agents were stopped, so only now do they tell what runs.
            hasRepeated = true
            return try ClusterChange(file, whole, invocation, allowances: survey.allowances).run()
        }
        for node in gone where !hasLeader { try order(.remove, node, force: true) }
        try admit()
        try handOver()
        // A deployment that cannot run now must not keep the old key valid.
        let deployed = Result { try deploy() }
        let restarted = try restartRouters()
        guard try deployed.get() == .success, restarted == .success else {
            return restarted == .success ? try deployed.get() : restarted
        }
        return try remove()
    }

    private var steps: [String] {
        guard let old = cluster?.state.deployment else {
            return ["the agents elect a leader, and run \(file.deployment.profile.name)"]
        }
        let added = joining.map {
            "\($0.node) joins the cluster\(roster.contains($0) ? " again, with a new key" : "")"
        }
        let removed = leaving.map {
            "\($0.node) leaves the cluster"
                + (gone.contains($0.node)
                    ? ". It does not answer, so it keeps its keys until: glm-agent uninstall --nodes \($0.node)"
                    : ", and glm-agent is removed there")
        }
        let settings = target.changes(from: old).map {
            "\($0.setting): \($0.old ?? "nothing") -> \($0.new ?? "nothing")".printable
        }
        let opens = old.profile.routerKeyFile != nil && target.profile.routerKeyFile == nil
        return added + removed + settings + (opens ? ["the routers no longer demand a key"] : [])
            + (survey.staleRouters().isEmpty
                ? [] : ["the routers restart with the new key; the old one then gets 401"])
    }

    /// A new cluster has only the program in the stage.
    private func checkEndpoint(_ change: NodeChange?) throws {
        guard cluster == nil else { return try invocation.checkNeeds(of: file) }
        guard let host = file.deployment.endpoint?.address?.host, let change,
            survey.changes.allSatisfy(\.isFirst)
        else { return }
        try change.node.start([change.program, "check-endpoint", host, change.node.address]).value()
    }

    private func admit() throws {
        let known = try control.state().roster.nodes
        for node in members where !known.contains(node) {
            try order(.add, node.node, address: node.address, superPod: node.superPod)
        }
        let awaited = joining.map(\.node.name).filter(survey.nodes.map(\.name).contains)
        try wait("has not joined yet") { status in
            awaited.filter { name in
                !status.members.contains {
                    $0.node == name && $0.state == .alive && $0.role != .joining
                }
            }
        }
    }

    /// The leader checks a deployment with its own file, and a node that leaves does not get the new one.
    private func handOver() throws {
        let status = try control.status()
        guard let leader = status.leader, draining.contains(NodeID(leader)),
            let next = status.members.first(where: {
                $0.role == .voter && $0.state == .alive && !draining.contains(NodeID($0.node))
            })
        else { return }
        try order(.lead, NodeID(next.node))
        try wait("still leads") { $0.leader == leader ? [leader] : [] }
    }

    /// The cordons keep the new groups from nodes that leave.
    private func deploy() throws -> ExitCode {
        try awaitScripts()
        guard !keepsFallback else { return .success }
        guard try control.deployment() != file.deployment else {
            return invocation.arguments.has(.noWait) || !draining.isEmpty
                ? .success : try awaitGroups()
        }
        let open = draining.filter { cluster?.state.cordon(of: $0) == nil }.map(\.name)
        func give(_ path: String) throws {
            if !open.isEmpty { let _: OrderAnswer = try control.post(path, OrderBody(nodes: open)) }
        }
        try give("/v1/cordon")
        let result = Result { try invocation.apply(file.deployment) }
        if (try? result.get()) != .success { try give("/v1/uncordon") }
        return try result.get()
    }

    private func remove() throws -> ExitCode {
        guard !draining.isEmpty else { return .success }
        let names = draining.map(\.name)
        let code = try invocation.order("/v1/drain", OrderBody(nodes: names)) {
            DrainedGoal(nodes: names, isForced: false, before: $1, mayReturn: false)
        }
        guard code == .success, !invocation.arguments.has(.noWait) else {
            throw CommandFailure(
                "the nodes that leave are not empty yet",
                whatToDo: "Run this command again to continue.",
                exitCode: code == .success ? .notReady : code)
        }
        // Only the old files say how to log in to these nodes.
        let entries = leaving.filter { draining.contains($0.node) }.map { node in
            survey.formerEntries.first { $0.name == node.node.name }
                ?? NodeEntry(name: node.node.name, address: node.address)
        }
        let (hosts, failures) = try RemoteNode.reach(entries, with: invocation.access.ssh)
        for node in draining {
            // A later run finds a member whose files are gone, but not the files of a node that is no member.
            let (host, needsVote) = (
                hosts.first { $0.name == node.name },
                try control.status().losesQuorum(without: node.name)
            )
            if !needsVote { try host?.startUninstall().value() }
            try order(.remove, node)
            try wait("still has its vote") {
                $0.members.filter { $0.node == node.name && $0.state == .alive }.map(\.node)
            }
            if needsVote { try host?.startUninstall().value() }
            console.out("\(node): removed")
        }
        console.warn(
            failures.map { "the files stay, until `glm-agent uninstall --nodes NODE`: \($0)" })
        return failures.isEmpty ? .success : .notReady
    }

    private func restartRouters() throws -> ExitCode {
        for router in survey.staleRouters() {
            // The new deployment may have restarted it already.
            let launch = try control.state().current(of: router)?.id
            guard launch != nil, launch == cluster?.state.current(of: router)?.id else { continue }
            let code = try invocation.order("/v1/restart", OrderBody(group: router.name)) {
                RestartedGoal(group: router.name, ended: $0.generation, before: $1)
            }
            guard code == .success else { return code }
        }
        return .success
    }

    // MARK: - Orders and waits

    /// Raft changes one voter at a time, so an order may have to wait for the one before it.
    private func order(
        _ order: MembersBody.Order, _ node: NodeID, address: String? = nil, superPod: String? = nil,
        force: Bool? = nil
    ) throws {
        let body = MembersBody(
            order: order, node: node.name, address: address, superPod: superPod, force: force)
        let _: OrderAnswer = try patiently(for: Self.patience) {
            try control.post("/v1/members", body)
        }
    }

    private func wait(_ state: String, _ subjects: (ClusterStatus) -> [String]) throws {
        let ending = try invocation.follow(within: Self.patience) {
            do {
                return GoalState(
                    pending: subjects(try control.status()).map {
                        Pending(subject: $0, state: state)
                    })
            } catch let failure as CommandFailure where failure.mayPass {
                return GoalState(pending: [Pending(subject: "the agent", state: "does not answer")])
            }
        }
        if case .late(let text) = ending { throw CommandFailure(text, exitCode: ending.exitCode) }
    }

    private func awaitGroups() throws -> ExitCode {
        if lacksNodes, !survey.failures.isEmpty {
            console.out("the groups start when enough nodes answer")
            return .success
        }
        let goal = RolloutGoal(
            undoneBefore: try control.status().undone?.revision,
            isFirstStart: cluster?.state.provenRevision ?? 0 == 0)
        return try invocation.wait(for: goal, within: invocation.waitLimit(), settling: .seconds(1))
    }

    /// The launch gate keeps the groups from dies that SGLang holds. The operator decides when that service ends.
    private func awaitScripts() throws {
        guard cluster?.state.provenRevision ?? 0 == 0 else { return }
        func busy() throws -> [String] {
            try zip(survey.nodes, survey.nodes.map { try $0.start(["foreign_engines"]) }.values())
                .filter { !$1.isEmpty }.map(\.0.name)
        }
        let (names, deadline) = (try busy(), currentInstant() + (try invocation.waitLimit()))
        guard !names.isEmpty else { return }
        console.out(
            "SGLang already runs on \(names.joined(separator: ", ")). End it when you are ready: the groups then start by themselves."
        )
        while !invocation.arguments.has(.noWait), currentInstant() < deadline, try !busy().isEmpty {
            sleep(5)
        }
    }

    private func showRequest() throws {
        let (status, profile) = (try control.status(), file.deployment.profile)
        let entry =
            status.routers.first { $0.availability.serving == true }?.group
            ?? status.groups.first { $0.role == .mixed }
        guard status.serving == true, let url = status.endpoint ?? entry?.url,
            let prose = invocation.prose
        else { return }
        let text = ConfigurationText(file.text, origin: file.path)
        let own = try text.path("api_key_file", beside: file.path).flatMap {
            access($0, R_OK) == 0 ? $0 : nil
        }
        let isOnNode = url.contains("//127.") || own == nil && profile.routerKeyFile != nil
        let key =
            (isOnNode ? profile.routerKeyFile : own).map { "$(cat \(shellQuoted($0)))" }
            ?? profile.routerKey.map { _ in "$API_KEY" }
        let body: JSONValue = [
            "model": profile.servedModel.json, "messages": [["role": "user", "content": "Hello"]],
        ]
        prose.out(isOnNode ? "Try it on \(entry?.ranks.first?.node ?? status.node):" : "Try it:")
        prose.outRaw(
            "curl \(url)/v1/chat/completions\(key.map { " -H \"Authorization: Bearer \($0)\"" } ?? "") "
                + "-H 'Content-Type: application/json' -d \(shellQuoted(body.compact))\n")
    }
}

extension ControlClient {
    /// Nil if no agent answers, or if it knows no agreed cluster.
    func agreedCluster() throws -> (
        status: ClusterStatus, state: ReplicatedState, revoked: [NodeID]
    )? {
        do {
            let status = try status()
            let answer: StateAnswer =
                try status.leader == nil
                ? get("/v1/state") : patiently { try confirmed("/v1/state") }
            let state = try reading(answer.state)
            return state.roster.contains(NodeID(status.node)) && state.deployment != nil
                ? (status, state, answer.revoked) : nil
        } catch let failure as CommandFailure where failure.exitCode == .noAgent {
            return nil
        }
    }
}

extension Invocation {
    fileprivate var strategy: Strategy {
        Strategy(isAtOnce: arguments.has(.atOnce), mayBorrow: !arguments.has(.noBorrow))
    }
}

extension SchedulerInput {
    /// The cluster for a preview on this machine. An absent node keeps its ranks, and gets no new one.
    init(_ state: ReplicatedState, absent: [NodeID], holder: NodeID? = nil) {
        var seen = Observations(members: state.roster.nodes)
        seen.addressHolder = holder.map { ($0, canRedirect: true) }
        for node in absent { seen.absences[node] = Absence(for: .zero, hostAnswers: true) }
        self.init(state, seen, at: state.ledger.last?.time ?? WallTime(millisecondsSinceEpoch: 0))
    }
}
