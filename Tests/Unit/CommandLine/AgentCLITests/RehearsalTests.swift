// Tests the parts of a rehearsal that need no cluster. EndToEndTests runs complete rehearsals.

import Base
import ClusterState
import EventLoop
import Glibc
import Host
import Membership
import Node
import Planning
import Profiles
import Supervision
import Testing
import YAML

@testable import AgentCLI
@testable import AgentRuntime
@testable import CommandSupport
@testable import ControlAPI
@testable import Fleet
@testable import Shell

@Suite struct RehearsalTests {
    private func profile() throws -> Profile {
        try ProfileCatalog.profile(named: rehearsedByDefault)
    }

    private func temporaryDirectory() throws -> String {
        var template = Array("/tmp/glm-test-XXXXXX".utf8CString)
        let made = try #require(mkdtemp(&template))
        return String(cString: made)
    }

    // MARK: - Phases

    @Test func `a ready cluster has completed every phase`() {
        let statuses = [ClusterStatus?](repeating: StatusSamples.ready, count: 4)
        for phase in RehearsalPhase.allCases { #expect(phase.isReached(statuses), "\(phase)") }
    }

    @Test func `a node that does not answer delays every phase and is named`() {
        let statuses: [ClusterStatus?] = [StatusSamples.ready, .none]
        for phase in RehearsalPhase.allCases {
            #expect(!phase.isReached(statuses))
            #expect(phase.whatIsMissing(statuses, names: ["a", "b"]) == "no answer yet from b")
        }
    }

    @Test(arguments: RehearsalPhase.allCases)
    func `each phase checks its own condition`(phase: RehearsalPhase) {
        var status = StatusSamples.ready
        switch phase {
        case .formed: status.members[2].state = .suspect
        case .elected: status.leader = nil
        case .planned: status.groups = []
        case .launched: status.routers[0].pid = nil
        case .ready: status.ready = false
        }
        let statuses = [ClusterStatus?](repeating: status, count: 4)
        #expect(!phase.isReached(statuses))
        #expect(!phase.whatIsMissing(statuses, names: ["a", "b", "c", "d"]).isEmpty)
    }

    @Test func `the election phase does not accept two leaders`() {
        var other = StatusSamples.ready
        other.leader = "node-3"
        #expect(!RehearsalPhase.elected.isReached([StatusSamples.ready, other]))
    }

    @Test func `a rehearsal ends with the reason if a group or the router has failed for good`() {
        #expect(RehearsalPhase.whatIsGivenUp([nil]) == nil)
        for sample in StatusSamples.all {
            #expect(RehearsalPhase.whatIsGivenUp([sample.status]) == nil, "\(sample.name)")
        }
        var status = StatusSamples.ready
        status.routers[0].state = .failed
        status.routers[0].why = "5 failures in a row"
        let others: [ClusterStatus?] = [nil, StatusSamples.ready]
        #expect(RehearsalPhase.whatIsGivenUp(others + [status]) == "router has failed: 5 failures in a row")
        status.groups[1].state = .failed
        status.groups[1].why = "out of memory"
        #expect(RehearsalPhase.whatIsGivenUp([status]) == "decode-0 has failed: out of memory")
    }

    @Test func `a rehearsal ends if an agent is killed three times in ten seconds`() {
        func mayRestart(_ seconds: [Int]) -> [Bool] {
            var kills = AgentKills()
            return seconds.map { kills.mayRestart(after: "a", at: Instant.zero + .seconds($0)) }
        }
        #expect(mayRestart([0, 4, 9]) == [true, true, false])
        #expect(mayRestart([0, 9, 18, 27]) == [true, true, true, true])
        var kills = AgentKills()
        let others = ["a", "b", "c"].map { kills.mayRestart(after: $0, at: .zero) }
        #expect(others == [true, true, true], "each is counted by itself")
    }

    // MARK: - Site

    @Test(arguments: ProfileCatalog.names)
    func `the configuration of every node is valid for every published profile`(name: String) throws {
        let profile = try ProfileCatalog.profile(named: name)
        let directory = try temporaryDirectory()
        defer { try? Files.removeTree(directory) }
        let site = try RehearsalSite(directory: directory, profile: profile, nodeCount: profile.nodesNeeded)
        try site.prepare()
        for node in site.nodes {
            let configuration = try AgentConfiguration.load(node.configuration)
            #expect(configuration.ownNode == NodeID(node.name))
            #expect(configuration.nodes.map(\.address) == site.nodes.map(\.address))
            #expect(configuration.controlSocket == node.socket)
            #expect(configuration.engine == .rehearsal)
            #expect(configuration.hostTuning == .off)
            #expect(configuration.keyError == nil)
            #expect(configuration.profile.environment.contains(NamedValue("GLM_REHEARSAL_LOAD_SECONDS", "1")))
            #expect(try configuration.findOwnNode(on: .current()).interface == "lo")
        }
    }

    @Test func `an operator's own profile is rehearsed unchanged`() throws {
        let own = try Profile.parse(
            "profile: mine\nextends: [\(rehearsedByDefault)]\nenvironment: {OURS: 1}\n", file: "mine.yaml")
        let directory = try temporaryDirectory()
        defer { try? Files.removeTree(directory) }
        let site = try RehearsalSite(directory: directory, profile: own, nodeCount: 4)
        try site.prepare()
        let configuration = try AgentConfiguration.load(site.nodes[0].configuration)
        #expect(configuration.profile.name == "mine")
        #expect(configuration.profile.environment.contains(NamedValue("OURS", "1")))
    }

    @Test func `if a port is in use, the rehearsal uses another network`() throws {
        let loop = try Loop()
        defer { loop.close() }
        let profile = try profile()
        let before = try RehearsalSite(directory: "/tmp/x", profile: profile, nodeCount: 4)
        let taken = Endpoint(host: before.nodes[3].address, port: 7600)
        let listener = try StreamListener(loop, on: taken) { $0.close() }
        let after = try RehearsalSite(directory: "/tmp/x", profile: profile, nodeCount: 4)
        #expect(after.nodes[3].address != before.nodes[3].address)
        withExtendedLifetime(listener) {}
    }

    @Test func `a path that is too long for a socket is refused before any file is written`() throws {
        let profile = try profile()
        let long = "/tmp/" + String(repeating: "x", count: 100)
        let failure = #expect(throws: CommandFailure.self) {
            try RehearsalSite(directory: long, profile: profile, nodeCount: 4)
        }
        #expect(failure?.reason.contains("--dir") == true)
    }

