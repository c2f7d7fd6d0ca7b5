#!/usr/bin/env python3
"""firewall.py ENGINE attacks a cluster with `firewall: apply`.

A mixed group has two of three nodes. A fourth host is trusted, and the test itself is a stranger. `ss` tells which
ports listen.
"""

import contextlib
import json
import re
import signal
import socket
import sys

from lab import PROGRAM, LabError, Network, ask, chat, expect, isolate, run, wait_for
from lab.engines import ENGINES
from lab.service import START_SECONDS, Service

STRANGER, TRUSTED = None, 4
AGENT_PORTS, ROUTER_PORT = {7600, 7601}, 6688
# Other programs: one has the port of ssh, and two are in the closed ranges.
OTHER_PORTS = {22, 22222, 45001}


class Target(Service):
    """The cluster, and the ways to reach its ports. Nodes are given by their numbers."""

    def run(self, node, *command):
        return run(*self[node].inside(*command)).stdout

    def doctor(self):
        return " ".join(self[1].glm("doctor", "--json", check=False).stdout.split())

    def tables(self, node):
        return self.run(node, "nft", "list", "tables")

    def running(self):
        """Node 3 is revoked later."""
        return super().running()[::-1]

    def at(self, where):
        return contextlib.nullcontext() if where is STRANGER else self.network.at(where)

    def listen(self, node, port):
        with self.at(node):
            return socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True, backlog=512)

    def connect(self, source, address, port):
        """The connection, or None if it is refused."""
        with self.at(source), contextlib.suppress(ConnectionRefusedError):
            return socket.create_connection((address, port), timeout=10)

    def reached(self, source, node, ports, address=None):
        connections = {port: self.connect(source, address or self.network.address(node), port) for port in ports}
        for connection in filter(None, connections.values()):
            connection.close()
        return {port for port, connection in connections.items() if connection}

    def listening(self, node):
        addresses = [line.split()[3] for line in self.run(node, "ss", "-Hltn").splitlines()]
        return {int(address.rpartition(":")[2]) for address in addresses if not re.search(r"127\.|\[::1]", address)}

    def engine_ports(self, node):
        return self.listening(node) - AGENT_PORTS - OTHER_PORTS - {ROUTER_PORT}


def is_reset(connection):
    """An open connection to an HTTP server would wait for the rest of this request."""
    connection.settimeout(0.5)
    try:
        connection.send(b"G")
        connection.recv(1)
    except (ConnectionResetError, BrokenPipeError):
        return True
    except TimeoutError:
        pass
    return False


def restart(target, node, **settings):
    target[node].end(signal.SIGTERM)
    target[node].start(**settings)
    wait_for("the agent", lambda: target.reached(TRUSTED, node, {7601}))


def expect_closed(target):
    for node in (1, 2):
        ports = target.engine_ports(node)
        expect(f"node {node} has ports of engines, {sorted(ports)}", bool(ports), True)
        expect("  a stranger reaches", target.reached(STRANGER, node, ports), set())
        expect("  a stranger reaches over IPv6", target.reached(STRANGER, node, ports, f"fd00::{node}"), set())
        for name, source in (("the node itself", node), ("a node", 3 - node), ("a trusted host", TRUSTED)):
            expect(f"  {name} misses", ports - target.reached(source, node, ports), set())
    expect("other programs", target.reached(STRANGER, 1, OTHER_PORTS), OTHER_PORTS)
    expect("other programs over IPv6", target.reached(STRANGER, 1, OTHER_PORTS, "fd00::1"), OTHER_PORTS)


def expect_new_listener_closed(target):
    """Without an agent, the kernel cannot tell this listener from a new one of an engine."""
    with target.frozen():
        expect_closed(target)
        listener = target.listen(1, 0)
        port = listener.getsockname()[1]
        for address in (target.network.address(1), "fd00::1"):
            expect(f"a new random port of {address}", target.reached(STRANGER, 1, {port}, address), set())
        with target.listen(STRANGER, 9000):
            expect("an outgoing connection", target.reached(1, 1, {9000}, target.network.switch_address), {9000})
    with listener:
        wait_for("the port of another program", lambda: target.reached(STRANGER, 1, {port}), seconds=20)


