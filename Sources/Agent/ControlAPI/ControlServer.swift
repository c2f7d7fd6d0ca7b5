// The control API over HTTP. The agent's Unix socket accepts all requests. The HTTP listener accepts only requests that
// change nothing. Protocols/openapi.yaml is the specification.

import Base
import ClusterState
public import EventLoop
public import HTTP
import Node
import Planning
import WireProtocol
import YAML

/// Answers the requests of operators on one listener.
public final class ControlServer {
    let loop: Loop
    unowned let source: any ControlSource
    let takesOrders: Bool
    private var server: HTTPServer?
    private var followers: [EventFollower] = []

    /// Starts to listen.
    ///
    /// `takesOrders` is false for a listener that other people can reach too.
    /// - Throws: an error that names the address and says why it cannot be used.
    public init(
        _ loop: Loop, listen address: HTTPListenAddress, source: any ControlSource,
        takesOrders: Bool
    ) throws(UVError) {
        self.loop = loop
        self.source = source
        self.takesOrders = takesOrders
        server = try HTTPServer(loop, listen: address) { [weak self] request, responder in
            let exchange = Exchange(request: request, responder: responder)
            exchange.attempt { try self?.route(exchange) }
        }
    }

    /// Whether clients can still connect. Another program may have removed the socket file.
    public var isInPlace: Bool { server?.isInPlace ?? false }

    /// Stops listening and removes the socket file.
    public func close() {
        for follower in followers { follower.stream.finish() }
        followers = []
        server?.close()
        server = nil
    }

    /// Sends newly committed events to all clients that follow them.
    public func ledgerGrew() {
        followers.removeAll { $0.stream.isClosed }
        for index in followers.indices { followers[index].send(source.state) }
    }

    // MARK: - Routes

    private typealias Handler = (Exchange) throws -> Void

    private var questions: KeyValuePairs<String, Handler> {
        [
            "/metrics": withReports(metrics),
            "/v1/status": withReports { [source] in $0.answer(source.status) },
            "/v1/members": withReports(members),
            "/v1/plan": withReports(plan),
            "/v1/deployment": deployment,
            "/v1/events": events,
            "/v1/restarts": { [source] in $0.answer(RestartsAnswer(source.state.restartLedger)) },
            "/v1/logs": logs,
            "/v1/why": withReports(why),
            "/v1/doctor": doctor,
            "/v1/inventory": inventory,
            "/v1/targets": targets,
            "/v1/problems": withReports { [source] in
                $0.answer(ProblemsAnswer(source.status, source.state))
            },
            "/healthz": health,
            "/readyz": readiness,
            "/": pageFile(PackageResources.page_html, "text/html"),
            "/page.css": pageFile(PackageResources.page_css, "text/css"),
            "/page.js": pageFile(PackageResources.page_js, "text/javascript"),
        ]
    }

    private var orders: KeyValuePairs<String, Handler> {
        [
            "/v1/restart": order, "/v1/stop": order, "/v1/start": order, "/v1/apply": order,
            "/v1/cordon": order, "/v1/uncordon": order, "/v1/drain": order,
            "/v1/members": orderMembers, "/v1/drill": drill, "/v1/diff": difference,
            "/v1/notify": notify,
        ]
    }

    /// Every method with its path. A test compares them with the OpenAPI description.
    var routes: [String] { questions.map { "get \($0.key)" } + orders.map { "post \($0.key)" } }

    private func route(_ exchange: Exchange) throws {
        let (method, path) = (exchange.request.method, exchange.request.path)
        if method == .post, let order = orders.first(where: { $0.key == path }) {
            try requireOperator("this listener is read-only")
            return try order.value(exchange)
        }
        guard method == .get, let question = questions.first(where: { $0.key == path }) else {
            let paths = (questions.map(\.key) + orders.map(\.key)).uniqued
            throw paths.contains(path)
                ? Rejection(.methodNotAllowed, "\(path) has no \(method.rawValue)")
                : Rejection(
                    .notFound, "no \(path) here", "there are \(paths.joined(separator: ", "))")
        }
        guard exchange["confirmed"] == "true" else { return try question.value(exchange) }
        operate(.confirm, for: exchange) { answer in
            if case .refused(_, let text, _) = answer {
                throw Rejection(
                    .serviceUnavailable, "nothing is confirmed: \(text)",
                    "as this node knows it: the same without --confirmed")
            }
            guard case .confirmed = answer else { throw Rejection(answer) }
            try question.value(exchange)
        }
    }

    /// For answers that describe all nodes. Only the leader receives all reports, so the node must ask for them first.
    private func withReports(_ handler: @escaping Handler) -> Handler {
        { exchange in self.operate(.refresh, for: exchange) { _ in try handler(exchange) } }
    }

