// Keeps the table of the firewall equal to the rules, as `firewall` says, and reports open ports. The table stays when
// the agent ends.

import Ascend
import Base
import ClusterState
import Consensus
import Doctor
import Engines
import EventLoop
import Glibc
import Host
import Node
import WireProtocol

final class Firewall {
    /// The same rules are loaded again after this time, because another program may have restored older ones.
    private static let reloadInterval = Duration.seconds(30)

    private let mode: HostTuningMode
    private let driver: NodeDriver
    /// Nil if open ports are as expected, as in a rehearsal.
    private let choice: OpenPorts?
    private let table: FirewallTable
    private let queue: FileQueue
    /// The part of the rules that the file of this node gives.
    private let configured: FirewallRules
    private var owners: ListenerOwners
    private var loaded: (rules: FirewallRules, until: Instant)?
    private var failure: String?
    private var openPorts: OpenPorts?
    /// A restarted agent first has an old state, whose rules could part the ranks of a running group.
    private var hasCaughtUp = false
    private var isBusy = false
    private var waiting: [(FirewallRules) -> Void] = []

    init(_ driver: NodeDriver, _ configuration: AgentConfiguration) {
        mode = configuration.firewall
        self.driver = driver
        choice = configuration.places["firewall"].map { _ in .chosen(configuration.firewall.rawValue) }
        table = FirewallTable(driver.loop, root: configuration.root, stateDirectory: configuration.stateDirectory)
        queue = FileQueue(driver.loop)
        owners = ListenerOwners(stateDirectory: configuration.stateDirectory)
        let ports = [configuration.peerPort, configuration.httpListen?.port].compactMap { $0 }
        configured = FirewallRules(trusted: configuration.firewallTrusted, agentPorts: PortSet(each: ports))
    }

    /// Removes the table of an earlier run, if nothing would keep it up to date.
    func start() {
        guard mode != .apply, table.isRecorded else { return }
        table.remove { failure in
            if let failure { AgentLog()(.warning, "the firewall cannot be removed: \(failure)") }
        }
    }

    /// Follows the agreed state and the listeners.
    func update() {
        guard mode == .apply else { return report(choice) }
        guard waiting.isEmpty else { return }
        refresh { _ in }
    }

    /// Closes the ports of a shard before it starts. `completion` gets nil, or why that has failed.
    func prepareLaunch(completion: @escaping (String?) -> Void) {
        guard mode == .apply else { return completion(nil) }
        hasCaughtUp = true
        refresh { [self] _ in completion(failure) }
    }

    /// What other hosts reach. Nil if the firewall is off.
    func examine(completion: @escaping (PortExposure?) -> Void) {
        guard mode != .off else { return completion(nil) }
        // Only a new load shows that the table is in force now.
        loaded?.until = .zero
        refresh { [self] rules in
            completion(
                loaded != nil && failure == nil
                    ? .closed(spared: rules.spared.ranges)
                    : .open(
                        ports: rules.internalPorts.ranges,
                        failure: failure ?? (mode == .apply ? "the agent waits for the agreed state" : nil)))
        }
    }

    /// One round runs at a time. A caller gets a round that begins after its call.
    private func refresh(completion: @escaping (FirewallRules) -> Void) {
        waiting.append(completion)
        if !isBusy { beginRound() }
    }

    private func beginRound() {
        let callers = waiting
        (isBusy, waiting) = (true, [])
        if loaded.map({ $0.until <= driver.loop.now }) ?? true { owners.forget() }
        queue.run({ [owners] () throws(UVError) in try owners.refreshed() }) { [self] result in
            load(result) { [self] rules in
                isBusy = false
                if !waiting.isEmpty { beginRound() }
                for caller in callers { caller(rules) }
            }
        }
    }

    private func load(_ found: Result<ListenerOwners, UVError>, completion: @escaping (FirewallRules) -> Void) {
        var rules = configured
        rules.follow(driver.machine.state, members: driver.machine.members, on: driver.machine.configuration.local)
        switch found {
        case .success(let found): (owners, rules.listening) = (found, found.ports)
        case .failure(let error):
            note("\(error)", rules)
            return completion(rules)
        }
        hasCaughtUp = hasCaughtUp || driver.machine.hasAppliedAll
        guard mode == .apply else { return completion(rules) }
        guard hasCaughtUp else { return restore(rules, completion: completion) }
        // The first rules could cut the connections of a group that already runs.
        let unknown: [NodeID] = table.isRecorded ? [] : driver.machine.state.hostsWithUnknownAddresses
        guard unknown.isEmpty else {
            report(.awaitsAddresses(unknown))
            return completion(rules)
        }
        let isLoaded = loaded.map { $0.rules == rules && driver.loop.now < $0.until } ?? false
        guard !isLoaded || failure != nil || isFlushed else { return completion(rules) }
        table.load(rules.lines) { [self, rules] failure in
            loaded = (rules, driver.loop.now + Self.reloadInterval)
            note(failure, rules)
            completion(rules)
        }
    }

