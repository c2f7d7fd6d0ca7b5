// One line with the share that is done, the rate and the time left. A log gets a line every five seconds.

import Base
import ClusterState
import Shell

struct ProgressBar {
    private static let width: Int = 20
    /// The rate is the average over this time.
    private static let window: Duration = .seconds(10)

    private let title: String
    private let total: Int
    private let console: Console
    private var samples: [(time: Instant, left: Int)] = []
    private var printedAt: Instant = currentInstant()

    init(_ title: String, total: Int, _ console: Console) {
        (self.title, self.total, self.console) = (title, total, console)
    }

    mutating func show(left bytes: Int, at now: Instant = currentInstant()) {
        guard total > 0, samples.last.map({ now - $0.time >= .milliseconds(500) }) ?? true else { return }
        let left: Int = min(max(bytes, 0), total)
        samples = samples.filter { now - $0.time <= Self.window } + [(now, left)]
        let share: Double = Double(total - left) / Double(total)
        let filled: Int = Int(share * Double(Self.width))
        var line: String =
            "\(title) [\(String(repeating: "#", count: filled))\(String(repeating: "-", count: Self.width - filled))] "
            + "\(Int(share * 100))% of \(byteSize(total))"
        if samples[0].left > left {
            let rate: Double = Double(samples[0].left - left) / (now - samples[0].time).inSeconds
            line += ", \(byteSize(Int(rate)))/s, \(shortDuration(.seconds(min(Double(left) / rate, 1e9)))) left"
        } else if now - samples[0].time > Self.window / 2 {
            line += ", no progress"
        }
        console.redraw(line)
        guard !console.isTerminal, now - printedAt >= .seconds(5) else { return }
        printedAt = now
        console.out(line)
    }

    func clear() { console.redraw("") }
}
