// The container image of the engines: what the operator has configured, and what a node has found in it.

/// The image in which SGLang runs.
public struct ContainerImage: Codable, Hashable, Sendable {
    public let name: String
    /// Replaces the published options of `docker run`. Nil keeps them.
    public let dockerOptions: [String]?
    /// Further paths of the host that the container gets.
    public let mounts: [String]

    public init(name: String, dockerOptions: [String]? = nil, mounts: [String] = []) {
        self.name = name
        self.dockerOptions = dockerOptions
        self.mounts = mounts
    }

    enum CodingKeys: String, CodingKey {
        case name = "image"
        case dockerOptions, mounts
    }

    /// All settings as words, for comparisons.
    public var words: [String] { [name] + (dockerOptions ?? ["(published options)"]) + mounts }
}

/// The facts about the image on one node.
public struct ImageFacts: Codable, Hashable, Sendable {
    public var name = ""
    /// The short ID that `docker images` shows. It also depends on how a runtime stores the image.
    public var id = ""
    /// A hash of the layers. It depends only on the files of the image.
    public var layers = ""
    /// The device files of the host that a container lacks.
    public var missingDevices: [String] = []
    /// The files of the weights that a container lacks.
    public var missingWeights: [String] = []
    /// The version of the driver libraries in a container.
    public var driver: Fact<String> = .notAsked("driver")
    /// Whether that driver and the CANN of the image declare that they work together. Nil if they declare nothing.
    public var isDriverCompatible: Bool?
    /// The name of the installed router.
    public var router: Fact<String> = .notAsked("router")

    public init() {}
}
