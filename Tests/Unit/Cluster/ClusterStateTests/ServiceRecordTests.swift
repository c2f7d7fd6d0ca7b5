// Tests the record of the service: its events, and the time without service.

import Base
@testable import ClusterState
import Planning
import Supervision
import Testing

@Suite struct ServiceRecordTests {
    private static let day = 86400
    private let lost = Service(.notServing, because: .nodeLost)
    private let reduced = Service(.reduced, because: .noNodes)

    private func time(_ seconds: Int) -> WallTime { Fixture.time + .seconds(seconds) }

    private func state(after history: [(seconds: Int, service: Service)]) -> ReplicatedState {
        var state = ReplicatedState()
        var now = 0
        for (seconds, service) in history {
            now = max(now, seconds)
            let capacity = [
                RoleCapacity(.prefill, serving: 3, wanted: 4),
                RoleCapacity(.decode, serving: service.level == .notServing ? 0 : 1, wanted: 1),
            ]
            state.recordService(service, capacity, since: time(seconds), Stamp(time(now)))
        }
        return state
    }

    @Test func `each new level is an event, but the first start and a new cause are not`() {
        let state = state(after: [
            (0, Service(.notServing, because: .firstStart)), (400, Service(.full)), (1000, lost),
            (1060, Service(.notServing, because: .failure)), (1420, reduced),
            (5020, Service(.full)),
        ])
        #expect(
            state.events.map { "\($0.kind.rawValue): \($0.text)" } == [
                "serving: requests are answered, after 6 min without service",
                "not-serving: no request is answered, because of a lost node: no decode group answers",
                "serving: requests are answered, after 7 min without service",
                "reduced: the service is reduced, because of a lack of nodes: 3 of 4 prefill groups",
                "restored: all wanted groups serve, after 60 min with less",
            ])
        let downtimes = [Service.Cause.firstStart, .nodeLost, .failure, .noNodes].map {
            state.service.downtime(by: $0, at: time(9000))
        }
        #expect(downtimes == [.seconds(400), .seconds(60), .seconds(360), .zero])
    }

    @Test func `a reduction that ends with an outage is restored too`() {
        let state = state(after: [(0, reduced), (10, lost), (20, Service(.full))])
        #expect(state.events.map(\.kind) == [.serving, .reduced, .notServing, .serving, .restored])
    }

    @Test func `the same service is not recorded twice`() {
        #expect(state(after: [(0, lost), (5, lost)]) == state(after: [(0, lost)]))
    }

    @Test func `an outage never begins before the last one has ended`() {
        let state = state(after: [(0, lost), (100, Service(.full)), (40, lost)])
        #expect(state.service.downtime(by: .nodeLost, at: time(130)) == .seconds(130))
    }

    @Test func `only the last 30 days count, and the record stays small`() {
        let history = (0..<400).flatMap {
            [($0 * Self.day / 4, lost), ($0 * Self.day / 4 + 60, Service(.full))]
        }
        let state = state(after: history)
        let last = 399 * Self.day / 4 + 60
        #expect(state.service.downtimes.count == 30)
        let downtime = state.service.downtime(by: .nodeLost, at: time(last))
        #expect((29 * 4 * 60 + 60...30 * 4 * 60).contains(Int(downtime.inSeconds)))
        #expect(state.service.downtime(by: .nodeLost, at: time(last + 30 * Self.day)) == .zero)
        #expect(state.events.count == 2 * ReplicatedState.frequentEventLimit)
    }

    @Test(arguments: [
        (Service(.full), 0), (Service(.notServing, because: .failure), 400),
        (Service(.notServing, because: .change), 300),
    ])
    func `a stall is booked only if it ends as a failure, and then from its start`(next: Service, seconds: Int) {
        let state = state(after: [(0, Service(.full)), (100, Service(.notServing)), (200, next), (500, Service(.full))])
        let booked = Service.Cause.allCases.map { state.service.downtime(by: $0, at: time(600)) }
        #expect(booked.reduce(.zero, +) == .seconds(seconds))
    }

    @Test(arguments: [Int64.min, -1, .max]) func `a wrong clock causes no crash`(clock: Int64) {
        var state = state(after: [(0, lost)])
        let wrong = WallTime(millisecondsSinceEpoch: clock)
        state.recordService(Service(.notServing, because: .failure), [], since: wrong, Fixture.stamp)
        #expect(state.service.downtime(by: .failure, at: wrong) == .zero)
    }

    @Test func `a load is expected to take as long as the last one of its group or role`() {
        var state = Fixture.planned
        state.launch()
        #expect(state.expectedLoad(of: GroupName("prefill-0")) == nil)
        state.load(at: time(380))
        let loads = ["prefill-0", "prefill-1", "decode-0"].map {
            state.expectedLoad(of: GroupName($0))
        }
        #expect(loads == [.seconds(380), .seconds(380), nil])
    }
}
