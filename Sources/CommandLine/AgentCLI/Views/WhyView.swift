// The text output of `glm-agent why GROUP`. A failure is told as what failed first and where, the deciding line, why,
// and what to do. More follows on request: the state of the group, and what the other ranks logged.

import Base
import ClusterState
import ControlAPI
import Diagnosis
import Node
import Shell
import Supervision

/// The answer as lines of text.
struct WhyView {
    let answer: WhyAnswer
    var screen = Screen()
    var showsEvidence = false

    var text: String {
        guard let failure = answer.presentFailure else {
            let never =
                answer.lastFailure == nil
                ? ["", "No generation of it has failed, as far as the records go back."] : []
            return (state + restart + never).text
        }
        if showsEvidence {
            return paragraphs(summary(of: failure), state + restart, evidence(of: failure) + others)
        }
        // A problem of the next generation is as urgent as the failure.
        return paragraphs(summary(of: failure), answer.hasNewProblem ? state : [])
    }

    private func summary(of failure: ClusterStatus.Failure) -> [String] {
        let head =
            """
            \(answer.group) is \(answer.state). \
            Generation \(failure.generation) ended \(screen.age(of: failure.time)) ago.
            """
        var lines = answer.sentences(of: failure) { screen.styled($0, .bad) }
        let launch = nextLaunch.map { " The group is launched again \($0)." }
        let hint = showsEvidence ? "" : " Add -v to see more."
        lines[0] = "\(head) \(lines[0])"
        lines[lines.count - 1] += launch.shown + hint
        return lines
    }

    private var nextLaunch: String? { screen.text(ofLaunch: answer.nextLaunch) }

    private var state: [String] {
        let launch = nextLaunch.map { ["It is launched again \($0)."] } ?? []
        let next = answer.nextStep.map { [$0] } ?? []
        return answer.stateSentences + next + launch + answer.rankSentences
    }

    /// The last restart, unless a failure of the group caused it.
    private var restart: [String] {
        guard answer.state != .stopped else { return [] }
        return screen.text(of: answer.lastRestart, after: answer.lastFailure).map { ["", $0] } ?? []
    }

    private func evidence(of failure: ClusterStatus.Failure) -> [String] {
        let head = "The end of generation \(failure.generation): \(failure.why.printable)"
        guard let diagnosis = failure.diagnosis else { return [head] + lastLines(of: failure) }
        // If no log line explains the end, the last lines of the log are the best information.
        let isUnexplained = FailureKind.ends.contains(diagnosis.kind) && diagnosis.rank.value == failure.rank
        return [head] + caveats(diagnosis) + (isUnexplained ? lastLines(of: failure) : [])
    }

    /// The last log lines of the rank that failed, and where to find the rest of the log.
    private func lastLines(of failure: ClusterStatus.Failure) -> [String] {
        let lines = failure.logTail.suffix(5)
        guard !lines.isEmpty else { return [] }
        let shard = "\(answer.group).g\(failure.generation).r\(failure.rank.shown)"
        return ["The last lines of that rank (all: glm-agent logs \(shard)):"] + lines.map(quoted)
    }

    private func caveats(_ diagnosis: ClusterStatus.Diagnosis) -> [String] {
        let accuser = diagnosis.reportedByRank.map {
            "Rank \($0) reports this. The failed rank logged nothing that explains it."
        }
        let names = diagnosis.tiedRanks.map { "rank \($0)" }.joined(separator: " or ")
        let caveat =
            names.isEmpty
            ? nil
            : "\(names) may have failed first instead: the times are accurate only to ±\(diagnosis.marginMs) ms."
        return [accuser, caveat].compactMap { $0 }
    }

    private var others: [String] {
        let others = answer.lastFailure?.diagnosis?.others ?? []
        guard !others.isEmpty else { return [] }
        var table = Table("RANK#", "NODE", "AFTER#", "WHAT")
        for other in others {
            table.add(
                other.rank, other.node.name, offset(other.afterMs),
                (other.role == .consequence ? "consequence: " : "") + other.title)
            // The line is not shortened, because the important part is often at its end.
            if !other.line.isEmpty { table.addNote("| \(other.line)") }
        }
        return ["", screen.styled("WHAT THE OTHER RANKS LOGGED", .heading)] + screen.lines(table)
    }

    /// The time after the first failure, such as `+0.250 s`.
    private func offset(_ milliseconds: Int64) -> String {
        "\(milliseconds < 0 ? "" : "+")\(decimal(Double(milliseconds) / 1000, digits: 3)) s"
    }

    private func quoted(_ line: String) -> String { "  | \(line.printable)" }
}

extension ProblemsAnswer {
    /// The output of `glm-agent why` without a group.
    func text(on screen: Screen, showsDetails: Bool = false) -> String {
        let shown = problems.filter { showsDetails || $0.isDetail != true }
        let more = "More: glm-agent why \(briefing?.groups.first ?? "-v")\n"
        var texts = briefing.map { [$0.lines.text] } ?? []
        texts += shown.map { problem in
            let style: Style = problem.severity == .error ? .bad : .attention
            let head = "\(screen.styled(problem.severity.rawValue, style)): \(problem.title)"
            return ([head] + problem.sentences.map { "  \($0.printable)" }).text
        }
        if shown.count < problems.count { texts.append(more) }
        return texts.joined(separator: "\n").or("No problem is known.\n")
            + notes.map { "note: \($0.printable)" }.text
    }
}
