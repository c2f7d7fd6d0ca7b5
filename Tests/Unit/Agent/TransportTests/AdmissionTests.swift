import Base
import EventLoop
import Testing
import Transport

extension TransportTests {
    @Suite struct Admission {
        @Test
        func `an agent with another secret or cluster name is refused, and one log line says so`() throws {
            for (secret, cluster) in [(UInt8(2), "test"), (1, "other")] {
                let loop = try Loop()
                let pair = try agents(2, on: loop)
                let (a, b) = (pair[0], pair[1])
                try a.start(loop, peers: [b])
                try b.start(loop, peers: [a], cluster: cluster, secret: secret)
                #expect(loop.run(within: timeout) { a.failed.count >= 3 && b.failed.count >= 3 })
                #expect(a.opened.isEmpty && b.opened.isEmpty)
                #expect(a.failed.allSatisfy { !$0.reason.isAgentGone })
                #expect(a.lines.filter { $0.contains("rejected a connection") }.count == 1)
                for agent in [a, b] {
                    #expect(agent.failed.contains { $0.reason == .secretRefused })
                    let ends = agent.lines.filter { $0.contains("another secret") }
                    #expect(ends.count == 2, "\(agent.lines)")
                }
                #expect(a.transport?.refusing.isEmpty == false)
            }
        }

        @Test
        func `a peer that is killed during the handshake is not reported as having another key`() throws {
            let loop = try Loop()
            let pair = try agents(2, on: loop)
            let (a, b) = (pair[0], pair[1])
            var listener: StreamListener?
            listener = try StreamListener(loop, on: b.endpoint) { connection in
                connection.close()
                listener.take()?.close()
            }
            try a.start(loop, peers: [b])
            #expect(loop.run(within: timeout) { a.failed.count >= 3 })
            #expect(a.failed.first?.reason.isAgentGone == false, "one has taken the connection")
            #expect(!a.lines.contains { $0.contains("secret") }, "\(a.lines)")
            #expect(a.transport?.refusing == [])
        }

        @Test func `a connection that does not speak TLS is closed without an answer`() throws {
            var generator = SeededGenerator(seed: 11)
            let loop = try Loop()
            let a = try agents(1, on: loop)[0]
            try a.start(loop, peers: [])
            let garbage: [[UInt8]] = [
                Array("GET / HTTP/1.1\r\n\r\n".utf8), [0x16, 0x03, 0x01, 0xFF, 0xFF, 0x00],
                (0..<20_000).map { _ in UInt8.random(in: 0...255, using: &generator) },
                [0x15, 0x03, 0x03, 0x00, 0x02, 0x02, 0x28],
            ]
            for bytes in garbage {
                var answer: [UInt8] = []
                var isClosed = false
                var client: StreamConnection?
                client = try StreamConnection.connect(loop, to: .tcp(a.endpoint), within: timeout) { event in
                    switch event {
                    case .opened:
                        _ = client?.write(bytes)
                        client?.finishWriting()
                    case .received(let bytes): answer += bytes
                    case .closed: isClosed = true
                    case .peerFinished: break
                    }
                }
                #expect(loop.run(within: timeout) { isClosed })
                #expect(answer.isEmpty)
                client = nil
            }
            #expect(a.lines.count == 1)
        }

        @Test func `a connection that sends nothing is closed after a time limit`() throws {
            let loop = try Loop()
            let a = try agents(1, on: loop)[0]
            try a.start(loop, peers: []) { $0.handshakeLimit = .milliseconds(50) }
            var reason: StreamCloseReason?
            let client = try StreamConnection.connect(
                loop, to: .tcp(a.endpoint), within: timeout
            ) { if case .closed(let why) = $0 { reason = why } }
            #expect(loop.run(within: timeout) { reason == .endOfStream })
            withExtendedLifetime(client) {}
        }

