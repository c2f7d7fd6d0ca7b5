// The decisions of `weights`. `Tests/run weights` tries them on nodes.

import Ascend
import Base
import Host
import Shell
import Testing

@testable import Fleet

/// A node with one shard. `revision` is its fingerprint, and `bytes` stands for all its bytes.
private func holder(
    _ name: String, revision: String = "a", bytes: String? = nil, zeros: Int = 0, engines: [String?] = [],
    file: String = "w.safetensors", change: (inout WeightsSurvey.File) -> Void = { _ in }
) -> WeightsHolder {
    var shard = WeightsSurvey.File(
        .init(name: file, bytes: 100, fingerprint: revision), access: FileAccess(mode: 0o644, user: "a", group: "a"))
    change(&shard)
    var survey = WeightsSurvey()
    (survey.files, survey.engines, survey.freeBytes) = ([shard], engines, 100)
    let checksum = FileChecksum(sha256: bytes ?? revision, zeroBlocks: zeros)
    return WeightsHolder(name: name, survey: survey, checksums: [file: checksum])
}

private func refusal(_ source: WeightsHolder, _ targets: WeightsHolder...) -> String {
    WeightsPlan(of: "/m", from: source, to: targets).refusal?.reason ?? ""
}

@Suite struct WeightsPlanTests {
    private let recorded = holder("").digests.identity

    @Test func `only equal bytes spare a file the copy`() {
        let plan = WeightsPlan(of: "/m", from: holder("s"), to: [holder("a"), holder("b", bytes: "other")])
        #expect(plan.targets.map(\.needed) == [[], [0]] && plan.refusal == nil)
    }

    @Test func `a defective file replaces no sound one, but a sound one replaces it`() {
        let (broken, holed) = (holder("s", revision: "b") { $0.isDefective = true }, holder("s", bytes: "b", zeros: 2))
        #expect(refusal(broken, holder("t")).contains("is defective on s"))
        #expect(refusal(holed, holder("t")).contains("has zeros on s"))
        #expect(refusal(holder("t"), broken, holed) == "")
        #expect(refusal(holder("s", revision: "b", zeros: 2), holder("t")) == "")
    }

    @Test func `damage in a tensor of zeros is repaired`() {
        #expect(refusal(holder("s", zeros: 1), holder("t", bytes: "b")) == "")
        #expect(refusal(holder("s", zeros: 3), holder("t", bytes: "b"), holder("u", zeros: 3)) == "")
    }

    @Test func `under engines only the recorded weights are copied, whatever most nodes have`() {
        let changed = holder("t", revision: "b", engines: [recorded])
        #expect(refusal(holder("s"), changed, holder("u", revision: "b")) == "")
        #expect(refusal(holder("s", revision: "b"), changed, holder("spare")).hasPrefix("engines on t run from /m"))
    }

    @Test func `a file that an engine has loaded stays, also if only a few bytes differ`() {
        let serving = holder("t", engines: [recorded]) { $0.isLoaded = true }
        #expect(refusal(holder("s", bytes: "b"), serving).contains("have loaded other weights"))
        var storage = holder("t")
        storage.share(with: "u", serving.survey)
        #expect(refusal(holder("s", bytes: "b"), storage).contains("have loaded other weights"))
    }

    @Test func `without a record most nodes must have the weights of the source`() {
        let serving = holder("t", revision: "b", engines: [nil])
        #expect(refusal(holder("s"), serving).contains("may have loaded"))
        #expect(refusal(holder("s"), serving, holder("u")) == "")
    }

    @Test func `what has arrived needs no room again`() {
        var target = holder("t", revision: "b")
        target.survey.freeBytes = 60
        #expect(refusal(holder("s"), target).contains("are free"))
        target.survey.partialFiles = [.init(name: "w.safetensors", bytes: 40, fingerprint: nil)]
        #expect(refusal(holder("s"), target) == "")
    }

    @Test(arguments: ["../../etc/x", "/etc/x", "a/../../x", ".ssh/x", "a\nb", ""])
    func `a file of weights stays in its directory`(name: String) throws {
        _ = try WeightsAnswers.survey(holder("a").survey.json.compact, of: "a")
        #expect(throws: CommandFailure.self) {
            try WeightsAnswers.survey(holder("a", file: name).survey.json.compact, of: "a")
        }
    }
}

@Suite struct WeightsChainTests {
    private var chain = WeightsChain([(1, 0), (2, 1), (3, 2)], at: .zero)
    private let late = Instant.zero + WeightsChain.stallLimit + .seconds(1)

    private mutating func tell(_ node: Int, _ event: WeightsChain.Event, bytes: Int = 0, at now: Instant = .zero)
        -> [WeightsChain.Step]
    {
        chain.handle(event, of: node, bytes: bytes, at: now)
    }

    @Test mutating func `the node behind a lost one reads from the node before it`() {
        chain.lose(2)
        #expect(tell(3, .works(since: .zero)) == [.stop(3)])
        #expect(tell(3, .broken("")) == [.fetch(3, from: 1)])
        #expect(chain.active == [1, 3])
    }

    @Test mutating func `a node that waits for a working one has not stalled`() {
        #expect(tell(1, .works(since: late), at: late) + tell(2, .works(since: .zero), at: late) == [])
    }

    @Test mutating func `only the first of the stalled nodes is stopped`() {
        #expect(tell(1, .finished) == [])
        #expect(tell(2, .works(since: .zero), at: late) + tell(3, .works(since: .zero), at: late) == [.stop(2)])
    }

    @Test mutating func `a node is given up after three breaks at the source without progress`() {
        let steps = [1, 2, 3, 3, 3].flatMap { tell(1, .broken("refused"), bytes: $0) }
        #expect(steps == Array(repeating: .fetch(1, from: 0), count: 4) + [.giveUp(1, "refused")])
    }

    @Test func `a large model gets eight streams of about equal size, and a small one a single stream`() {
        let files = (0..<100).map { (index: $0, bytes: (1 + $0 % 5) << 30) }
        let streams = WeightsChain.streams(of: files, isSingle: false)
        let sizes = streams.map { $0.reduce(0) { $0 + files[$1].bytes >> 30 } }
        #expect(streams.joined().sorted() == Array(0..<100) && sizes.count == 8 && Set(sizes) == [37, 38])
        #expect(WeightsChain.streams(of: [(0, 5), (1, 9)], isSingle: false) == [[1, 0]])
    }
}
