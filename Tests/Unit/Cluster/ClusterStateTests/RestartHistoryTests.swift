// The records of restarts. Each restart is one record, from its cause until the group serves again.

import Base
import ClusterState
import Diagnosis
import Planning
import Supervision
import Testing

@Suite struct RestartHistoryTests {
    private static let prefill = GroupName("prefill-0")
    private static let failure = Fixture.cause(.failure)

    private var state = Fixture.planned

    init() {
        state.elected(NodeID("node-1"), term: 3, Fixture.stamp)
        launch(at: 1000)
    }

    private func time(_ milliseconds: Int64) -> WallTime {
        WallTime(millisecondsSinceEpoch: milliseconds)
    }

    private mutating func take(_ order: Order, at now: Int64) {
        state.apply(order, Stamp(time(now)))
    }

    private mutating func launch(stopped: Int64? = nil, at now: Int64) {
        let (stopped, stamp) = (stopped.map(time), Stamp(time(now)))
        state.launch(Fixture.group("prefill-0"), stoppedAt: stopped, stamp)
    }

    private mutating func end(failed: Int64? = nil, at now: Int64) {
        let (failed, stamp) = (failed.map(time), Stamp(time(now)))
        state.end(state.record(of: Self.prefill).id, Self.failure, failedAt: failed, stamp)
    }

    private mutating func serves(at now: Int64) { state.load(at: time(now)) }

    private func seconds(_ part: RestartRecord.Part) -> Double? {
        state.restartHistory.last(of: Self.prefill)?.duration(of: part)?.inSeconds
    }

    @Test mutating func `a restart is one record with its cause, leader, generations and times`() {
        serves(at: 2000)
        end(failed: 10_000, at: 10_300)
        launch(stopped: 10_400, at: 12_000)
        serves(at: 16_500)
        let record = state.restartHistory.last(of: Self.prefill)
        #expect(state.restartHistory.records.count == 1)
        #expect(record?.ended == Generation(1))
        #expect(record?.launched == Generation(2))
        #expect(record?.reason == Self.failure.reason)
        #expect(record.map(RestartSummary.init)?.askedBy == "leader node-1")
        #expect(record?.epoch == Epoch(1))
        let parts = RestartRecord.Part.allCases.map { seconds($0) }
        #expect(parts == [0.3, 0.1, 1.6, 4.5])
        #expect(record?.total == .milliseconds(6500))
        #expect(
            state.events.last?.text
                == "prefill-0 serves, 4.5 s after its launch; restart of generation 1 (failure): "
                + "detected after 0.3 s, stopped 0.1 s later, launched 1.6 s later, ready 4.5 s later"
        )
    }

    @Test mutating func `a repair lasts from the first failure until the group serves again`() {
        serves(at: 2000)
        end(failed: 10_000, at: 10_300)
        launch(at: 12_000)
        end(at: 13_000)
        launch(at: 14_000)
        serves(at: 15_000)
        let tally = state.restartHistory.tally(of: Self.prefill)
        #expect(tally.repairs == 1)
        #expect(tally.meanTimeToRepair == .seconds(5))
        #expect(tally.ends(by: .failure) == 2)
        let served = state.restartHistory.records.map(\.readyAt?.millisecondsSinceEpoch)
        #expect(served == [nil, 15_000])
    }

    @Test mutating func `a restart that the operator ordered does not count as a repair`() {
        take(.restart(Self.prefill), at: 5000)
        launch(at: 6000)
        serves(at: 7000)
        let record = state.restartHistory.last(of: Self.prefill)
        #expect(record.map(RestartSummary.init)?.askedBy == "operator")
        #expect(record?.kind == .byOperator)
        #expect(seconds(.detect) == nil)
        #expect(seconds(.ready) == 1)
        let tally = state.restartHistory.tally(of: Self.prefill)
        #expect(tally.repairs == 0)
        #expect(tally.ends(by: .byOperator) == 1)
    }

    @Test mutating func `an operator's command during an outage removes it from the repair times`() {
        let orders: [[Order]] = [
            [.restart(Self.prefill)], [.stop(Self.prefill), .start(Self.prefill)],
            [.stop(nil), .start(nil)],
        ]
        serves(at: 2000)
        for order in orders {
            end(at: 10_000)
            for action in order { take(action, at: 200_000_000) }
            launch(at: 200_001_000)
            serves(at: 200_002_000)
            #expect(state.restartHistory.tally(of: Self.prefill).repairs == 0, "\(order)")
        }
    }

    @Test mutating func `a group that has never served has no outage`() {
        end(at: 5000)
        launch(at: 6000)
        serves(at: 7000)
        #expect(state.restartHistory.tally(of: Self.prefill).repairs == 0)
    }

    @Test mutating func `a diagnosis adds the kind of failure and the die to the record`() {
        end(at: 5000)
        let diagnosis = FailureDiagnosis(
            kind: "npu-memory", rank: NodeRank(1), node: NodeID("node-2"), worldRank: nil, die: 3,
            line: "", time: TimeSpan(earliest: 0, latest: 0), accuser: nil, tiedRanks: [],
            otherFindings: [])
        state.amend(Self.prefill, diagnosis, Fixture.stamp)
        #expect(state.restartHistory.last(of: Self.prefill)?.failure == "npu-memory")
        #expect(state.restartHistory.last(of: Self.prefill)?.die == 3)
    }

    @Test mutating func `if a clock was set back, the record contains no durations`() {
        end(failed: 9000, at: 5000)
        launch(stopped: 4000, at: 3000)
        let parts = RestartRecord.Part.allCases.map { seconds($0) }
        #expect(parts == [nil, nil, nil, nil])
    }

    @Test mutating func `the oldest records are dropped, but the totals still include them`() {
        for _ in 1...RestartHistory.limit + 5 {
            end(at: 5000)
            launch(at: 6000)
        }
        #expect(state.restartHistory.records.count == RestartHistory.limit)
        #expect(state.restartHistory.records.first?.ended == Generation(6))
        #expect(state.restartHistory.tally(of: Self.prefill).ends(by: .failure) == RestartHistory.limit + 5)
    }
}
