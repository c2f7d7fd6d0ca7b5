// The text output of `glm-agent status`. It uses only the published status, so a script can read everything that a
// person sees.

import Ascend
import Base
import ClusterState
import Diagnosis
import Doctor
import Membership
import Node
import Shell
import Supervision

/// A status as lines of text.
struct StatusView {
    var status: ClusterStatus
    var screen = Screen()
    /// Whether to leave out past failures of groups that serve again.
    var isBrief = false

    /// The most important part comes first, because a live view cuts the text at the height of the terminal.
    var text: String {
        paragraphs(briefing, summary(isShort: false), reasons, table(of: status.groups), routers, members, notes, page)
    }

    /// The whole text, if it fits or all is well. Otherwise only the groups and the nodes with a problem have details.
    func text(rows: Int) -> String {
        func fits(_ text: String) -> Bool { text.fitted(to: screen.width ?? 120).count <= rows }
        let whole = text
        guard !fits(whole), !status.ready || status.fallback != nil else { return whole }
        var rest = self
        rest.status.groups.removeAll { $0.state == .ready }
        rest.status.routers.removeAll { $0.group.state == .ready }
        rest.status.members.removeAll { $0.state == .alive && $0.cordon == nil && $0.taints.isEmpty }
        rest.status.notes.removeAll { $0.severity != .error }
        let ready = status.allGroups.filter { $0.state == .ready }
        let hidden = [
            (ready.count, "ready group"), (status.members.count - rest.status.members.count, "living node"),
            (status.notes.count - rest.status.notes.count, "note"),
        ].filter { $0.0 > 0 }.map { counted($0, $1) }
        let folded = paragraphs(
            briefing, summary(isShort: true, without: ["outages", "one loss", "leader", "profile"]), reasons,
            rest.status.groups.isEmpty ? [] : table(of: rest.status.groups), rest.routers,
            rest.status.members.isEmpty ? [] : rest.members, rest.notes,
            ["Not shown: \((["details"] + hidden).joined(separator: ", ")). To see all: glm-agent status -v"])
        guard !fits(folded) else { return folded }
        return folded + "\n" + (briefing.isEmpty ? Array(summary(isShort: false).prefix(2)) : briefing).text
    }

    /// The text for small terminals: one line per group, those with the most serious problems first, and then the
    /// details.
    var sortedText: String {
        // Lines that are cut here appear in full below.
        let facts = summary(isShort: true)
        let head = briefing + ((briefing.isEmpty ? facts : Array(facts.prefix(3))) + overview).map(cut)
        return paragraphs(head, reasons, table(of: sortedGroups), routers, members, notes, page)
    }

    // MARK: - Parts

    private var briefing: [String] { status.briefing?.lines ?? [] }

    private func summary(isShort: Bool, without hidden: [String] = []) -> [String] {
        var rows: [(String, String)] = [
            ("serving", serving),
            ("ready", ready),
            ("outages", status.service.history.printable),
            ("one loss", lossCosts),
            ("cluster", "\(status.cluster) (asked \(status.node), version \(status.version))"),
            ("leader", (status.leader ?? screen.styled("none", .bad)) + ", term \(status.term)"),
            ("quorum", quorum),
            ("profile", profile),
            ("as of", age),
        ]
        if let pause = status.pause {
            // A terminal of 24 rows has no room for one more line.
            if isShort { rows.removeAll { $0.0 == "outages" } }
            rows.insert(("paused", line(of: pause)), at: 2)
        }
        let weights = status.modelPath.flatMap { isShort ? nil : [("weights", $0.printable)] } ?? []
        let endpoint = status.endpoint.map { [("endpoint", $0.printable)] } ?? []
        let maintenance = status.maintenance.map { [("maintain", $0.text)] } ?? []
        return (rows + weights + endpoint + maintenance).filter { !hidden.contains($0.0) }.map {
            "\($0.0.padded(to: 8))  \($0.1)"
        }
    }

    private var ready: String {
        if status.ready, let fallback = status.fallback {
            return screen.styled("no", .attention)
                + " (a fallback runs in place of the wanted \(fallback.wantedProfile.printable))"
        }
        return status.ready ? screen.styled("yes", .good) : screen.styled("no", .bad)
    }

    /// A note tells who has ordered the pause, and what the leader would do.
    private func line(of pause: ClusterStatus.Pause) -> String {
        let time = pause.until.map { "for \(shortDuration($0 - screen.now)) more, or " } ?? ""
        return screen.styled("nothing is repaired", .attention) + " \(time)until: glm-agent resume"
    }

