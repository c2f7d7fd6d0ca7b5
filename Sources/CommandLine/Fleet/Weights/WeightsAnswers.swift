// The answers of a node to `weights`. Each becomes a checked value here.

import Ascend
import Base
import Host
import Shell

enum WeightsAnswers {
    /// No sum of such sizes overflows.
    private static let limitBytes: Int = 1 << 50

    /// Each name stays below the directory, and is not hidden.
    static func survey(_ text: String, of node: String) throws -> WeightsSurvey {
        let survey: WeightsSurvey = try WeightsSurvey(json: JSONValue(parsing: text))
        for files in [survey.files.map(\.digest), survey.partialFiles] {
            var (room, names): (Int, Set<String>) = (limitBytes, [])
            for file in files {
                let path: String = "/" + file.name
                guard NodePath(path)?.text == path, !path.contains("/."), (0...room).contains(file.bytes),
                    names.insert(file.name).inserted
                else { throw CommandFailure(invalid: "file of weights", file.name, of: node) }
                room -= file.bytes
            }
        }
        return survey
    }

    static func checksums(_ text: String, count: Int, of node: String) throws -> [FileChecksum] {
        let all: [FileChecksum] = try [FileChecksum](json: JSONValue(parsing: text))
        guard all.count == count, all.allSatisfy({ $0.sha256.isChecksum && (0...limitBytes).contains($0.zeroBlocks) })
        else { throw CommandFailure(invalid: "list of checksums", text, of: node) }
        return all
    }

    /// Each key has only its type and its value.
    static func hostKeys(_ text: String) -> [String] {
        text.split(separator: ",").map { $0.split(separator: " ").map(String.init) }
            .filter { $0.count == 2 && $0.allSatisfy { shellQuoted($0) == $0 } }.map { $0.joined(separator: " ") }
    }
}
