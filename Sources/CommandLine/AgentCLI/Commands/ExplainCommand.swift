// `glm-agent explain`: says what an error code or a log means, on any machine and without an agent.

import Base
import Diagnosis
import EventLoop

func explainError(_ invocation: Invocation) throws -> ExitCode {
    let words = invocation.arguments.positionals
    guard words.contains(where: Files.exists) else {
        return try explain(words.joined(separator: " "), invocation)
    }
    var logs: [(name: String, text: [UInt8])] = []
    for path in words {
        do throws(UVError) {
            logs.append((path, try Files.read(path)))
        } catch {
            throw CommandFailure("\(path) cannot be read: \(error.message)", exitCode: .usage)
        }
    }
    let explanation = LogExplanation(logs)
    return invocation.show(explanation.document) {
        explanation.text(isOne: logs.count == 1, screen: $0)
    }
}

/// Explains an error code, the ID of a kind, or one log line.
private func explain(_ text: String, _ invocation: Invocation) throws -> ExitCode {
    let kind =
        FailureKind.explaining(text)
        ?? FailureKind.of(line: text).map { FailureKind.named($0.id, saying: text) }
    guard let kind else {
        throw CommandFailure(
            "\"\(text)\" is neither a file nor a known error code or log line\n"
                + "  Give the whole log line in quotation marks, or the file with the log.",
            exitCode: .usage)
    }
    return invocation.show(Explained(kind)) {
        let title = $0.styled(kind.title, .heading)
        let source = kind.source.replacing("va#", with: "vllm-project/vllm-ascend#")
            .replacing("sg#", with: "sgl-project/sglang#")
            .replacing("gs#", with: "gpustack/gpustack#")
        return ([title + " (\(kind.id))"] + kind.advice + ["Source: \(source)."]).text
    }
}

extension FailureKind {
    fileprivate var advice: [String] {
        [role.advice, "Why: \(meaning).", "What to do: \(remedy)."].compactMap { $0 }
    }
}

extension FailureKind.Role {
    /// Where to look if a line with this role is all that is known.
    fileprivate var advice: String? {
        switch self {
        case .cause, .noise: nil
        case .unknown: "This does not say why: the lines before it may."
        case .witness: "The reason is probably on another rank: read its log too."
        case .wrapper:
            "This says only that something failed: the reason is in the lines around it, or on another rank."
        case .consequence: "This only follows from an earlier failure."
        }
    }
}

extension LogExplanation {
    fileprivate func text(isOne: Bool, screen: Screen) -> String {
        guard let first else {
            return "glm-agent knows no line of this log as an error.\n"
        }
        let known = FailureKind.named(first.kind, saying: first.line)
        let place = isOne ? "" : "\(first.node): "
        var lines = [
            "What failed first: \(place)\(screen.styled(known.title, .bad)) (\(known.id))"
        ]
        lines += ["  | \(first.line.printable)"] + known.advice
        if !others.isEmpty {
            lines += ["", screen.styled("OTHER ERRORS IN THE LOG", .heading)]
        }
        for other in others {
            let kind = FailureKind.named(other.finding.kind, saying: other.finding.line)
            lines.append("\(isOne ? "" : "\(other.node): ")\(kind.title) (\(kind.id))")
            lines.append("  | \(other.finding.line.printable)")
        }
        if consequences > 0, known.role != .consequence {
            let verb = consequences == 1 ? "follows" : "follow"
            lines += ["", "\(counted(consequences, "more line")) only \(verb) from this failure."]
        }
        return lines.text
    }

    fileprivate struct Document: Encodable {
        let first: Explained?
        let others: [Explained]
        let consequences: Int
    }

    fileprivate var document: Document {
        func found(_ id: String, _ line: String, _ log: NodeID) -> Explained {
            Explained(.named(id, saying: line), log: log, line: line)
        }
        return Document(
            first: first.map { found($0.kind, $0.line, $0.node) },
            others: others.map { found($0.finding.kind, $0.finding.line, $0.node) },
            consequences: consequences)
    }
}

/// A kind of failure in the JSON output. It has either the line of a log, or its codes and its source.
private struct Explained: Encodable {
    let log: NodeID?
    let kind, title, role, meaning, remedy: String
    let line, source: String?
    let codes: [String]?

    enum CodingKeys: SparseKey { case log, line, kind, title, role, codes, meaning, remedy, source }

    init(_ known: FailureKind, log: NodeID? = nil, line: String? = nil) {
        (self.log, self.line) = (log, line)
        (kind, title, role) = (known.id, known.title, known.role.rawValue)
        (meaning, remedy) = (known.meaning, known.remedy)
        codes = log == nil ? known.codes : nil
        source = log == nil ? known.source : nil
    }
}