    private var quorum: String {
        let quorum = status.quorum
        if let why = quorum.why { return "\(screen.styled("no", .bad)) (\(why.printable))" }
        let missing = quorum.missing.joined(separator: ", ")
        return (quorum.ok ? "yes" : screen.styled("no", .bad))
            + " (\(quorum.have) of \(quorum.voters) voters here, \(quorum.need) needed"
            + (missing.isEmpty ? "" : "; missing: \(missing)") + ")"
    }

    private var profile: String {
        guard let name = status.profile else { return "none agreed yet" }
        return "\(name), revision \(status.revision), wanted \(status.wanted)"
    }

    private var age: String {
        guard let seconds = status.ageSeconds else {
            return screen.styled("never: the leader has not been heard yet", .attention)
        }
        if seconds < 10 { return "\(decimal(seconds, digits: 1)) s ago" }
        return screen.styled("\(shortDuration(.seconds(seconds))) ago", .attention)
    }

    private var members: [String] {
        var table = Table("NODE", "ADDRESS", "STATE", "SINCE")
        for member in status.members {
            table.add(member.node, member.address, Table.Cell.member(member), screen.age(of: member.since))
            if let weights = member.cachedWeights { table.addNote(weights.text) }
            // The state already shows the order of an operator.
            for taint in member.taints where taint.cause != .order {
                let word = taint.cause == .risk ? "second choice" : "avoided"
                let end =
                    taint.until.map { "for \(shortDuration($0 - screen.now)) more" }
                    ?? (taint.cause == .losses ? "until it is back and stays" : nil)
                table.addNote(
                    end.map {
                        "\(word) \($0): \(taint.why); to end that: glm-agent uncordon \(member.node)"
                    } ?? "\(word): \(taint.why)")
            }
        }
        return [screen.styled("MEMBERS", .heading)] + screen.lines(table)
    }

    private func table(of groups: [ClusterStatus.Group]) -> [String] {
        guard !groups.isEmpty else {
            return [screen.styled("GROUPS", .heading), "  none planned yet"]
        }
        var table = Table("GROUP", "RANK#", "NODE", "STATE", "GEN#", "PID#", "RESTARTS#", "SINCE", "DETAIL")
        for group in groups {
            table.add(
                group.name, "", "", Table.Cell.state(of: group), group.generation, "",
                group.restarts, "", detail(of: group, or: place(of: group)))
            for note in predecessors(of: group) + obstacles(of: group) + past(of: group) {
                table.addNote(note)
            }
            for rank in group.ranks {
                table.add(
                    "", rank.rank, rank.node,
                    Table.Cell(rank.state.rawValue, Style(state: rank.state)), "", rank.pid,
                    rank.restarts, screen.age(of: rank.since),
                    rank.progress.map { "loads: \($0.text)" } ?? rank.why)
            }
        }
        return [screen.styled("GROUPS", .heading)] + screen.lines(table)
    }

    /// The address of a group or router that serves. Others have no address here, so that nobody tries to use it.
    private func place(of group: ClusterStatus.Group) -> String {
        switch group.state {
        case .ready, .degraded:
            [
                group.url, group.bootstrapPort.map { "bootstrap \($0)" },
                group.master.map { "master \($0)" }, group.sglang.map { "SGLang \($0.printable)" },
            ].compactMap { $0 }.joined(separator: ", ")
        case .stopped: "stopped by the operator"
        default: ""
        }
    }

    private func predecessors(of group: ClusterStatus.Group) -> [String] {
        (status.rollout?.predecessors ?? []).filter { $0.group == group.name }.map(\.text)
    }

    /// The launch obstacles, each with its remedy. An obstacle that several nodes share appears once.
    private func obstacles(of group: ClusterStatus.Group) -> [String] {
        let common = group.gate.filter { $0.effect == .blocks }.grouped {
            GateFinding(.blocks, $0.check, node: nil, dies: $0.dies, evidence: $0.evidence, remedy: $0.remedy)
        }
        return common.map { finding, alike in
            let dies = finding.dies.isEmpty ? [] : [finding.dies.shown]
            let place = (alike.compactMap(\.node?.name) + dies).joined(separator: ", ")
            return "check \(finding.check.number)\(place.isEmpty ? "" : ": \(place)"): "
                + "\(finding.evidence); \(finding.remedy)"
        }
    }

    private func past(of group: ClusterStatus.Group) -> [String] {
        if isBrief, group.state == .ready { return [] }
        // Only `why` shows a restart that an operator has ordered, because operators know their own orders.
        let unordered = group.lastRestart?.cause == .byOperator ? nil : group.lastRestart
        let restart = screen.text(of: unordered, after: group.lastFailure)
        return lastFailure(of: group) + [restart, repairText(of: group)].compactMap { $0 }
    }

