// The files of a model on this host. All calls block.

public import Ascend
public import Base
import EventLoop
import Glibc

public struct LocalModelStorage: ModelStorage {
    private let root: HostRoot

    public init(root: HostRoot = HostRoot()) { self.root = root }

    public func list(_ directory: String) throws(PlainError) -> [StoredEntry]? {
        let place: String = root.path(directory)
        do throws(UVError) {
            return try Files.list(place).compactMap { entry in
                guard let status = FileStatus("\(place)/\(entry.name)") else {
                    // A link into a directory that we may not enter can work for the engine.
                    var link: StoredEntry = StoredEntry(name: entry.name, isDirectory: false, bytes: 1, modified: 0)
                    link.isBroken = errno != EACCES
                    return link
                }
                guard status.isRegular || status.isDirectory else { return nil }
                return StoredEntry(
                    name: entry.name, isDirectory: status.isDirectory, bytes: status.bytes, modified: status.modified)
            }
        } catch {
            if [-ENOENT, -ENOTDIR].contains(error.code) { return nil }
            throw PlainError("\(directory): \(error.message)")
        }
    }

    public func read(_ path: String, _ range: Range<Int>) throws(PlainError) -> [UInt8] {
        do throws(UVError) {
            return try OpenFile(root.path(path), .read).read(at: range.lowerBound, count: range.count)
        } catch {
            throw PlainError(error.message)
        }
    }
}
