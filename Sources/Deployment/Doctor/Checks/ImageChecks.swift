// The checks for engines in containers. They are parts of the checks 7, 8 and 12. Versions, environment and limits need
// no checks of their own, because the inventory has read them inside a container.

import Ascend
import Base

extension Checker {
    private var images: [(node: NodeID, value: ImageFacts)] { values { $0.inventory.image?.value } }

    /// Part of check 7. Every node must have the same image, and a driver that fits it.
    mutating func checkImages() {
        for (node, gap) in values({ $0.inventory.image?.gap }) {
            report(
                gap.kind == .refused ? .error : .unknown, node, "\(gap)",
                remedy:
                    "check that the container runtime runs and has the image (docker pull, docker load); "
                    + "if it refuses an option, set engine.docker_options")
        }
        // Images with equal layers can have different IDs, because of their metadata or the kind of image store.
        compare(
            Set(images.map(\.value.layers)).count > 1 ? .risk : .warning, "image ID",
            images.map { ($0.node, $0.value.id) },
            remedy: "copy one image to all nodes: docker save IMAGE | ssh NODE docker load")
        for (node, found) in answered {
            guard let image = found.inventory.image?.value else { continue }
            let software = found.inventory.software
            let cann = software.cann.first?.version.value ?? "none"
            let router = known(image.router, on: node) ?? "unknown"
            report(
                .info, node,
                "image \(image.name) (\(image.id)): SGLang \(software.package("sglang") ?? "none"), "
                    + "CANN \(cann), router \(router)")
            guard let driver = software.driver.value else { continue }
            if image.driver.value != driver {
                report(
                    .warning, node,
                    "the host has driver \(driver), but the container has \(image.driver.value ?? "none")",
                    remedy: "mount /usr/local/Ascend/driver of the host in engine.docker_options")
            } else if image.isDriverCompatible == false {
                report(
                    .warning, node,
                    "driver \(driver) and CANN \(cann) of the image do not list each other as compatible",
                    remedy:
                        "install a driver that the release notes of this CANN name, or use another image"
                )
            }
        }
    }

    /// Part of check 8. An operator may give a container only some dies on purpose.
    mutating func checkDevicesOfContainers() {
        for (node, found) in answered {
            guard let missing = found.inventory.image?.value?.missingDevices, !missing.isEmpty else { continue }
            let hasDie = found.inventory.deviceFiles.contains {
                !missing.contains("/dev/davinci\($0.value)")
            }
            report(
                hasDie && !missing.contains("/dev/davinci_manager") ? .warning : .error, node,
                "the container lacks " + missing.joined(separator: ", "),
                remedy: "add --device for each of them to engine.docker_options")
        }
    }

    /// Part of check 12.
    mutating func checkWeightsOfContainers() {
        for (node, image) in images {
            let needed = image.missingWeights.first(where: isReadByEngine)
            guard let first = needed ?? image.missingWeights.first else { continue }
            report(
                needed == nil ? .warning : .error, node,
                "the container lacks \(image.missingWeights.count) of the files of the weights, such as \(first)",
                remedy:
                    "if the files are links, add the directory of their targets to engine.mounts")
        }
    }
}
