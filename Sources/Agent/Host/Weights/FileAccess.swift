// Who may read a file. A copy lets nobody read it who cannot read the original.

import Base
import CSystem
import EventLoop
import Glibc

public struct FileAccess: Codable, Hashable, Sendable {
    public var mode: UInt32
    /// Names, because the numbers may differ between hosts. An owner without a name has its number.
    public let user: String
    public let group: String

    public init(mode: UInt32, user: String, group: String) { (self.mode, self.user, self.group) = (mode, user, group) }

    init(of path: String, _ status: FileStatus) {
        let (owner, members): (uid_t, gid_t) = status.owner
        user = getpwuid(owner).map { String(cString: $0.pointee.pw_name) } ?? String(owner)
        group = getgrgid(members).map { String(cString: $0.pointee.gr_name) } ?? String(members)
        mode = status.permissions
        // With an access control list, the bits of the group are only a limit for its entries.
        if getxattr(path, "system.posix_acl_access", nil, 0) > 0 { mode = modeWithoutGroup }
    }

    /// The mode in which the group may do no more than everybody.
    private var modeWithoutGroup: UInt32 { mode & (0o707 | (mode & 0o7) << 3) }

    /// An owner that this host does not know stays root. A file server may refuse any change of the owner.
    func apply(to path: String) throws(UVError) {
        let owner: uid_t? = getpwnam(user)?.pointee.pw_uid ?? uid_t(user)
        let members: gid_t? = getgrnam(group)?.pointee.gr_gid ?? gid_t(group)
        let hasGroup: Bool = lchown(path, owner ?? .max, members ?? .max) == 0 && members != nil
        let wanted: UInt32 = (hasGroup ? mode : modeWithoutGroup) & 0o777
        guard chmod(path, wanted) != 0 else { return }
        // Some mounts give all files one mode.
        let failure: UVError = UVError(errno: errno, operation: "set the mode of", subject: path)
        guard let status = FileStatus(path), status.permissions & ~wanted & 0o066 == 0 else { throw failure }
    }
}

/// The directories on the way to the files of a model.
public struct DirectoryAccess: Codable, Hashable, Sendable {
    public struct Entry: Codable, Hashable, Sendable {
        /// An absolute path, or a name below the directory of the model.
        let path: String
        let access: FileAccess
    }

    private var entries: [Entry] = []
    /// Those on the way to the directory of the model, also where links lead through them.
    private var barriers: [Barrier] = []

    /// A directory that only its owner may pass, and maybe its group.
    private struct Barrier: Codable, Hashable, Sendable {
        let user: String
        let group: String?

        init?(_ access: FileAccess) {
            guard access.mode & 0o001 == 0 else { return nil }
            (user, group) = (access.user, access.mode & 0o010 == 0 ? nil : access.group)
        }
    }

    public init() {}

    init(of directory: String, files: [String]) {
        let inner: [String] = files.flatMap { parents(of: $0).dropLast() }.uniqued
        entries = (parents(of: directory) + inner).compactMap { name in
            let path: String = name.hasPrefix("/") ? name : "\(directory)/\(name)"
            return FileStatus(path).map { Entry(path: name, access: FileAccess(of: path, $0)) }
        }
        barriers = Self.barriers(before: directory)
    }

    private static func barriers(before directory: String) -> [Barrier] {
        (parents(of: directory) + parents(of: resolvedPath(directory) ?? directory)).compactMap { path in
            FileStatus(path).flatMap { Barrier(FileAccess(of: path, $0)) }
        }
    }

    /// Makes the missing directories of `name` like those of the source. Existing ones stay as they are.
    func makeDirectories(_ name: String, below directory: String = "") throws(UVError) {
        for part in parents(of: name) {
            let path: String = directory.isEmpty ? part : "\(directory)/\(part)"
            guard FileStatus(path) == nil else { continue }
            guard !Files.exists(path) else { throw UVError(errno: ENOENT, operation: "follow the link", subject: path) }
            try Files.makeDirectories(path, permissions: 0o700)
            try entries.first { $0.path == part }?.access.apply(to: path)
        }
    }

    /// The bits that a file may keep in this directory. If only a directory protects it on the source, and that one is
    /// open here, the file itself must be closed.
    func mask(for file: WeightsSurvey.File, below directory: String) -> UInt32 {
        let inner: [String] = parents(of: file.name).dropLast()
        let atSource: [Barrier] =
            barriers + entries.filter { inner.contains($0.path) }.compactMap { Barrier($0.access) }
        let here: [Barrier] = Self.barriers(before: inner.last.map { "\(directory)/\($0)" } ?? directory)
        return atSource.filter { !here.contains($0) }.reduce(0o777) {
            $0 & ($1.group == file.access.group ? 0o770 : 0o700)
        }
    }
}
