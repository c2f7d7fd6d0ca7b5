// Changes the state directory of a stopped agent so that its node can continue alone, after most voters were lost for
// good. The change is written as normal log entries, so the node needs no special handling when it starts.

public import Base
import CBOR
import ClusterState
public import Consensus
import ControlAPI
public import EventLoop
import Glibc
public import Host
import Node
import StateStore
import Storage
import WireProtocol

/// The recovery of one state directory.
public final class StateRecovery {
    public let node: NodeID
    /// The last index of its log.
    public let lastIndex: LogIndex
    public let term: Term
    /// The nodes that the recovery removes.
    public let others: [NodeID]
    /// Repairs that were made when the directory was opened; usually none.
    public let repairs: [String]

    private let loop: Loop
    private let store: DurableStore
    private let state: DurableState
    private let own: ConfiguredNode
    private let listed: [ConfiguredNode]

    /// Opens the state directory. No agent may be using it.
    /// - Throws: ``AgentError`` if the directory cannot be used or is empty.
    public init(_ loop: Loop, _ configuration: AgentConfiguration, host: HostFacts) throws(AgentError) {
        self.loop = loop
        do {
            own = try configuration.findOwnNode(on: host).node
            let opened = try configuration.openStore(of: own.node, on: loop)
            store = opened.store
            state = opened.state
            repairs = opened.repairs
        } catch StorageError.inUse(let directory, let holder) {
            throw AgentError(
                "the agent of this node is running (process \(holder ?? "unknown") uses \(directory)). Stop it "
                    + "first: systemctl stop glm-agent")
        } catch {
            throw AgentError("\(error)")
        }
        guard state.lastIndex > .zero else {
            throw AgentError(
                "\(configuration.stateDirectory) is empty: this node was never part of the cluster, so "
                    + "there is nothing to recover here. Recover another node")
        }
        node = own.node
        lastIndex = state.lastIndex
        term = state.entries.last?.term ?? state.snapshot?.term ?? .zero
        let takingPart = state.participants?.all ?? []
        listed = configuration.nodes
        others = Set(listed.map(\.node) + takingPart).subtracting([own.node]).sorted()
    }

    /// Writes the recovery.
    /// - Throws: ``AgentError`` if the disk refuses the write. Nothing changes then.
    public func perform() throws(AgentError) {
        let requester = Requester(name: requesterName(user: getuid(), process: getpid()), node: node)
        let replica = Replica(on: state)
        var next = replica.state
        // If the roster is agreed already, this has no effect.
        next.initializeRoster(listed)
        next.recoverAlone(own, Stamp(loop.wallTime, time: next.lastStamp.time, askedBy: requester))
        var entropy = SystemRandomNumberGenerator()
        let recovered = state.recovered(
            asOnlyVoter: node, on: store.identity.disk,
            of: ClusterNumber(continuing: state.participants?.cluster, random: entropy.next()),
            commands: [replica.transaction(to: next).encoded])
        let request = PersistRequest(
            token: PersistToken(1),
            entries: recovered.entries.filter { $0.index > lastIndex },
            hardState: recovered.hardState)
        var outcome: Result<PersistToken, StorageError>?
        store.persist(request) { outcome = $0 }
        guard loop.run(within: .seconds(30), until: { outcome != nil }), let outcome else {
            throw AgentError("the disk does not answer; check it, and try again")
        }
        if case .failure(let error) = outcome { throw AgentError(error) }
    }
}

extension DurableState {
    /// The store does not know what a snapshot contains. So the agent checks it before it starts from it.
    func checkSnapshot(path: String) throws(StorageError) {
        do {
            if let snapshot { _ = try StateStore(decoding: snapshot.state) }
        } catch {
            throw .damaged(
                path: path, offset: 0, reason: "its snapshot is invalid, or is of a newer version (\(error))")
        }
    }
}
