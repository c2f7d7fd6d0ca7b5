// The part of the inventory that comes from the engines' image. This program runs in a container with the options of an
// engine, and reads the same files there as on a host. It opens no device, so a serving engine is not disturbed.

import Ascend
import Base
import EventLoop

/// What this program finds inside a container.
public struct ImageInventory: Codable, Hashable, Sendable {
    fileprivate let inventory: NodeInventory
    fileprivate let devices: [String]
    fileprivate var facts = ImageFacts()
}

extension InventoryCollector {
    private static let imageLimit = Duration.seconds(30)

    /// The half that runs in the container: `glm-agent image-inventory`.
    public func collectInside(
        _ request: InventoryRequest, routers: [(name: String, isModule: Bool)],
        completion: @escaping (ImageInventory) -> Void
    ) {
        collect(request) { [self] inventory in
            let files = NodeFiles(root: runner.root)
            let environment = engines.current?.value?.byName ?? runner.environment
            var found = ImageInventory(inventory: inventory, devices: files.devices)
            found.facts.driver = inventory.software.driver
            found.facts.isDriverCompatible = inventory.software.cann.first.flatMap(
                SoftwareReader(files: files, environment: environment).isDriverCompatible)
            SGLangFinder(runner.loop, environment: environment).findRouter(
                among: routers, python: request.python, source: [], within: Self.imageLimit
            ) {
                switch $0 {
                case .success(let router):
                    found.facts.router = .known(router ?? "none")
                case .failure(let error):
                    found.facts.router = .unknown(Gap(.refused, "the router", "\(error)"))
                }
                completion(found)
            }
        }
    }

    /// The half that runs on the host.
    func examine(
        _ image: ContainerImage, _ request: InventoryRequest, completion: @escaping (Fact<ImageInventory>) -> Void
    ) {
        var container = Container(image, root: runner.root)
        container.shareExisting([request.weights ?? ""])
        let command =
            container.shareProgram(program) + [
                "image-inventory", request.weights ?? "", request.python,
            ] + request.sources + request.searchPaths.map { "\($0.name)=\($0.value)" }
        let format = #"{"id":{{json .ID}},"layers":{{json .RootFS.Layers}}}"#
        struct Identity: Decodable, Hashable {
            let id: String
            let layers: [String]
        }
        ask(container.client(["image", "inspect", "--format", format, image.name])) {
            [self] (identity: Fact<Identity>) in
            ask(container.running(command, within: Self.imageLimit)) {
                (inside: Fact<ImageInventory>) in
                guard var found = inside.value else { return completion(inside) }
                found.facts.name = image.name
                found.facts.missingDevices = NodeFiles(root: self.runner.root).devices.filter {
                    !found.devices.contains($0)
                }
                completion(
                    identity.map {
                        found.facts.id = String($0.id.trimmingPrefix("sha256:").prefix(12))
                        found.facts.layers = sha256($0.layers.joined())
                        return found
                    })
            }
        }
    }

    /// Runs a command whose first line is a JSON document.
    private func ask<Value: Decodable>(_ command: [String], completion: @escaping (Fact<Value>) -> Void) {
        let subject = "the container"
        runner.run(command[0], Array(command.dropFirst()), as: subject, within: Self.imageLimit) {
            switch $0 {
            case .failure(let gap): completion(.unknown(gap))
            case .success(let result) where result.exit != .exited(code: 0):
                let text = result.text.split(separator: "\n").suffix(4).joined(separator: " ")
                completion(.unknown(Gap(.refused, "\(subject) \(result.exit)", text)))
            case .success(let result):
                do {
                    let line = String(result.text.prefix { $0 != "\n" })
                    completion(.known(try Value(json: JSONValue(parsing: line))))
                } catch {
                    completion(.unknown(Gap(.unreadable, subject, "\(error)")))
                }
            }
        }
    }
}

extension NodeInventory {
    /// Replaces the facts of the host that do not apply to an engine in a container.
    mutating func merge(_ found: Fact<ImageInventory>) {
        let inside = found.map(\.inventory)
        software.cann = inside.value?.software.cann ?? []
        software.hccl = inside.flatMap(\.software.hccl)
        software.nnal = inside.flatMap(\.software.nnal)
        software.python = inside.flatMap(\.software.python)
        if let inside = inside.value {
            environment = inside.environment
            sharedMemoryBytes = inside.sharedMemoryBytes
            openFiles = inside.openFiles
            lockedMemory = inside.lockedMemory
        }
        let visible = Set(inside.value?.weights.value?.files.map(\.name) ?? [])
        let missing = (weights.value?.files ?? []).map(\.name).filter { !visible.contains($0) }
        image = found.map {
            var facts = $0.facts
            facts.missingWeights = missing
            return facts
        }
    }
}
