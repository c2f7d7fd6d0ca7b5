// Answers the questions of the launch gate, the doctor and drills about this host, whichever node asks.

import Base
import ClusterState
import Doctor
import Node
import WireProtocol

/// Passes each question to the part of the agent that knows the answer.
struct QuestionHandler {
    let own: ConfiguredNode
    let stateDirectory: String
    let examiner: NodeExaminer
    let software: EngineSoftware
    let preflights: Preflights
    let tuner: HostTuner
    let firewall: Firewall
    let faults: FaultInjector
    let notes: AgentNotes

    func answer(
        _ question: NodeQuestion, for currentPlan: @escaping () -> HostPlan, completion: @escaping (PeerAnswer) -> Void
    ) {
        let plan: HostPlan = currentPlan()
        switch question {
        // The other answers would be about the deployment of this node's file.
        case .facts, .software, .preflight:
            if let refusal = plan.allowanceRefusal {
                return completion(.refused(.notAllowed(refusal)))
            }
        default: break
        }
        switch question {
        case .facts(let group):
            examine(currentPlan, isBeforeLaunch: group != nil) { completion(.document(of: $0)) }
        case .reach(let dials, let pings):
            examiner.reach(dials, pings, from: own) { completion(.document(of: $0)) }
        case .software: software.find(for: plan) { completion(.document(of: $0)) }
        case .preflight:
            preflights.run(plan) { completion(.document(of: $0)) }
        case .inject(let fault): faults.inject(fault, completion: completion)
        }
    }

    private func examine(
        _ plan: @escaping () -> HostPlan, isBeforeLaunch: Bool, completion: @escaping (NodeExamination) -> Void
    ) {
        tuner.findUntuned { untuned in
            examiner.examine(plan, at: own.address, stateDirectory: stateDirectory, isBeforeLaunch: isBeforeLaunch) {
                var found = $0
                found.interface = plan().interface
                found.untuned = untuned
                found.troubles = notes.problems
                guard !isBeforeLaunch else { return completion(found) }
                firewall.examine { exposure in
                    found.exposure = exposure
                    completion(found)
                }
            }
        }
    }
}
