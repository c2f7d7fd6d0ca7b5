// What the engine imitates of the versions of MemFabric. `Tests/run memfabric` shows the same with the real wheels.

import Base
import HTTP
import RehearsalEngine
import Testing

@Suite(.serialized) struct MemFabricTests {
    /// One prefill group and one decode group of 32 dies. Nothing listens at the address of their store.
    private struct Pair {
        let deployment: LiveDeployment
        let environment: [String: String]
        private var engines: [Role: [Int]] = [:]
        private var launches = 0

        init(subnet: Int, _ environment: [String: String] = [:]) throws {
            deployment = try LiveDeployment(subnet: subnet)
            self.environment = environment
            try launch(.prefill, .decode)
            try deployment.launchRouter(prefills: [(deployment.host(1), 8998)], decode: deployment.host(2))
            deployment.waitForRouter()
        }

        /// Starts the groups. Those that run are killed first.
        mutating func launch(_ roles: Role...) throws {
            let store = deployment.host(9)
            for role in roles {
                for engine in engines[role] ?? [] { deployment.engines[engine].stop() }
                let shards =
                    role == .prefill
                    ? [Published.lonePrefill(deployment.host(1), bootstrap: 8998, store: store)]
                    : (0...1).map {
                        Published.decode(deployment.hosts(2...3), rank: $0, store: store)
                    }
                engines[role] = try shards.map {
                    try deployment.launch(
                        PublishedShard(argv: $0.argv, environment: $0.environment.merging(environment) { $1 }))
                }
                launches += 1
            }
            deployment.waitUntilReady(launches)
        }

        func transfers() -> Bool {
            deployment.waitForRouter()
            return !deployment.completeThroughRouter(prompt: "a", tokens: 2).contains("{")
        }
    }

    @Test(arguments: [(nil, false), ("1.1.4", true)])
    func `only the newest version refuses the 65th decode rank, until prefill restarts`(
        version: String?, meetsThirdDecode: Bool
    ) throws {
        var pair = try Pair(subnet: 78, ["GLM_REHEARSAL_MEMFABRIC": version ?? ""])
        for _ in 1...2 {
            #expect(pair.transfers())
            try pair.launch(.decode)
        }
        #expect(pair.transfers() == meetsThirdDecode)
        #expect(pair.deployment.hasLogged("invalid id: 64 valid range: [0, 64)") != meetsThirdDecode)
        try pair.launch(.prefill)
        #expect(pair.transfers())
    }

    @Test(arguments: [("", true), ("1.1.3", false)])
    func `an old SGLang cannot transfer with a new MemFabric that is selected`(
        version: String, transfers: Bool
    ) throws {
        let pair = try Pair(subnet: 79, ["GLM_REHEARSAL_MEMFABRIC": version, "GLM_REHEARSAL_SGLANG": "0.5.12.post1"])
        #expect(pair.transfers() == transfers)
    }

    @Test(arguments: [Role.prefill, .decode])
    func `with stale partners a lone restart breaks the transfer, and a joint one mends it`(role: Role) throws {
        var pair = try Pair(subnet: 80, ["GLM_REHEARSAL_FAULT": "stale-partners"])
        #expect(pair.transfers())
        try pair.launch(role)
        #expect(!pair.transfers())
        for (host, port) in [(1, 8000), (2, 8001)] {
            let health = pair.deployment.get(pair.deployment.host(host), port, "/health_generate")
            #expect(health.status == .ok)
        }
        try pair.launch(.prefill, .decode)
        #expect(pair.transfers())
    }
}