        @Test func `many silent connections do not prevent a peer from connecting`() throws {
            let loop = try Loop()
            let pair = try agents(2, on: loop)
            let (a, b) = (pair[0], pair[1])
            try a.start(loop, peers: [b]) {
                $0.halfOpenLimit = 8
                $0.handshakeLimit = timeout * 2
                $0.peers = [:]
            }
            var closed = 0
            var silent: [StreamConnection] = []
            for _ in 0..<20 {
                silent.append(
                    try StreamConnection.connect(loop, to: .tcp(a.endpoint), within: timeout) {
                        if case .closed = $0 { closed += 1 }
                    })
            }
            #expect(loop.run(within: timeout) { closed == 12 })
            try a.transport?.setPeers([b.node: b.endpoint])
            try b.start(loop, peers: [a])
            #expect(loop.run(within: timeout) { b.isConnected(to: a) })
            silent = []
        }

        @Test func `unknown hosts can begin only few handshakes, and cannot keep a peer out`() throws {
            let loop = try Loop()
            let pair = try agents(2, on: loop)
            let (a, b) = (pair[0], pair[1])
            try a.start(loop, peers: []) {
                $0.handshakeRateLimit = 5
                $0.handshakeLimit = timeout * 2
            }
            try a.transport?.setPeers([:], accepting: [b.node: b.endpoint])
            var closed = 0
            let flood = try (0..<40).map { _ in
                try StreamConnection.connect(loop, to: .tcp(a.endpoint), within: timeout) {
                    if case .closed = $0 { closed += 1 }
                }
            }
            try b.start(loop, peers: [a])
            #expect(loop.run(within: timeout) { closed >= 30 && b.isConnected(to: a) })
            #expect(b.failed.isEmpty)
            withExtendedLifetime(flood) {}
        }

        @Test func `a peer from another host than configured is refused`() throws {
            let loop = try Loop()
            let three = try agents(3, on: loop)
            let (a, b, elsewhere) = (three[0], three[1], three[2])
            let impostor = try Agent(b.node, at: elsewhere.endpoint)
            try a.start(loop, peers: [b])
            try impostor.start(loop, peers: [a])
            #expect(loop.run(within: timeout) { impostor.failed.count >= 2 })
            #expect(a.opened.isEmpty)
            #expect(a.lines.contains { $0.contains("connects from 127.78.0.3, but the node list") })
        }

        @Test func `an agent with a wrong node name is refused by both sides`() throws {
            let loop = try Loop()
            let three = try agents(3, on: loop)
            let (a, b) = (three[0], three[1])
            let misnamed = try Agent(NodeID("x"), at: b.endpoint)
            try a.start(loop, peers: [b])
            try misnamed.start(loop, peers: [a])
            #expect(loop.run(within: timeout) { a.failed.count >= 2 && misnamed.failed.count >= 2 })
            #expect(a.opened.isEmpty && misnamed.opened.isEmpty)
            #expect(a.lines.contains { $0.contains("node x is not in the node list") })
            #expect(a.lines.contains { $0.contains("has the certificate of x, not of b") })
        }

        @Test(arguments: [0, 16, 31, 257])
        func `a key with a wrong length is refused`(length: Int) {
            let error = #expect(throws: PlainError.self) {
                try ClusterKey([UInt8](repeating: 1, count: length))
            }
            #expect(error?.description.contains("has \(length) bytes") == true)
        }

        @Test func `a key is printed without its bytes`() throws {
            #expect("\(try key(1))" == "a cluster key")
        }

        @Test func `a contradictory configuration is refused`() throws {
            let loop = try Loop()
            let a = try agents(1, on: loop)[0]
            #expect(throws: PlainError.self) { try a.start(loop, peers: [a]) }
            #expect(throws: PlainError.self) { try a.start(loop, peers: [], cluster: "") }
            #expect(throws: PlainError.self) { try a.start(loop, peers: [], cluster: "") }
            try a.start(loop, peers: [])
            let taken = #expect(throws: UVError.self) {
                try Agent(NodeID("z"), at: a.endpoint).start(loop, peers: [])
            }
            #expect(taken?.description.contains("EADDRINUSE") == true)
        }
    }
}
