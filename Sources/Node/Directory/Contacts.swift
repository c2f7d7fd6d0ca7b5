// The nodes that this node communicates with: the nodes of the roster, and removed nodes that still participate in the
// log. The roster comes from the agreed state. Until this node has applied the log on its disk, the roster on disk
// counts, committed or not. Before any roster exists, the configuration file counts.

import Base
import CBOR
import ClusterState
import Consensus
import WireProtocol

/// The nodes that a node communicates with.
struct Contacts: Equatable, Sendable {
    /// The nodes of the cluster, in the operator's order.
    var members: [ConfiguredNode]
    /// The members, and the removed nodes that still participate in the log.
    var everyone: [ConfiguredNode]
    /// The nodes whose removal is complete. This node accepts their streams to tell them so, but does not connect to
    /// them.
    var departed: [ConfiguredNode]
    var credentials: [NodeID: Credential]
    private let memberNames: Set<NodeID>
    private let allNames: Set<NodeID>

    /// Uses the roster, or the configuration file if there is none. A newer roster of another node only adds nodes.
    init(file: [ConfiguredNode], roster: Roster, update: RosterUpdate?, participants: [Participants]) {
        members = roster.isAgreed ? roster.nodes : file
        credentials = roster.credentials
        if let update, update.serial > roster.serial {
            var names = Set(members.map(\.node))
            for added in update.nodes where names.insert(added.node).inserted {
                let removed = roster.knownNode(added.node)
                members.append(removed ?? added)
                if removed == nil { credentials[added.node] = update.credentials[added.node] }
            }
        }
        memberNames = Set(members.map(\.node))
        var known = members
        var names = memberNames
        for node in participants.flatMap(\.all) where !names.contains(node) {
            let place =
                roster.knownNode(node) ?? update?.nodes.first { $0.node == node }
                ?? file.first { $0.node == node }
            if let place {
                known.append(place)
                names.insert(node)
            }
        }
        everyone = known
        allNames = names
        departed = roster.departures.map(\.node).filter { !names.contains($0.node) }
    }

    /// Takes the addresses and keys of that roster. A revoked key stays revoked.
    mutating func prefer(_ other: RosterUpdate) {
        everyone = everyone.map { own in other.nodes.first { $0.node == own.node } ?? own }
        credentials.merge(other.credentials) { own, newer in own.key == newer.key ? own : newer }
    }

    func contains(_ node: NodeID) -> Bool { allNames.contains(node) }

    func isMember(_ node: NodeID) -> Bool { memberNames.contains(node) }

    /// The names of the members.
    var names: [NodeID] { members.map(\.node) }
}
