// How the cluster recognises a node. Each node makes its own key. The roster records the key when the node first
// connects, and from then on only that key counts. The secret or a join token is needed only for this first connection.

public import Base
import CBOR

/// The public key of a node: Ed25519, as 64 hexadecimal digits.
public struct NodeKey: Hashable, Sendable, CustomStringConvertible {
    public let digits: String

    public init(_ digits: String) {
        self.digits = digits
    }

    /// The short form, for people.
    public var description: String { String(digits.prefix(16)) }
}

/// A secret with which one node can join once.
public struct JoinToken: Hashable, Sendable, CustomStringConvertible {
    /// The prefix of every token. It distinguishes a token from the secret of a cluster.
    public static let prefix = "glm-join-"

    /// The content of the node's secret file.
    public let text: String
    public private(set) var expires: WallTime
    /// A used token admits nobody. If its node loses the roster, the other nodes still authenticate with the token.
    public internal(set) var isUsed = false
}

extension JoinToken {
    /// - Parameters:
    ///   - generator: must be unpredictable, except in tests.
    ///   - expires: when the token stops admitting its node.
    public init(using generator: inout some RandomNumberGenerator, expires: WallTime) {
        text = Self.prefix + hexadecimal((0..<32).map { _ in generator.next() })
        self.expires = expires
    }

    mutating func expire() { expires = WallTime(millisecondsSinceEpoch: 0) }

    /// Whether the token is neither used nor withdrawn. Its time may have passed.
    var isPending: Bool { !isUsed && expires.millisecondsSinceEpoch > 0 }

    /// Never contains the secret text.
    public var description: String { "a join token that expires at \(expires)" }
}

/// What the roster knows about the identity of one node.
public struct Credential: Hashable, Sendable {
    /// Nil until the node has joined.
    public var key: NodeKey?
    public var token: JoinToken?
    /// The operator has revoked the key. Only a token lets the node join again, with another key.
    public var isRevoked: Bool

    public init(key: NodeKey? = nil, token: JoinToken? = nil, isRevoked: Bool = false) {
        self.key = key
        self.token = token
        self.isRevoked = isRevoked
    }

    /// Why an agent may not speak as a node.
    public enum Refusal: Hashable, Sendable {
        case revoked, revokedKey, otherKey, expiredToken, unknownToken, unknownSecret
    }

    /// Why an agent with that key may not speak as this node. Nil if it may.
    ///
    /// `knowsSecret` and `knowsToken` say what the agent has proved.
    public func refusal(to key: NodeKey, knowsSecret: Bool, knowsToken: Bool, at now: WallTime) -> Refusal? {
        if key == self.key {
            guard isRevoked else { return nil }
            return hasUnusedToken ? .revokedKey : .revoked
        }
        if let token, !token.isUsed {
            guard knowsToken else { return .unknownToken }
            return now < token.expires ? nil : .expiredToken
        }
        if isRevoked { return .revoked }
        if self.key != nil { return .otherKey }
        return knowsSecret ? nil : .unknownSecret
    }

    /// Whether the roster may record this key.
    public func awaits(_ key: NodeKey) -> Bool {
        guard key != self.key else { return false }
        if hasUnusedToken { return true }
        return self.key == nil && !isRevoked
    }

    private var hasUnusedToken: Bool { token?.isUsed == false }
}

extension Credential.Refusal {
    /// The reason and the remedy, for the operator.
    public func text(about node: NodeID) -> String {
        let remedy = "`glm-agent members join-token \(node)`"
        return switch self {
        case .revoked: "\(node) is revoked"
        case .revokedKey:
            "\(node) still has its revoked key. Remove its file \(node).key, and restart its agent"
        case .otherKey:
            "\(node) has another key than the cluster knows. If you have reinstalled it, run \(remedy)"
        case .expiredToken:
            "the join token of \(node) has expired, or was withdrawn. Make a new one with \(remedy)"
        case .unknownToken: "\(node) does not have its join token in its secret file"
        case .unknownSecret: "\(node) has another secret, or belongs to another cluster"
        }
    }
}

/// A node with its key.
public struct KeyedNode: Codable, Hashable, Sendable {
    public let node: NodeID
    public let key: NodeKey

    public init(_ node: NodeID, key: NodeKey) {
        self.node = node
        self.key = key
    }
}

extension NodeKey: JSONScalar {
    public var scalar: String { digits }
    public init(scalar: String) { self.init(scalar) }
}
