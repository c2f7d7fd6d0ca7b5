// Versions of the installed software, from the packages' own files. Calls to the libraries would load them. CANN is in
// `ascend-toolkit/latest` up to version 8.3 and in `cann` from 8.5 on. After an upgrade both exist. The script that
// sets the engines' environment decides which one is used.

import Ascend

struct SoftwareReader: Sendable {
    let files: NodeFiles
    /// The environment of an engine.
    let environment: [String: String]

    private static let base = "/usr/local/Ascend"

    func read(into software: inout SoftwareVersions) {
        software.driver = version("\(driverBase)/driver/version.info")
        software.firmware = version("\(driverBase)/firmware/version.info")
        software.nnal = version("\(Self.base)/nnal/atb/latest/version.info")
        software.cann = installations()
        software.hccl = hccl(software.cann.first)
    }

    /// The installation that the environment names comes first. Without one, the older layout comes first.
    func installations() -> [CANNInstallation] {
        let toolkit = "\(Self.base)/ascend-toolkit"
        var candidates = [
            (home: "\(toolkit)/latest", scripts: ["\(toolkit)/set_env.sh"]),
            (home: "\(Self.base)/cann", scripts: ["\(Self.base)/cann/set_env.sh"]),
        ]
        if let home = environment["ASCEND_HOME_PATH"], home.hasPrefix("/") {
            candidates.append((home, ["\(home)/set_env.sh", "\(home)/../set_env.sh"]))
        }
        // Several paths may lead to the same installation.
        var places: [String] = []
        let found = candidates.compactMap { home, scripts -> CANNInstallation? in
            guard let place = realPath(home), !places.contains(place) else { return nil }
            places.append(place)
            return installation(home, script: scripts.first { files.root.exists($0) })
        }
        guard let used = environment["ASCEND_HOME_PATH"].flatMap(realPath), let index = places.firstIndex(of: used)
        else { return found }
        return [found[index]] + found[..<index] + found[(index + 1)...]
    }

    /// The version of HCCL in that installation.
    func hccl(_ installation: CANNInstallation?) -> Fact<String> {
        guard let home = installation?.home else {
            return .unknown(Gap(.notInstalled, "HCCL", "there is no CANN"))
        }
        let paths = ["\(home)/share/info/hccl/version.info", "\(home)/hccl/version.info"]
        return version(paths.first { files.root.exists($0) } ?? paths[0])
    }

    /// Nil if the version files do not say it.
    func isDriverCompatible(with cann: CANNInstallation) -> Bool? {
        guard let driver = files.text("\(driverBase)/driver/version.info").value,
            let toolkit = files.text(versionFile(in: cann.home)).value
        else { return nil }
        return VersionFile(driver).isCompatible(with: VersionFile(toolkit))
    }

    private func versionFile(in home: String) -> String {
        let names = ["aarch64-linux", "x86_64-linux"].map { "\(home)/\($0)" } + [home]
        let paths =
            names.map { "\($0)/ascend_toolkit_install.info" }
            + ["\(home)/share/info/hccl/version.info", "\(home)/version.info"]
        return paths.first { files.root.exists($0) } ?? paths[0]
    }

    private func installation(_ home: String, script: String?) -> CANNInstallation {
        let path = versionFile(in: home)
        let file = files.text(path).value.map { VersionFile($0) }
        return CANNInstallation(
            version: version(path), innerVersion: file?["innerversion"], home: home, environmentScript: script)
    }

    /// The directory of the driver. The driver's installer records it.
    private var driverBase: String {
        let record = files.text("/etc/ascend_install.info").value.map { VersionFile($0) }
        return record?["Driver_Install_Path_Param"] ?? Self.base
    }

    private func version(_ path: String) -> Fact<String> {
        files.read(path) { text throws(ParseError) in try VersionFile(text).version() }
    }

    private func realPath(_ path: String) -> String? { resolvedPath(files.root.path(path)) }
}
