// Real sockets, child processes and files. The suites run one after the other because they count open files.

import Base
import EventLoop
import Testing

@Suite(.serialized)
struct EventLoopTests {}

/// The limit of every wait. It only ends a test that hangs.
let timeout = Duration.seconds(90)

/// Collects the values that callbacks receive.
final class Recorder<Value> {
    var values: [Value] = []

    func record(_ value: Value) {
        values.append(value)
    }
}

/// The number of files and sockets that this process has open.
func openDescriptorCount() -> Int {
    ((try? Files.list("/proc/self/fd")) ?? []).count
}

let loopback = Endpoint(host: "127.0.0.1", port: 0)
