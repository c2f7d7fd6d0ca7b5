// Tests how a command handles an agent that does not answer, ends or returns. The agent is a thread with prepared
// answers.

import Base
import EventLoop
import Glibc
import Testing

@testable import AgentCLI
@testable import CommandSupport
@testable import Shell

@Suite(.serialized)
struct ControlClientTests {
    @Test func `an agent that accepts the connection but does not answer is not called missing`() throws {
        let directory = try TemporaryDirectory()
        let agent = try CannedAgent(at: "\(directory.path)/agent.sock", answers: [])
        defer { agent.close() }
        var client = ControlClient(socket: agent.path)
        client.timeout = .milliseconds(600)
        client.noticeDelay = .milliseconds(100)
        var waits: [String] = []
        client.onWaiting = { waits.append($0) }
        let asked = try #require(throws: CommandFailure.self) {
            try client.get("/v1/status") as JSONValue
        }
        let streamed = try #require(throws: CommandFailure.self) {
            try client.stream("/v1/events") { _ in }
        }
        for error in [asked, streamed] {
            #expect(error.reason.hasPrefix("the agent at \(agent.path) is running but has not"))
            #expect(error.exitCode == .noAgent)
            #expect(error.description.contains("systemctl restart glm-agent"))
            #expect(error.description.contains("This does not affect any engine"))
        }
        #expect(waits == Array(repeating: "waiting for the agent at \(agent.path)", count: 2))
    }

    @Test func `a stream may be silent for any time after its beginning`() throws {
        let directory = try TemporaryDirectory()
        let head = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
        let agent = try CannedAgent(at: "\(directory.path)/agent.sock", answers: [head + "|5\r\nhello\r\n0\r\n\r\n"])
        defer { agent.close() }
        var client = ControlClient(socket: agent.path)
        client.timeout = .milliseconds(1500)
        var text = ""
        try client.stream("/v1/events") { text += $0 }
        #expect(text == "hello")
    }

    @Test func `events continue after an absence of the agent, and none is repeated`() throws {
        let directory = try TemporaryDirectory()
        let head = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
        func piece(_ text: String) -> String {
            String(text.utf8.count, radix: 16) + "\r\n\(text)\r\n"
        }
        let agent = try CannedAgent(
            at: "\(directory.path)/agent.sock",
            answers: [
                // The connection ends within the second event, as if the agent ended.
                head + piece("{\"sequence\":4}\n{\"sequ"),
                // The agent ends the stream properly because it stops.
                head + piece("{\"sequence\":5}\n") + "0\r\n\r\n",
                "HTTP/1.1 500 Broken\r\nContent-Length: 1\r\n\r\nx",
            ])
        defer { agent.close() }
        let (code, printed) = runLine("events --follow --json --socket \(agent.path)")
        #expect(code == .failure, "the last answer is none")
        let lines = printed.out.split(separator: "\n")
        #expect(lines.prefix(2) == ["{\"sequence\":4}", "{\"sequence\":5}"])
        #expect(printed.complaints.contains("does not answer any more; waiting for it"))
        #expect(
            agent.asked().map { $0.split(separator: " ")[1] } == [
                "/v1/events?after=0&follow=1", "/v1/events?after=4&follow=1",
                "/v1/events?after=5&follow=1",
            ])
    }

    @Test func `with --json, an error is printed as JSON`() throws {
        let (code, printed) = runLine("status --json --socket /nonexistent/agent.sock")
        #expect(code == .noAgent)
        let json = try JSONValue(parsing: printed.out)
        #expect(json["exit_code"]?.integerValue == 4)
        #expect(json["error"]?.stringValue?.hasPrefix("no agent answers at") == true)
        #expect(json["what_to_do"]?.stringValue?.contains("--socket PATH") == true)
        #expect(runLine("status --socket /nonexistent/agent.sock").1.out.isEmpty)
    }

    @Test(arguments: [
        ("404 Not Found", "true", ExitCode.usage), ("404 Not Found", "false", .failure),
        ("400 Bad Request", "false", .usage), ("503 Service Unavailable", "false", .failure),
    ])
    func
        `a name that the cluster does not have is a wrong command line, and what is not there is none`(
            status: String, isUnknown: String, code: ExitCode
        ) throws
    {
        let body = #"{"error": "no", "what_to_do": "look", "unknown_name": \#(isUnknown)}"#
        let answer = "HTTP/1.1 \(status)\r\nContent-Length: \(body.utf8.count)\r\n\r\n\(body)"
        let lines = [
            "why prefil-0", "restart prefil-0", "logs prefil-0/0", "cordon nod-1",
            "members remove nod-1", "inventory nod-1",
        ]
        let directory = try TemporaryDirectory()
        let agent = try CannedAgent(at: "\(directory.path)/agent.sock", answers: lines.map { _ in answer })
        defer { agent.close() }
        for line in lines {
            let (ended, printed) = runLine("\(line) --socket \(agent.path)")
            #expect(ended == code, "\(line)")
            #expect(printed.complaints == "glm-agent: no\n  look\n")
        }
    }

    @Test(arguments: ["apply", "apply --json --dry-run"])
    func `a file of another cluster is refused after the warnings about misspelt names`(command: String) throws {
        let directory = try TemporaryDirectory()
        try Files.replace("\(directory.path)/secret", with: Array(repeating: 0x73, count: 32), permissions: 0o600)
        let file = try directory.write(
            "agent.yaml",
            """
            cluster: other
            nodes: [10.0.0.1, 10.0.0.2]
            secret_file: secret
            profile: glm-5.1-w4a8-16p-in3k5-out1k5-50ms
            model_path: /data/glm
            overrides: {environment: {TASK_QUEUE_ENABEL: 2}}
            api_key_file: none

            """)
        let status = StatusSamples.ready.json.compact
        let agent = try CannedAgent(
            at: "\(directory.path)/agent.sock",
            answers: ["HTTP/1.1 200 OK\r\nContent-Length: \(status.utf8.count)\r\n\r\n\(status)"])
        defer { agent.close() }
        let (code, printed) = runLine("\(command) \(file) --socket \(agent.path)")
        #expect(code == .usage, "\(printed.complaints)")
        let lines = printed.complaints.split(separator: "\n")
        let guess = "did you mean \"TASK_QUEUE_ENABLE\"?"
        #expect(lines.first?.contains(guess) == true, "\(lines)")
        #expect(printed.complaints.contains("the cluster other"))
        #expect(printed.complaints.contains("`cluster: glm`"))
        #expect(agent.asked().map { $0.split(separator: " ")[1] } == ["/v1/status"])
    }

    @Test func `the values of a query are escaped, and absent ones are left out`() {
        let path = controlPath("/v1/logs", ["shard": "a-0/1 &é", "since": nil, "lines": ""])
        #expect(path == "/v1/logs?shard=a-0%2F1%20%26%C3%A9&lines=")
    }

    @Test func `apply refuses a misspelt engine argument before it asks the agent`() throws {
        let directory = try TemporaryDirectory()
        let file = try directory.write(
            "agent.yaml",
            """
            cluster: glm
            nodes: [10.0.0.1, 10.0.0.2, 10.0.0.3, 10.0.0.4]
            secret_file: secret
            engine: rehearsal
            profile: \(rehearsedByDefault)
            model_path: /data/glm
            overrides:
              roles: {decode: {arguments: {--mem-fraction-statik: 0.8}}}
            api_key_file: none

            """)
        let (code, printed) = runLine("apply \(file) --yes --socket /nonexistent/agent.sock")
        #expect(code == .usage && printed.complaints.contains("--mem-fraction-static"), "\(printed.complaints)")
    }

    // MARK: - Logs

    @Test func `after a lost connection a log continues with the lines not shown yet`() {
        var log = ShownLog()
        #expect(log.rest(of: "a\nb\n") == "a\nb\n")
        log.show("a\nb\nc\nhal")
        #expect(log.rest(of: "a\nb\nc\nhalf\nd\n") == "f\nd\n")
        #expect(log.rest(of: "b\nc\nother\n") == "b\nc\nother\n", "they do not meet: all of it")
        log.show("f\n")
        #expect(log.rest(of: "a\nb\nc\nhalf\n") == "")
        for number in 0..<20 { log.show("same\n\(number)\n") }
        #expect(log.rest(of: "17\nsame\n18\nsame\n19\nnew\n").hasPrefix("17\n"), "too little of it")
        let tail = (10..<20).map { "same\n\($0)\n" }.joined()
        #expect(log.rest(of: tail + "new\n") == "new\n")
    }
}

