// Who gets which role, and what a role allows. `Tests/run access` tests the same with real agents and users.

import Ascend
import Base
import ClusterState
import Glibc
import HTTP
import Node
import Testing
import WireProtocol

@testable import ControlAPI

@Suite struct AccessTests {
    private static let (here, elsewhere) = (HTTPPeer.host("127.0.0.1"), HTTPPeer.host("192.0.2.1"))
    private var policy = AccessPolicy()

    init() {
        policy.tokens = [sha256("r"): ("reader", .read), sha256("c"): ("ci", .change)]
    }

    @Test(arguments: AccessRole.allCases.dropLast())
    func `every route refuses a lower role, and nothing reaches the node`(role: AccessRole) throws {
        let bench = try ControlBench(as: role)
        let more = ["get /v1/doctor?preflight=1 change", "get /healthz?confirmed=true view"]
        for words in (bench.server.routes + more).map({ $0.split(separator: " ").map(String.init) }) {
            guard role < (try #require(AccessRole(rawValue: words[2]))) else { continue }
            let response = try bench.send(words[0] == "get" ? .get : .post, words[1])
            #expect(response.status == .forbidden, "\(words)")
        }
        #expect(bench.agent.asked.isEmpty && bench.agent.recorded.isEmpty)
    }

    @Test func `without a known token, this host may view and other hosts may monitor`() {
        var policy = policy
        for headers: HTTPHeaders in [
            [:], ["Authorization": "Bearer x"], ["Authorization": "Basic ="],
        ] {
            #expect(policy.caller(Self.here, headers).role == .view)
            #expect(policy.caller(Self.elsewhere, headers).role == .monitor)
        }
        policy.anonymous = .view
        #expect(policy.caller(Self.elsewhere, [:]).role == .view)
        policy.anonymous = .monitor
        #expect(policy.caller(Self.here, [:]).role == .monitor)
    }

    @Test func `a token that may change is refused after it has crossed the network`() {
        #expect(policy.caller(Self.here, ["Authorization": "Bearer c"]).role == .change)
        #expect(policy.caller(Self.elsewhere, ["Authorization": "Bearer c"]).role == .monitor)
        #expect(policy.caller(Self.elsewhere, ["Authorization": "Bearer r"]).role == .read)
    }

    @Test func `a name that a foreign page could rebind gives no view`() {
        let table: KeyValuePairs<String, AccessRole> = [
            "127.0.0.1:7601": .view, "localhost:7601": .view, "[::1]:7601": .view, "node-1": .view,
            "evil.example:7601": .monitor, "127.0.0.1.evil.example": .monitor,
        ]
        for (host, role) in table {
            #expect(policy.caller(Self.here, ["Host": host]).role == role, "\(host)")
        }
    }

    @Test func `a name with a dot is foreign, unless the operator has listed it`() {
        var policy = policy
        policy.hostNames = ["Node-1.example"]
        let table: KeyValuePairs<String, Bool> = [
            "node-1.example:7601": false, "NODE-1.example.": false, "10.0.0.1:7601": false,
            "node-1.example.evil.example": true, "evil.node-1.example": true,
        ]
        for (host, isForeign) in table {
            let caller = policy.caller(Self.elsewhere, ["Host": host])
            #expect(caller.usesForeignName == isForeign, "\(host)")
        }
    }

    @Test func `the refusal of a revoked node is no error, except on that node`() {
        let status = RememberingAgent().status(for: .view)
        let table: KeyValuePairs<String, Problem.Severity> = [
            "node-4": .warning, "node-3": .error, status.node: .error,
        ]
        for (node, severity) in table {
            let answer = ProblemsAnswer(
                status, distrust: [Credential.Refusal.revoked.text(about: NodeID(node))],
                revoked: [NodeID("node-4"), NodeID(status.node)])
            #expect(answer.problems.map(\.severity) == [severity], "\(node)")
        }
    }

    @Test func `the password of a browser changes nothing, and a foreign page cannot use it`() {
        // This is "u:c" in Base64.
        var headers: HTTPHeaders = ["Authorization": "Basic dTpj"]
        #expect(policy.caller(Self.here, headers).role == .read)
        headers.append("Sec-Fetch-Site", "cross-site")
        #expect(policy.caller(Self.here, headers).role == .view)
    }

    @Test func `a local user has the highest role of its name and its groups`() {
        var policy = policy
        #expect(policy.socketMode == 0o600)
        let other = geteuid() + 1
        (policy.users, policy.groups) = ([other: .read], [7: .change, 8: .monitor])
        let table: [(user: UInt32, groups: [UInt32], role: AccessRole)] = [
            (0, [], .change), (geteuid(), [], .change), (other, [8], .read),
            (other, [8, 7], .change), (other + 1, [0], .view),
        ]
        for row in table {
            let peer = HTTPPeer.process(id: 0, user: row.user, groups: row.groups)
            #expect(policy.caller(peer, ["Authorization": "Bearer c"]).role == row.role, "\(row)")
        }
    }

    @Test func `an order without a command of its own is executed only after it was recorded`() throws {
        let bench = try ControlBench()
        bench.agent.launch(generation: 1)
        bench.agent.recordAnswer = .refused(.noLeader(nil))
        for (path, body) in [
            ("/v1/members", #"{"order": "lead", "node": "a"}"#),
            ("/v1/drill", #"{"what": "kill-shard", "target": "mixed-0/0"}"#),
        ] {
            #expect(try bench.send(.post, path, body: body).status == .serviceUnavailable)
        }
        #expect(bench.agent.recorded == [.lead(NodeID("a")), .drill("kill-shard", target: "mixed-0/0")])
        #expect(bench.agent.asked.isEmpty && bench.agent.askers == ["token test", "token test"])
    }
}
