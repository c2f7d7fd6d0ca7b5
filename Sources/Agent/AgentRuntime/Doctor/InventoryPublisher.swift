// Publishes the inventory. It is collected at the start, every hour, and for a changed deployment. The dies are checked
// every minute. Changes are spread by gossip.

import Ascend
import Base
import ClusterState
import EventLoop
import Host
import Node
import WireProtocol

/// Keeps the node machine informed about this host.
final class InventoryPublisher {
    private static let pollInterval = Duration.seconds(60)
    private static let inventoryInterval = Duration.seconds(3600)

    private let driver: NodeDriver
    private let examiner: NodeExaminer
    private let preflights: Preflights
    private var timer: LoopTimer?
    /// What the last whole inventory was asked for, and when.
    private var last: (request: InventoryRequest, at: Instant)?

    init(_ driver: NodeDriver, _ examiner: NodeExaminer, _ preflights: Preflights) {
        self.preflights = preflights
        self.driver = driver
        self.examiner = examiner
    }

    func start() {
        publish()
        timer = driver.loop.every(Self.pollInterval) { [weak self] in self?.poll() }
    }

    func stop() { timer = nil }

    private var request: InventoryRequest { examiner.request(for: driver.machine.hostPlan()) }

    private func poll() {
        guard let last, last.request == request, driver.loop.now - last.at < Self.inventoryInterval
        else { return publish() }
        preflights.prepare { [driver] in
            driver.machine.hostPlan(for: .preflight(launchOf: nil, sglang: $0))
        }
        // A change of the dies is sent to all nodes at once. The leader gets the whole inventory when it is complete.
        examiner.updateDigest { [weak self] digest, isNew in
            guard isNew else { return }
            self?.driver.give(.inventoried(digest))
            self?.publish()
        }
    }

    private func publish() {
        let request = request
        last = (request, driver.loop.now)
        examiner.takeDigest(request) { [driver] in
            driver.give(.inventoried($0.digest, document: Document($0)))
        }
    }
}
