// Makes the rank table of a group. The plan gives the nodes and their order, the profile gives the devices, and the
// inventories give the facts about each device.

import Ascend
import Base
import ControlAPI
import Node
import Planning
import Profiles

extension RankTable {
    /// Throws an error that lists what is missing, each with its remedy.
    init(
        _ version: Version, of group: PlanAnswer.Group, in profile: Profile,
        nodes: [InventoriesAnswer.Node]
    ) throws {
        let devices = profile.groupShapes.first { $0.name == group.name }?.devices ?? []
        var gaps: [String] = []
        var servers: [Server] = []
        for rank in group.ranks {
            do {
                servers.append(
                    try Self.server(rank, nodes.first { $0.node.name == rank.node }, devices))
            } catch let error as JSONMismatch {
                gaps.append("the inventory of \(rank.node) cannot be read: \(error)")
            } catch {
                gaps.append("\(error)")
            }
        }
        self.init(version: version, servers: servers)
        gaps += self.gaps
        // The first few gaps are enough, as all devices of a node usually lack the same.
        if gaps.count > 8 {
            gaps = Array(gaps.prefix(8)) + ["and \(counted(gaps.count - 8, "more gap"))"]
        }
        guard gaps.isEmpty else {
            throw CommandFailure("no rank table can be made:\n  " + gaps.joined(separator: "\n  "))
        }
    }

    private static func server(
        _ rank: PlanAnswer.Rank, _ answer: InventoriesAnswer.Node?, _ devices: [Int]
    ) throws -> Server {
        guard let document = answer?.inventory else {
            let why = answer.map { $0.error ?? "it does not say why" } ?? "it is not configured"
            throw CommandFailure("\(rank.node) did not send its inventory: \(why); start its agent")
        }
        let inventory = try NodeInventory(json: document)
        guard let dies = inventory.dies.value else {
            let gap = inventory.dies.gap.shown
            throw CommandFailure(
                "the devices of \(rank.node) are not known: \(gap); see npu-smi info there")
        }
        let addresses = inventory.roceAddresses.value ?? []
        return Server(
            id: rank.node, hostAddress: rank.address,
            superPod: inventory.place.map { String($0.superPodID) },
            devices: devices.map { device in
                let place = dies.first { $0.id.value == device }?.place.value
                return Device(
                    id: device, address: addresses.first { $0.die.value == device }?.address,
                    superPodDevice: place?.sdid.value)
            })
    }
}
