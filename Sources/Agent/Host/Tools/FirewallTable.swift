// The nftables table of one agent. The file with its rules is also the record that the table may exist. Without that
// file, neither an agent nor `uninstall` calls nft.

import Ascend
import Base
public import EventLoop

/// Loads and removes the table. Each completion gets nil, or why it failed.
public final class FirewallTable {
    private let name: String
    private let file: String
    private let runner: CommandRunner
    private let queue: FileQueue

    public init(_ loop: Loop, root: HostRoot, stateDirectory: String) {
        // The hash tells apart several agents on one host.
        let hash = (resolvedPath(stateDirectory) ?? stateDirectory).utf8.fnv1a
        name = "inet \(PacketFilter.ownTablePrefix)\(String(hash, radix: 16).suffix(8))"
        file = "\(stateDirectory)/firewall.nft"
        runner = CommandRunner(loop, root: root, environment: [:])
        queue = FileQueue(loop)
    }

    public var isRecorded: Bool { Files.exists(file) }

    /// Replaces all rules in one transaction. The chain stays, so no packet passes between the old and the new rules.
    public func load(_ rules: [String], completion: @escaping (String?) -> Void) {
        let commands = [
            "add table \(name)",
            "add chain \(name) input { type filter hook input priority 0; policy accept; }",
            "flush chain \(name) input",
        ]
        run(commands + rules.map { "add rule \(name) input \($0)" }, completion: completion)
    }

    public func remove(completion: @escaping (String?) -> Void) {
        // After a reboot there is no table, and only an existing one can be deleted.
        run(["add table \(name)", "delete table \(name)"]) { [queue, file] failure in
            guard failure == nil else { return completion(failure) }
            queue.run({ () throws(UVError) in try Files.remove(file) }) {
                if case .failure(let error) = $0 { completion("\(error)") } else { completion(nil) }
            }
        }
    }

    private func run(_ commands: [String], completion: @escaping (String?) -> Void) {
        guard let nft = runner.find("nft", orAt: ["/usr/sbin/nft", "/sbin/nft"]) else {
            return completion("nft is not installed; install the package nftables")
        }
        let bytes = Array((commands.joined(separator: "\n") + "\n").utf8)
        queue.run({ [file] () throws(UVError) in try Files.replace(file, with: bytes) }) {
            [runner, file] written in
            if case .failure(let error) = written { return completion("\(error)") }
            runner.run(nft, ["-f", file], within: .seconds(10)) {
                switch $0 {
                case .failure(let gap): completion("\(gap)")
                case .success(let result) where result.exit == .exited(code: 0): completion(nil)
                case .success(let result):
                    let line = result.text.prefix { $0 != "\n" }
                    completion("nft -f \(file) \(result.exit): \(String(line).printable)")
                }
            }
        }
    }
}