/// Listens on a Unix socket. It answers each connection with the next text and closes it. `|` in a text means a pause
/// of two seconds. Later connections get no answer.
private final class CannedAgent {
    let path: String
    private let job: Job
    private var thread = pthread_t()
    private var isJoined = false

    private final class Job {
        let descriptor: Int32
        let answers: [String]
        var requests: [String] = []

        init(descriptor: Int32, answers: [String]) {
            self.descriptor = descriptor
            self.answers = answers
        }

        func run() {
            for answer in answers {
                let connection = accept(descriptor, nil, nil)
                guard connection >= 0 else { return }
                var bytes = [UInt8](repeating: 0, count: 4096)
                let count = read(connection, &bytes, bytes.count)
                requests.append(String(decoding: bytes.prefix(max(0, count)), as: UTF8.self))
                for (index, part) in answer.split(separator: "|").enumerated() {
                    if index > 0 { sleep(2) }
                    _ = write(connection, String(part), part.utf8.count)
                }
                Glibc.close(connection)
            }
        }
    }

    init(at path: String, answers: [String]) throws {
        self.path = path
        let descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0)
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
        let bound = withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
            }
        }
        try #require(descriptor >= 0 && bound == 0 && listen(descriptor, 8) == 0)
        job = Job(descriptor: descriptor, answers: answers)
        pthread_create(
            &thread, nil,
            { raw in
                if let raw { Unmanaged<Job>.fromOpaque(raw).takeRetainedValue().run() }
                return nil
            }, Unmanaged.passRetained(job).toOpaque())
    }

    /// The received requests, after all answers have been sent.
    func asked() -> [String] {
        join()
        return job.requests
    }

    func close() {
        shutdown(job.descriptor, Int32(SHUT_RDWR))
        join()
        Glibc.close(job.descriptor)
    }

    private func join() {
        guard !isJoined else { return }
        isJoined = true
        pthread_join(thread, nil)
    }
}
