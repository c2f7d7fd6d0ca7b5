// Copies weights from one node to all others at the same time. Files grow in a hidden directory of the target, so an
// engine never reads half a file, and an interrupted copy can continue.

import Ascend
import Base
import ClusterState
import EventLoop
import Planning
public import Shell

public struct WeightsCopy {
    private let source: RemoteNode
    private let directory: String
    private let comparesAllBytes: Bool
    private let console: Console

    public init(of directory: String, from source: RemoteNode, comparesAllBytes: Bool, _ console: Console) {
        (self.directory, self.source) = (directory, source)
        (self.comparesAllBytes, self.console) = (comparesAllBytes, console)
    }

    private typealias File = WeightsDigest.File
    private var partial: String { "\(directory)/.glm-agent-partial" }

    /// A node and the files that it needs.
    private struct Target {
        let node: RemoteNode
        let files: [File]

        var names: [String] { files.map(\.name) }
        var bytes: Int { files.reduce(0) { $0 + $1.bytes } }
    }

    /// Shows what each node needs. `mayCopy` gets the number of files that would be replaced.
    /// - Returns: the answer of `mayCopy`.
    public func run(to nodes: [RemoteNode], _ lock: FleetLock, if mayCopy: (Int) throws -> Bool) throws -> Bool {
        let lists = try list([source] + nodes)
        let wanted = lists[0]
        guard !wanted.isEmpty else {
            throw CommandFailure("\(source.name) has no files in \(directory)", whatToDo: "Check --from and --model.")
        }
        var targets: [Target] = []
        var replaced = 0
        for (node, found) in zip(nodes, lists.dropFirst()) {
            let target = Target(node: node, files: wanted.filter { $0.fingerprint == nil || !found.contains($0) })
            let different = found.map(\.name).filter(Set(target.names).contains)
            let surplus = Set(found.map(\.name)).subtracting(wanted.map(\.name)).sorted()
            console.out("\(node.name) needs \(counted(target.files.count, "file")), \(size(target.bytes))")
            for name in different { console.out("  \(name.printable) differs") }
            for name in surplus {
                console.out("  \(name.printable) is not on \(source.name), and stays")
            }
            replaced += different.count
            if !target.files.isEmpty { targets.append(target) }
        }
        for target in targets { try checkSpace(target) }
        guard try mayCopy(replaced) else { return false }
        try lock.take(.weights, on: targets.map(\.node), for: "weights")
        // The first attempt may resume a partial copy of an older file. The second attempt starts at the first byte.
        for _ in 1...2 where !targets.isEmpty { targets = try copy(to: targets) }
        guard targets.isEmpty else {
            throw CommandFailure(
                "some files arrived twice with a wrong checksum",
                whatToDo:
                    "Check that nothing changes the files on \(source.name), and check the disks.")
        }
        console.out("every node has the \(counted(wanted.count, "file")) of \(source.name)")
        return true
    }

    // MARK: - Questions to the nodes

    /// The files of each node. With `comparesAllBytes`, the SHA-256 of each file replaces its fingerprint.
    private func list(_ nodes: [RemoteNode]) throws -> [[File]] {
        let lists = try zip(nodes, nodes.map { try $0.start(["list_weights", directory]) }.values())
            .map { try WeightsAnswers.files($1, of: $0.name) }
        guard comparesAllBytes else { return lists }
        console.out("reading all files on \(counted(nodes.count, "node"))")
        let jobs = try zip(nodes, lists).map {
            try checksums($1.map(\.name), in: directory, on: $0)
        }
        return try zip(lists, jobs.values().map(WeightsAnswers.byName)).map { files, sums in
            files.map { File(name: $0.name, bytes: $0.bytes, fingerprint: sums[$0.name]) }
        }
    }

    private func checksums(_ names: [String], in place: String, on node: RemoteNode) throws -> ShellJob {
        try node.start(["end_with_connection"], ["checksums", place] + names)
    }

    /// How many bytes of each file have arrived.
    private func arrived(at target: Target) throws -> [Int] {
        let sizes = WeightsAnswers.byName(try target.node.start(["sizes", partial]).value())
        return target.files.map { min($0.bytes, max(0, sizes[$0.name].flatMap { Int($0) } ?? 0)) }
    }

    private func checkSpace(_ target: Target) throws {
        let needed = try target.bytes - arrived(at: target).reduce(0, +)
        guard let free = Int(try target.node.start(["free_bytes", directory]).value()), free < needed else { return }
        throw CommandFailure(
            "\(target.node.name) needs \(size(needed)) in \(directory), but only \(size(free)) are free",
            whatToDo: "Nothing was copied. Make room, or leave this node out with --nodes.")
    }

    // MARK: - Copying

