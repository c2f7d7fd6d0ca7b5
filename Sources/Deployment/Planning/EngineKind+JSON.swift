// The JSON form of the engine kind, for launch.json and the control API.

import Ascend
import Base

extension EngineKind: Codable {
    private struct Command: Codable { let command: [String] }

    /// `"sglang"`, `"rehearsal"`, or an object with the operator's command or image.
    public func encode(to encoder: any Encoder) throws {
        switch self {
        case .sglang: try "sglang".encode(to: encoder)
        case .rehearsal: try "rehearsal".encode(to: encoder)
        case .container(let image): try image.encode(to: encoder)
        case .command(let prefix): try Command(command: prefix).encode(to: encoder)
        }
    }

    public init(from decoder: any Decoder) throws {
        let json = try JSONValue(from: decoder)
        switch json {
        case "sglang": self = .sglang
        case "rehearsal": self = .rehearsal
        case _ where json["image"] != nil: self = .container(try ContainerImage(json: json))
        default: self = .command(try Command(json: json).command)
        }
    }
}
