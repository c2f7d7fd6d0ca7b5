// Functions by which a test reads the status, events and completions of its cluster, or waits for something.

import Base
import EventLoop
import HTTP
import Host
import Testing

/// The limit of every wait. It only ends a test that hangs.
let timeout = Duration.seconds(120)

extension TestCluster {
    // MARK: - Status

    /// The status that a node's agent reports; nil if no agent answers.
    func statusIfAny(_ node: TestNode) throws -> Status? {
        catchUp(node)
        let command = try begin(["status", "--json", "--socket", node.socket])
        let code = try command.exitCode()
        guard code != 4 else { return nil }
        let status = try validStatus(JSONValue(parsing: command.output))
        let isWanted = status.json["ready"] == true && status.json["service"]?["cause"] != "fallback"
        guard code == (isWanted ? 0 : 3) else {
            throw TestFailure("status gave \(code), reasons: \(status.reasons)")
        }
        return status
    }

    /// The same status from the agent's socket. A poll must not start a process, because that would keep the processors
    /// busy. For the same reason, only the last status of a wait is checked against the schema.
    private func polledStatus(_ node: TestNode) throws -> Status? {
        var request = HTTPClientRequest(.get, "http://agent/v1/status", timeout: timeout)
        request.unixSocketPath = node.socket
        guard let response = try? HTTPClient.sendAndWait(request) else { return nil }
        try check(response.status == .ok, "status of \(node.name): \(response.bodyText)")
        return try Status(json: JSONValue(parsing: response.body))
    }

    /// Gives an order about a member that `apply` or `maintain` would give. The code is 0 if the cluster accepts it.
    func order(_ order: String, _ member: TestNode, at address: String? = nil, on node: TestNode)
        throws -> (code: Int32, output: String)
    {
        let body: JSONValue = [
            "order": order.json, "node": member.name.json,
            "address": (address ?? member.address).json,
        ]
        var request = HTTPClientRequest.json(.post, "http://agent/v1/members", body, timeout: timeout)
        request.unixSocketPath = node.socket
        let response = try HTTPClient.sendAndWait(request)
        return (response.status == .ok ? 0 : 1, response.bodyText)
    }

    /// Lets the agent apply all that is agreed, because a test often acts on one node and then asks another one.
    /// Some tests have no leader, so the result does not matter.
    func catchUp(_ node: TestNode) {
        var request = HTTPClientRequest(.get, "http://agent/v1/status?confirmed=true", timeout: .seconds(2))
        request.unixSocketPath = node.socket
        _ = try? HTTPClient.sendAndWait(request)
    }

    private func validStatus(_ document: JSONValue) throws -> Status {
        let violations = schema.violations(of: document)
        try check(violations.isEmpty, "the status breaks its schema: \(violations)")
        return Status(json: document)
    }

    func status(_ node: TestNode) throws -> Status {
        guard let status = try statusIfAny(node) else {
            throw TestFailure("no agent answers on \(node.name)")
        }
        return status
    }

    /// Waits until the status of a node meets the condition, and returns it. Without a node, it asks the first one that
    /// has an agent.
    @discardableResult
    func wait(for what: String, on node: TestNode? = nil, until condition: (Status) throws -> Bool) throws -> Status {
        let deadline = loop.now + timeout
        guard let asked = node ?? nodes.first(where: { agents[$0] != nil }) else {
            throw TestFailure("no agent runs")
        }
        while true {
            if let status = try polledStatus(asked), try condition(status) {
                return try validStatus(status.json)
            }
            guard loop.now < deadline else {
                throw TestFailure("not within \(timeout), seen from \(asked.name): \(what)")
            }
            pause(.milliseconds(250))
        }
    }

    /// Waits until the deployment is ready.
    @discardableResult
    func waitUntilReady(on node: TestNode? = nil) throws -> Status {
        if let asked = node ?? nodes.first(where: { agents[$0] != nil }) { catchUp(asked) }
        return try wait(for: "ready", on: node) { $0.isReady }
    }

    /// Waits until another condition holds.
    func wait(for what: String, until condition: () throws -> Bool) throws {
        let deadline = loop.now + timeout
        while try !condition() {
            guard loop.now < deadline else { throw TestFailure("not within \(timeout): \(what)") }
            pause(.milliseconds(100))
        }
    }

