// What clients get beside plain text: the parsers for tool calls and reasoning, and the calls that a router lacks.

import Base
public import YAML

extension Profile {
    /// The command that shows the table of calls.
    public static let callsGuide = "`glm-agent help clients`"

    /// All models from GLM-5.1 to GLM-5.3 take these. SGLang's `auto` has chosen wrongly for them.
    private static let glmParsers = [("--reasoning-parser", "glm45"), ("--tool-call-parser", "glm47")]

    /// The parsers of the role that answers.
    public var parsers: [String?] {
        let arguments = (role(.decode) ?? role(.mixed)).map(arguments(of:)) ?? []
        return Self.glmParsers.map { flag, _ in arguments.value([flag]) }
    }

    public var hasGLMParsers: Bool { parsers == Self.glmParsers.map(\.1) }

    /// This profile with GLM's parsers in every role.
    public func withParsers() throws(ConfigurationError) -> Profile {
        let tree = Self.glmParsers.reduce(YAMLNode(.map([]), at: YAMLNode.nowhere)) {
            $0.setting(["arguments", $1.0], to: .plain($1.1))
        }
        guard let overrides = ProfileOverrides(YAMLReader(tree, log: DiagnosticLog())) else {
            fatalError("the parsers are no overrides")
        }
        return try applying(overrides)
    }

    /// The paths that sglang_router 0.3.2 answers with 501 if prefill and decode are apart.
    public static let unimplementedPaths = ["/v1/responses", "/v1/embeddings", "/v1/classify"]

    /// What the clients of a mixed engine lose behind its router. Nil without such a router.
    public var callsLostToRouter: String? {
        guard role(.mixed) != nil, groups(of: .router) > 0 else { return nil }
        return "clients reach the engine through a router. Anthropic's /v1/messages, OpenAI's /v1/responses and tools "
            + "without `parameters` work with a plain script, and fail there. \(Self.callsGuide) shows what to do"
    }
}
