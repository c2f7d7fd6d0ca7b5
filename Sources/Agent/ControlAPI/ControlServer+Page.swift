// The answers for browsers and for the probes of Kubernetes.

import Base
import HTTP
import Node
import Supervision

extension ControlServer {
    /// The page may load only from the agent. With Trusted Types, the browser refuses to turn any text into HTML.
    private static let contentSecurityPolicy = [
        "default-src 'none'", "script-src 'self'", "style-src 'self'", "connect-src 'self'",
        "img-src data:", "base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'",
        "require-trusted-types-for 'script'", "trusted-types 'none'",
    ].joined(separator: "; ")

    /// Answers with a file of the folder `Page`.
    func pageFile(_ bytes: [UInt8], _ type: String) -> (Exchange) -> Void {
        { exchange in
            let headers: HTTPHeaders = [
                "Content-Type": "\(type); charset=utf-8",
                "Content-Security-Policy": Self.contentSecurityPolicy,
                "X-Content-Type-Options": "nosniff", "Cache-Control": "no-cache",
            ]
            exchange.responder.respond(HTTPResponse(.ok, headers: headers, body: bytes))
        }
    }

    /// Shows only that the event loop runs. A failed probe may end engines, so the cluster must not affect the answer.
    func health(_ exchange: Exchange) { exchange.responder.respond(.text("ok\n")) }

    /// Shows whether clients should send requests. It asks no other node, so it answers at once.
    func readiness(_ exchange: Exchange) throws {
        let status = source.status(for: exchange.role)
        // Without a leader, the state of the engines is unknown. They still serve, so they must keep their traffic.
        // The tests may be wrong about a deployment that has never answered, so it keeps its traffic too.
        let missing = status.allGroups.filter { $0.availability.serving == false }
        let failsOnlyTests = !missing.isEmpty && missing.allSatisfy { $0.tests == .failing }
        guard failsOnlyTests || status.serving ?? !status.groups.isEmpty else {
            let reason = exchange.caller.role >= .view ? status.reasons.first : nil
            throw Rejection(
                .serviceUnavailable, reason ?? "the cluster does not serve", "`glm-agent why` explains the problems")
        }
        health(exchange)
    }
}
