// The nftables table of one agent. The file with its rules is also the record that the table may exist. Without that
// file, neither an agent nor `uninstall` calls nft.

import Ascend
import Base
public import EventLoop

/// Loads and removes the table. Each completion gets nil, or why it failed.
public final class FirewallTable {
    /// Its name in the family `inet`.
    public let name: String
    private let file: String
    private let runner: CommandRunner
    private let queue: FileQueue

    public init(_ loop: Loop, root: HostRoot, stateDirectory: String) {
        // The hash tells apart several agents on one host.
        let hash = (resolvedPath(stateDirectory) ?? stateDirectory).utf8.fnv1a
        name = "\(PacketFilter.ownTablePrefix)\(String(hash, radix: 16).suffix(8))"
        file = "\(stateDirectory)/firewall.nft"
        runner = CommandRunner(loop, root: root, environment: [:])
        queue = FileQueue(loop)
    }

    public var isRecorded: Bool { Files.exists(file) }

    /// Replaces all rules in one transaction. The chain stays, so no packet passes between the old and the new rules.
    public func load(_ rules: [String], completion: @escaping (String?) -> Void) {
        run(Self.commands(for: name, rules), completion: completion)
    }

    public func remove(completion: @escaping (String?) -> Void) {
        // After a reboot there is no table, and only an existing one can be deleted.
        run(["add table inet \(name)", "delete table inet \(name)"]) { [queue, file] failure in
            guard failure == nil else { return completion(failure) }
            queue.run({ () throws(UVError) in try Files.remove(file) }) {
                if case .failure(let error) = $0 { completion("\(error)") } else { completion(nil) }
            }
        }
    }

    /// Loads the rules of the last `load` again.
    public func loadRecorded(completion: @escaping (String?) -> Void) { nft(["-f", file], completion: completion) }

    /// The arguments with which nft shows whether this host can have such a table. They change nothing.
    public static var trial: [String] {
        let commands: [String] = commands(
            for: "\(PacketFilter.ownTablePrefix)trial", ["tcp dport 1 reject with tcp reset"])
        return ["--check", commands.joined(separator: "; ")]
    }

    public func tryOut(completion: @escaping (String?) -> Void) { nft(Self.trial, completion: completion) }

    public var isInstalled: Bool { program != nil }

    private static let missing: String = "nft is not installed"

    private var program: String? { runner.find("nft", orAt: ["/usr/sbin/nft", "/sbin/nft"]) }

    private static func commands(for name: String, _ rules: [String]) -> [String] {
        [
            "add table inet \(name)",
            "add chain inet \(name) input { type filter hook input priority 0; policy accept; }",
            "flush chain inet \(name) input",
        ] + rules.map { "add rule inet \(name) input \($0)" }
    }

    private func run(_ commands: [String], completion: @escaping (String?) -> Void) {
        guard isInstalled else { return completion(Self.missing) }
        let bytes = Array((commands.joined(separator: "\n") + "\n").utf8)
        queue.run({ [file] () throws(UVError) in try Files.replace(file, with: bytes) }) { [self] written in
            if case .failure(let error) = written { return completion("\(error)") }
            loadRecorded(completion: completion)
        }
    }

    private func nft(_ arguments: [String], completion: @escaping (String?) -> Void) {
        guard let program else { return completion(Self.missing) }
        runner.run(program, arguments, within: .seconds(10)) {
            switch $0 {
            case .failure(let gap): completion("\(gap)")
            case .success(let result) where result.exit == .exited(code: 0): completion(nil)
            case .success(let result):
                let line = result.text.prefix { $0 != "\n" }
                completion("nft \(result.exit): \(String(line).printable)")
            }
        }
    }
}