    /// Returns the files that have arrived with a wrong checksum.
    private func copy(to targets: [Target]) throws -> [Target] {
        let hashing = try checksums(targets.flatMap(\.names).uniqued, in: directory, on: source)
        let offsets = try targets.map(arrived)
        let jobs = try zip(targets, offsets).map { try send(to: $0, from: $1) }
        showProgress(of: jobs, targets)
        // The failure of one node does not keep the others from finishing.
        let complete = zip(targets, jobs).filter { $1.succeeds() }.map(\.0)
        console.out("verifying the SHA-256 of the files on \(counted(complete.count, "node"))")
        let found = try complete.map { try checksums($0.names, in: partial, on: $0.node) }.values()
        let expected = WeightsAnswers.byName(try hashing.value())
        var rest: [Target] = []
        for (target, sums) in zip(complete, found.map(WeightsAnswers.byName)) {
            let right = target.names.filter { sums[$0] != nil && sums[$0] == expected[$0] }
            try target.node.start(["accept", partial] + right).value()
            let wrong = target.files.filter { !right.contains($0.name) }
            console.warn(wrong.map { "\(target.node.name): \($0.name.printable) has a wrong checksum" })
            if !wrong.isEmpty { rest.append(Target(node: target.node, files: wrong)) }
        }
        try jobs.values(whatToDo: "Run this command again. It continues where it has stopped.")
        return rest
    }

    private func send(to target: Target, from offsets: [Int]) throws -> ShellJob {
        let node = target.node
        let keys = try node.start(["make_parents", partial] + target.names, ["host_keys"]).value()
        let meet = shellLine([
            "meet", node[.user], try node.trustedAddress(), node[.port],
            WeightsAnswers.hostKeys(keys),
        ])
        let peer = "$peer \(shellQuoted(node.name))"
        let login = try source.start(script: "\(meet); \(peer) true\n".utf8)
        let isDirect = login.succeeds()
        let usesRsync = isDirect && !source[.rsync].isEmpty && !node[.rsync].isEmpty
        let way = isDirect ? "directly with \(usesRsync ? "rsync" : "ssh")" : "through this machine"
        console.out("\(node.name): copying \(way); \(size(offsets.reduce(0, +))) have already arrived")
        if !isDirect {
            console.out("  that is slower, and `--ssh 'ssh -A'` may avoid it. The reason: \(try login.complaint())")
        }
        var lines = zip(target.files, offsets).map { file, offset in
            let read = ["tail", "-c", "+\(offset + 1)", "\(directory)/\(file.name)"]
            let dd = [
                "dd", "of=\(partial)/\(file.name)", "bs=1M", "seek=\(offset)", "oflag=seek_bytes",
                "count=\(file.bytes - offset)", "iflag=count_bytes,fullblock", "status=none",
            ]
            let write = shellQuoted(node.asRoot(dd))
            return isDirect
                ? "\(shellLine(read)) | \(peer) \(write)"
                : "\(source.ssh) \(shellQuoted(source.asRoot(read))) | \(node.ssh) \(write)"
        }
        if usesRsync {
            let host = node.name.contains(":") ? "[\(node.name)]" : node.name
            lines = [
                shellLine(
                    [
                        "send_with_rsync", directory, "\(host):\(partial)",
                        node.asRoot(["rsync"]),
                    ] + target.names)
            ]
        }
        let script = "{\n\(lines.text)} </dev/null\n"
        let job =
            try isDirect
            ? source.start(script: "end_with_connection; \(meet); \(script)".utf8)
            : ShellJob(node.loop, node.name, command: "bash -eo pipefail", input: Array(script.utf8))
        job.subject = "from \(source.name) to \(node.name)"
        return job
    }

    private func showProgress(of jobs: [ShellJob], _ targets: [Target]) {
        let total = max(1, targets.reduce(0) { $0 + $1.bytes })
        var counts = targets.map { _ in 0 }
        var first: (time: Instant, bytes: Int)?
        var hasEnded = false
        while !hasEnded {
            hasEnded = source.loop.run(within: .seconds(5)) { jobs.allSatisfy(\.hasEnded) }
            // If a node does not answer, its last count stays. Its job reports the error.
            counts = zip(targets, counts).map { (try? arrived(at: $0))?.reduce(0, +) ?? $1 }
            let bytes = counts.reduce(0, +)
            var line = "\(bytes * 100 / total)%, \(size(bytes)) of \(size(total))"
            if let first, bytes > first.bytes {
                let speed = Double(bytes - first.bytes) / (currentInstant() - first.time).inSeconds
                line +=
                    ", \(size(Int(speed)))/s, \(shortDuration(.seconds(Double(total - bytes) / speed))) left"
            }
            first = first ?? (currentInstant(), bytes)
            if console.isTerminal { console.redraw(line) } else { console.out(line) }
        }
        console.redraw("")
    }
}

private func size(_ bytes: Int) -> String {
    let (unit, name) = bytes < 1 << 30 ? (1 << 20, "MiB") : (1 << 30, "GiB")
    return "\(decimal(Double(bytes) / Double(unit), digits: 1)) \(name)"
}
