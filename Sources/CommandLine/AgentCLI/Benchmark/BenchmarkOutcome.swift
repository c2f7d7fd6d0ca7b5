// Compares the measured TPOT with the published one. Some deployments were published twice with different targets. The
// target of the requested profile counts.

import Base
import Profiles
import Shell

/// The outcome of a benchmark.
enum BenchmarkOutcome: Hashable, Sendable {
    /// In milliseconds. The measured value is the mean.
    case met(measured: Double, target: Double)
    case missed(measured: Double, target: Double)
    case notJudged(String)

    /// `refusal` says why the measured TPOT must not be compared with the target; nil if it may.
    init(_ measured: LatencySummary?, of profile: Profile, refusal: String?) {
        guard let target = profile.published?.targetMilliseconds else {
            self = .notJudged(refusal ?? "the profile has no published target")
            return
        }
        guard refusal == nil, let mean = measured?.mean else {
            let why = refusal ?? "no TPOT was measured"
            self = .notJudged("\(why); target (\(shortNumber(target)) ms) not judged")
            return
        }
        self = mean <= target ? .met(measured: mean, target: target) : .missed(measured: mean, target: target)
    }

    var word: String {
        switch self {
        case .met: "met"
        case .missed: "missed"
        case .notJudged: "not judged"
        }
    }

    var sentence: String {
        switch self {
        case .met(let measured, let target), .missed(let measured, let target):
            "target \(word): mean TPOT \(decimal(measured, digits: 2)) ms, published " + "\(shortNumber(target)) ms"
        case .notJudged(let reason): reason
        }
    }

    var style: Style {
        switch self {
        case .met: .good
        case .missed: .bad
        case .notJudged: .plain
        }
    }
}

extension Publication {
    /// The published TPOT in milliseconds; nil if it is not of the form `20ms`.
    var targetMilliseconds: Double? { tpot.flatMap { milliseconds($0) } }
}

/// The number in a text such as `20ms`; nil for other texts.
func milliseconds(_ text: String) -> Double? {
    let digits = text.prefix { $0.isASCII && ($0.isNumber || $0 == ".") }
    let unit = text[digits.endIndex...].drop { $0 == " " }
    guard unit == "ms", let number = Double(digits), number > 0 else { return nil }
    return number
}

/// For example `20` or `25.5`.
private func shortNumber(_ number: Double) -> String {
    number == number.rounded() ? decimal(number, digits: 0) : decimal(number, digits: 1)
}
