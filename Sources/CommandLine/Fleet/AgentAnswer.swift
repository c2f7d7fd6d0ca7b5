// A document from an agent. Its names and addresses end up in files and in command lines, and its node may be in the
// hands of an attacker. So every document is checked here, whichever command has asked for it.

public import Base
import AgentRuntime
import Shell

public struct AgentAnswer {
    private static let nameFields: Set = ["cluster", "leader", "node", "nodes", "group"]

    public let json: JSONValue

    /// - Throws: ``CommandFailure`` if no correct agent sends one of its names or addresses.
    public init(_ json: JSONValue) throws {
        try Self.check(json)
        self.json = json
    }

    private static func check(_ json: JSONValue) throws {
        try json.arrayValue?.forEach(check)
        let isGroup = json["ranks"] != nil || json["generation"] != nil
        for member in json.objectValue ?? [] {
            try check(member.value)
            // A variable has a name too, and an endpoint has an address with a port.
            let isName = nameFields.contains(member.name) || member.name == "name" && isGroup
            let isAddress = member.name == "address" && json["node"] != nil
            guard isName || isAddress else { continue }
            for text in (member.value.arrayValue ?? [member.value]).compactMap(\.stringValue) where !text.isEmpty {
                guard isName ? text.isSafeName : text.printable == text && NumericAddress(text) != nil else {
                    throw CommandFailure(invalid: member.name, text, of: "the agent")
                }
            }
        }
    }
}
