// Why the file of a node does not allow a deployment. `Allowance` decides this.

public import Base

/// The lists of the field `allow` in the configuration file.
public enum AllowList: String, Codable, CaseIterable, Hashable, Sendable {
    case programs, directories, images, settings
}

/// What a node objects to.
public enum AllowanceRefusal: Codable, Hashable, Sendable {
    /// That list lacks the entry. Secrets in the entry are masked.
    case unlisted(String, in: AllowList, on: NodeID)
    /// `error` is the diagnostic of the profile's reader.
    case invalidProfile(name: String, error: String)
    /// The deployment removes or changes that key or certificate of the file.
    case unprotected(String, on: NodeID)

    /// The reason and the remedy, for the operator.
    public var text: String {
        switch self {
        case .unlisted(let entry, let list, let node):
            "the file of \(node) does not allow `\(entry)`. Add it to "
                + "`allow.\(list.rawValue)` in the files of all nodes"
        case .invalidProfile(let name, let error): "the profile \(name) cannot be read: \(error)"
        case .unprotected(let name, let node):
            "the deployment removes or changes the `\(name)` that the file of \(node) has. Keep it, "
                + "or change \(name == "--api-key" ? "`api_key_file` or the flag" : "it") in the file "
                + "and apply that file"
        }
    }
}
