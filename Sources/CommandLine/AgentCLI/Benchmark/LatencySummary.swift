// Summarises latencies as sglang.bench_serving does. Percentiles are interpolated linearly between the two neighbouring
// values (numpy's method "linear"; number 7 of Hyndman and Fan, "Sample Quantiles in Statistical Packages", 1996).

import Base

/// Mean, median and 99th percentile in milliseconds.
struct LatencySummary: Codable, Hashable {
    let mean: Double
    let median: Double
    let p99: Double
}

extension LatencySummary {
    /// nil if there are no values.
    /// - Parameter seconds: the values, in any order.
    init?(seconds: [Double]) {
        guard !seconds.isEmpty else { return nil }
        let sorted = seconds.sorted()
        mean = sorted.reduce(0, +) / Double(sorted.count) * 1000
        median = percentile(50, of: sorted) * 1000
        p99 = percentile(99, of: sorted) * 1000
    }
}

/// The percentile (0 to 100) of sorted values. There must be at least one.
func percentile(_ percent: Double, of sorted: [Double]) -> Double {
    let place = percent / 100 * Double(sorted.count - 1)
    let lower = Int(place)
    let upper = min(lower + 1, sorted.count - 1)
    return sorted[lower] + (sorted[upper] - sorted[lower]) * (place - Double(lower))
}
