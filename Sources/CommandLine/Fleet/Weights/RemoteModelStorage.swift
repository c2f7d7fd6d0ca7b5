// Lets `init` judge a model on a node that has no glm-agent yet. The reader runs on this machine. Each time it notes
// what it could not read, and one login brings all of that. A real model needs five logins.

import Ascend
import Base
import Shell

final class RemoteModelStorage: ModelStorage {
    private enum Question: Hashable {
        case list(String)
        case read(String, Range<Int>)
    }

    /// Each answer is its exit code, its length and its bytes. Links are followed, and special files are left out.
    private static let functions: String = #"""
        answer=$(mktemp) && trap 'rm "$answer"' EXIT
        say() { code=0; "$@" >"$answer" 2>/dev/null || code=$?; echo "$code $(wc -c <"$answer")"; cat "$answer"; }
        list() {
            [ -d "$1" ] || return 9
            find -L "$1" -mindepth 1 -maxdepth 1 -printf '%y %s %T@ %f\0' || [ -r "$1" ]
        }
        piece() { dd if="$1" bs=1M skip="$2" count="$3" iflag=skip_bytes,count_bytes,fullblock status=none; }

        """#
    private static let roundLimit: Int = 12

    private var answers: [Question: (code: Int, bytes: [UInt8])] = [:]
    private var open: [Question] = []

    /// Reads the directory of each node. Of nodes with the same names and sizes, only the first is read further.
    /// Each of `shells` starts a script on its node.
    static func contents(of directory: String, with shells: [(String) throws -> ShellJob]) throws -> [Result<
        ModelContents, PlainError
    >] {
        let storages: [RemoteModelStorage] = shells.map { _ in RemoteModelStorage() }
        var results: [Result<ModelContents, PlainError>] = shells.map { _ in
            .failure(PlainError("it has too many files"))
        }
        var models: [Int] = Array(shells.indices)
        var pending: [Int] = Array(shells.indices)
        for round in 0..<roundLimit {
            if round == 1 {
                let sizes: [[String]?] = storages.map { (try? $0.list(directory))?.map { "\($0.bytes) \($0.name)" } }
                for node in pending where sizes[node] != nil {
                    models[node] = sizes.firstIndex(of: sizes[node]) ?? node
                }
                pending.removeAll { models[$0] != $0 }
            }
            for node in pending {
                let found: Result<ModelContents, PlainError> = Result { () throws(PlainError) in
                    try ModelContents(of: directory, in: storages[node])
                }
                if storages[node].open.isEmpty { results[node] = found }
            }
            pending.removeAll { storages[$0].open.isEmpty }
            for (node, job) in zip(pending, try pending.map { try shells[$0](storages[$0].script) }) {
                guard try !job.succeeds() || !storages[node].take(job.outputBytes()) else { continue }
                results[node] = .failure(PlainError(try job.complaint().shortened(to: 300)))
                pending.removeAll { $0 == node }
            }
        }
        return models.map { results[$0] }
    }

    private var script: String {
        open = open.uniqued
        let calls: [String] = open.map { question in
            switch question {
            case .list(let path): shellLine(["say", "list", path])
            case .read(let path, let range): shellLine(["say", "piece", path, "\(range.lowerBound)", "\(range.count)"])
            }
        }
        return Self.functions + calls.text
    }

    /// False if the output does not answer each question.
    private func take(_ output: [UInt8]) -> Bool {
        var rest: ArraySlice<UInt8> = output[...]
        for question in open {
            let line: ArraySlice<UInt8> = rest.prefix(40).prefix { $0 != UInt8(ascii: "\n") }
            let numbers: [Int] = line.fields(separatedBy: UInt8(ascii: " ")).compactMap { Int($0) }
            rest = rest.dropFirst(line.count + 1)
            guard numbers.count == 2, (0...rest.count).contains(numbers[1]) else { return false }
            answers[question] = (numbers[0], Array(rest.prefix(numbers[1])))
            rest = rest.dropFirst(numbers[1])
        }
        open = []
        return true
    }

    private func answer(to question: Question) throws(PlainError) -> (code: Int, bytes: [UInt8]) {
        if let known = answers[question] { return known }
        open.append(question)
        throw PlainError("it was not read yet")
    }

    func list(_ directory: String) throws(PlainError) -> [StoredEntry]? {
        let (code, bytes): (Int, [UInt8]) = try answer(to: .list(directory))
        guard code != 9 else { return nil }
        guard code == 0 else { throw PlainError("\(directory) cannot be listed") }
        return bytes[...].fields(separatedBy: 0).compactMap { line -> StoredEntry? in
            let words: [Substring] = line.split(separator: " ", maxSplits: 3, omittingEmptySubsequences: false)
            guard words.count == 4, ["f", "d", "l"].contains(words[0]), !words[3].contains("/"),
                let size = Int(words[1]), (0..<1 << 50).contains(size), let time = UInt32(words[2].prefix { $0 != "." })
            else { return nil }
            var entry: StoredEntry = StoredEntry(
                name: String(words[3]), isDirectory: words[0] == "d", bytes: size, modified: Int(time))
            entry.isBroken = words[0] == "l"
            return entry
        }.sorted { $0.name < $1.name }
    }

    func read(_ path: String, _ range: Range<Int>) throws(PlainError) -> [UInt8] {
        let (code, bytes): (Int, [UInt8]) = try answer(to: .read(path, range))
        guard code == 0 else { throw PlainError("it cannot be read") }
        return bytes
    }
}
