// Which files `apply` must change on which nodes. One node is asked first. If its files already fit, and the cluster reports no node that
// differs or is silent, no other node needs a login.

import AgentRuntime
import Base
import ClusterState
import Membership
import Node
import Planning
import YAML

struct FleetSurvey {
    /// A node that answers, with the files that it has.
    private typealias Host = (node: RemoteNode, has: SharedConfiguration?)

    private let invocation: Invocation
    private let file: DeploymentFile
    private let members: [ConfiguredNode]
    /// Nil if no agent knows an agreed cluster.
    private let cluster: (status: ClusterStatus, state: ReplicatedState)?
    private var hosts: [Host] = []
    private var wanted: SharedConfiguration

    /// What the files of the nodes allowed before this command.
    private(set) var allowances: [Allowance]
    private(set) var changes: [NodeChange] = []
    /// Why the other nodes do not answer.
    private(set) var failures: [String] = []

    var nodes: [RemoteNode] { hosts.map(\.node) }
    /// The nodes as the present files list them.
    var formerEntries: [NodeEntry] {
        hosts.lazy.compactMap { try? $0.has?.text.nodes() }.first ?? []
    }

    init(
        _ file: DeploymentFile, members: [ConfiguredNode],
        in cluster: (status: ClusterStatus, state: ReplicatedState)?,
        allowances: [Allowance], _ invocation: Invocation
    ) throws {
        self.allowances = allowances
        (self.file, self.members, self.cluster, self.invocation) = (
            file, members, cluster, invocation
        )
        wanted = try SharedConfiguration(local: invocation.access.file())
        let entries = try wanted.text.nodes()
        if let cluster, allowances.isEmpty, cluster.state.provenRevision > 0,
            Set(cluster.state.roster.nodes) == Set(members),
            cluster.status.members.allSatisfy({ $0.state == .alive && $0.fileDifferences == nil })
        {
            let asked = entries.filter { $0.name == cluster.status.node }
            try meet(
                invocation.control.relay.map { [try $0.node] }
                    ?? RemoteNode.connect(asked, with: invocation.access.ssh))
            if let first = hosts.first, let has = first.has, try fits(has, []),
                staleRouters(orElse: has).isEmpty,
                try NodeChange(first.node, wanted: has.files(replacing: has)).isEmpty
            {
                return
            }
        }
        let found = try RemoteNode.reach(entries, with: invocation.access.ssh)
        failures = found.failures
        try checkAddresses(of: entries)
        try meet(found.nodes)
        try plan()
    }

    /// The cluster would keep a mistyped address of a new node.
    private func checkAddresses(of entries: [NodeEntry]) throws {
        let problems = entries.filter { cluster?.state.roster.contains(NodeID($0.name)) != true }
            .compactMap { entry in entry.address.map { RemoteNode.otherHost(entry.name, $0) } }
            .filter(failures.contains)
        guard let whole = file.whole, !problems.isEmpty else { return }
        let remedy = "correct the address, or give the node a field `ssh`"
        throw ConfigurationError(problems.map { whole.diagnostic("nodes", "\($0); \(remedy)") })
    }

    private mutating func meet(_ nodes: [RemoteNode]) throws {
        hosts = try nodes.map { ($0, try SharedConfiguration(of: $0)) }
        wanted = try SharedConfiguration(local: wanted.text)
        // A node that was away during a change has the old key, which may be known to others.
        let keys = hosts.compactMap { node, has in
            has?.apiKey.map { (node: node.name, key: $0.key) }
        }.grouped(by: \.key)
        guard try wanted.apiKey != nil || keys.count < 2 || wanted.text.value("api_key_file") == nil
        else {
            let groups = keys.map { $0.members.map(\.node).joined(separator: ", ") }
            throw CommandFailure(
                "the nodes have different API keys: one on "
                    + groups.joined(separator: "; another on "),
                whatToDo:
                    "Nothing was changed. Run this command where the right key is beside the file.")
        }
        try wanted.complete(from: hosts.map(\.has))
    }

    /// The members whose system was installed again. They have lost their key, so the cluster would refuse them.
    var reinstalled: [NodeID] {
        let silent = cluster?.status.members.filter { $0.state != .alive }.map(\.node) ?? []
        return hosts.filter { $0.has == nil && silent.contains($0.node.name) }.map {
            NodeID($0.node.name)
        }
    }

    /// The routers that have another key than their node will have. A router reads its key only at its start.
    func staleRouters(orElse other: SharedConfiguration? = nil) -> [GroupName] {
        (cluster?.state.current ?? []).filter { router in
            let has = hosts.first { router.nodes.contains(NodeID($0.node.name)) }?.has ?? other
            guard router.role == .router, let key = has?.apiKey, let new = wanted.apiKey else {
                return false
            }
            let launched = router.launchedAt.map { Int($0.millisecondsSinceEpoch / 1000) }
            return key.key != new.key || key.changed > launched ?? .max
        }.map(\.name)
    }

