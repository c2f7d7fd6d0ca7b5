// Notifications to systemd: one datagram per message to the socket in $NOTIFY_SOCKET. The manual of sd_notify(3)
// documents this protocol and allows it without the library.

import EventLoop
import Glibc

/// Reports readiness and watchdog signals to systemd. Does nothing if systemd did not ask for them.
public struct ServiceNotifier: Sendable {
    /// The messages to systemd.
    public enum Message: String, Hashable, Sendable, CaseIterable {
        case ready = "READY=1"
        case stopping = "STOPPING=1"
        case watchdog = "WATCHDOG=1"
    }

    private let socketPath: String?
    /// The longest allowed time between two ``Message/watchdog``; nil if no watchdog is active.
    public let watchdogInterval: Duration?

    /// - Parameters:
    ///   - socketPath: a path, or `@name` for an abstract socket; nil sends nothing.
    ///   - watchdogInterval: the interval that systemd requires.
    public init(socketPath: String?, watchdogInterval: Duration? = nil) {
        self.socketPath = socketPath
        self.watchdogInterval = watchdogInterval
    }

    /// Reads systemd's variables and removes them from the environment. Otherwise an engine could report in the agent's
    /// name.
    public static func takingFromEnvironment() -> ServiceNotifier {
        let path = take("NOTIFY_SOCKET")
        let microseconds = take("WATCHDOG_USEC").flatMap { Int64($0) }
        // If the variable names another process, the watchdog is not for this one.
        let isOurs = take("WATCHDOG_PID").map { Int32($0) == getpid() } ?? true
        return ServiceNotifier(
            socketPath: path, watchdogInterval: isOurs ? microseconds.map { .microseconds($0) } : nil)
    }

    /// Sends a message without waiting. The message is lost if systemd does not read.
    /// - Returns: whether the message was sent.
    @discardableResult
    public func send(_ message: Message) -> Bool {
        guard let socketPath, let address = Self.address(socketPath) else { return false }
        let descriptor = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        let bytes = Array(message.rawValue.utf8)
        return address.connect(descriptor) == 0
            && Glibc.send(descriptor, bytes, bytes.count, Int32(MSG_DONTWAIT)) == bytes.count
    }

    private static func take(_ name: String) -> String? {
        defer { unsetenv(name) }
        return getenv(name).map { String(cString: $0) }
    }

    /// nil if the path is too long.
    static func address(_ path: String) -> SocketAddress? {
        let name = path.hasPrefix("@") ? "\0" + path.dropFirst() : path
        return try? SocketAddress(path: name, operation: "notify")
    }
}
