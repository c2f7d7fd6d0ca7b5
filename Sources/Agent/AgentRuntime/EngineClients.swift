// The requests of the agent to engines, routers and transfer stores, on this node or on another one. Their results are
// inputs of the node machine.

import Host
import Base
import ClusterState
import Engines
import EventLoop
import HTTP
import Node
import Planning
import Profiles
import Supervision

/// Sends probes, test requests and orders to routers, and reads metrics.
final class EngineClients {
    private let driver: NodeDriver
    private let probes: EngineProbe
    private let ports: PortCheck
    private let routers: RouterClient
    private let canary: CanaryClient
    private let metrics: MetricsWatch

    init(_ driver: NodeDriver) throws(UVError) {
        self.driver = driver
        let http = try HTTPClient(driver.loop)
        probes = EngineProbe(http, timeLimit: driver.machine.configuration.supervision.probeLimit)
        ports = PortCheck(driver.loop)
        routers = RouterClient(http)
        canary = CanaryClient(driver.loop, try HTTPClient(driver.loop))
        metrics = MetricsWatch(driver.loop, http)
    }

    func watchMetrics() {
        metrics.start(
            engines: { [driver] in driver.machine.metricsSources },
            onChange: { [driver] in driver.give(.measured($0)) })
    }

    func close() {
        metrics.close()
        canary.close()
    }

    /// The addresses come from the agreed state, so a leader cannot send this node to any other server. A call about
    /// instances that this node does not know yet is dropped, and the leader repeats it.
    func send(_ call: CanaryCall, routerKey: String?) {
        let machine = driver.machine
        var addresses = CanaryClient.Addresses()
        for shard in call.route.engines {
            guard let instance = machine.state.instance(shard.id) else { return }
            addresses.http[shard] = instance.assignment.http
            addresses.bootstrap = addresses.bootstrap ?? instance.assignment.bootstrap
            addresses.apiKey =
                machine.state.deployment(ofRevision: instance.revision)?.profile.engineKey
        }
        if call.route.isEntry {
            addresses.apiKey = routerKey ?? addresses.apiKey
            if let address = machine.floatingAddress(heldBy: call.route.generator) {
                addresses.http[call.route.generator] = address
            }
        }
        canary.send(call, to: addresses) { [driver] in driver.give(.canaryAnswered($0)) }
    }

    /// A refused connection shows that the path works.
    func dial(_ endpoints: [Endpoint]) {
        endpoints.gather({ ports.dial($0, within: .seconds(2), completion: $1) }) {
            [driver] results in
            let lost = zip(endpoints, results).filter { [.timedOut, .unreachable].contains($1) }
            driver.loop.soon { driver.give(.dialled(unreachable: lost.map(\.0))) }
        }
    }

    func send(_ call: RouterCall, to router: ShardID, at http: Endpoint, apiKey: String?) {
        routers.send(call, to: http, apiKey: apiKey) {
            [driver] in driver.give(.routerAnswered(router, $0))
        }
    }

    /// Probes rank 0 on another node. A router may listen on the loopback address of its node. On this host, that
    /// address could reach another router.
    func probeMaster(of group: InstanceID, _ target: ProbeTarget) {
        let isLoopback = { (host: String) in host.hasPrefix("127.") || host == "::1" }
        let machine = driver.machine
        guard isLoopback(target.http.host),
            !machine.members.contains(where: { isLoopback($0.address) })
        else {
            return probe(target) { .masterProbed(group, $0) }
        }
        driver.loop.soon { [driver] in driver.give(.masterProbed(group, .refused)) }
    }

    /// A prefill group is ready only when its bootstrap server knows all ranks too.
    func probe(_ target: ProbeTarget, as input: @escaping (ProbeResult) -> NodeInput) {
        let completion = { [driver] (result: ProbeResult) in driver.give(input(result)) }
        func ask(_ first: ProbeQuestion, then second: (ProbeQuestion, Endpoint)? = nil) {
            probes.probe(first, target.http) { [probes] result in
                guard result == .answers, let second else { return completion(result) }
                probes.probe(second.0, second.1, completion: completion)
            }
        }
        switch (target.role, target.kind) {
        case (.store, _):
            // Only the connection is checked, as a transfer store has its own protocol.
            ports.dial(target.http, within: .seconds(5)) { failure in
                completion(failure.map { .unreachable("\($0)") } ?? .answers)
            }
        case (.router, .readiness): ask(.router)
        case (.router, .liveness): ask(.routerLiveness, then: (.routerWorkers, target.http))
        case (_, .readiness): ask(.readiness, then: target.bootstrap.map { (.bootstrap, $0) })
        case (_, .liveness): ask(.liveness)
        }
    }
}
