// The metrics port of the router. Of the metrics of sglang-router 0.3.2, it has only the count of answers with errors.

import Base
import EventLoop
import HTTP

final class RouterMetrics {
    private var server: HTTPServer?
    /// By their labels.
    private var responses: [String: Int] = [:]

    init(_ loop: Loop, listen: Endpoint) throws(UVError) {
        server = try HTTPServer(loop, listen: .tcp(listen), limits: .engine) {
            [weak self] _, responder in
            let lines = (self?.responses ?? [:]).map { "smg_http_responses_total{\($0)} \($1)\n" }
            responder.respond(.text(lines.sorted().joined()))
        }
    }

    func count(_ status: HTTPStatus, errorCode: String) {
        responses["status_code=\"\(status.code)\",error_code=\"\(errorCode)\"", default: 0] += 1
    }
}
