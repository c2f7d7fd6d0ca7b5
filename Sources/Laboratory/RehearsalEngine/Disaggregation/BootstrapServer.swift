// The bootstrap server of a prefill engine. The ranks of the prefill engine register here, and decode asks for them
// here. Decode also fetches the processed prompt of a room here. A real engine transfers it over RDMA.

import Base
import HTTP

/// The processed prompt that a prefill engine offers for a room.
struct HandOver: Codable {
    let cache: SequenceCache
    let sender: TransferPartner
    /// The transfer stores in which the prefill engine has been registered. Empty if it needs none.
    let stores: [String]
    /// Whether the right weights have computed it.
    let isSound: Bool

    /// Whether a decode engine that was registered in these stores knows the prefill engine.
    func isMet(from others: [String]) -> Bool {
        stores.contains(where: others.contains) || (stores.isEmpty && others.isEmpty)
    }
}

/// The body of `PUT /route`.
struct RankRegistration: Codable {
    let nodeRank: Int
    let devices: Int
}

/// Runs in node rank 0 of a prefill engine and starts before the model is loaded.
final class BootstrapServer {
    private let shape: WorldShape
    private var registered: [Int: Int] = [:]
    private var offers: [Int64: (TransferSession) -> Void] = [:]
    private var waiting: [Int64: (decode: TransferSession, responder: HTTPResponder)] = [:]

    init(_ shape: WorldShape) {
        self.shape = shape
    }

    /// Calls `onAsked` as soon as decode asks for this room.
    func offer(room: Int64, onAsked: @escaping (TransferSession) -> Void) {
        offers[room] = onAsked
        match(room)
    }

    /// Answers the decode engine that has asked for this room.
    func send(_ response: HTTPResponse, room: Int64) {
        waiting.removeValue(forKey: room)?.responder.respond(response)
    }

    /// Removes a prompt that no decode engine fetched.
    func withdraw(room: Int64) {
        offers[room] = nil
    }

    func answer(_ request: HTTPRequest, _ responder: HTTPResponder) {
        switch (request.method, request.path) {
        case (.get, "/health"): responder.respond(.text("OK"))
        case (.put, "/route"): responder.respond(register(request))
        case (.get, "/route"): responder.respond(route(request))
        case (.post, "/kv"): fetch(request, responder)
        default: responder.respond(.text("404: Not Found", status: .notFound))
        }
    }

    private func register(_ request: HTTPRequest) -> HTTPResponse {
        guard let rank = try? RankRegistration(json: JSONValue(parsing: request.body))
        else { return .text("Invalid registration", status: .badRequest) }
        registered[rank.nodeRank] = rank.devices
        return .text("OK")
    }

    private func route(_ request: HTTPRequest) -> HTTPResponse {
        let names = ["prefill_dp_rank", "prefill_cp_rank", "target_tp_rank", "target_pp_rank"]
        guard names.allSatisfy({ request.parameter($0) != nil }) else {
            return .text("Missing inputs for bootstrap server.", status: .badRequest)
        }
        let count = registered.values.reduce(0, +)
        guard count == shape.deviceCount else {
            return .text(
                "Prefill server not fully registered yet (\(count) workers registered).", status: .serviceUnavailable)
        }
        return .json([
            "attn_tp_size": JSONValue(shape.tensorParallel / shape.dataParallel),
            "attn_cp_size": JSONValue(shape.attentionContextParallel),
            "dp_size": JSONValue(shape.dataParallel),
            "pp_size": JSONValue(shape.pipelineParallel),
        ])
    }

    private func fetch(_ request: HTTPRequest, _ responder: HTTPResponder) {
        guard let room = request.parameter("room").flatMap({ Int64($0) }),
            let decode = try? TransferSession(json: JSONValue(parsing: request.body))
        else { return responder.respond(.text("Missing room or sender", status: .badRequest)) }
        waiting[room] = (decode, responder)
        responder.onClosed { [weak self] in self?.waiting[room] = nil }
        match(room)
    }

    private func match(_ room: Int64) {
        if let decode = waiting[room]?.decode { offers.removeValue(forKey: room)?(decode) }
    }
}