    /// Asks the node machine, and continues with its answer unless the server was closed meanwhile.
    func operate(
        _ request: OperatorRequest, for exchange: Exchange,
        then step: @escaping (PeerAnswer) throws -> Void
    ) {
        source.operate(request) { [weak self] answer in
            if self?.server != nil { exchange.attempt { try step(answer) } }
        }
    }

    private func requireOperator(_ reason: String) throws {
        if takesOrders { return }
        throw Rejection(.forbidden, reason, "send the request on the node, over the control socket")
    }

    // MARK: - Questions

    private func metrics(_ exchange: Exchange) {
        let body = Array(Metrics(source.status, source.state, source.webhooks).text.utf8)
        exchange.responder.respond(
            HTTPResponse(.ok, headers: ["Content-Type": Metrics.contentType], body: body))
    }

    private func members(_ exchange: Exchange) {
        let status = source.status
        exchange.answer(MembersAnswer(members: status.members, leader: status.leader))
    }

    private func plan(_ exchange: Exchange) {
        exchange.answer(
            PlanAnswer(
                source.state, notes: source.planNotes, explanation: source.planExplanation,
                members: source.status.members))
    }

    /// Returns the leader's latest inventory of one node at once. Without a name, every node is asked.
    private func inventory(_ exchange: Exchange) {
        guard let node = exchange["node"] else {
            return sendProgress(of: source.takeInventories, to: exchange.lines())
        }
        operate(.inventory(NodeID(node)), for: exchange) { answer in
            guard case .document(let text) = answer else { throw Rejection(answer) }
            exchange.answer(try JSONValue(parsing: text))
        }
    }

    private func why(_ exchange: Exchange) throws {
        guard let group = exchange["group"] else {
            throw Rejection(.badRequest, "group=NAME is missing", Advice.groups)
        }
        let status = source.status
        guard let found = status.allGroups.first(where: { $0.name == group }) else {
            let known = (source.state.plan?.groups ?? []).map(\.name.name)
            throw Rejection(
                .notFound, unknown("group", group, known: known), Advice.groups, isUnknownName: true
            )
        }
        exchange.answer(WhyAnswer(found, status, source.state))
    }

    /// The environment in a profile may contain secrets, so only the operator may read it.
    private func deployment(_ exchange: Exchange) throws {
        try requireOperator("only the control socket shows the deployment")
        if exchange["before"] == "true" { return exchange.answer(try deploymentBefore()) }
        guard let deployment = source.state.deployment else {
            throw Rejection(
                .notFound, "no deployment is agreed on yet",
                "`glm-agent status` shows what it waits for")
        }
        exchange.answer(deployment)
    }

    /// The deployment that `apply --undo` restores.
    private func deploymentBefore() throws -> Deployment {
        // While a rollout runs or has stopped, the pending groups still run the last good deployment.
        let pending = (source.status.rollout?.pending ?? []).map {
            source.state.record(of: GroupName($0)).launchedSerial
        }
        let past = source.state.rollout.past
        guard let before = past.last(where: { pending.contains($0.serial) }) ?? past.last else {
            throw Rejection(
                .notFound, "there is nothing to go back to: the deployment was never changed",
                "`glm-agent apply FILE` runs another one")
        }
        return before.deployment
    }

    private func events(_ exchange: Exchange) throws {
        let text = exchange["after"] ?? "0"
        guard let after = UInt64(text) else {
            throw Rejection(.badRequest, "after=\(text) is no sequence number")
        }
        var follower = EventFollower(stream: exchange.lines(), after: after)
        follower.send(source.state)
        guard exchange["follow"] == "1" else { return follower.stream.finish() }
        followers.append(follower)
    }

    private func doctor(_ exchange: Exchange) throws {
        let visit = DoctorVisit(
            isStressing: exchange["stress"] == "1", hasPreflight: exchange["preflight"] == "1")
        if visit != DoctorVisit() {
            try requireOperator("this listener is read-only, and these checks slow the engines")
        }
        sendProgress(
            of: { source.diagnose(visit, onProgress: $0, completion: $1) }, to: exchange.lines())
    }

    /// Sends one line for each step of progress, and then the answer as the last line.
    private func sendProgress(
        of question: (
            _ onProgress: @escaping (String) -> Void, _ completion: @escaping (JSONValue) -> Void
        ) -> Void,
        to stream: HTTPStream
    ) {
        question(
            { text in
                guard !stream.isClosed else { return }
                stream.write(ProgressLine(progress: text).json.compact + "\n")
            },
            { answer in
                guard !stream.isClosed else { return }
                stream.write(answer.compact + "\n")
                stream.finish()
            })
    }

}

@available(*, unavailable) extension ControlServer: Sendable {}

/// A client that follows the events.
private struct EventFollower {
    let stream: HTTPStream
    var after: UInt64

    mutating func send(_ state: ReplicatedState) {
        for event in state.ledger where event.sequence > after {
            after = event.sequence
            stream.write(EventLine(event, in: state).json.compact + "\n")
        }
    }
}
