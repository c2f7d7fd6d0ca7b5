// Tests the rules of the firewall as text. `Tests/run firewall` gives them to the kernel.

import Ascend
import Base
import Planning
import Profiles
import Supervision
import Testing

@testable import AgentRuntime
@testable import ClusterState

@Suite struct FirewallRulesTests {
    private func ports(_ text: String) throws -> PortSet { PortSet(try PortRange.list(text)) }

    @Test func `whole ranges are closed, except the service, the agent and other programs`() throws {
        let rules = FirewallRules(
            nodes: ["10.0.0.1", "fd00::2"].compactMap(NumericAddress.init),
            revoked: ["10.0.0.3"].compactMap(NumericAddress.init), trusted: ["10.0.0.0/24"],
            agentPorts: try ports("17600"), planned: try ports("5000-5006,6688"),
            service: try ports("6688"),
            listening: ListeningPorts(
                shards: try ports("6688,7000,40001"), others: try ports("22,22222,40001"),
                ephemeral: try ports("32768-60999")))
        let (new, reset) = ("tcp flags & (syn | ack) == syn", "reject with tcp reset")
        let expected: [String] = [
            "iif lo accept",
            "ip saddr { 10.0.0.3 } tcp dport { 6688,7000,17600,40001 } \(reset)",
            """
            ip saddr { 10.0.0.3 } tcp dport { 5000-5006,6688,7000,15000-22221,22223-29999,32768-60999 } \(new) \(reset)
            """,
            "ip saddr { 10.0.0.1 } accept", "ip6 saddr { fd00::2 } accept",
            "ip saddr 10.0.0.0/24 accept", "tcp dport { 7000,40001 } \(reset)",
            "tcp dport { 5000-5006,7000,15000-17599,17601-22221,22223-29999,32768-60999 } \(new) \(reset)",
        ]
        #expect(rules.lines == expected)
        #expect(rules.spared.description == "22222")
        #expect(rules.internalPorts.description == "5000-5006,7000,40001")
    }

    private let stamp = Stamp(WallTime(millisecondsSinceEpoch: 0))
    private let nodes = (1...2).map { ConfiguredNode(node: NodeID("n\($0)"), address: "10.0.0.\($0)") }

    /// A mixed group without a router serves.
    private func serving() throws -> (ReplicatedState, Assignment) {
        let profile = try ProfileCatalog.profile(named: AgentConfigurationTests.profile)
        let plan = try profile.plan(on: nodes.map { $0.candidate() })
        var state = ReplicatedState()
        state.initializeRoster(nodes)
        state.seed(Deployment(profile: profile, modelPath: "/w", engine: .sglang), from: nodes[0].node, stamp)
        state.launch(plan.groups[0], stamp)
        state.loaded(state.instances[0].id, stamp)
        return (state, plan.groups[0])
    }

    @Test func `without a router, the port of the engine closes from wrong text until a test passes`() throws {
        var (state, group) = try serving()
        func isOpen() -> Bool {
            var rules = FirewallRules()
            rules.follow(state, members: nodes, on: group.nodes[0])
            return !rules.service.isEmpty
        }
        #expect(isOpen())
        let finding = CanaryFinding(route: [group.name], .wrongText("!", expected: ["a"]), .alone, since: stamp.wall)
        state.eject(state.instances[0].id, finding, stamp)
        #expect(!isOpen())
        state.end(state.instances[0].id, EndCause(.restarted), stamp)
        #expect(!isOpen())
        state.launch(group, stamp)
        state.loaded(state.instances[0].id, stamp)
        #expect(!isOpen())
        state.admit(state.instances[0].id, stamp)
        #expect(isOpen())
    }

    @Test func `the first rules wait for all addresses of the nodes that serve`() throws {
        var (state, _) = try serving()
        state.recordAddresses { $0 == nodes[0].node ? ["10.1.0.1"] : nil }
        #expect(state.hostsWithUnknownAddresses == [nodes[1].node])
        state.recordAddresses { $0 == nodes[1].node ? [] : nil }
        #expect(state.hostsWithUnknownAddresses == [])
        var rules = FirewallRules()
        rules.follow(state, members: nodes, on: nodes[1].node)
        #expect(rules.nodes.map(\.text) == ["10.0.0.1", "10.0.0.2", "10.1.0.1"])
    }

    @Test func `an address is let in only when it is agreed, and its node has joined`() {
        let all = (1...3).map { ConfiguredNode(node: NodeID("n\($0)"), address: "10.0.0.\($0)") }
        var (state, generator) = (ReplicatedState(), SystemRandomNumberGenerator())
        let token = JoinToken(using: &generator, expires: WallTime(millisecondsSinceEpoch: 9000))
        let stamp = Stamp(WallTime(millisecondsSinceEpoch: 0))
        func accepted() -> [String] {
            var rules = FirewallRules()
            rules.follow(state, members: all, on: all[0].node)
            return rules.nodes.map(\.text)
        }
        state.initializeRoster([all[0]])
        #expect(accepted() == ["10.0.0.1"])
        #expect(state.apply(.members(.invite(all[1], token)), stamp) == nil)
        #expect(accepted() == ["10.0.0.1"])
        state.identify([KeyedNode(all[1].node, key: NodeKey("a key"))], stamp)
        #expect(accepted() == ["10.0.0.1", "10.0.0.2"])
    }
}
