// Probes of a real server, and checks of real ports.

import Base
import EventLoop
import Glibc
import HTTP
import Profiles
import Supervision
import Testing

@testable import Engines

extension EnginesTests {
    @Suite struct Probes {
        private let anyPort = Endpoint(host: "127.0.0.1", port: 0)

        /// Probes a server that answers with the given status, or not at all.
        private func ask(
            _ question: ProbeQuestion, status: HTTPStatus?
        ) throws -> (answer: ProbeResult?, request: HTTPRequest?) {
            let loop = try Loop()
            var request: HTTPRequest?
            var held: HTTPResponder?
            let server = try HTTPServer(loop, listen: .tcp(anyPort)) {
                request = $0
                if let status {
                    $1.respond(.text("loading\nweights", status: status))
                } else {
                    held = $1
                }
            }
            let endpoint = try #require(server.boundEndpoint)
            let probe = EngineProbe(try HTTPClient(loop), timeLimit: status == nil ? .milliseconds(300) : timeout)
            var answer: ProbeResult?
            probe.probe(question, endpoint) { answer = $0 }
            _ = loop.run(within: timeout) { answer != nil }
            withExtendedLifetime(held) {}
            return (answer, request)
        }

        @Test(arguments: ProbeQuestion.allCases)
        func `every kind of probe sends its own request`(question: ProbeQuestion) throws {
            let (answer, request) = try ask(question, status: .ok)
            #expect(answer == .answers)
            let query = (request?.query ?? []).map { "\($0.name)=\($0.value)" }
            let asked = (request?.path ?? "") + (query.isEmpty ? "" : "?") + query.joined(separator: "&")
            #expect(asked == question.endpoint.paths.first)
        }

        @Test func `a probe distinguishes an engine that starts, an error and a missing answer`() throws {
            #expect(try ask(.readiness, status: .serviceUnavailable).answer == .starting("HTTP 503 loading weights"))
            #expect(try ask(.readiness, status: .internalServerError).answer == .erring("HTTP 500 loading weights"))
            guard case .failing(let reason) = try ask(.liveness, status: nil).answer else {
                Issue.record("silence was no failure")
                return
            }
            #expect(reason.contains("timed out"))
        }

        @Test func `a router that has lost its workers is idle`() throws {
            let answer = try ask(.routerWorkers, status: .serviceUnavailable).answer
            #expect(answer == .idle("HTTP 503 loading weights"))
        }

        @Test func `a probe of a closed port reports a refused connection`() throws {
            let loop = try Loop()
            let listener = try StreamListener(loop, on: anyPort) { $0.close() }
            let endpoint = try #require(listener.endpoint)
            listener.close()
            var answer: ProbeResult?
            let probe = EngineProbe(try HTTPClient(loop), timeLimit: timeout)
            probe.probe(.readiness, endpoint) { answer = $0 }
            #expect(loop.run(within: timeout) { answer != nil })
            #expect(answer == .refused)
        }

        @Test func `the process that holds a port is named`() throws {
            let bench = try Workbench()
            let listener = try StreamListener(bench.loop, on: anyPort) { $0.close() }
            let taken = try #require(listener.endpoint)
            let foreign = Endpoint(host: "192.0.2.1", port: 4000)
            let check = PortCheck(bench.loop)
            var found: [PortConflict]?
            check.conflicts([anyPort, taken, foreign]) { found = $0 }
            #expect(bench.run { found != nil })
            let conflicts = found ?? []
            #expect(conflicts.map(\.endpoint) == [taken, foreign])
            #expect(conflicts.first?.reason.contains("is held by process \(getpid()) (") == true)
            #expect(conflicts.last?.reason == "cannot be bound: address not available")
            listener.close()
            found = nil
            check.conflicts([taken]) { found = $0 }
            #expect(bench.run { found != nil })
            #expect(found == [])
        }
    }
}
