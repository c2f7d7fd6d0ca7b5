// Watchers for signals and for descriptors that belong to other libraries.

import CLibuv

/// Watches a descriptor of another library, such as libmicrohttpd's epoll descriptor or libcurl's sockets. Stop or drop
/// the watcher before the descriptor is closed. Dropping it ends the watch.
public final class PollWatcher {
    /// The events to wait for, or the events that have occurred.
    public struct Events: OptionSet, Hashable, Sendable {
        public let rawValue: Int32

        public init(rawValue: Int32) {
            self.rawValue = rawValue
        }

        public static let readable = Events(rawValue: Int32(UV_READABLE.rawValue))
        public static let writable = Events(rawValue: Int32(UV_WRITABLE.rawValue))
    }

    private let handle: Handle
    private var interest: Events = []
    private var onEvents: ((Events) -> Void)?

    /// - Throws: an error if the descriptor cannot be polled or is watched already.
    public init(_ loop: Loop, descriptor: Int32) throws(UVError) {
        handle = try Handle(uv_poll_t.self, loop: loop, "watch descriptor", "\(descriptor)") {
            uv_poll_init($0, $1, descriptor)
        }
        handle.owner = self
    }

    /// Starts the watch or changes its events. It is level-triggered: callbacks repeat as long as the event is present.
    /// An error or a hang-up is reported as all requested events.
    /// - Throws: an error if the system refuses to poll the descriptor.
    public func start(_ interest: Events, onEvents: @escaping (Events) -> Void) throws(UVError) {
        guard let raw = handle.raw(as: uv_poll_t.self) else { return }
        self.onEvents = onEvents
        self.interest = interest
        let result = uv_poll_start(raw, interest.rawValue) { raw, status, events in
            Handle.owner(of: raw, as: PollWatcher.self)?.ready(status: status, events: events)
        }
        try check(result, "watch a descriptor")
    }

    /// Ends the watch. It can be started again.
    public func stop() {
        if let raw = handle.raw(as: uv_poll_t.self) { uv_poll_stop(raw) }
        onEvents = nil
    }

    private func ready(status: Int32, events: Int32) {
        onEvents?(status < 0 ? interest : Events(rawValue: events))
    }
}

/// Calls back on the loop whenever a signal arrives. Dropping it restores the signal's default effect.
public final class SignalWatcher {
    private let handle: Handle
    private let onSignal: () -> Void

    /// - Throws: an error if the signal cannot be caught.
    public init(_ loop: Loop, signal: Int32, onSignal: @escaping () -> Void) throws(UVError) {
        self.onSignal = onSignal
        handle = try Handle(uv_signal_t.self, loop: loop, "watch signal", "\(signal)") {
            uv_signal_init($0, $1)
        }
        handle.owner = self
        guard let raw = handle.raw(as: uv_signal_t.self) else { return }
        let result = uv_signal_start(
            raw, { raw, _ in Handle.owner(of: raw, as: SignalWatcher.self)?.onSignal() }, signal)
        try check(result, "watch signal", "\(signal)")
    }
}
