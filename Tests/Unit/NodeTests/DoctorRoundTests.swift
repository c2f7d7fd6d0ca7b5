// The questions of an examination, and what a missing answer means.

import Ascend
import Base
import Doctor
import Testing
import WireProtocol

@testable import Node

@Suite struct DoctorRoundTests {
    private let facts = PeerAnswer.document(of: NodeExamination(inventory: NodeInventory(), environment: []))
    private let one = NodeID("a")
    private let other = NodeID("b")

    @Test func `the launch gate also tests ports that already serve, even for a group on one node`() {
        let store = DialTarget(node: other, endpoint: Endpoint(host: "10.0.0.1", port: 24670))
        let own = DialTarget(node: one, endpoint: Endpoint(host: "10.0.0.3", port: 8998))
        var round = DoctorRound([one], .init(group: GroupName("decode-0"), served: [store, own]), clocksAhead: [:])
        _ = round.next()
        #expect(round.next(after: [one: facts]).map(\.question) == [.reach(dials: [store], pings: [])])
        let dial = Dial(from: one, to: other, endpoint: store.endpoint, failure: "timed out")
        _ = round.next(after: [one: .document(of: Reachability(dials: [dial]))])
        let found = DoctorReport(of: round.examination).findings.filter {
            $0.evidence.hasPrefix("cannot reach")
        }
        #expect(found.map(\.evidence) == ["cannot reach 10.0.0.1:24670 of b: timed out"])
        #expect(found.map(\.severity) == [.warning], "the group may never use that port")
    }

    @Test(arguments: [
        ("10.0.0.2", "10.0.0.2", ["10.0.0.2"]), ("10.0.0.2", "127.0.0.1", []),
        ("10.0.0.2", "0.0.0.0", ["10.0.0.2"]), ("127.0.0.2", "127.0.0.2", ["127.0.0.2"]),
    ])
    func `a node dials only the ports that another node offers to other hosts`(
        address: String, listens: String, dialed: [String]
    ) {
        var found = NodeExamination(inventory: NodeInventory(), environment: [])
        found.address = address
        found.ports = [PlannedPort(Endpoint(host: listens, port: 6688), .own)]
        var round = DoctorRound([one, other], hasPreflight: false, clocksAhead: [:])
        _ = round.next()
        let questions = round.next(after: [one: facts, other: .document(of: found)])
        let dials = dialed.map { DialTarget(node: other, endpoint: Endpoint(host: $0, port: 6688)) }
        #expect(questions.first?.question == .reach(dials: dials, pings: []))
    }

    @Test func `a node that does not answer is a finding, and gets no further question`() {
        var round = DoctorRound([one, other], hasPreflight: true, clocksAhead: [:])
        #expect(round.next().map(\.node) == [one, other])
        let answers: [PeerAnswer] = [
            facts, .document(of: Reachability()),
            .document(of: InstalledSoftware(sglang: .known("0.5.20"))),
        ]
        for answer in answers { #expect(round.next(after: [one: answer]).map(\.node) == [one]) }
        let refused = ReadCommand("s", .known([SoftwareFault(.command, "no")]), ageSeconds: 9)
        #expect(round.next(after: [one: .document(of: [refused])]).isEmpty)
        #expect(DoctorReport(of: round.examination).reused.map(\.ageSeconds) == [9])
        let evidence = Set(DoctorReport(of: round.examination).findings.map(\.evidence))
        #expect(
            evidence.isSuperset(of: [
                "its agent did not answer", "SGLang rejects the command of s: no",
            ]))
    }

    @Test func `a silent node prevents the launch even if the hosts are not examined`() {
        var round = DoctorRound([one], .init(group: GroupName("decode-0"), examinesHosts: false), clocksAhead: [:])
        #expect(round.next().map(\.question) == [.software(launchOf: GroupName("decode-0"))])
        #expect(round.next().isEmpty)
        #expect(round.examination.gate(accepting: []).map(\.effect) == [.blocks])
    }
}
