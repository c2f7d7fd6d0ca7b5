// Checks the arguments of one role against its topology and against each other. A setting with which no SGLang can
// start is an error. A rule that SGLang has changed, or may change, gives a warning.

import Base
import YAML

struct RoleValidation {
    let whole: ProfileValidation
    let role: RoleProfile
    /// The arguments and the environment of the role, with the common ones.
    let arguments: [Argument]
    let environment: [NamedValue]

    private static let transfer = "--disaggregation-transfer-backend"
    private static let storeURL = "ASCEND_MF_STORE_URL"

    func check() {
        checkShape()
        checkMultipleNodes()
        checkParallelism()
        checkMode()
        checkStore()
        checkEnvironment()
        checkSettings()
        if let port = arguments.number(["--port"]), port != role.ports.http {
            whole.report(
                path("--port"),
                """
                expected {http_port}: the agent and the router use port \(role.ports.http); \
                set \(field("ports", "http").joined(separator: ".")) instead
                """,
                because: [["arguments", "--port"], field("ports", "http")])
        }
        if let served = arguments.value(["--served-model-name"]), served.contains(":") {
            whole.report(path("--served-model-name"), "expected a name without \":\"")
        }
    }

    /// Every rank uses one device. Data-parallel replicas have their own ranks, unless DP attention makes them share
    /// the tensor-parallel ranks.
    private func checkShape() {
        guard let tensor = size(Flag.tensor), let pipeline = size(Flag.pipeline), let data = size(Flag.data)
        else { return }
        let devices = role.devices.devices(ofGroup: 0).count
        let replicas = arguments.usesDPAttention ? 1 : data
        let ranks = tensor * pipeline * replicas
        if ranks != role.nodes * devices {
            let product = "tp \(tensor) x pp \(pipeline)" + (replicas > 1 ? " x dp \(data)" : "")
            whole.report(
                path(of: Flag.tensor),
                "expected one rank for each device: \(product) is \(ranks) ranks, "
                    + "\(role.nodes) nodes of \(devices) have \(role.nodes * devices) devices",
                because: [field("nodes"), field("devices")]
                    + [Flag.pipeline, Flag.data, ["--enable-dp-attention"]].map { path(of: $0) })
        }
        if let stated = arguments.number(["--nnodes"]), stated != role.nodes {
            whole.report(
                path("--nnodes"), "expected {nodes}, which is \(role.nodes), found \(stated)",
                because: [field("nodes")])
        }
    }

    private func checkMultipleNodes() {
        guard role.nodes > 1 else { return }
        let needed = [
            (["--nnodes"], "{nodes}"), (["--node-rank"], "{rank}"),
            (Flag.distInit, "{dist_init}"),
        ]
        for (names, value) in needed where arguments.named(names) == nil {
            whole.report(
                field("arguments"),
                "expected \(names[0]) \(value): \(role.nodes) nodes cannot connect without it",
                because: names.map { path($0) } + [field("nodes")])
        }
    }

    private func checkParallelism() {
        guard let tensor = size(Flag.tensor), let pipeline = size(Flag.pipeline),
            let data = size(Flag.data), let context = size(Flag.context)
        else { return }
        if data > 1, role.nodes > 1, !arguments.usesDPAttention {
            whole.report(
                path(of: Flag.data),
                "expected --enable-dp-attention too: \(data) data parallel ranks over " + "\(role.nodes) nodes need it",
                because: [path("--enable-dp-attention"), field("nodes")])
        }
        let divisor = (arguments.usesDPAttention ? data : 1) * context
        if tensor % divisor != 0 {
            whole.report(
                path(of: Flag.tensor),
                "expected a multiple of dp x attention cp, \(divisor), found \(tensor)",
                because: [Flag.data, Flag.context].map { path(of: $0) })
        }
        if context > 1, role.role == .decode {
            whole.report(path(of: Flag.context), "SGLang 0.5.12 refuses context parallelism in decode", as: .warning)
        }
        if pipeline > 1, arguments.named(["--speculative-algorithm"]) != nil {
            whole.report(
                path("--speculative-algorithm"),
                "SGLang before 0.5.23 refuses speculative decoding with pipeline stages",
                because: [path(of: Flag.pipeline)], as: .warning)
        }
        if let dense = arguments.number(Flag.moeDense), dense != 1 {
            whole.report(path(of: Flag.moeDense), "SGLang 0.5.12 accepts only 1, found \(dense)", as: .warning)
        }
    }

    private func checkMode() {
        let mode = arguments.value(["--disaggregation-mode"])
        let expected = role.role == .mixed ? nil : role.role.rawValue
        guard mode != expected else { return }
        let what = expected.map { "expected --disaggregation-mode \($0)" }
        whole.report(
            path("--disaggregation-mode"),
            (what ?? "expected no --disaggregation-mode in a mixed role") + (mode.map { ", found \($0)" } ?? ""))
    }

    /// Memfabric transfers the KV cache between prefill and decode. Its ranks find each other through a store on a
    /// prefill node. The other transfer backends have no such store.
    private func checkStore() {
        guard role.role != .mixed, arguments.value([Self.transfer]) == "ascend" else {
            return
        }
        let needs = "\(Self.transfer) ascend needs"
        if whole.profile.store == nil {
            whole.report(
                path(Self.transfer), "expected store: {port: 24670} too: \(needs) a store",
                because: [["store"], ["store", "port"]])
        }
        if environment[Self.storeURL]?.isEmpty ?? true {
            whole.report(
                path(Self.transfer),
                "expected the variable \(Self.storeURL): \"tcp://{store}\" too: \(needs) it",
                because: [["environment", Self.storeURL], field("environment", Self.storeURL)])
        }
    }

    // MARK: Arguments

    /// A parallel size, 1 by default. If the value is invalid, reports an error and returns nil.
    private func size(_ names: [String]) -> Int? {
        guard let argument = arguments.named(names) else { return 1 }
        if argument.values.count == 1, let size = Int(argument.values[0]), (1...65536).contains(size) {
            return size
        }
        whole.report(path(argument.flag), "expected an integer from 1 to 65536")
        return nil
    }

    func path(_ flag: String) -> [String] { field("arguments", flag) }

    /// The path of a flag, with the name that the profile uses.
    private func path(of names: [String]) -> [String] {
        path(arguments.named(names)?.flag ?? names[0])
    }

    /// The path of a field in this role.
    func field(_ names: String...) -> [String] {
        ["roles", role.role.rawValue] + names
    }
}