    /// Whether a node can keep its files. They may have another deployment, because that only seeds a new cluster.
    private func fits(_ has: SharedConfiguration, _ former: [Deployment]) throws -> Bool {
        guard let allowance = has.allowance, has.apiKey?.key == wanted.apiKey?.key,
            has.profile?.bytes == wanted.profile?.bytes
        else {
            return false
        }
        return try has.text.nodeSettings() == wanted.text.nodeSettings()
            && former.allSatisfy(allowance.allows)
            && (cluster?.state.orders(within: allowance) ?? allowance).allows(file.deployment)
    }

    private mutating func plan() throws {
        try checkKeys()
        let present = hosts.compactMap(\.has)
        // A node that lies about the state must not widen what the files allow.
        allowances += present.compactMap(\.allowance)
        let allowances = allowances
        let former = (cluster?.state.liveDeployments ?? allowances.flatMap(\.deployments).uniqued)
            .filter { old in
                allowances.contains { $0.allows(old) }
            }
        if cluster != nil, let kept = try present.first(where: { try fits($0, former) }) {
            wanted.adopt(kept)
        } else {
            wanted.text = try wanted.text.forNodes(allowing: [])
            let allowance = wanted.allowance
            wanted.text = try wanted.text.forNodes(
                allowing: former.filter { allowance?.allows($0) != true })
        }
        var programs = ProgramFiles(
            invocation, archives: Array(invocation.arguments.positionals.dropFirst()))
        let founders =
            try cluster?.state.roster.nodes.map(\.node.name)
            ?? present.first?.text.nodes().map(\.name)
        changes = try hosts.map { node, has in
            var own: [String] = []
            // Every host has all loopback addresses, so such an address does not identify a node.
            if node.address.hasPrefix("127.") { own.append("node: \(node.name)") }
            if has == nil, cluster != nil || founders?.contains(node.name) == false {
                own.append("join: true")
            }
            var files = try wanted.files(replacing: has, adding: own)
            // pip may have put the program where the unit does not look for it.
            let lacksUnit =
                node[.enabled].isEmpty || has == nil && node[.program] != ProgramFiles.program
            if node[.package].isEmpty, node[.program].isEmpty || lacksUnit && !node[.unit].isEmpty {
                files.merge(try programs.files(for: node)) { $1 }
            }
            if file.deployment.engine.image != nil, !node[.runtime].isEmpty,
                !node[.runtime].hasSuffix("/docker")
            {
                files.merge(ProgramFiles.rightsForContainers) { $1 }
            }
            return try NodeChange(node, wanted: files, installs: true)
        }
    }

    /// A node with another secret cannot join. So the secret of a node is never replaced.
    private mutating func checkKeys() throws {
        let isNew = hosts.allSatisfy { $0.has == nil }
        guard !isNew || hosts.count * 2 > members.count else {
            throw CommandFailure(
                (["only \(hosts.count) of \(counted(members.count, "node")) answer"] + failures)
                    .joined(separator: "\n  "),
                whatToDo: "Nothing was changed. " + RemoteNode.loginAdvice)
        }
        for (node, has) in hosts {
            guard let name = try? has?.text.value("cluster")?.scalarText, name != file.cluster
            else { continue }
            throw CommandFailure(
                "\(node.name) belongs to the cluster \(name), and \(file.path) describes \(file.cluster.shown)",
                whatToDo:
                    "Nothing was changed. Correct the file, or first remove the node from that cluster.",
                exitCode: .usage)
        }
        // The new file may name another secret file than the present one.
        let secrets = try hosts.map { node, has -> [NodeFile] in
            let path = try wanted.text.adapted(to: has?.text).path("secret_file")
            let named = try path.flatMap { try node.files([$0])[$0] }
            return [has?.secret, named].compactMap { $0 }.filter { !$0.isJoinToken }
        }
        wanted.secret =
            wanted.secret ?? secrets.joined().first
            ?? (hosts.contains(where: \.node.isStarted) ? nil : .randomKey())
        let others = zip(hosts, secrets).filter { _, files in
            files.contains { $0.key != wanted.secret?.key }
        }
        guard others.isEmpty else {
            throw CommandFailure(
                "the secret is different on " + others.map(\.0.node.name).joined(separator: ", "),
                whatToDo:
                    "Nothing was changed. Check that all nodes belong to this cluster. Then remove "
                    + "the wrong secret file, on the nodes or beside your configuration.")
        }
        guard let path = try wanted.text.path("api_key_file", beside: file.path) else { return }
        guard let key = wanted.apiKey?.key, key.count == 1, key[0].count >= 8 else {
            let problem =
                wanted.apiKey == nil
                ? "neither this machine nor a node has the key"
                : "the key must be one word of at least 8 characters"
            let advice = "create it with: (umask 077; openssl rand -hex 32 > \(path))"
            throw ConfigurationError(
                [file.whole?.diagnostic("api_key_file", "\(problem); \(advice)")].compactMap { $0 })
        }
    }
}

extension Allowance {
    fileprivate func allows(_ deployment: Deployment) -> Bool {
        objection(to: deployment, on: NodeID("")) == nil
    }
}
