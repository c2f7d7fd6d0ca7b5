// Every decision needs a plan, which takes milliseconds to compute. Therefore the last
// results are kept together with their inputs, and only a new input is computed.

import Base

/// The last results of one function.
struct Memo<Input: Equatable & Sendable, Output: Sendable>: Sendable {
    private let limit: Int
    private var results: [(input: Input, output: Output)] = []

    init(limit: Int) {
        self.limit = limit
    }

    /// The result for this input. It is computed only if it is not stored.
    mutating func result<Failure>(for input: Input, _ work: () throws(Failure) -> Output) throws(Failure) -> Output {
        if let known = results.first(where: { $0.input == input }) { return known.output }
        let output = try work()
        if results.count == limit { results.removeFirst() }
        results.append((input, output))
        return output
    }
}

/// The last computed plans: the next plan, and the plans that show which node would replace an absent one.
public struct KnownPlans: Sendable {
    private struct Question: Equatable {
        let deployment: Deployment
        let candidates: [Candidate]
        let holdings: Holdings
    }

    private var memo = Memo<Question, Plan>(limit: 8)

    public init() {}

    /// The result of ``Scheduler`` for these inputs.
    public mutating func schedule(
        _ deployment: Deployment, on candidates: [Candidate], keeping holdings: Holdings
    ) -> Plan {
        memo.result(for: Question(deployment: deployment, candidates: candidates, holdings: holdings)) {
            Scheduler.schedule(deployment, on: candidates, keeping: holdings)
        }
    }
}
