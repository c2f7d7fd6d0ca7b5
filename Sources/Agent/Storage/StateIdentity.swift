// The identity of a state directory. If a node started with another node's votes and log, it could vote twice in one
// term. So a copied directory or a wrong node name must be detected before the first message. A copy under the right
// name but on another machine gets a new id.

public import Base
public import Consensus

/// The owner of a state directory. The file `identity` stores it as JSON.
public struct StateIdentity: Hashable, Sendable {
    public let node: NodeID
    public let cluster: String
    /// A random id, drawn when the directory was made. It differs even between directories of the same node.
    public let id: String
    /// The machine on which the id was drawn; 0 if unknown.
    public let machine: UInt64

    /// The `id` in the form that consensus uses.
    public var disk: DiskID? { UInt64(id, radix: 16).map { DiskID($0) } }

    /// The identity of a new directory.
    static func new(node: NodeID, cluster: String, machine: UInt64) -> StateIdentity {
        let id = UInt64.random(in: .min ... .max).hexadecimal
        return StateIdentity(node: node, cluster: cluster, id: id, machine: machine)
    }

    /// The identity of this directory on that machine. It is unchanged if the machine is the same or unknown.
    func on(_ machine: UInt64) -> StateIdentity {
        guard machine != 0, self.machine != machine else { return self }
        if self.machine == 0 {
            return StateIdentity(node: node, cluster: cluster, id: id, machine: machine)
        }
        return .new(node: node, cluster: cluster, machine: machine)
    }
}

extension StateIdentity {
    /// The format of the whole directory. Increase it with every change that an older agent would misread, such as a
    /// new kind of entry in the log.
    private static let format = 2

    /// The part of the file that every version can read.
    private struct Header: Decodable {
        let format: Int
    }

    private struct Document: Codable {
        let format: Int
        let node: NodeID
        let cluster: String
        let id: String
        let machine: String
    }

    var file: [UInt8] {
        let document = Document(format: Self.format, node: node, cluster: cluster, id: id, machine: machine.hexadecimal)
        return Array(document.json.sealed.pretty.utf8)
    }

    init(file bytes: [UInt8], path: String) throws(StorageError) {
        let document: JSONValue
        do {
            document = try JSONValue(parsing: bytes)
        } catch {
            throw .damaged(path: path, offset: error.offset, reason: error.reason)
        }
        guard document.isIntact else {
            throw .damaged(path: path, offset: 0, reason: "its checksum does not match")
        }
        if let format = try? Header(json: document).format, format != Self.format {
            if format < Self.format { throw .older(path: path) }
            throw .newer(path: path, format: format)
        }
        guard let found = try? Document(json: document), found.format == Self.format,
            let machine = UInt64(found.machine, radix: 16)
        else {
            throw .damaged(path: path, offset: 0, reason: "it is not the identity of a state directory")
        }
        self.init(node: found.node, cluster: found.cluster, id: found.id, machine: machine)
    }
}
