// The command lines that run a program in a container of the engines' image. Docker, Podman and nerdctl accept the same
// options. Options that Docker 18.09 lacks, such as --pull, are avoided, because openEuler has that version.
//
// A container shares the network and the process IDs of the host. So the agent watches its processes like any others.

public import Ascend
import Base
import Glibc

/// How to start a container on this node.
public struct Container: Hashable, Sendable {
    let image: ContainerImage
    private let root: HostRoot
    private var mounts: [Mount] = []
    /// Further options of `docker run`, which the operator cannot replace.
    public var options: [String] = []

    private struct Mount: Hashable {
        let source: String
        let target: String
        var isWritable = false
    }

    /// The first five are in the installation page of SGLang for Ascend. Transfers over RoCE need hccn.conf.
    private static let driverPaths = [
        "/usr/local/sbin", "/usr/local/Ascend/driver", "/usr/local/Ascend/firmware",
        "/etc/ascend_install.info", "/var/queue_schedule", "/etc/hccn.conf",
    ]

    /// The published --shm-size has no effect beside --ipc=host, and Podman refuses the pair. The limits are those of
    /// the agent's unit.
    private static let settings = [
        "--privileged", "--ipc=host", "--ulimit=nofile=1048576:1048576", "--ulimit=memlock=-1:-1",
    ]

    /// The directory of this program in a container.
    private static let ownDirectory = "/.glm-agent"

    public init(_ image: ContainerImage, root: HostRoot = HostRoot()) {
        self.image = image
        self.root = root
        for path in image.mounts { share(path) }
        // The agent reads the times in the logs in the time zone of the host.
        mounts.append(Mount(source: "/etc/localtime", target: "/etc/localtime"))
        if image.dockerOptions == nil { shareExisting(Self.driverPaths) }
    }

    /// A container in which root asks a question on another node. It gets neither the published privileges nor the
    /// devices of this machine. The last --user counts.
    public static func onAnotherNode(_ image: ContainerImage) -> Container {
        var container = Container(
            ContainerImage(name: image.name, dockerOptions: image.dockerOptions ?? [], mounts: image.mounts))
        container.options = ["--user=0:0"]
        return container
    }

    // MARK: - Mounts

    /// Mounts a path of this machine at the same path.
    public mutating func share(_ path: String) {
        mounts.append(Mount(source: path, target: path, isWritable: true))
    }

    /// Mounts those of the words that are paths on the node, such as the weights among the arguments of a command.
    public mutating func shareExisting(_ words: some Sequence<String>) {
        mounts += words.filter { $0.hasPrefix("/") && $0 != "/" }.map {
            Mount(source: root.path($0), target: $0, isWritable: true)
        }
    }

    /// Mounts this program with the loader and the libraries that it uses now. So it needs nothing from the image.
    /// - Returns: the command that starts it in the container.
    public mutating func shareProgram(_ program: String) -> [String] {
        let libraries = (ProcFile.text("/proc/self/maps") ?? "").split(separator: "\n")
            .map { String($0.drop { $0 != "/" }).replacing(" (deleted)", with: "") }
            .filter { $0.contains(".so") }
        let directories = libraries.map { String($0[..<($0.lastIndex(of: "/") ?? $0.endIndex)]) }
            .uniqued.map { Mount(source: $0, target: Self.ownDirectory + $0) }
        let inside = Self.ownDirectory + "/glm-agent"
        mounts += [Mount(source: program, target: inside)] + directories
        guard let loader = libraries.first(where: { $0.contains("/ld-") }) else { return [inside] }
        let path = directories.map(\.target).joined(separator: ":")
        return [Self.ownDirectory + loader, "--library-path", path, inside]
    }

    /// Docker refuses two mounts with one target. A mount in the operator's options takes precedence.
    private var volumes: [String] {
        let own = (image.dockerOptions ?? []).compactMap {
            $0.split(separator: ":").dropFirst().first
        }
        var targets = Set(own.map { $0.split(separator: "/") })
        return mounts.filter { targets.insert($0.target.split(separator: "/")).inserted }
            .map { "--volume-if-exists=\($0.source):\($0.target)" + ($0.isWritable ? "" : ":ro") }
    }

    // MARK: - Commands

    /// The command that runs `command` in a new container. The container remains until ``removal(of:)``. With --rm, a
    /// restart of Docker 20.10 would kill it, even with live-restore.
    public func running(_ command: [String]) -> [String] {
        let devices = NodeFiles(root: root).devices.map { "--device=\(root.path($0)):\($0)" }
        let chosen = image.dockerOptions ?? Self.settings + devices
        var words = ["run", "--label=glm-agent"] + chosen + volumes
        // Docker refuses a network that is named twice.
        if !chosen.contains(where: { $0.hasPrefix("--net") }) { words.append("--network=host") }
        // A container gets its limits from the runtime, not from the unit. A core dump would contain the secrets.
        if !chosen.contains(where: { $0.contains("core=") }) { words.append("--ulimit=core=0") }
        words += ["--pid=host", "--user=\(geteuid()):\(getegid())"] + options
        return client(words + ["--entrypoint=\(command[0])", image.name] + command.dropFirst())
    }

    /// A command with a time limit, whose container the runtime removes. The limit is enforced inside, because killing
    /// the client ends no container.
    func running(_ command: [String], within limit: Duration) -> [String] {
        var temporary = self
        temporary.options.append("--rm")
        return temporary.running(["timeout", "--signal=KILL", "\(limit.inSeconds)"] + command)
    }

    /// The command that removes a container after its end. It tries for ten minutes, because the runtime may be down.
    public func removal(of name: String) -> [String] {
        let script = """
            for attempt in $(seq 300); do
                "$@" rm "$0" && exit
                left=$("$@" ps --all --quiet --filter "name=$0") && [ -z "$left" ] && exit
                sleep 2
            done
            """
        return ["/bin/sh", "-c", script, name] + client([])
    }

    /// The command that calls the first runtime that has the image. So a missing image is never downloaded.
    func client(_ arguments: [String]) -> [String] {
        ["/bin/sh", "-c", Self.script, image.name] + arguments
    }

    /// The script checks which paths exist. Some are created just before the start, and a network file system may hang.
    private static let script = """
        for word; do
            shift
            case $word in --volume-if-exists=*)
                volume=${word#*=}
                [ -e "${volume%%:*}" ] || continue
                word=--volume=$volume
            esac
            set -- "$@" "$word"
        done
        errors=
        for runtime in docker podman nerdctl; do
            command -v $runtime >/dev/null || continue
            error=$($runtime image inspect "$0" 2>&1 >/dev/null) && exec $runtime "$@"
            errors="$errors; $runtime: $error"
        done
        set -f
        echo "the image $0 is not available"${errors:-: docker, podman and nerdctl are not on the PATH} >&2
        exit 125
        """
}

extension NodeFiles {
    /// The device files that the published containers get.
    var devices: [String] {
        (names("/dev").value ?? []).filter { $0.hasPrefix("davinci") || $0 == "hisi_hdc" }.map { "/dev/\($0)" }
    }
}
