// Examines the nodes of a file through ssh, for `doctor FILE` and for `apply`. A node without the program gets it in a
// stage that ends with the connection. The file stays in memory, and neither the secret nor the key file is sent.

import AgentRuntime
import Base
import ClusterState
import Doctor
import EventLoop
import Node
import Planning

struct FleetDoctor {
    /// The first line that the program of a node reads.
    fileprivate struct Subject: Codable {
        let node, configuration, profile: String
    }

    /// A stage may import SGLang twice.
    fileprivate static let stageLimit = Duration.seconds(360)

    let file: ClusterFile
    let nodes: [RemoteNode]
    let silent: [LoginFailure]
    let invocation: Invocation

    private var examination: FileExamination {
        FileExamination(file.deployment, on: file.whole.nodes)
    }

    func examine(hasPreflight: Bool) throws -> ClusterExamination {
        invocation.console.complain("examining \(counted(nodes.count, "node")) through ssh")
        var programs = ProgramFiles(invocation, archives: Array(invocation.arguments.positionals.dropFirst()))
        var dialogues: [NodeID: NodeDialogue] = [:]
        defer { for dialogue in dialogues.values { dialogue.end() } }
        for node in nodes {
            let files = try node.survey.needsProgram ? programs.files(for: node) : [:]
            dialogues[NodeID(node.name)] = try begin(on: node, program: files[ProgramFiles.program])
        }
        return examination.run(hasPreflight: hasPreflight) { questions in
            for (node, question) in questions {
                dialogues[node]?.send((question.json.compact + "\n").utf8)
            }
            let deadline = currentInstant() + Self.stageLimit
            var answers = FileExamination.Answers()
            for failure in silent {
                answers[NodeID(failure.node)] = .failure(PlainError("\(failure)"))
            }
            for (node, dialogue) in dialogues where questions[node] != nil {
                answers[node] = Result { try dialogue.answer(until: deadline) }.mapError {
                    PlainError("\($0)")
                }
            }
            return answers
        }
    }

    private func begin(on node: RemoteNode, program: NodeFile?) throws -> NodeDialogue {
        let dialogue = try NodeDialogue(with: node)
        var path = "glm-agent"
        if let program {
            let stage = invocation.lock.stage + "-doctor"
            path = "\(stage)/glm-agent"
            dialogue.send("make_trial_stage \(stage)\nput \(path) 755 \(program.bytes.count)\n".utf8)
            dialogue.send(program.bytes)
        }
        let subject = Subject(
            node: node.name,
            configuration: file.shared.text.adapted(to: node.configurationText).lines.text,
            profile: file.shared.profile?.text ?? "")
        dialogue.send("examine \(path)\n\(subject.json.compact)\n".utf8)
        return dialogue
    }

    /// Prints what would block the first launch.
    /// - Returns: whether something would still block it after the end of the scripts.
    @discardableResult func showObstacles(hasPreflight: Bool) throws -> Bool {
        guard examination.hasGate else { return false }
        let found = try examine(hasPreflight: hasPreflight)
        invocation.console.warn(found.gate(accepting: []).softwareRisks)
        let obstacles = examination.obstacles(in: found)
        let view = ObstacleView(obstacles: obstacles, path: file.path, hasPreflight: hasPreflight)
        invocation.console.show(view.text)
        return !obstacles.allSatisfy(\.mayEndWithEngine)
    }
}

extension FleetDoctor {
    init(_ plan: FleetPlan, on nodes: [RemoteNode], _ invocation: Invocation) {
        self.init(file: plan.file, nodes: nodes, silent: plan.facts.silent, invocation: invocation)
    }
}

extension CommandSpec {
    static let examineNode = CommandSpec(
        name: "examine", run: answerQuestions, summary: "answer the questions of `doctor FILE` on a node")
}

private func answerQuestions(_ invocation: Invocation) throws -> ExitCode {
    let subject = try FleetDoctor.Subject(json: JSONValue(parsing: readLine() ?? ""))
    var configuration = try AgentConfiguration(text: subject.configuration, profile: Array(subject.profile.utf8))
    configuration.ownNode = NodeID(subject.node)
    let loop = try Loop()
    defer { loop.close() }
    let examiner = try FileExaminer(loop, configuration, environment: currentEnvironment())
    // The kernel accepts the connections of other nodes while this process waits for a line.
    while let line = readLine() {
        let question = try FileQuestion(json: JSONValue(parsing: line))
        var answer: JSONValue?
        examiner.answer(question) { answer = $0 }
        _ = loop.run(within: FleetDoctor.stageLimit) { answer != nil }
        guard let answer else { throw CommandFailure("the examination has timed out") }
        invocation.console.outRaw(answer.compact + "\n")
    }
    return .success
}
