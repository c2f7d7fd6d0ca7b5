// The sizes of one engine instance and the addresses of its nodes. SGLang divides a world into `pp_size` stages of
// `tp_size` devices, in the order of the nodes. Data parallel attention, context parallelism and expert parallelism
// work within the tensor parallel group of a stage.

public import Base

/// The arrangement of an engine instance's devices. All of these values influence its answers.
public struct WorldShape: Hashable, Sendable {
    public let role: Role
    /// The number of devices in one pipeline stage.
    public let tensorParallel: Int
    public let pipelineParallel: Int
    /// The number of devices in a stage among which the experts are divided.
    public let expertParallel: Int
    public let dataParallel: Int
    public let attentionContextParallel: Int
    /// The address with which each node joins its world, by node rank.
    public private(set) var nodes: [String]

    /// The shape of an engine with the arguments of any of its shards, on the nodes with these addresses.
    public init(_ arguments: EngineArguments, nodes: [String]) throws(ArgumentError) {
        guard nodes.count == arguments.nodeCount else {
            throw .check("--nnodes is \(arguments.nodeCount), but \(nodes.count) nodes are given")
        }
        self = arguments.shape
        self.nodes = nodes
    }

    /// - Throws: ``ArgumentError`` if such a world is impossible.
    init(_ flags: FlagList) throws(ArgumentError) {
        let mode = try flags.choice("--disaggregation-mode", of: ["null", "prefill", "decode"])
        role = mode.flatMap(Role.init(rawValue:)) ?? .mixed
        tensorParallel = try flags.size("--tp-size/--tensor-parallel-size/--tp")
        pipelineParallel = try flags.size("--pp-size/--pipeline-parallel-size/--pp")
        dataParallel = try flags.size(
            flags.has("--attn-dp-size") ? "--attn-dp-size" : "--dp-size/--data-parallel-size/--dp")
        attentionContextParallel = try flags.size("--attn-cp-size/--attention-context-parallel-size")
        let experts = try flags.size("--ep-size/--expert-parallel-size/--ep")
        // DeepEP's all-to-all uses the whole tensor parallel group.
        expertParallel = try flags.text("--moe-a2a-backend") == "deepep" ? tensorParallel : experts
        nodes = Array(repeating: "", count: try flags.size("--nnodes"))
        guard deviceCount.isMultiple(of: nodes.count) else {
            throw .check("tp_size * pp_size must be divisible by number of nodes")
        }
        guard tensorParallel.isMultiple(of: expertParallel), ToyModel.expertCount.isMultiple(of: expertParallel) else {
            throw .check(
                "ep_size (\(expertParallel)) must divide tp_size (\(tensorParallel)) "
                    + "and the \(ToyModel.expertCount) experts")
        }
        guard pipelineParallel <= ToyModel.layerCount else {
            throw .check("pp_size (\(pipelineParallel)) is more than the \(ToyModel.layerCount) layers")
        }
    }

    /// The world size of torch.distributed.
    public var deviceCount: Int { tensorParallel * pipelineParallel }
    public var devicesPerNode: Int { deviceCount / nodes.count }

    /// The node rank of a device.
    func node(ofDevice device: Int) -> Int { device / devicesPerNode }

    /// The pipeline stage that computes a layer.
    func stage(ofLayer layer: Int) -> Int { layer * pipelineParallel / ToyModel.layerCount }

    /// The device that holds an expert of a layer.
    func holder(ofExpert expert: Int, layer: Int) -> Int {
        let expertRank = expert / (ToyModel.expertCount / expertParallel)
        return stage(ofLayer: layer) * tensorParallel + expertRank * (tensorParallel / expertParallel)
    }

    /// The device that owns a token position in a layer. It selects the experts and adds up their results.
    func owner(ofPosition position: Int, layer: Int) -> Int {
        stage(ofLayer: layer) * tensorParallel + position % tensorParallel
    }

    /// The node ranks of the stage that computes a layer, ascending.
    func nodes(ofLayer layer: Int) -> ClosedRange<Int> {
        let first = stage(ofLayer: layer) * tensorParallel
        return node(ofDevice: first)...node(ofDevice: first + tensorParallel - 1)
    }

    /// The role and the sizes. The ranks of a world compare them when they connect.
    public var sizes: String {
        "\(role.rawValue) tp=\(tensorParallel) pp=\(pipelineParallel) ep=\(expertParallel) "
            + "dp=\(dataParallel) attn-cp=\(attentionContextParallel) nnodes=\(nodes.count)"
    }

    /// A hash for each device, of the role, the sizes, the address of its node and its rank. It enters every result of
    /// the device. So the answer is correct only if every rank runs where the plan says.
    var marks: [UInt64] {
        let marks = nodes.map { Hash.mix(sizes.utf8.fnv1a, $0.utf8.fnv1a) }
        return (0..<deviceCount).map { Hash.mix(marks[node(ofDevice: $0)], UInt64($0)) }
    }
}
