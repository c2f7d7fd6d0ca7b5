// One request of the control API, and the ways to answer or reject it.

import Base
import ClusterState
import HTTP
import Node
import WireProtocol

/// Why a request is not carried out.
struct Rejection: Error {
    let status: HTTPStatus
    let answer: RefusalAnswer
    /// What the order would have done.
    var preview: Preview?

    /// `isUnknownName` is true if the cluster does not know the requested name. This is the user's mistake.
    init(_ status: HTTPStatus, _ error: String, _ whatToDo: String? = nil, isUnknownName: Bool = false) {
        self.status = status
        answer = RefusalAnswer(error: error, whatToDo: whatToDo, unknownName: isUnknownName)
    }

    /// The rejection for a node's refusal, or for an answer of the wrong kind. `isNameKnown` is true if `notFound`
    /// cannot mean that the request has a wrong name.
    init(_ answer: PeerAnswer, isNameKnown: Bool = false) {
        guard case .refused(let refusal) = answer else {
            self.init(.internalServerError, "the answer of the node does not match the request")
            return
        }
        let (text, advice) = (refusal.text, refusal.advice)
        switch refusal.kind {
        case .notFound: self.init(.notFound, text, advice, isUnknownName: !isNameKnown)
        case .unavailable: self.init(.serviceUnavailable, text, advice)
        case .unsafe: self.init(.conflict, text, advice)
        case .timedOut: self.init(.gatewayTimeout, text, advice)
        }
    }
}

/// A request with its responder.
struct Exchange {
    let request: HTTPRequest
    let responder: HTTPResponder
    let caller: Caller

    var role: AccessRole { caller.role }

    /// The same request from a caller who sees no text of an engine.
    var asViewer: Exchange {
        var viewer: Caller = caller
        viewer.role = min(role, .view)
        return Exchange(request: request, responder: responder, caller: viewer)
    }

    /// The checked name of the caller, and the person for whom it says that it acts.
    var author: String {
        guard let person = request.headers["From"], person.replacing("@", with: "").isSafeName
        else { return caller.name }
        return "\(caller.name) for \(person)"
    }

    /// The value of a query parameter.
    subscript(name: String) -> String? { request.parameter(name) }

    /// The path without `/v1/`.
    var command: String { String(request.path.dropFirst(4)) }

    func answer(_ document: some Encodable) { responder.respond(.json(document.json, status: .ok)) }

    /// Begins an answer that has one JSON document per line.
    func lines() -> HTTPStream {
        responder.stream(headers: ["Content-Type": "application/x-ndjson"])
    }

    /// Runs one step of the request. If the step throws, the request is rejected.
    func attempt(_ step: () throws -> Void) {
        do {
            try step()
        } catch {
            reject(error as? Rejection ?? Rejection(.internalServerError, "the answer cannot be read: \(error)"))
        }
    }

    func reject(_ rejection: Rejection) {
        let parts = [rejection.answer.json, rejection.preview.map(PreviewAnswer.init)?.json]
        let response = HTTPResponse.json(.object(parts.flatMap { $0?.objectValue ?? [] }), status: rejection.status)
        var headers = response.headers
        // This header makes a browser ask for the token.
        if rejection.status == .unauthorized {
            headers.append("WWW-Authenticate", "Basic realm=\"glm-agent\"")
        }
        responder.respond(HTTPResponse(response.status, headers: headers, body: response.body))
    }

    /// Reads the body. A missing body counts as an empty object.
    func body<Body: Decodable>(help: String? = nil) throws -> Body {
        do {
            return try Body(json: request.body.isEmpty ? [:] : JSONValue(parsing: request.body))
        } catch {
            throw Rejection(
                .badRequest, "the body is not right: \(error)",
                "`glm-agent \(help ?? command) --help` explains the arguments")
        }
    }
}
