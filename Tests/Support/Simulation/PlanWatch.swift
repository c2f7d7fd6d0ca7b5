// A leader must not change its plan back and forth.

import Base
import Planning

/// Follows the committed plans.
struct PlanWatch {
    /// A node may leave and return, so a plan may return too. No fault does that so often in so short a time.
    private static let window = Duration.seconds(5)
    private static let repetitionLimit = 5

    /// The plans of the last ``window`` that changed an assignment, oldest first.
    private var recent: [(plan: Plan, at: Instant)] = []

    /// Records the plan of a new epoch.
    mutating func violation(of plan: Plan, at now: Instant) -> String? {
        guard recent.last?.plan.assigns(as: plan) != true else { return nil }
        recent.removeAll { now - $0.at > Self.window }
        recent.append((plan, now))
        let repetitions = recent.count { $0.plan.assigns(as: plan) }
        guard repetitions > Self.repetitionLimit else { return nil }
        return "the plan of epoch \(plan.epoch) was made \(repetitions) times in \(Self.window)"
    }
}
