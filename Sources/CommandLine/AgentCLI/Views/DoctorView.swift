// The text output of a diagnosis. The most serious finding comes first. Each finding names the affected nodes and dies,
// the evidence and the remedy. A finding that several nodes share appears once. At the end there is one line per check
// with its most serious result.

import Ascend
import Base
import Doctor
import Shell

/// A diagnosis as lines of text.
struct DoctorView {
    let doctorReport: DoctorReport
    var screen = Screen()

    var text: String {
        let findings = doctorReport.findings.grouped(by: Found.init).map { found, alike in
            var found = found
            found.nodes = alike.compactMap(\.node?.name)
            return found
        }
        let bad = findings.filter { $0.severity > .ok }
        return paragraphs(details(bad), failedGroups, [summary(findings)] + ages, checks(findings))
    }

    private var ages: [String] {
        doctorReport.reused.grouped(by: \.subject).map { subject, results in
            let nodes = results.map(\.node.name).joined(separator: ", ")
            let age = results.map(\.ageSeconds).max() ?? 0
            let renewal =
                subject == .inventory
                ? "it is read again after 10 s" : "it is repeated after a fault or a change"
            return "not fresh: the \(subject.rawValue) of \(nodes) is up to \(age) s old; \(renewal)"
        }
    }

    private func checks(_ findings: [Found]) -> [String] {
        var table = Table("#", "CHECK", "STATE", "")
        for check in Check.allCases {
            let state = doctorReport.worst(of: check)
            let own = findings.filter { $0.check == check }
            let bad = own.filter { $0.severity > .info }.count
            let note = bad > 1 ? "\(bad) findings" : own.first { $0.severity == .ok }?.evidence
            table.add(check.number, check.name, Table.Cell(state.rawValue, Style(severity: state)), note ?? "")
        }
        return screen.lines(table)
    }

    /// The checks examine nodes. Only the logs explain why a group has failed, so these lines refer to `glm-agent why`.
    private var failedGroups: [String] {
        doctorReport.failedGroups.map {
            "\($0) has failed: `glm-agent why \($0)` shows the cause and what to do"
        }
    }

    private func summary(_ findings: [Found]) -> String {
        let words = [Severity.error, .risk, .warning, .unknown].compactMap { severity -> String? in
            let count = findings.count { $0.severity == severity }
            guard count > 0 else { return nil }
            return severity == .unknown ? "\(count) not known" : counted(count, severity.rawValue)
        }
        return words.joined(separator: ", ").or("nothing found")
    }

    /// If several checks have the same finding, such as a missing tool, it is shown once.
    private func details(_ findings: [Found]) -> [String] {
        let groups = findings.sorted { $0.severity > $1.severity }.grouped { found in
            var common = found
            common.check = nil
            return common
        }
        return groups.flatMap { lines($0.key, $0.members.compactMap(\.check).uniqued) }
    }

    private func lines(_ found: Found, _ checks: [Check]) -> [String] {
        let numbers = checks.map { "\($0.number)" }.joined(separator: ", ")
        let word = found.severity.rawValue
        let shown = screen.styled(word, Style(severity: found.severity))
        let place = found.nodes + (found.dies.isEmpty ? [] : [found.dies.shown])
        let whose = place.isEmpty ? "" : place.joined(separator: ", ") + ": "
        let first = "\(shown) [\(numbers)] \(whose)\(found.evidence)"
        return [first] + (found.remedy.isEmpty ? [] : ["    \(found.remedy)"])
    }

    /// A finding on one or more nodes.
    private struct Found: Hashable {
        var check: Check?
        let severity: Severity
        let isOfCluster: Bool
        var nodes: [String] = []
        let dies: [DieID]
        let evidence: String
        let remedy: String

        /// Leaves out the node, so that the same finding on several nodes gives equal values.
        init(_ finding: Finding) {
            check = finding.check
            severity = finding.severity
            isOfCluster = finding.node == nil
            dies = finding.dies
            evidence = finding.evidence.printable
            remedy = finding.remedy.printable
        }
    }
}

extension Style {
    fileprivate init(severity: Severity) {
        switch severity {
        case .ok: self = .good
        case .info: self = .plain
        case .unknown, .warning, .risk: self = .attention
        case .error: self = .bad
        }
    }
}
