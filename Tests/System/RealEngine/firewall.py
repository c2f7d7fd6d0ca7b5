#!/usr/bin/env python3
"""firewall.py PROGRAM ENGINE MODEL attacks a cluster with `firewall: apply`. Needs root.

A mixed group has two of three nodes, each in a network namespace. The fourth namespace is trusted, and the switch is a
stranger. `ss` tells which ports listen. The arguments are those of check.py.
"""

import contextlib
import json
import re
import shutil
import socket
import subprocess
import sys
import types

from agents import WITH_OWN_SHARED_MEMORY, Agents, ask, expect, wait_for
from node_loss import SUBNET, Network, enter, first_answer, on_switch, prepare

STRANGER, TRUSTED = "switch", 4
AGENT_PORTS, ROUTER_PORT = {7600, 7601}, 6688
# Other programs: one has the port of ssh, and two are in the closed ranges.
OTHER_PORTS = {22, 22222, 45001}


class Lab:
    def __init__(self, network, program, directory):
        self.network, self.program, self.directory = network, program, directory

    def run(self, node, *command, check=True):
        done = subprocess.run(self.network.inside(node, *command), capture_output=True, text=True, timeout=120)
        if check and done.returncode:
            sys.exit(f"FAILED  {command}: {done.stdout}{done.stderr}")
        return done.stdout

    def file(self, node):
        return self.directory / f"{self.network.address(node)}.yaml"

    def agent(self, node, *words, check=True):
        return self.run(node, self.program, *words, "--socket", self.file(node).with_suffix(".sock"), check=check)

    def doctor(self):
        return " ".join(self.agent(1, "doctor", "--json", check=False).split())

    def tables(self, node):
        return self.run(node, "nft", "list", "tables")

    @contextlib.contextmanager
    def at(self, where):
        with open("/proc/self/ns/net") as home, open(f"/run/netns/{self.network.prefix}-{where}") as there:
            enter(there)
            try:
                yield
            finally:
                enter(home)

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


def stop(agents, node):
    agents.processes[node - 1].terminate()
    agents.processes[node - 1].wait(60)


def restart(lab, agents, node, settings):
    """The engines end with the input of their first agent, so that stays open."""
    stop(agents, node)
    launcher = lab.network.inside(node, *WITH_OWN_SHARED_MEMORY)
    agents.processes.append(agents.processes[node - 1])
    agents.processes[node - 1] = agents.start(lab.network.address(node), settings, launcher)
    wait_for("the agent", lambda: lab.reached(TRUSTED, node, {7601}))


def expect_closed(lab):
    for node in (1, 2):
        ports = lab.engine_ports(node)
        expect(f"node {node} has ports of engines, {sorted(ports)}", bool(ports), True)
        expect("  a stranger reaches", lab.reached(STRANGER, node, ports), set())
        expect("  a stranger reaches over IPv6", lab.reached(STRANGER, node, ports, f"fd00::{node}"), set())
        for name, source in (("the node itself", node), ("a node", 3 - node), ("a trusted host", TRUSTED)):
            expect(f"  {name} misses", ports - lab.reached(source, node, ports), set())
    expect("other programs", lab.reached(STRANGER, 1, OTHER_PORTS), OTHER_PORTS)
    expect("other programs over IPv6", lab.reached(STRANGER, 1, OTHER_PORTS, "fd00::1"), OTHER_PORTS)


def expect_new_listener_closed(lab, agents):
    """Without an agent, the kernel cannot tell this listener from a new one of an engine."""
    with agents.frozen():
        expect_closed(lab)
        listener = lab.listen(1, 0)
        port = listener.getsockname()[1]
        for address in (lab.network.address(1), "fd00::1"):
            expect(f"a new random port of {address}", lab.reached(STRANGER, 1, {port}, address), set())
        with lab.listen(STRANGER, 9000):
            expect("an outgoing connection", lab.reached(1, 1, {9000}, lab.network.switch_address), {9000})
    with listener:
        wait_for("the port of another program", lambda: lab.reached(STRANGER, 1, {port}), seconds=20)