def expect_modes(target):
    """Node 2 runs with `check`, then with an nft that is missing, and then with `apply` again."""
    ports = target.engine_ports(2)
    restart(target, 2, firewall="check")
    wait_for("open ports", lambda: target.reached(STRANGER, 2, ports) == ports)
    wait_for("the doctor's warning", lambda: re.search(r"does not close the ports [-,\d]*8001", target.doctor()))
    restart(target, 2, host_root=str(target.directory))
    wait_for("a note", lambda: "firewall: nft is not installed" in json.dumps(target.status()))
    with target.connect(STRANGER, target.network.address(2), 8001) as early:
        expect("a connection without the firewall is reset", is_reset(early), False)
        restart(target, 2)
        wait_for("the end of a connection that began before the rules", lambda: is_reset(early), seconds=30)
    wait_for("no warning", lambda: "does not close" not in target.doctor())
    expect("the doctor names the spared ports", "leaves 22222,45001 open" in target.doctor(), True)


def expect_revocation(target):
    with target.connect(3, target.network.address(1), 8001) as early:
        target[1].glm("members", "revoke", target[3], "--yes")
        wait_for("the end of a revoked node's connection", lambda: is_reset(early), seconds=30)
    for node in (1, 2):
        wait_for("closed ports", lambda: not target.reached(3, node, target.listening(node) - OTHER_PORTS), seconds=10)
    expect("a revoked node reaches", target.reached(3, 1, target.listening(1)), OTHER_PORTS)


def expect_service_without_router(target):
    target[1].glm("apply", target[1].configure(target[1].home / "direct.yaml", endpoint=None), "--yes", "--no-wait")
    wait_for("the port of rank 0", lambda: target.reached(STRANGER, 1, {8001}))
    expect("without a router, a stranger reaches", target.reached(STRANGER, 1, target.engine_ports(1)), {8001})
    expect("  and of rank 1", target.reached(STRANGER, 2, target.engine_ports(2)), set())


def main(engine):
    trusted = [f"{Network.subnet}.{TRUSTED}/32"]
    with Target(ENGINES[engine](), "mixed", spares=1, is_tiny=True, firewall="apply",
                firewall_trusted=trusted) as target:
        run("ip", "address", "add", "fd00::fe/64", "dev", "bridge", "nodad")
        for node in (1, 2):
            target.run(node, "ip", "address", "add", f"fd00::{node}/64", "dev", "eth0", "nodad")
        target.run(1, "nft", "add table inet site")
        for port in OTHER_PORTS:
            target.enter_context(target.listen(1, port))
        question = target.engine.question(6, 8)
        target.start()

        def expect_service():
            wait_for("the right answer", lambda: not chat(target.url, question).error,
                     details=lambda: chat(target.url, question).error)
            expect("generation", target.group("mixed-0")["generation"], 1)

        # The stranger also tries during the load, when the engines open their ports.
        def is_ready():
            for node in (1, 2):
                if reached := target.reached(STRANGER, node, target.engine_ports(node)):
                    raise LabError(f"a stranger reached {reached} of node {node} during the load")
            return target.status().get("ready")

        wait_for("a ready cluster", is_ready, START_SECONDS)
        expect_service()
        expect_closed(target)
        expect_new_listener_closed(target)
        expect_modes(target)
        target.run(2, "nft", "flush ruleset")
        wait_for("the table after a flush", lambda: "glm-agent-firewall" in target.tables(2), seconds=45)
        expect_service()
        expect_revocation(target)
        expect_service()
        expect_service_without_router(target)
        expect("its health", ask(f"http://{target[1].address}:8001/health")[0], 200)

        target[1].end(signal.SIGTERM)
        ports = target.engine_ports(1) - {8001}
        expect("after the end of the agent, a stranger reaches", target.reached(STRANGER, 1, ports), set())
        target.run(1, PROGRAM, "untune", "--config", target[1].file)
        expect("after untune, a stranger reaches", target.reached(STRANGER, 1, ports), ports)
        expect("tables of the family inet", re.findall(r"inet (\S+)", target.tables(1)), ["site"])


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] not in ENGINES:
        sys.exit(__doc__)
    isolate()
    main(sys.argv[1])
