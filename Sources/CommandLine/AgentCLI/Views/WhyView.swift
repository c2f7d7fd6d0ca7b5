// The text output of `glm-agent why GROUP`. A failure takes three lines: what failed first and where, why, and what to
// do. The evidence follows on request: the state of the group, the log lines, and what the other ranks logged.

import Base
import ClusterState
import ControlAPI
import Diagnosis
import Node

/// The answer as lines of text.
struct WhyView {
    let answer: WhyAnswer
    var screen = Screen()
    var showsEvidence = false

    var text: String {
        guard isPresent, let failure = answer.lastFailure else {
            let never =
                answer.lastFailure == nil
                ? ["", "No generation of it has failed, as far as is remembered."] : []
            return (state + ranks + restart + never).text
        }
        if showsEvidence {
            return paragraphs(
                summary(of: failure), state + ranks + restart, evidence(of: failure) + others)
        }
        // A problem of the next generation is as urgent as the failure.
        let hasNewProblem =
            answer.state == "waiting"
            || (answer.state == "ready" && !(answer.why.isEmpty && ranks.isEmpty))
        return paragraphs(summary(of: failure), hasNewProblem ? state + ranks : [])
    }

    private func summary(of failure: ClusterStatus.Failure) -> [String] {
        let head =
            "\(answer.group) is \(answer.state). Generation \(failure.generation) ended \(screen.age(of: failure.time)) ago."
        guard let told = failure.diagnosis else {
            return [
                "\(head) What failed first: \(failure.why.printable)", "Why: no log names a cause.",
                "What to do: run `glm-agent doctor`, and read the logs (`glm-agent logs`).\(nextStep)",
            ]
        }
        // If the table has no cause for a line, the line itself is the best information.
        let needsLine =
            [.unknown, .wrapper].contains(told.role) || FailureKind.seenByAgents.contains(told.kind)
            || told.kind == FailureKind.notStarted.id
        let rivals = told.rivals.map { " or rank \($0)" }.joined()
        return [
            "\(head) What failed first: \(place(told))\(rivals): \(screen.styled(told.title, .bad)) (\(told.kind))",
            "Why: \(told.meaning)." + (needsLine ? " Seen: \(told.line.printable)" : ""),
            "What to do: \(told.remedy).\(nextStep)",
        ]
    }

    private var nextStep: String {
        let launch = screen.text(ofLaunch: answer.nextLaunch).map {
            " The group is launched again \($0)."
        }
        let next =
            answer.state == "failed"
            ? " The group waits for `glm-agent restart \(answer.group)`." : launch
        return next.shown + (showsEvidence ? "" : " Add -v to see the evidence.")
    }

    private var state: [String] {
        let why = answer.why.printable
        let head = "\(answer.group) is \(answer.state) (generation \(answer.generation))"
        guard let waits = answer.waitsFor else { return [head + (why.isEmpty ? "" : ": \(why)")] }
        let next = screen.text(ofLaunch: answer.nextLaunch)
        return [
            head,
            "\(answer.state == "backoff" ? "It pauses after" : "It waits:") \(waits.printable)",
        ] + (next.map { ["It is launched again \($0)."] } ?? [])
    }

    /// The problems that the ranks report. A group may have some although its state is `ready`.
    private var ranks: [String] {
        answer.ranks.map { "Rank \($0.rank) on \($0.node) is \($0.state): \($0.why.printable)" }
    }

    /// The last restart, unless a failure of the group caused it.
    private var restart: [String] {
        guard answer.state != "stopped" else { return [] }
        return screen.text(of: answer.lastRestart, after: answer.lastFailure)
            .map { ["", $0] } ?? []
    }

    private func evidence(of failure: ClusterStatus.Failure) -> [String] {
        let head = "The end of generation \(failure.generation): \(failure.why.printable)"
        guard let told = failure.diagnosis else { return [head] + lastLines(of: failure) }
        // If no log line explains the end, the last lines of the log are the best information.
        let isUnexplained =
            FailureKind.ends.contains(told.kind) && told.rank.value == failure.rank
        let line = told.line == failure.why ? [] : [quoted(told.line)]
        return [head] + line + doubts(told) + (isUnexplained ? lastLines(of: failure) : [])
    }

    /// Whether the last failure explains the current state of the group, or its last restart if it serves. A failure is
    /// outdated if the group has served since or has ended for another reason.
    private var isPresent: Bool {
        guard let failed = answer.lastFailure?.generation else { return false }
        let hasEndedSince =
            answer.generation > failed + 1 || answer.lastRestart?.ended.value ?? 0 > failed
        switch answer.state {
        case "backoff", "failed": return true
        case "degraded", "stopped": return false
        case "ready": return !hasEndedSince
        default: return !hasEndedSince && answer.lastRestart?.readyAt == nil
        }
    }

    /// The last log lines of the rank that failed, and where to find the rest of the log.
    private func lastLines(of failure: ClusterStatus.Failure) -> [String] {
        let lines = failure.logTail.suffix(5)
        guard !lines.isEmpty else { return [] }
        let shard = "\(answer.group).g\(failure.generation).r\(failure.rank.shown)"
        return ["The last lines of that rank (all: glm-agent logs \(shard)):"] + lines.map(quoted)
    }

    private func place(_ told: ClusterStatus.Diagnosis) -> String {
        "rank \(told.rank) on \(told.node)" + (told.die.map { ", die \($0)" } ?? "")
            + (told.worldRank.map { " (rank \($0) of the world)" } ?? "")
    }

    private func doubts(_ told: ClusterStatus.Diagnosis) -> [String] {
        let accuser = told.saidByRank.map {
            "Rank \($0) says so; the rank itself said nothing that explains it."
        }
        let names = told.rivals.map { "rank \($0)" }.joined(separator: " or ")
        let doubt =
            names.isEmpty
            ? nil
            : "It may as well have been \(names): times are known within ±\(told.marginMs) ms."
        return [accuser, doubt].compactMap { $0 }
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
        return ["", screen.styled("WHAT THE OTHER RANKS SAID", .heading)]
            + screen.lines(table)
    }

    /// The time after the first failure, such as `+0.250 s`.
    private func offset(_ milliseconds: Int64) -> String {
        "\(milliseconds < 0 ? "" : "+")\(decimal(Double(milliseconds) / 1000, digits: 3)) s"
    }

    private func quoted(_ line: String) -> String { "  | \(line.printable)" }
}
