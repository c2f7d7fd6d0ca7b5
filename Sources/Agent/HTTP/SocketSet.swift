// Watches the sockets of libmicrohttpd and libcurl. Both libraries open and close sockets by themselves. So the loop
// does not watch each socket but one epoll set, which removes a closed descriptor by itself. Each server or client
// needs only one descriptor and one timer on the loop, and no work while it is idle.

import CMicrohttpd
import EventLoop
import Glibc

/// An epoll set and a timer on the loop. Lives until ``close()``.
final class SocketSet {
    /// A socket of the set that is ready.
    struct Event {
        let token: UInt64
        let flags: UInt32
    }

    static let readable = EPOLLIN.rawValue
    static let writable = EPOLLOUT.rawValue
    static let failed = EPOLLERR.rawValue | EPOLLHUP.rawValue
    /// The peer closed its side. This is reported once, as nobody reads the end of the stream.
    static let peerClosed = EPOLLRDHUP.rawValue | EPOLLONESHOT.rawValue

    /// Called with the sockets that are ready.
    var onEvents: (([Event]) -> Void)?
    /// Called when the time set by ``wakeUp(afterMilliseconds:)`` has passed.
    var onTimeout: (() -> Void)?

    private let loop: Loop
    private let descriptor: Int32
    private var watcher: PollWatcher?
    private var timer: LoopTimer?
    private var isDueAtOnce = false

    /// - Throws: an error if the process or the system has no descriptors left.
    init(loop: Loop) throws(UVError) {
        self.loop = loop
        descriptor = try systemCall("create an epoll set", "") {
            epoll_create1(Int32(EPOLL_CLOEXEC))
        }
        let watcher = try PollWatcher(loop, descriptor: descriptor)
        self.watcher = watcher
        timer = LoopTimer(loop) { [weak self] in self?.onTimeout?() }
        try watcher.start(.readable) { [weak self] _ in self?.dispatch() }
    }

    deinit {
        close()
    }

    func close() {
        guard watcher != nil else { return }
        watcher = nil
        timer = nil
        onEvents = nil
        onTimeout = nil
        Glibc.close(descriptor)
    }

    /// Watches `member` for `flags`. If it is already in the set, its flags are changed.
    func watch(_ member: Int32, for flags: UInt32, token: UInt64) {
        var event = epoll_event(events: flags, data: epoll_data_t(u64: token))
        if epoll_ctl(descriptor, EPOLL_CTL_ADD, member, &event) != 0, errno == EEXIST {
            epoll_ctl(descriptor, EPOLL_CTL_MOD, member, &event)
        }
    }

    /// Removes `member` from the set. Does nothing if it is not there.
    func forget(_ member: Int32) {
        epoll_ctl(descriptor, EPOLL_CTL_DEL, member, nil)
    }

    /// Sets the only deadline and replaces the previous one; nil for none.
    func wakeUp(afterMilliseconds delay: Int64?) {
        isDueAtOnce = delay == 0
        switch delay {
        case nil: timer?.cancel()
        case 0:
            // The timer cannot be used here, as it rounds up to the next millisecond.
            timer?.cancel()
            loop.soon { [weak self] in
                guard let self, isDueAtOnce else { return }
                isDueAtOnce = false
                onTimeout?()
            }
        case .some(let delay): timer?.arm(after: .milliseconds(delay))
        }
    }

    private func dispatch() {
        let events = withUnsafeTemporaryAllocation(of: epoll_event.self, capacity: 64) { buffer in
            let count = epoll_wait(descriptor, buffer.baseAddress, Int32(buffer.count), 0)
            return buffer.prefix(max(0, Int(count))).map {
                Event(token: $0.data.u64, flags: $0.events)
            }
        }
        if !events.isEmpty { onEvents?(events) }
    }
}
