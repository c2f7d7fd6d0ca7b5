// The sentences about test requests.

public import Base

extension TestQuestion {
    public func prompt(repetitions: Int = repetitionRange.lowerBound) -> String {
        Array(repeating: words, count: repetitions).joined().joined(separator: " ")
    }

    /// Its 2,163 tokens or a few more exceed the `index_topk` of GLM-5, which is 2,048. Only then does sparse attention
    /// select tokens. A changing letter follows each repetition. Without it, SmolLM2-135M skips a word. With it, the
    /// logit of each right word leads by more than 5. A rehearsal engine continues only a prompt of three equal parts.
    public var longPrompt: String {
        let letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZ".map(String.init)
        let third = (0...720 / (words.count + 1)).flatMap { words + [letters[$0 % letters.count]] }
        return (third + third + third).joined(separator: " ")
    }
}

extension CanaryFinding {
    var symptomText: String {
        let place = route.map(\.name).joined(separator: " and ") + (rank.map { " (DP rank \($0))" } ?? "")
        let requests =
            (isPartial == true ? "some " : "") + (isLong == true ? "long " : "") + "probes through \(place)"
        return switch symptom {
        case .timeout: "\(requests) get no answer"
        case .error(let group, let response): "\(requests) fail (\(group): \(response))"
        case .wrongText(let text, let expected):
            "\(requests) get the wrong text \"\(text.printable)\" in place of \"\(expected.spaced)\""
        case .slow(_, let best?, let old?):
            """
            the best probe of \(place) takes \(Int(best / .milliseconds(1))) ms, and that of an old group \
            \(Int(old / .milliseconds(1))) ms. `apply --no-trial` accepts that
            """
        case .slow(let factor, _, _):
            "the passes of \(place) take \(factor) times as long as those of its peers, for the same work"
        }
    }

    /// The sentence is about the group that is to blame.
    public var text: String {
        if case .blocked(let place, let processes) = evidence {
            return "\(place.text): \(processes.text); \(symptomText)"
        }
        if let silentNode { return "\(silentNode) was out of reach, and no probe has passed since" }
        let why: String? =
            switch evidence {
            case .frozen: "the schedulers of this group stand still for longer than a pass takes"
            case .otherServes: "the other group passes its probe with another partner"
            case .failsWithAll: "this group fails with all its partners"
            case .otherAnswered: "the other group has done its part"
            case .neverScheduled: "they never reach a scheduler of this group"
            case .unreachable: "the HTTP server of this group cannot be reached"
            case .neverPassed: "this group is new, and has never passed"
            case .reportsError: "this group reports the error"
            case .computesWrongToken: "this group computes the first wrong token"
            case .unexplained: "nothing shows which side is at fault"
            case .alone, .blocked: nil
            }
        let stall = isRankStalled == true ? "that rank has a queue, and admits no request" : nil
        return [symptomText, stall, why, work?.explanation].compactMap { $0 }.joined(separator: "; ")
    }

    /// For a group that still runs.
    public var presentText: String {
        if symptom.isWrongText { return text + "; a model with random weights needs `random_weights: true`" }
        return text + (isStall ? "; it may hang, or only be slow" : "")
    }

    public static let pauseAdvice = "If you have paused the engine yourself, run `glm-agent pause`."

    /// What follows if a guess lasts until `end`.
    public func nextStep(until end: WallTime?) -> String? {
        let restart = end.map { "If this lasts without a break, it restarts at \($0.secondText)." }
        let sentences = [restart, isStall ? Self.pauseAdvice : nil].compactMap { $0 }
        return sentences.isEmpty ? nil : sentences.joined(separator: " ")
    }
}

extension BadTime {
    /// Nil while it has no time.
    public var text: String? {
        guard time >= .seconds(1) else { return nil }
        return "Its time without right answers adds up to \(time.wholeSeconds). It restarts at \(limit.wholeSeconds)."
    }
}

extension CanaryWarning {
    public var text: String {
        switch self {
        case .neverPassed(let finding):
            """
            \(finding.symptomText). The probes may not suit this deployment, so they restart nothing. \
            Check its answers with a client
            """
        case .unknownAnswers(areStable: true):
            """
            the model does not continue a simple repetition of words. Its own first answers count as right. \
            Check its answers with a client
            """
        case .unknownAnswers(areStable: false):
            """
            the model does not continue a simple repetition of words, and its answers vary. \
            So wrong text restarts nothing. Check its answers with a client
            """
        case .noProgressCounters(let group):
            """
            \(group) does not report the progress of its ranks, as SGLang does since 0.5.17. \
            So a hang looks like a long pass for \(EngineProgress.longestPass.wholeSeconds)
            """
        case .noMetrics(let groups):
            """
            without --enable-metrics, failed transfers and lost answers of \
            \(groups.map(\.name).joined(separator: ", ")) are found later
            """
        case .draftsRejected(let group, let rank, let found):
            "DP rank \(rank) of \(group) rejects nearly all draft tokens: "
                + "a step gives \(Double(found.now) / 100) tokens, "
                + "and usually \(Double(found.usual) / 100). Its answers may be garbled; check them with a client"
        }
    }
}

extension TestReport {
    /// Why nothing shows that the answers of a group are right. Nil if its tests have passed or fail.
    public func doubt(about group: String) -> String? {
        switch (result, symptom) {
        case (.passed, _), (.failing, _): nil
        case (.pending, _): "\(group) has not answered a probe yet"
        case (.unverified, let symptom?) where isLong == true:
            "short probes pass, but long "
                + CanaryFinding(route: [GroupName(group)], symptom, .alone, since: WallTime(millisecondsSinceEpoch: 0))
                .symptomText
        case (.unverified, .wrongText(let text, let expected)):
            "\(group) answers a probe with \"\(text.printable)\", and the known answer is \"\(expected.spaced)\""
        case (.unverified, .error(let source, let response)):
            "\(source) refuses the probes: \(response)"
        case (.unverified, _): "\(group) has never given the known answer to a probe"
        }
    }

    public static func text(stalls: Int, of group: String) -> String {
        let minutes = Int(StallCounter.memory.inSeconds) / 60
        return """
            \(group) has stalled and recovered \(stalls) times in \(minutes) minutes, and the agent does not end it \
            for that. If very long prompts do not explain it, run `glm-agent restart \(group)`
            """
    }

    public static func text(droppedQuestionOf groups: [String]) -> String {
        let minutes = Int(DroppedQuestions.memory.inSeconds) / 60
        return """
            a question of the probes has got wrong text from \(groups.joined(separator: ", ")), and others pass. \
            So it is dropped for \(minutes) minutes. If this note stays, check the answers with a client
            """
    }

    public static let remedy =
        "check the answers with a client. If they are wrong, check the weights and the quantization. "
        + "For a model with random weights, set `random_weights: true`. "
        + "If the probes do not suit this engine, set `timing.canary_interval: off`"
}

extension TestReport.Delay {
    /// The sentence is about the groups for which tests wait.
    public func text(of groups: [String]) -> String {
        groups.joined(separator: ", ") + (groups.count == 1 ? " is" : " are") + " saturated, so new requests wait"
    }
}

extension CanaryFinding.Work {
    fileprivate var explanation: String {
        self == .processesWork
            ? "a process of the engine computes or writes, so it may only tokenize or compile"
            : "no metric shows whether the engine hangs or makes a long pass"
    }
}

extension TestQuestion.Gist {
    var spaced: String { joined(separator: " ") }
}
