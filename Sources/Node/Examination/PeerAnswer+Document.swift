// The results of questions travel as documents.

public import Base
import ClusterState
public import WireProtocol

extension PeerAnswer {
    /// The size limit in bytes. An answer must fit into a frame.
    private static let documentLimitBytes = 3 << 20

    public static func document(of value: some Encodable) -> PeerAnswer {
        let document = Document(value)
        let bytes = document.sizeBytes
        guard bytes > documentLimitBytes else { return .document(document) }
        return .refused(.resultTooLarge(bytes: bytes))
    }

    public func decoded<Value: Decodable>(as type: Value.Type) -> Result<Value, PlainError> {
        switch self {
        case .document(let document):
            Result { try document.value(as: type) }.mapError { PlainError("\($0)") }
        case .refused(let refusal): .failure(PlainError(refusal.textBesideNode))
        case .accepted, .log, .confirmed: .failure(PlainError("another question was answered"))
        }
    }
}
