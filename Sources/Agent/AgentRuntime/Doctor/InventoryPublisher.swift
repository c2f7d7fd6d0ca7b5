// Publishes the inventory. The members get its digest by gossip, and the leader gets all of it. The dies are read every
// minute. A whole inventory follows if they have changed, if the deployment has, and after a delay.

import Planning
import Ascend
import Base
import ClusterState
import Doctor
import EventLoop
import Host
import Node
import WireProtocol

/// Keeps the node machine informed about this host.
final class InventoryPublisher {
    private static let pollInterval = Duration.seconds(60)

    /// What a whole inventory was taken for.
    private struct Subject: Equatable {
        let request: InventoryRequest
        let isIdle: Bool
    }

    private let driver: NodeDriver
    private let examiner: NodeExaminer
    private let preflights: Preflights
    private let notes: AgentNotes
    private let stateDirectory: String
    private var timer: LoopTimer?
    private var last: (subject: Subject, inventory: NodeInventory, nextAt: Instant)?
    private var isBusy = false

    init(
        _ driver: NodeDriver, _ examiner: NodeExaminer, _ preflights: Preflights,
        notes: AgentNotes, stateDirectory: String
    ) {
        self.notes = notes
        (self.driver, self.examiner, self.preflights, self.stateDirectory) = (
            driver, examiner, preflights, stateDirectory
        )
    }

    func start() {
        publish()
        timer = driver.loop.every(Self.pollInterval) { [weak self] in self?.poll() }
    }

    func stop() { timer = nil }

    private func subject(of plan: HostPlan) -> Subject {
        Subject(
            request: examiner.request(for: plan),
            isIdle: !plan.shards.contains { $0.spec.role.isEngine && $0.stage != .planned })
    }

    private func poll() {
        guard !isBusy else { return }
        preflights.prepare { [driver] in
            driver.machine.hostPlan(for: .preflight(launchOf: nil), dialect: $0)
        }
        guard let last, last.subject == subject(of: driver.machine.hostPlan()), driver.loop.now < last.nextAt
        else { return publish() }
        examiner.takeBriefInventory { [weak self] brief in
            let digest = last.inventory.digest.updated(by: brief)
            guard digest != last.inventory.digest || brief.alarms != last.inventory.alarms else {
                return
            }
            self?.driver.give(.inventoried(digest))
            self?.publish()
        }
    }

    private func publish() {
        let (plan, began) = (driver.machine.hostPlan(), driver.loop.now)
        isBusy = true
        examiner.examineHost(plan, .whole, stateDirectory: stateDirectory) { [weak self] found in
            guard let self else { return }
            // The tools run for at most a tenth of the time on an idle node, and a hundredth beside an engine.
            let subject = subject(of: plan)
            let delay = min((driver.loop.now - began) * (subject.isIdle ? 10 : 100), .seconds(3600))
            (last, isBusy) = ((subject, found.inventory, began + delay), false)
            let missing = found.inventory.scriptsMissingInImage(of: subject.request.sources)
            notes.set(.image, missing.map { .missingScript(path: $0) })
            driver.give(.inventoried(found.inventory.digest, document: Document(found)))
        }
    }
}

extension NodeInventory {
    /// Empty unless an image was examined. `EngineSoftware` notes the scripts that a host lacks.
    fileprivate func scriptsMissingInImage(of sources: [String]) -> [String] {
        guard image?.value != nil else { return [] }
        if environment.gap?.kind == .notInstalled { return sources }
        guard let sourced = environment.value?.scripts else { return [] }
        return sources.filter { Set(sourced).isDisjoint(with: VendorScripts.places(of: $0)) }
    }

    /// The codes of the dies whose health is not OK. A brief inventory has no others.
    fileprivate var alarms: [[String]?] {
        (dies.value ?? []).map { $0.health == .ok ? nil : $0.errorCodes.value }
    }
}