    /// Whether the kernel lacks the rules, as after a reload of `nftables.service`. If it cannot tell, nft says why.
    private var isFlushed: Bool { (try? NftablesTable(table.name, .inet).rules())?.isEmpty ?? true }

    /// Without the agreed state, the rules of the last run are the best ones.
    private func restore(_ rules: FirewallRules, completion: @escaping (FirewallRules) -> Void) {
        guard table.isRecorded, !rules.listening.shards.isEmpty, isFlushed else { return completion(rules) }
        table.loadRecorded { [self] failure in
            note(failure, rules)
            completion(rules)
        }
    }

    private func note(_ failure: String?, _ rules: FirewallRules) {
        self.failure = failure
        guard mode == .apply else { return }
        report(failure.map { .failed(error: $0) } ?? (rules.servesFromEngine ? .noRouter : nil))
    }

    private func report(_ new: OpenPorts?) {
        guard new != openPorts else { return }
        openPorts = new
        if let new { AgentLog()(.warning, new.text(on: [driver.machine.configuration.local])) }
        driver.give(.firewallChanged(new))
    }
}

extension NodeMachine {
    fileprivate var hasAppliedAll: Bool {
        consensus.leader != nil && state.roster.isAgreed && appliedIndex >= consensus.lastIndex
    }
}

/// Who owns the listeners of this host. It remembers the owners, because finding one reads all of /proc.
struct ListenerOwners: Sendable {
    private enum Owner { case shard, agent, other }

    private let stateDirectory: String
    /// By the inode of the socket.
    private var known: [String: Owner] = [:]
    private(set) var ports = ListeningPorts()

    init(stateDirectory: String) { self.stateDirectory = stateDirectory }

    mutating func forget() { known = [:] }

    /// The ports of sshd are spared even while it restarts. A host without these files has no such sshd.
    private static var sshPorts: PortSet {
        let directory = "/etc/ssh/sshd_config.d"
        let more = ((try? Files.list(directory)) ?? []).map { "\(directory)/\($0.name)" }
        let lines = (["/etc/ssh/sshd_config"] + more).compactMap { try? Files.text($0) }
            .flatMap { $0.split(separator: "\n") }.map { $0.split(whereSeparator: \.isWhitespace) }
        return PortSet(
            each: lines.filter { $0.count > 1 && $0[0].lowercased() == "port" }.compactMap {
                UInt16($0[1])
            })
    }

    /// Blocks, so call it on another thread.
    func refreshed() throws(UVError) -> ListenerOwners {
        var next = self
        var listeners = try Listeners.ports()
        if listeners.keys.contains(where: { known[$0] == nil }) {
            let own = OwnProcesses.find(stateDirectory: stateDirectory)
            let shards = Listeners.sockets(of: own.processes + own.abandoned.flatMap(\.processes))
            // The doctor listens on the planned ports. They must not be spared.
            let agent = Listeners.sockets(of: [getpid()])
            // SGLang finds a free port by listening on it briefly. Such a socket is gone, and is no other program's.
            let remaining = try Listeners.ports()
            listeners = listeners.filter { remaining[$0.key] != nil }
            for inode in listeners.keys where known[inode] == nil {
                next.known[inode] = shards.contains(inode) ? .shard : agent.contains(inode) ? .agent : .other
            }
        }
        let owners = next.known.filter { listeners[$0.key] != nil }
        func ports(of owner: Owner) -> PortSet {
            PortSet(each: listeners.filter { owners[$0.key] == owner }.values)
        }
        guard let ephemeral = Listeners.ephemeralPorts else {
            throw UVError(errno: EIO, operation: "read", subject: "net.ipv4.ip_local_port_range")
        }
        next.known = owners
        next.ports = ListeningPorts(
            shards: ports(of: .shard), others: ports(of: .other).union(Self.sshPorts), ephemeral: PortSet([ephemeral]))
        return next
    }
}