    func pause(_ duration: Duration) {
        _ = loop.run(within: duration) { false }
    }

    /// Fails the test if the condition does not hold.
    func check(_ condition: Bool, _ what: @autoclosure () -> String) throws {
        if !condition { throw TestFailure(what()) }
    }

    /// Injects a fault into the engine that runs on a node.
    func injectFault(_ fault: String, into node: TestNode) throws {
        let port = try status(node).groups.first?.url.split(separator: ":").last ?? "0"
        let url = "http://\(node.address):\(port)/rehearsal/fault"
        let answer = try HTTPClient.sendAndWait(.json(.post, url, ["fault": .string(fault)], timeout: timeout))
        try check(answer.status == .ok, "\(fault): HTTP \(answer.status)")
    }

    // MARK: - Events

    /// All events of the cluster.
    func events(_ node: TestNode) throws -> [JSONValue] {
        let (code, output) = try ask(node, ["events", "--json"])
        try check(code == 0, "events gave \(code): \(output)")
        return try output.split(separator: "\n").map { try JSONValue(parsing: String($0)) }
    }

    // MARK: - Completions

    /// Sends one completion request to the router, or to the only group.
    /// - Returns: the text of the answer, or the reason why there is none.
    func complete(_ status: Status) -> String {
        let url = (status.router ?? status.groups.first)?.url ?? ""
        var request = HTTPClientRequest.json(
            .post, "\(url)/v1/completions",
            [
                "model": "glm-5", "prompt": .string(knownPrompt),
                "max_tokens": .integer(Int64(knownLength)), "temperature": 0,
            ], timeout: timeout / 8)
        authorize(&request)
        do {
            let response = try HTTPClient.sendAndWait(request)
            let document = try JSONValue(parsing: response.body)
            return document["choices"]?[0]?["text"]?.stringValue
                ?? "HTTP \(response.status): \(response.bodyText.prefix(200))"
        } catch {
            return "\(error)"
        }
    }

    func authorize(_ request: inout HTTPClientRequest) {
        if let key = settings.apiKey { request.headers.append("Authorization", "Bearer \(key)") }
    }

    /// Sends several requests. Every answer must be an expected one.
    func checkAnswers(_ status: Status, _ known: KnownAnswers, times: Int = 2) throws {
        for _ in 0..<times {
            let answer = complete(status)
            try check(known.all.contains(answer), "the answer is \"\(answer)\", not of \(known.all)")
        }
    }

    /// Sends requests for a span of time. Every answer must be an expected one.
    func checkAnswers(_ status: Status, _ known: KnownAnswers, for time: Duration) throws {
        let end = loop.now + time
        while loop.now < end {
            try checkAnswers(status, known, times: 1)
            pause(.milliseconds(200))
        }
    }

    // MARK: - After a failure

    /// Status, logs and processes for the report of a failed test.
    var story: String {
        var parts = commands.filter { $0.words.contains("-f") }.map {
            "== glm-agent \($0.words.joined(separator: " "))\n\($0.output)\($0.errorOutput)"
        }
        for node in nodes {
            if let asked = try? ask(node, ["status"]) {
                parts.append("== status of \(node.name), exit code \(asked.code)\n\(asked.output)")
            }
            parts.append("== agent of \(node.name)\n\(tail(node.log, 30))")
            let shards = (try? Files.list("\(node.directory)/shards")) ?? []
            for shard in shards {
                let log = "\(node.directory)/shards/\(shard.name)/log/engine.log"
                parts.append("== \(shard.name) on \(node.name)\n\(tail(log, 8))")
            }
        }
        if let first = nodes.first(where: { agents[$0] != nil }), let asked = try? ask(first, ["events"]) {
            parts.append("== events\n\(asked.output)")
        }
        return parts.joined(separator: "\n")
    }

    private func tail(_ path: String, _ count: Int) -> String {
        String(decoding: (try? Files.read(path)) ?? [], as: UTF8.self).split(separator: "\n")
            .suffix(count).joined(separator: "\n")
    }

    /// The whole log of a node's agent.
    func agentLog(_ node: TestNode) -> String {
        String(decoding: (try? Files.read(node.log)) ?? [], as: UTF8.self)
    }
}
