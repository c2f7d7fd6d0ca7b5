// Who may do what. The kernel identifies a client of the control socket, and a token identifies a client of the HTTP
// port. Deploy/Guide/access.md explains the rules to operators.

import Ascend
import Base
import COpenSSL
import EventLoop
import Glibc
import HTTP

/// What a client may do. Each role includes those before it.
public enum AccessRole: String, CaseIterable, Comparable, Sendable {
    /// Probes, metrics and the addresses of the nodes.
    case monitor
    /// The page, the status and the events. They have no text that an engine has written.
    case view
    /// The logs, which may contain prompts, and the examinations, which make all nodes work.
    case read
    /// All orders, and the deployment with its secrets.
    case change

    public var seesEngineText: Bool { self >= .read }

    public static func < (left: AccessRole, right: AccessRole) -> Bool {
        allCases.prefix { $0 != right }.contains(left)
    }
}

/// The field `access` of the configuration file.
public struct AccessPolicy: Sendable {
    /// The role of a client without a token. If nil, this host may view, and other hosts may monitor.
    public var anonymous: AccessRole?
    /// The roles on the control socket, by the numbers of users and groups.
    public var users: [UInt32: AccessRole] = [:]
    public var groups: [UInt32: AccessRole] = [:]
    /// The tokens by their SHA-256.
    public var tokens: [String: (name: String, role: AccessRole)] = [:]
    /// The names with a dot under which a client without a token may ask.
    public var hostNames: [String] = []

    public init() {}

    /// Other users can open the control socket only if the operator has given one of them a role.
    public var socketMode: UInt32 { users.isEmpty && groups.isEmpty ? 0o600 : 0o666 }

    /// The client of a request.
    func caller(_ peer: HTTPPeer, _ headers: HTTPHeaders) -> Caller {
        switch peer {
        case .host(let address):
            return caller(isLocal: address == "::1" || address.hasPrefix("127."), headers)
        case .process(let process, let user, let ownGroups):
            let named = ownGroups.compactMap { groups[$0] } + [users[user] ?? anonymous ?? .view]
            return Caller(
                role: [0, geteuid()].contains(user) ? .change : named.max() ?? .monitor,
                identity: .user(user, process: process),
                remedy: "do it as root, or give this user the role under `access` in agent.yaml")
        }
    }

    private func caller(isLocal: Bool, _ headers: HTTPHeaders) -> Caller {
        let credential = headers["Authorization"].flatMap(Credential.init)
        guard let credential, let token = tokens[sha256(credential.token)] else {
            guard isBeyondDNSRebinding(headers["Host"] ?? "") else {
                return Caller(
                    role: .monitor,
                    remedy: "use the address of the node, add the host name to `access.host_names` "
                        + "in agent.yaml, or send a token",
                    usesForeignName: true)
            }
            let role = anonymous ?? (isLocal ? .view : .monitor)
            let remedy =
                credential == nil
                ? "send a token; `glm-agent token --help` explains it"
                : "this agent does not know the token; compare `access` in its agent.yaml"
            return Caller(role: role, remedy: remedy).limited(forBrowser: headers)
        }
        var caller = Caller(
            role: token.role, identity: .token(token.name), remedy: "use a token with that role, or the control socket")
        if token.role == .change, !isLocal {
            caller.role = .monitor
            caller.remedy =
                "this token has crossed the network without encryption: replace it, and send the new "
                + "one through `ssh -L` or a TLS proxy on the node"
        } else if credential.isPassword {
            // A browser also sends the password with requests that another web site triggers (CSRF).
            caller.role = min(token.role, .read)
        }
        return caller.limited(forBrowser: headers)
    }

    /// In DNS rebinding, a web site points its own host name at this agent to read the answers. Such a name has a dot.
    private func isBeyondDNSRebinding(_ authority: String) -> Bool {
        let host = String(authority.prefix { $0 != ":" })
        return host.hasPrefix("[") || !host.contains(".")
            || hostNames.contains {
                [$0, $0 + "."].map { $0.lowercased() }.contains(host.lowercased())
            }
            || (try? Endpoint(host: host, port: 0).canonical()) != nil
    }
}

/// The client of a request, with its role.
struct Caller {
    enum Identity {
        case user(UInt32, process: Int32)
        case token(String)
    }

    var role: AccessRole
    var identity: Identity?
    /// How the client can get a higher role.
    var remedy: String
    /// Whether the client has no token, and asks under a host name that a foreign web site may own.
    var usesForeignName = false

    func requireKnownName() throws(Rejection) {
        guard usesForeignName else { return }
        throw Rejection(.unauthorized, "this agent does not know the host name in the URL", remedy)
    }

    /// - Throws: the rejection if the client lacks that role.
    func require(_ needed: AccessRole) throws(Rejection) {
        guard role < needed else { return }
        throw Rejection(
            identity == nil ? .unauthorized : .forbidden,
            "this request needs the role \(needed), and \(name) has the role \(role)", remedy)
    }

    /// Limits a request from another web site to the role `view`, so that the site cannot put load on the nodes.
    fileprivate func limited(forBrowser headers: HTTPHeaders) -> Caller {
        guard role > .view, headers["Sec-Fetch-Site"]?.hasSuffix("-site") == true else {
            return self
        }
        return Caller(role: .view, identity: identity, remedy: "open the page of the agent itself")
    }

    /// The name for the events.
    var name: String {
        switch identity {
        case nil: "a client without a token"
        case .token(let name): "token \(name)"
        case .user(let user, let process): requesterName(user: user, process: process)
        }
    }
}

/// The user of a process, for the events. After `sudo`, the name also has the user who logged in.
public func requesterName(user: UInt32, process: Int32) -> String {
    let login = (try? Files.text("/proc/\(process)/loginuid")).flatMap { UInt32($0) }
    guard let login, login != user, login != .max else { return "user \(name(of: user))" }
    return "user \(name(of: login)) as \(name(of: user))"
}

/// The name in /etc/passwd, or else the number. A directory service is not asked, because it could block the loop.
private func name(of user: UInt32) -> String {
    let entries = ((try? Files.text("/etc/passwd")) ?? "").split(separator: "\n").lazy.map {
        $0.split(separator: ":", omittingEmptySubsequences: false)
    }
    return entries.first { $0.count > 2 && UInt32($0[2]) == user }.map { String($0[0]) } ?? "\(user)"
}

/// The value of the header `Authorization`. A browser sends the token as the password of the scheme Basic.
private struct Credential {
    let token: String
    let isPassword: Bool

    init?(_ header: String) {
        let words = header.split(separator: " ")
        guard words.count == 2 else { return nil }
        isPassword = words[0].lowercased() == "basic"
        guard isPassword else {
            token = String(words[1])
            return
        }
        let encoded = Array(words[1].utf8)
        var decoded = [UInt8](repeating: 0, count: encoded.count + 3)
        guard EVP_DecodeBlock(&decoded, encoded, Int32(encoded.count)) > 0 else { return nil }
        let password = decoded.prefix { $0 != 0 }.drop { $0 != UInt8(ascii: ":") }.dropFirst()
        token = String(decoding: password, as: UTF8.self)
    }
}
