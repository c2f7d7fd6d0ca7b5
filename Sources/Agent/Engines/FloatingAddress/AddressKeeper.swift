// Keeps the floating address in the shim of a router. It probes the router, and carries out what `AddressElection`
// decides. After an error it gives up the address, reports the error and starts again.

import Base
import EventLoop
import HTTP
import Supervision

/// The floating address on this node.
final class AddressKeeper {
    /// A router that is silent for this time hangs.
    private static let probeLimit = Duration.seconds(2)

    private let loop: Loop
    private let endpoint: Endpoint
    private let probe: EngineProbe
    private let onChange: (AddressState) -> Void
    private var state = AddressState.vacant {
        didSet { if state != oldValue { onChange(state) } }
    }
    private var fitness = RouterFitness.down
    /// Both are nil after an error.
    private var link: AddressLink?
    private var election: AddressElection?
    private var timer: LoopTimer?
    private var probeTimer: LoopTimer?

    init(
        _ loop: Loop, _ endpoint: Endpoint, onChange: @escaping (AddressState) -> Void
    ) throws(UVError) {
        (self.loop, self.endpoint, self.onChange) = (loop, endpoint, onChange)
        probe = EngineProbe(try HTTPClient(loop), timeLimit: Self.probeLimit)
        timer = loop.after(.zero) { [weak self] in self?.tick() }
        probeTimer = loop.after(.zero) { [weak self] in self?.probeRouter() }
    }

    /// The router has ended. Gives up the address for good.
    func close() {
        (timer, probeTimer) = (nil, nil)
        step { $0.probed(.down, at: $1) }
        (link, election) = (nil, nil)
    }

    private func probeRouter() {
        probe.probe(.router, Endpoint(host: "127.0.0.1", port: endpoint.port)) { [weak self] in
            guard let self else { return }
            let found = RouterFitness($0)
            fitness = found
            step { $0.probed(found, at: $1) }
            probeTimer?.arm(after: AddressElection.interval)
        }
    }

    private func tick() {
        do {
            try connect()
            step { $0.tick(at: $1) }
        } catch {
            fail("\(error)")
        }
    }

    /// Follows the interface. A node without a carrier leaves the election, so that it does not win on its return.
    private func connect() throws {
        let place = try AddressPlace(endpoint.host)
        guard let interface = place.interface else {
            throw PlainError("no interface is in the network of \(endpoint.host)")
        }
        guard place.hasCarrier else { throw PlainError("\(interface.name) has no carrier") }
        guard !place.isLocal || state == .held else {
            throw PlainError("another program has given this host \(endpoint.host)")
        }
        guard interface != link?.interface else { return }
        try link?.lease(for: .zero)
        let opened = try AddressLink(loop, address: place.address, on: interface) {
            [weak self] message in
            self?.step { $0.received(message, at: $1) }
        }
        // A missing right must show now, and not when this node is needed.
        try opened.lease(for: .zero)
        link = opened
        election = AddressElection(
            AddressCandidate(fitness: fitness, mac: interface.mac), at: loop.now)
    }

    private func step(_ input: (inout AddressElection, Instant) -> [AddressElection.Action]) {
        guard let link, var next = election else { return }
        let actions = input(&next, loop.now)
        election = next
        do throws(UVError) {
            for action in actions {
                switch action {
                case .lease: try link.lease(for: AddressElection.lifetime)
                case .release: try link.lease(for: .zero)
                case .send(let message): try link.send(ARPPacket(message, about: link.address))
                }
            }
            timer?.arm(at: next.nextDeadline)
            state = next.state
        } catch {
            fail("\(error)")
        }
    }

    private func fail(_ error: String) {
        // If the removal fails too, the lifetime ends the address.
        if state == .held { try? link?.lease(for: .zero) }
        (link, election) = (nil, nil)
        timer?.arm(after: AddressElection.interval)
        state = .failed(error: error)
    }
}

extension RouterFitness {
    fileprivate init(_ result: ProbeResult) {
        self =
            switch result {
            case .answers: .ready
            case .starting, .erring, .idle: .alive
            case .failing, .unreachable: .silent
            case .refused: .down
            }
    }
}