    /// The mean time until the group serves again after a failure.
    private func repairText(of group: ClusterStatus.Group) -> String? {
        guard let repairs = group.repairs, repairs.count > 0, let mean = repairs.mttrSeconds else {
            return nil
        }
        let often = repairs.count == 1 ? "once" : "\(repairs.count) times"
        return "repaired \(often), in \(decimal(mean, digits: 1)) s"
            + (repairs.count == 1 ? "" : " on average") + "; more: glm-agent events --restarts"
    }

    /// The reason of the last failure, even if the group serves again. The log findings are added if they explain more
    /// than the end of a process.
    private func lastFailure(of group: ClusterStatus.Group) -> [String] {
        guard let failure = group.lastFailure else { return [] }
        let why = group.why.contains(failure.why) ? "" : "\(failure.why), "
        let head = "last failure: generation \(failure.generation), \(why)\(screen.age(of: failure.time)) ago"
        guard let diagnosis = failure.diagnosis, !FailureKind.ends.contains(diagnosis.kind) else {
            let last = failure.logTail.last
            return [head] + (last.map { ["its log ends: \($0.shortened(to: 160))"] } ?? [])
        }
        return [head, "first: \(diagnosis.summary); more: glm-agent why \(group.name)"]
    }

    private var routers: [String] {
        guard !status.routers.isEmpty else { return [] }
        var table = Table("ROUTER", "NODE", "STATE", "GEN#", "PID#", "RESTARTS#", "SINCE", "DETAIL")
        for router in status.routers {
            let group = router.group
            table.add(
                router.name, router.node, Table.Cell.state(of: group), router.generation,
                router.pid,
                router.restarts, screen.age(of: router.since),
                detail(of: group, or: place(of: group)))
            if router.holdsAddress == true { table.addNote("holds the address of `endpoint`") }
            for note in predecessors(of: group) + past(of: group) { table.addNote(note) }
        }
        return [screen.styled("ROUTERS", .heading)] + screen.lines(table)
    }

    /// The reasons that no other part shows.
    private var reasons: [String] {
        let rows = status.allGroups.filter { $0.state != .ready }.map { "\($0.name) " } + ["the router is "]
        let rest = status.reasons.filter { reason in
            let isFirst = status.briefing.map { reason.lowercased().hasPrefix($0.cause.lowercased().dropLast()) }
            let isOfQuorum = status.quorum.why.map { reason.contains($0) }
            return isFirst != true && isOfQuorum != true && !rows.contains(where: reason.hasPrefix)
        }
        return section("NOT READY BECAUSE", rest.map(\.printable))
    }

    /// A group that was removed has no row, so its predecessor appears here.
    private var notes: [String] {
        let names = status.allGroups.map(\.name)
        let removed = (status.rollout?.predecessors ?? []).filter { !names.contains($0.group) }
        let lines = status.notes.map { line($0.severity, $0.text) }
        return section("NOTES", lines + removed.map { line(.info, "\($0.group): \($0.text)") })
    }

    private func line(_ severity: ClusterStatus.Note.Severity, _ text: String) -> String {
        let style: Style =
            switch severity {
            case .error: .bad
            case .warning: .attention
            case .info: .plain
            }
        return "\(screen.styled(severity.rawValue, style)): \(text.printable)"
    }

    /// A heading and its items. Empty if there are no items.
    private func section(_ heading: String, _ items: [String]) -> [String] {
        guard !items.isEmpty else { return [] }
        return [screen.styled(heading, .heading)] + items.map { "  \($0)" }
    }

    private var page: [String] {
        guard let url = status.page else { return [] }
        let isLocal = url.hasPrefix("http://127.") || url.hasPrefix("http://[::1]")
        return ["In a browser: \(url)" + (isLocal ? " (on this host, or through ssh -L)" : "")]
    }
}

extension ClusterStatus.Progress {
    /// For example `weights 45 %`.
    var text: String { phase.rawValue + (fraction.map { " \(Int($0 * 100)) %" } ?? "") }
}

extension Table.Cell {
    /// The state of a member, and whether it is a spare or cordoned.
    static func member(_ member: ClusterStatus.Member) -> Table.Cell {
        guard let cordon = member.cordon else {
            let text = member.state.rawValue + (member.isSpare ? ", spare" : "")
            return Table.Cell(text, Style(state: member.state))
        }
        return Table.Cell(
            "\(member.state), \(cordon)", member.state == .alive ? .attention : Style(state: member.state))
    }
}
