// What a recording of `watch` may contain.

import Base
import Testing

@testable import Supervision

@Suite struct HealthRecordTests {
    @Test func `a redacted record quotes no error`() {
        let error = "no path to 127.0.0.7"
        let shard = ShardID(group: GroupName("mixed-0"), generation: Generation(1), rank: .master)
        let wall = WallTime(millisecondsSinceEpoch: 0)
        var engine = CanaryEngine(shard)
        engine.finding = CanaryFinding(route: [shard.group], .error(shard.group, error), .alone, since: wall)
        let call = CanaryCall(CanaryRoute(shard), request: 1, question: 0, slot: 0, rank: nil, wait: .zero)
        for reply: CanaryAnswer.Reply in [.failed(error), .refused(error), .unreachable(error)] {
            var answer = CanaryAnswer(to: call)
            answer.generator.reply = reply
            let record = HealthRecord(
                milliseconds: 0, wall: wall, engines: [engine], isPrefillDraining: false, answer: answer)
            let redacted = record.redactingErrors { _ in "" }
            #expect(!redacted.json.compact.contains(error))
        }
    }
}