def expect_modes(lab, agents, settings):
    """Node 2 runs with `check`, then with an nft that is missing, and then with `apply` again."""
    ports = lab.engine_ports(2)
    restart(lab, agents, 2, settings | {"firewall": "check"})
    wait_for("open ports", lambda: lab.reached(STRANGER, 2, ports) == ports)
    wait_for("the doctor's warning", lambda: re.search(r"does not close the ports [-,\d]*18001", lab.doctor()))
    restart(lab, agents, 2, settings | {"host_root": str(lab.directory)})
    wait_for("a note", lambda: "firewall: nft is not installed" in json.dumps(agents.status()))
    with lab.connect(STRANGER, lab.network.address(2), 18001) as early:
        expect("a connection without the firewall is reset", is_reset(early), False)
        restart(lab, agents, 2, settings)
        wait_for("the end of a connection that began before the rules", lambda: is_reset(early), seconds=30)
    wait_for("no warning", lambda: "does not close" not in lab.doctor())
    expect("the doctor names the spared ports", "leaves 22222,45001 open" in lab.doctor(), True)


def expect_revocation(lab):
    with lab.connect(3, lab.network.address(1), 18001) as early:
        lab.agent(1, "members", "revoke", lab.network.address(3), "--yes")
        wait_for("the end of a revoked node's connection", lambda: is_reset(early), seconds=30)
    for node in (1, 2):
        wait_for("closed ports", lambda: not lab.reached(3, node, lab.listening(node) - OTHER_PORTS), seconds=10)
    expect("a revoked node reaches", lab.reached(3, 1, lab.listening(1)), OTHER_PORTS)


def expect_service_without_router(lab):
    lab.agent(1, "apply", lab.directory / "direct.yaml", "--yes", "--no-wait")
    wait_for("the port of rank 0", lambda: lab.reached(STRANGER, 1, {18001}))
    expect("without a router, a stranger reaches", lab.reached(STRANGER, 1, lab.engine_ports(1)), {18001})
    expect("  and of rank 1", lab.reached(STRANGER, 2, lab.engine_ports(2)), set())


def main(program, engine, model):
    known, directory, settings = prepare(engine, model)
    settings |= {"firewall": "apply", "firewall_trusted": [f"{SUBNET}.{TRUSTED}/32"]}
    with Network("glm-firewall", SUBNET, 4) as network, on_switch(network), contextlib.ExitStack() as stack:
        lab = Lab(network, program, directory)
        lab.run(STRANGER, "ip", "address", "add", "fd00::fe/64", "dev", "bridge", "nodad")
        for node in (1, 2):
            lab.run(node, "ip", "address", "add", f"fd00::{node}/64", "dev", "eth0", "nodad")
        lab.run(1, "nft", "add table inet site")
        for port in OTHER_PORTS:
            stack.enter_context(lab.listen(1, port))
        nodes = types.SimpleNamespace(nodes=[1, 2, 3], address=network.address, inside=network.inside)
        agents = Agents(program, directory, settings, nodes)

        def expect_service():
            answer = first_answer(known["request"])
            if engine == "sglang":
                expect("the answer that Transformers gives", answer, known["answer"])
            expect("generation", agents.group("mixed-0")["generation"], 1)

        # The stranger also tries during the load, when the engines open their ports.
        def is_ready():
            for node in (1, 2):
                if reached := lab.reached(STRANGER, node, lab.engine_ports(node)):
                    sys.exit(f"FAILED  a stranger reached {reached} of node {node} during the load")
            return agents.status().get("ready")

        wait_for("a ready cluster", is_ready, seconds=600)
        expect_service()
        expect_closed(lab)
        expect_new_listener_closed(lab, agents)
        expect_modes(lab, agents, settings)
        lab.run(2, "nft", "flush ruleset")
        wait_for("the table after a flush", lambda: "glm-agent-firewall" in lab.tables(2), seconds=45)
        expect_service()
        expect_revocation(lab)
        expect_service()
        direct = json.loads(lab.file(1).read_text())
        del direct["endpoint"]
        (directory / "direct.yaml").write_text(json.dumps(direct))
        expect_service_without_router(lab)
        expect("its health", ask(f"http://{network.address(1)}:18001/health")[0], 200)

        stop(agents, 1)
        ports = lab.engine_ports(1) - {18001}
        expect("after the end of the agent, a stranger reaches", lab.reached(STRANGER, 1, ports), set())
        lab.run(1, program, "untune", "--config", lab.file(1))
        expect("after untune, a stranger reaches", lab.reached(STRANGER, 1, ports), ports)
        expect("tables of the family inet", re.findall(r"inet (\S+)", lab.tables(1)), ["site"])
    shutil.rmtree(directory)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
