// The ownership of libuv handles. libuv keeps a pointer to every handle until the callback of `uv_close` has run. So
// the C struct is on the heap and outlives its Swift owner by up to one iteration of the loop.
//
//     LoopTimer, StreamConnection …  ──owns──▶  Handle  ──owns──▶  uv_timer_t, uv_tcp_t …
//              ▲                                  │  ▲                    │
//              └──────────── weak ────────────────┘  └───── data ─────────┘
//
// Dropping the outer object closes the handle. Dropping the loop closes all handles; the objects only have a weak
// reference to the loop. `data` is cleared when a handle closes, so a late callback of libuv finds no owner and does
// nothing. Every operation on a closed object does nothing.

import CLibuv

/// The owner of one libuv handle. Use it only on the loop's thread.
final class Handle {
    /// nil once the loop is gone. The handle is closed then.
    private(set) weak var loop: Loop?
    /// The object that handles the callbacks.
    weak var owner: AnyObject?
    /// What a timer calls. It is released when the handle closes, because it may hold the owner of that timer.
    var onFire: (() -> Void)?
    private var memory: UnsafeMutableRawPointer?

    /// Opens a handle. If the loop is closed, the handle is closed from the start.
    /// - Throws: the error of `open`. `open` must be one of the `uv_*_init` functions, which leave nothing to close if
    ///   they fail.
    init<Raw>(
        _ type: Raw.Type, loop: Loop, _ operation: String, _ subject: String = "",
        open: (UnsafeMutablePointer<uv_loop_t>, UnsafeMutablePointer<Raw>) -> Int32
    ) throws(UVError) {
        self.loop = loop
        guard let rawLoop = loop.raw else { return }
        let raw = UnsafeMutablePointer<Raw>.allocate(capacity: 1)
        let result = open(rawLoop, raw)
        guard result >= 0 else {
            raw.deallocate()
            throw UVError(code: result, operation: operation, subject: subject)
        }
        memory = UnsafeMutableRawPointer(raw)
        base?.pointee.data = Unmanaged.passUnretained(self).toOpaque()
    }

    deinit {
        close()
    }

    /// The handle as the libuv type with which it was opened, or as a base type of it; nil once closed.
    func raw<Raw>(as type: Raw.Type) -> UnsafeMutablePointer<Raw>? {
        memory?.assumingMemoryBound(to: Raw.self)
    }

    /// The descriptor of a stream; -1 if it has none.
    var descriptor: Int32 {
        var descriptor: Int32 = -1
        if let base { uv_fileno(base, &descriptor) }
        return descriptor
    }

    var isClosed: Bool { memory == nil }

    /// Closes the handle. libuv may still call back once, but the callback finds no owner.
    func close() {
        guard let base else { return }
        memory = nil
        base.pointee.data = nil
        uv_close(base) { UnsafeMutableRawPointer($0)?.deallocate() }
        onFire = nil
    }

    private var base: UnsafeMutablePointer<uv_handle_t>? { raw(as: uv_handle_t.self) }

    /// The handle of a callback; nil if it was closed in the meantime.
    static func of(_ raw: UnsafeMutableRawPointer?) -> Handle? {
        guard let data = raw?.assumingMemoryBound(to: uv_handle_t.self).pointee.data else {
            return nil
        }
        return Unmanaged<Handle>.fromOpaque(data).takeUnretainedValue()
    }

    /// The Swift object of a callback; nil if it was closed in the meantime.
    static func owner<Owner: AnyObject>(of raw: UnsafeMutableRawPointer?, as type: Owner.Type) -> Owner? {
        of(raw)?.owner as? Owner
    }
}
