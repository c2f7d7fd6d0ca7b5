// The agent's part in the doctor: it answers the questions of all agents, and runs examinations itself.

import Ascend
import Base
import ClusterState
public import ControlAPI
public import Doctor
import EventLoop
import Host
import Node
import Planning
import WireProtocol

extension Agent {
    /// Answers a question of a doctor on this or another node.
    func examine(_ question: NodeQuestion, completion: @escaping (PeerAnswer) -> Void) {
        switch question {
        case .facts(let group): answerFacts(launchOf: group, completion: completion)
        case .inject(let fault): self.inject(fault, completion: completion)
        case .preflight(let group): answerPreflight(launchOf: group, completion: completion)
        case .reach(let dials, let pings):
            examiner.reach(dials, pings, from: own) { completion(.document(of: $0)) }
        }
    }

    /// Answers the doctor's question about this node. Before a launch the answer covers only the group's own shard, and
    /// includes the findings that the deployment accepts. If the launch gate is off, the answer has no
    /// examination.
    private func answerFacts(
        launchOf group: GroupName?, completion: @escaping (PeerAnswer) -> Void
    ) {
        var accepted: [AcceptedFinding] = []
        if group != nil {
            guard case .check(let accepting, _) = machine.policy.launchGate else {
                return loop.soon { completion(.document(of: FactsAnswer())) }
            }
            accepted = accepting
        }
        let shards = shardsOfPlan().filter { group == nil || $0.spec.group == group }
        findUntuned { [self] untuned in
            examiner.examine(
                shards, at: own.address, stateDirectory: configuration.stateDirectory,
                weights: configuration.modelPath, isBeforeLaunch: group != nil
            ) { [self] in
                var found = $0
                found.interface = interface
                found.untuned = untuned
                found.troubles = allNotes.compactMap {
                    if case .trouble(let trouble) = $0 { trouble } else { nil }
                }
                found.engine =
                    engine.isSGLang ? .sglang : engine == .rehearsal ? .rehearsal : .command
                completion(.document(of: FactsAnswer(examination: found, accepted: accepted)))
            }
        }
    }

    /// The launch gate: examines the group's nodes and gives the findings to the node machine.
    func examineGroup(
        _ group: GroupName, _ nodes: [NodeID], reaching served: [DialTarget], round: UInt64
    ) {
        let scope = DoctorRound.Scope(
            group: group, served: served, hasPreflight: machine.policy.hasPreflight)
        DoctorRound(survey(of: nodes) { _ in }, scope) { [weak self] diagnosis, accepted in
            self?.give(.groupExamined(group, round: round, diagnosis.gate(accepting: accepted)))
        }.start { [weak self] in self?.clockAhead(of: $0) }
    }

    /// The host settings that differ from the profile; nil if there is no plan or host tuning is off.
    private func findUntuned(completion: @escaping ([UntunedSetting]?) -> Void) {
        guard configuration.hostTuning != .off, !shardsOfPlan().isEmpty else {
            return completion(nil)
        }
        findTuningDifferences { differences in
            completion(
                differences.compactMap { difference in
                    // A separate check covers the ports.
                    if case .reservedPorts = difference.wanted { return nil }
                    return UntunedSetting(
                        wanted: difference.wanted.description, found: difference.found,
                        isSettable: difference.isSettable)
                })
        }
    }

    public func diagnose(
        _ visit: DoctorVisit, onProgress: @escaping (String) -> Void,
        completion: @escaping (Diagnosis) -> Void
    ) {
        visitors[visit, default: []].append((onProgress, completion))
        // Only one examination of each kind runs at a time. Further callers get its result too.
        guard visitors[visit]?.count == 1 else { return }
        let survey = survey(of: members) { [weak self] text in
            for visitor in self?.visitors[visit] ?? [] { visitor.onProgress(text) }
        }
        let scope = DoctorRound.Scope(hasPreflight: visit.hasPreflight)
        DoctorRound(survey, scope) { [weak self] diagnosis, _ in
            guard let self else { return }
            var diagnosis = diagnosis
            diagnosis.failedGroups = failedGroups
            for visitor in visitors.removeValue(forKey: visit) ?? [] {
                visitor.completion(diagnosis)
            }
        }.start { [weak self] in self?.clockAhead(of: $0) }
    }

    private func survey(of nodes: [NodeID], onProgress: @escaping (String) -> Void) -> NodeSurvey {
        NodeSurvey(
            loop, nodes: nodes,
            ask: { [weak self] in self?.operate(.examine($0, $1), completion: $2) },
            onProgress: onProgress)
    }
}

/// A caller that waits for a diagnosis.
typealias DoctorVisitor = (onProgress: (String) -> Void, completion: (Diagnosis) -> Void)
