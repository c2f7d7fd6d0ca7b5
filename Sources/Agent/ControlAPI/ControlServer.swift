// The control API over HTTP, on the control socket and on the HTTP port. The table of routes has the role that each
// request needs. Protocols/openapi.yaml is the specification.

import Base
import ClusterState
import Consensus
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
    private var server: HTTPServer?
    private var followers: [EventFollower] = []
    /// The steps of requests that wait for their turn, the oldest first.
    private var waiting: [(exchange: Exchange, step: () throws -> Void)] = []
    private var lastClient = ""
    private lazy var turnTimer = LoopTimer(loop) { [weak self] in self?.takeTurn() }
    /// How long a request waits for the end of an election. With the ten seconds for a commit, this stays below the
    /// timeout of a command.
    var electionLimit = Duration.seconds(4)
    /// The steps of requests that met an election. They are repeated together.
    private var postponed: [(exchange: Exchange, step: () throws -> Void)] = []
    private lazy var electionTimer = LoopTimer(loop) { [weak self] in
        guard let self else { return }
        waiting += postponed
        postponed = []
        if !turnTimer.isArmed { takeTurn() }
    }

    /// Starts to listen.
    /// - Throws: an error that names the address and says why it cannot be used.
    public init(
        _ loop: Loop, listen address: HTTPListenAddress, source: any ControlSource, access: AccessPolicy
    ) throws(UVError) {
        self.loop = loop
        self.source = source
        var limits = HTTPServerLimits()
        // Every connection may hold a body. A published deployment has less than 20 kB.
        limits.bodyBytes = 256 << 10
        server = try HTTPServer(loop, listen: address, limits: limits) {
            [weak self] request, responder in
            let exchange = Exchange(
                request: request, responder: responder, caller: access.caller(request.peer, request.headers))
            self?.inTurn(exchange) { try self?.route(exchange) }
        }
    }

    /// Whether clients can still connect. Another program may have removed the socket file.
    public var isInPlace: Bool { server?.isInPlace ?? false }

    /// Stops listening and removes the socket file.
    public func close() {
        for follower in followers { follower.stream.finish() }
        followers = []
        waiting = []
        postponed = []
        server?.close()
        server = nil
    }

    /// Sends newly committed events to all clients that follow them.
    public func eventsGrew() {
        followers.removeAll { $0.stream.isClosed }
        for index in followers.indices { followers[index].send(source.state) }
    }

    // MARK: - Turns

    /// Runs one step in each millisecond at most. So a flood of requests does not delay the messages of other agents.
    private func inTurn(_ exchange: Exchange, _ step: @escaping () throws -> Void) {
        waiting.append((exchange, step))
        if !turnTimer.isArmed { takeTurn() }
    }

    private func takeTurn() {
        waiting.removeAll { $0.exchange.responder.isClosed }
        guard !waiting.isEmpty else { return }
        // No client has two turns in a row while another one waits.
        let next = waiting.firstIndex { $0.exchange.request.peer.client != lastClient } ?? 0
        let (exchange, step) = waiting.remove(at: next)
        lastClient = exchange.request.peer.client
        turnTimer.arm(after: .milliseconds(1))
        exchange.attempt(step)
    }

    // MARK: - Routes

    private typealias Handler = (Exchange) throws -> Void

    private var questions: KeyValuePairs<String, (role: AccessRole, answer: Handler)> {
        [
            "/healthz": (.monitor, health),
            "/readyz": (.monitor, readiness),
            "/metrics": (.monitor, withReports(metrics)),
            "/v1/targets": (.monitor, targets),
            "/": (.view, pageFile(PackageResources.page_html, "text/html")),
            "/page.css": (.view, pageFile(PackageResources.page_css, "text/css")),
            "/page.js": (.view, pageFile(PackageResources.page_js, "text/javascript")),
            "/v1/status": (.view, withReports(status)),
            "/v1/problems": (.view, withReports(problems)),
            "/v1/members": (.view, withReports(members)),
            "/v1/plan": (.view, withReports(plan)),
            "/v1/why": (.view, withReports(why)),
            "/v1/events": (.view, events),
            "/v1/restarts": (.view, restarts),
            "/v1/logs": (.read, logs),
            // These are paths and no parameter, so that an older agent refuses them.
            "/v1/redacted/status": (.read, withReports { self.status($0.asViewer) }),
            "/v1/redacted/why": (.read, withReports(redactedWhy)),
            "/v1/redacted/events": (.read, { try self.events($0.asViewer) }),
            "/v1/doctor": (.read, doctor),
            "/v1/inventory": (.read, inventory),
            "/v1/revisions": (.read, revisions),
            // A profile may contain secrets.
            "/v1/deployment": (.change, deployment),
            "/v1/state": (.change, state),
        ]
    }

    /// Every order needs the role `change`.
    private var orders: KeyValuePairs<String, Handler> {
        [
            "/v1/restart": order, "/v1/stop": order, "/v1/start": order, "/v1/apply": order,
            "/v1/cordon": order, "/v1/uncordon": order, "/v1/drain": order,
            "/v1/members": orderMembers, "/v1/drill": drill, "/v1/diff": difference,
            "/v1/scale": order, "/v1/notify": notify, "/v1/record": order, "/v1/maintain": order,
            "/v1/pause": order, "/v1/resume": order,
        ]
    }

    /// Every method with its path and its role. A test compares them with the OpenAPI description.
    var routes: [String] {
        questions.map { "get \($0.key) \($0.value.role)" } + orders.map { "post \($0.key) change" }
    }

    private func route(_ exchange: Exchange) throws {
        let (method, path) = (exchange.request.method, exchange.request.path)
        if method == .post, let order = orders.first(where: { $0.key == path }) {
            try exchange.caller.require(.change)
            return try order.value(exchange)
        }
        guard method == .get, let question = questions.first(where: { $0.key == path }) else {
            let paths = (questions.map(\.key) + orders.map(\.key)).uniqued
            throw paths.contains(path)
                ? Rejection(.methodNotAllowed, "\(path) has no \(method.rawValue)")
                : Rejection(.notFound, "no \(path) here", "there are \(paths.joined(separator: ", "))")
        }
        try exchange.caller.require(question.value.role)
        // A load balancer may send any name with its probes, and their answers tell nothing.
        if !["/healthz", "/readyz"].contains(path) { try exchange.caller.requireKnownName() }
        guard exchange["confirmed"] == "true" else { return try question.value.answer(exchange) }
        try exchange.caller.require(.view)
        operate(.confirm, for: exchange) { answer in
            if case .refused(let refusal) = answer {
                throw Rejection(
                    .serviceUnavailable, "nothing is confirmed: \(refusal.text)",
                    "as this node knows it: the same without --confirmed")
            }
            guard case .confirmed = answer else { throw Rejection(answer) }
            try question.value.answer(exchange)
        }
    }

    /// For answers that describe all nodes. Only the leader receives all reports, so the node must ask for them first.
    private func withReports(_ handler: @escaping Handler) -> Handler {
        { exchange in self.operate(.refresh, for: exchange) { _ in try handler(exchange) } }
    }

    /// Asks the node machine, and continues with its answer unless the client has left meanwhile. During an election it
    /// asks again.
    func operate(
        _ request: OperatorRequest, for exchange: Exchange, until deadline: Instant? = nil,
        then step: @escaping (PeerAnswer) throws -> Void
    ) {
        let name = exchange.request.method == .post ? exchange.author : nil
        let deadline = deadline ?? loop.now + electionLimit
        source.operate(request, by: name) { [weak self] answer in
            guard let self, server != nil else { return }
            guard case .refused(let refusal) = answer, refusal.isElection, loop.now < deadline
            else { return inTurn(exchange) { try step(answer) } }
            let again: () -> Void = { [weak self] in
                self?.operate(request, for: exchange, until: deadline, then: step)
            }
            postponed.append((exchange, again))
            if !electionTimer.isArmed { electionTimer.arm(after: .milliseconds(200)) }
        }
    }

    // MARK: - Questions

    private func status(_ exchange: Exchange) { exchange.answer(source.status(for: exchange.role)) }

    private func problems(_ exchange: Exchange) {
        let revoked = source.state.roster.departures.filter(\.credential.isRevoked)
        exchange.answer(
            ProblemsAnswer(
                source.status(for: exchange.role), distrust: source.distrust, revoked: revoked.map(\.node.node)))
    }

    private func restarts(_ exchange: Exchange) {
        exchange.answer(RestartsAnswer(source.state(for: exchange.role).restartHistory))
    }

    private func metrics(_ exchange: Exchange) {
        let (status, state) = (source.status(for: exchange.role), source.state(for: exchange.role))
        let body = Array(Metrics(status, state, source.webhooks).text.utf8)
        exchange.responder.respond(HTTPResponse(.ok, headers: ["Content-Type": Metrics.contentType], body: body))
    }

    private func members(_ exchange: Exchange) {
        let status = source.status(for: exchange.role)
        var answer = MembersAnswer(members: status.members, leader: status.leader)
        for (node, credential) in source.state.roster.credentials.sorted(by: { $0.key < $1.key }) {
            guard let token = credential.token, !token.isUsed, loop.wallTime < token.expires else { continue }
            answer.joinTokens.append(.init(node: node, expires: token.expires))
        }
        exchange.answer(answer)
    }

    private func plan(_ exchange: Exchange) {
        exchange.answer(
            PlanAnswer(
                source.state, notes: source.planNotes, explanation: source.planExplanation,
                members: source.status(for: exchange.role).members))
    }

    /// The last inventory that a node has sent to the leader.
    private func inventory(_ exchange: Exchange) throws {
        guard let node = exchange["node"] else {
            throw Rejection(.badRequest, "node=NAME is missing", Advice.nodes)
        }
        operate(.inventory(NodeID(node)), for: exchange) { answer in
            guard case .document(let document) = answer else { throw Rejection(answer) }
            exchange.answer(document.tree)
        }
    }

    private func why(_ exchange: Exchange) throws { exchange.answer(try whyAnswer(exchange)) }

    private func redactedWhy(_ exchange: Exchange) throws {
        var answer: WhyAnswer = try whyAnswer(exchange.asViewer)
        answer.addRedactedEvidence(from: source.state)
        exchange.answer(answer)
    }

    private func whyAnswer(_ exchange: Exchange) throws -> WhyAnswer {
        guard let group = exchange["group"] else {
            throw Rejection(.badRequest, "group=NAME is missing", Advice.groups)
        }
        let status = source.status(for: exchange.role)
        guard let found = status.allGroups.first(where: { $0.name == group }) else {
            let known = (source.state.plan?.names ?? []).map(\.name)
            throw Rejection(.notFound, unknown("group", group, known: known), Advice.groups, isUnknownName: true)
        }
        var answer = WhyAnswer(found, status)
        answer.starts = source.starts(of: GroupName(group))
        return answer
    }

    private func state(_ exchange: Exchange) { exchange.answer(StateAnswer(source.state)) }

    private func revisions(_ exchange: Exchange) {
        exchange.answer(RevisionsAnswer(source.state))
    }

    private func deployment(_ exchange: Exchange) throws {
        let state = source.state
        guard state.revision > 0 else {
            throw Rejection(.notFound, "no deployment is agreed on yet", "`glm-agent status` shows what it waits for")
        }
        let asked = try exchange["before"] == "true" ? "\(revisionBefore())" : exchange["revision"]
        let wanted = exchange["wanted"] == "true" ? state.wantedRevision?.number : nil
        let number = asked ?? "\(wanted ?? state.revision)"
        guard let deployment = UInt64(number).flatMap(state.deployment(ofRevision:)) else {
            throw Rejection(
                .notFound, "the cluster has no revision \(number)",
                "`glm-agent deployment --history` lists those that it keeps")
        }
        exchange.answer(deployment)
    }

    /// The revision that `apply --undo` restores.
    private func revisionBefore() throws -> UInt64 {
        guard source.state.revision > 1 else {
            throw Rejection(
                .notFound, "there is nothing to go back to: the deployment was never changed",
                "`glm-agent apply FILE` runs another one")
        }
        let state = source.state
        // The cluster has gone back by itself. One more step would return to the revision that has failed.
        guard let wanted = state.wantedRevision else { return state.revision }
        if case .undo = wanted.author { return wanted.number }
        // A fallback was never wanted, so it is no target.
        let earlier = state.revisions.filter {
            if case .fallback = $0.author { false } else { $0.number < wanted.number }
        }.map(\.number)
        // While a rollout runs or has stopped, some generations still run the last good deployment.
        return state.running.map(\.revision).filter(earlier.contains).max() ?? earlier.last ?? wanted.number
    }

    private func events(_ exchange: Exchange) throws {
        let text = exchange["after"] ?? "0"
        guard let after = UInt64(text) else {
            throw Rejection(.badRequest, "after=\(text) is no sequence number")
        }
        var follower = EventFollower(stream: exchange.lines(), role: exchange.role, after: after)
        follower.send(source.state)
        guard exchange["follow"] == "1" else { return follower.stream.finish() }
        followers.removeAll { $0.stream.isClosed }
        followers.append(follower)
    }

    /// Sends one line for each step of progress, and then the answer as the last line.
    private func doctor(_ exchange: Exchange) throws {
        let options = DoctorOptions(hasPreflight: exchange["preflight"] == "1")
        // The preflight slows the engines.
        if options != DoctorOptions() { try exchange.caller.require(.change) }
        let stream = exchange.lines()
        source.diagnose(
            options,
            onProgress: { text in
                guard !stream.isClosed else { return }
                stream.write(ProgressLine(progress: text).json.compact + "\n")
            },
            completion: { answer in
                guard !stream.isClosed else { return }
                stream.write(answer.json.compact + "\n")
                stream.finish()
            })
    }
}

@available(*, unavailable) extension ControlServer: Sendable {}

/// A client that follows the events.
private struct EventFollower {
    let stream: HTTPStream
    let role: AccessRole
    var after: UInt64

    mutating func send(_ state: ReplicatedState) {
        for event in state.events where event.sequence > after {
            after = event.sequence
            let shown = role.seesEngineText ? event : event.withoutEngineText
            stream.write(EventLine(shown).json.compact + "\n")
        }
    }
}

extension Refusal {
    /// Whether the request had no effect only because the leader changes. Without a quorum no election can end.
    fileprivate var isElection: Bool {
        switch self {
        case .raft(.notLeader), .raft(.transferring), .deposed(mayBeAgreed: false): true
        case .noLeader(let why):
            switch why?.cause {
            case nil, .electing, .notElected, .behind: true
            case .noQuorum, .waits, .onProbation: false
            }
        default: false
        }
    }
}
