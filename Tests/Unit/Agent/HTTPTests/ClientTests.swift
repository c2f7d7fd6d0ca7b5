import Base
import EventLoop
import Glibc
import HTTP
import Testing

@Suite struct ClientTests {
    @Test func `a request to a closed port reports a refused connection`() throws {
        let bench = try Bench { _, _ in }
        let url = bench.url("/health")
        bench.server.close()
        let result = try bench.result(HTTPClientRequest(.get, url))
        #expect(result.cause == .refused, "\(result)")
        #expect("\(result)".contains(url))
    }

    @Test func `a request to a server that does not answer times out`() throws {
        var waiting: [HTTPResponder] = []
        let bench = try Bench { _, responder in waiting.append(responder) }
        let request = HTTPClientRequest(.get, bench.url("/"), timeout: .milliseconds(150))
        let start = bench.loop.now
        #expect(try bench.result(request).cause == .timedOut)
        let took = bench.loop.now - start
        #expect(took > .milliseconds(100))
    }

    @Test func `a host name without an address is reported as unresolved`() throws {
        let bench = try Bench { _, _ in }
        let result = try bench.result(HTTPClientRequest(.get, "http://no-such-host.invalid/", timeout: .seconds(4)))
        #expect(result.cause == .unresolved || result.cause == .timedOut, "\(result)")
    }

    @Test(arguments: ["ftp://127.0.0.1/", "https://127.0.0.1/", "http://[", ""])
    func `an unsupported or invalid URL is reported`(url: String) throws {
        let bench = try Bench { _, _ in }
        let result = try bench.result(HTTPClientRequest(.get, url))
        #expect(result.cause == .other, "\(result)")
    }

    @Test func `a server that closes the connection early is reported as a reset`() throws {
        let loop = try Loop()
        defer { loop.close() }
        let listener = try StreamListener(loop, on: Endpoint(host: "127.0.0.1", port: 0)) {
            $0.close()
        }
        let client = try HTTPClient(loop)
        let endpoint = try #require(listener.endpoint)
        var result: Result<HTTPResponse, HTTPClientError>?
        client.send(HTTPClientRequest(.get, "http://\(endpoint)/")) { result = $0 }
        _ = loop.run(within: timeout) { result != nil }
        #expect(result?.cause == .reset, "\(String(describing: result))")
    }

    @Test(arguments: [99, 100])
    func `a response above the size limit is refused`(limit: Int) throws {
        let bench = try Bench { _, responder in
            responder.respond(HTTPResponse(.ok, body: [UInt8](repeating: 1, count: 100)))
        }
        var request = HTTPClientRequest(.get, bench.url("/"))
        request.responseLimitBytes = limit
        let result = try bench.result(request)
        #expect(result.cause == (limit < 100 ? .tooLarge : nil))
    }

    @Test func `a redirect is returned, not followed`() throws {
        var requests = 0
        let bench = try Bench { _, responder in
            requests += 1
            responder.respond(HTTPResponse(HTTPStatus(302), headers: ["Location": "/other"]))
        }
        let response = try bench.result(HTTPClientRequest(.get, bench.url("/"))).get()
        #expect(response.status.code == 302)
        #expect(response.headers["location"] == "/other")
        #expect(requests == 1)
    }

    @Test func `a callback can send requests, cancel them and close the client`() throws {
        let bench = try Bench { _, responder in responder.respond(.text("ok")) }
        let request = HTTPClientRequest(.get, bench.url("/"))
        var done = 0
        bench.client.send(request) { _ in
            done += 1
            let cancelled = bench.client.send(request) { _ in Issue.record("was cancelled") }
            bench.client.send(request) { _ in
                done += 1
                bench.client.send(request) { _ in Issue.record("was closed") }
                bench.client.close()
                bench.client.send(request) { _ in Issue.record("was closed before") }
            }
            cancelled.cancel()
        }
        bench.wait(for: "both") { done == 2 }
        #expect(!bench.loop.run(within: .milliseconds(100)) { done > 2 })
    }

    @Test func `five hundred requests leave no file open`() throws {
        let bench = try Bench { request, responder in
            responder.respond(.text(String(request.path.dropFirst())))
        }
        _ = try bench.result(HTTPClientRequest(.get, bench.url("/warm"))).get()
        let before = openDescriptors()
        for number in 1...500 {
            let response = try bench.result(HTTPClientRequest(.get, bench.url("/\(number)")))
            #expect(try response.get().bodyText == String(number))
        }
        _ = bench.loop.run(within: .milliseconds(50)) { false }
        // Other tests in this process open files at the same time. A leak would show five hundred times.
        #expect(openDescriptors() < before + 250)
    }

    @Test func `an idle server and client do not wake the event loop`() throws {
        let bench = try Bench { _, responder in responder.respond(.text("ok")) }
        _ = try bench.result(HTTPClientRequest(.get, bench.url("/"))).get()
        _ = bench.loop.run(within: .milliseconds(50)) { false }
        var turns = 0
        // This run itself wakes the loop every ten milliseconds. More turns would come from the server or client.
        _ = bench.loop.run(within: .milliseconds(500)) {
            turns += 1
            return false
        }
        #expect(turns <= 60)
    }
}
