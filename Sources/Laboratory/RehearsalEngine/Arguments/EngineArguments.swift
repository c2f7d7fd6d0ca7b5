// The arguments of `python3 -m sglang.launch_server` that define an engine instance: sizes, ranks, addresses, ports and
// role. Rules and defaults are those of SGLang 0.5.12 (srt/server_args.py). All other arguments have no effect here.

import Base
import Profiles

/// The arguments of one engine process.
public struct EngineArguments: Hashable, Sendable {
    let modelPath: String
    let servedModelName: String
    let host: String
    let port: UInt16
    /// The role and the sizes. The addresses of the nodes are empty.
    let shape: WorldShape
    /// Whether data parallel attention is active. SGLang ignores the flag if `--dp-size` is 1.
    let usesDataParallelAttention: Bool
    let nodeRank: Int
    /// Nil if the flag is missing.
    let distInit: Endpoint?
    /// How long the ranks wait for each other at the start.
    let distTimeout: Duration
    let bootstrapPort: UInt16
    /// Whether MemFabric transfers the KV cache. It needs the transfer store.
    let usesTransferStore: Bool
    let contextLength: Int
    /// The number of data parallel ranks that have their own requests.
    let attentionRanks: Int
    /// The limits of one such rank: its running requests, and the tokens of prompts in one pass.
    let runningLimit, chunkTokens: Int
    /// The other flags.
    let flags: FlagList

    var role: Role { shape.role }
    var nodeCount: Int { shape.nodes.count }

    /// Parses a whole published command: `python3 -m sglang.launch_server …`.
    /// - Throws: ``ArgumentError``, also if the command starts another module.
    public init(command: [String]) throws(ArgumentError) {
        let (module, argv) = try PythonCommand.split(command)
        guard module == PythonCommand.engine else {
            throw .usage("\(module) is not \(PythonCommand.engine)")
        }
        try self.init(parsing: argv)
    }

    /// - Parameters:
    ///   - argv: the words after `sglang.launch_server`.
    ///   - version: the version of SGLang to imitate, such as `0.5.23`. Nil accepts the arguments of any known version.
    /// - Throws: ``ArgumentError`` with the exit code of SGLang.
    public init(parsing argv: [String], as version: String? = nil) throws(ArgumentError) {
        flags = try FlagList(parsing: argv)
        let known = CommandGrammar.engines.filter {
            version == nil || $0.version.description == version
        }
        guard !known.isEmpty else {
            let all = CommandGrammar.engines.map { "SGLang \($0.version)" }.joined(separator: ", ")
            throw .check("GLM_REHEARSAL_SGLANG is '\(version ?? "")'; known are \(all)")
        }
        try flags.check(by: known)
        guard let modelPath = try flags.text("--model-path/--model") else {
            throw .usage("the following arguments are required: --model-path/--model")
        }
        self.modelPath = modelPath
        servedModelName = try flags.text("--served-model-name") ?? modelPath
        host = try flags.text("--host") ?? "127.0.0.1"
        port = try flags.port("--port") ?? 30000
        let shape = try WorldShape(flags)
        self.shape = shape
        usesDataParallelAttention = flags.has("--enable-dp-attention/--attn-dp-size") && shape.dataParallel > 1
        nodeRank = try flags.integer("--node-rank") ?? 0
        distInit = try flags.text("--dist-init-addr/--nccl-init-addr").map {
            text throws(ArgumentError) in
            if let endpoint = Endpoint(parsing: text) { return endpoint }
            throw .check("--dist-init-addr '\(text)' is not an address and a port")
        }
        distTimeout = .seconds(try flags.integer("--dist-timeout") ?? 1800)
        bootstrapPort = try flags.port("--disaggregation-bootstrap-port") ?? 8998
        let backend = try flags.text("--disaggregation-transfer-backend")
        usesTransferStore = shape.role != .mixed && backend == "ascend"
        contextLength = try flags.integer("--context-length") ?? 202_752
        attentionRanks = usesDataParallelAttention ? shape.dataParallel : 1
        runningLimit = max(1, (try flags.integer("--max-running-requests") ?? .max) / attentionRanks)
        let chunk = try flags.integer("--chunked-prefill-size") ?? -1
        chunkTokens = chunk > 0 ? max(1, chunk / attentionRanks) : .max
        try check()
    }

    /// The address at which the ranks connect: the flag, or for a single node the address that SGLang derives from its
    /// port. SGLang always uses 127.0.0.1 there. The rehearsal uses `--host`, because one machine may imitate several
    /// nodes.
    var meetingPoint: Endpoint? {
        if let distInit { return distInit }
        guard usesDataParallelAttention, let shifted = UInt16(exactly: Int(port) + 233) else {
            return nil
        }
        return Endpoint(host: host, port: shifted)
    }

    /// The additional ports of rank 0 with data parallel attention. If P is the dist-init port, these are P+1 to P+5
    /// for its processes and, with several nodes, P+13 for distributing worker ports.
    var internalPorts: [Endpoint] {
        guard usesDataParallelAttention, nodeRank == 0, let base = meetingPoint else { return [] }
        let offsets = [1, 2, 3, 4, 5] + (nodeCount > 1 ? [13] : [])
        return offsets.compactMap { offset in
            UInt16(exactly: Int(base.port) + offset).map { Endpoint(host: base.host, port: $0) }
        }
    }

    private func check() throws(ArgumentError) {
        guard shape.dataParallel == 1 || nodeCount == 1 || usesDataParallelAttention else {
            throw .check("multi-node data parallel is not supported unless dp attention!")
        }
        if usesDataParallelAttention {
            let groups = shape.dataParallel * shape.attentionContextParallel
            guard shape.tensorParallel.isMultiple(of: groups) else {
                throw .check("tp_size must be divisible by dp_size * attn_cp_size (\(groups))")
            }
            // This is SGLang's error message if --dist-init-addr is missing.
            guard nodeCount == 1 || distInit != nil else { throw .check("Empty address string") }
        }
        guard !servedModelName.contains(":") else {
            throw .check("served_model_name cannot contain a colon (':') character")
        }
    }
}