    // MARK: - Answer

    @Test(arguments: ProfileCatalog.names)
    func `plan and profile determine the expected answer`(name: String) throws {
        let profile = try ProfileCatalog.profile(named: name)
        let site = try RehearsalSite(directory: "/tmp/x", profile: profile, nodeCount: profile.nodesNeeded)
        let answer = try RehearsalAnswer(site: site, plan: plan(of: site))
        let prefills = profile.role(.prefill)?.groups ?? 1
        #expect(Set(answer.expected).count == prefills, "\(answer.expected)")
        #expect(answer.model.lowercased().hasPrefix("glm-5"))
        #expect(answer.url.hasSuffix("/v1/completions"))
        #expect(answer.expected.allSatisfy { !$0.isEmpty })
    }

    /// The answer of `GET /v1/plan` if the groups are placed on the nodes in order.
    private func plan(of site: RehearsalSite) -> PlanAnswer {
        var nodes = site.nodes[...]
        var groups: [PlanAnswer.Group] = []
        for role in site.profile.roles {
            for index in 0..<role.groups {
                let holders = nodes.prefix(role.nodes)
                nodes = nodes.dropFirst(role.nodes)
                groups.append(group("\(role.role.rawValue)-\(index)", role.role, Array(holders)))
            }
        }
        if site.profile.router != nil { groups.append(group("router", .router, [])) }
        return PlanAnswer(epoch: Epoch(1), profile: site.profile.name, groups: groups, spares: [], explanation: [])
    }

    private func group(_ name: String, _ role: Role, _ nodes: [RehearsalSite.Node]) -> PlanAnswer.Group {
        PlanAnswer.Group(
            name: GroupName(name), role: role, url: "http://\(nodes.first?.address ?? ""):8000",
            distInit: nil, bootstrap: nil, store: nil,
            ranks: nodes.enumerated().map {
                PlanAnswer.Rank(rank: $0, node: $1.name, address: $1.address)
            })
    }

    @Test(arguments: [
        "rehearse --spares 201", "rehearse --spares x", "rehearse --timeout -1", "rehearse nothing",
        "rehearse --dir", "render", "render x --nodes a --interface b --model /c",
        "profiles show nothing", "profiles validate /nonexistent.yaml",
    ])
    func `wrong arguments start nothing`(line: String) {
        let (code, printed) = runLine(line)
        #expect(code == .usage, "\(printed.complaints)")
    }
}
