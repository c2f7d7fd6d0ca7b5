// Asks an endpoint of an engine or a router whose path depends on its version. The client remembers the path that
// exists, so that the server does not log a 404 for every probe.

import Base
import HTTP

final class EndpointClient {
    private let client: HTTPClient
    private let timeLimit: Duration
    /// The URL that answered last, by the URLs among which it was chosen.
    private var answered: [[String]: String] = [:]

    init(_ client: HTTPClient, timeLimit: Duration) {
        self.client = client
        self.timeLimit = timeLimit
    }

    /// Tries the paths until one does not answer with 404.
    func get(
        _ paths: [String], of server: Endpoint,
        completion: @escaping (Result<HTTPResponse, HTTPClientError>) -> Void
    ) {
        let all = paths.map { "http://\(server)\($0)" }
        let known = answered.removeValue(forKey: all)
        let urls = all.filter { $0 == known } + all.filter { $0 != known }
        func ask(_ index: Int) {
            client.send(HTTPClientRequest(.get, urls[index], timeout: timeLimit)) { result in
                guard case .success(let response) = result else { return completion(result) }
                if response.status == .notFound, index + 1 < urls.count { return ask(index + 1) }
                self.answered[all] = urls[index]
                completion(result)
            }
        }
        ask(0)
    }
}
