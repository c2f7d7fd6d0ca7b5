"""The network of a test: loopback addresses, or nodes in network namespaces on one switch. Nodes are numbered from
1."""

import contextlib
import ctypes
import ipaddress
import os
import signal
import sys
import time

from .commands import LabError, run, wait_for

ISOLATED = "GLM_TEST_ISOLATED"
# The last instructions of a packet filter.
KEEP, DROP = "6 0 0 0", "6 0 0 2"
# The shell stays process 1, and reaps orphans.
PREPARE = 'ip link set lo up; mount -t tmpfs -o mode=755 lab /run; mount -t tmpfs lab /dev/shm; "$@"; exit'


def isolated(*command):
    """The command that runs `command` in new network, mount and process namespaces. Nothing of it remains, however it
    ends."""
    as_root = ["--map-root-user"] if os.getuid() else []
    return ["setpriv", "--pdeathsig", "KILL", "unshare", *as_root, "--net", "--pid", "--mount-proc", "--kill-child",
            "env", f"{ISOLATED}=1", "bash", "-ec", PREPARE, "-", *command]


def isolate():
    """Runs this script again in its own namespaces. A script calls it before it makes a network."""
    if ISOLATED not in os.environ:
        command = isolated(sys.executable, *sys.orig_argv[1:])
        os.execvp(command[0], command)


class Loopback(contextlib.AbstractContextManager):
    """All nodes share the network namespace of the test."""

    subnet = "127.0.78"

    def __init__(self, count):
        if ISOLATED not in os.environ:
            raise LabError("this test would use the network of the host; call lab.isolate() first")
        self.nodes = range(1, count + 1)

    def __exit__(self, *_):
        pass

    def address(self, node):
        return f"{self.subnet}.{node}"

    def inside(self, node, *command):
        """The command that runs `command` on a node."""
        return list(command)


class Network(Loopback):
    """Each node has a network namespace. The namespace of the test has the switch. The end of `with` kills all that
    runs on a node."""

    subnet = "198.18.0"
    # The address of the test itself.
    switch_address = f"{subnet}.254"

    def __enter__(self):
        for bridge in ("bridge", "other"):
            run("ip", "link", "add", "name", bridge, "up", "type", "bridge", "forward_delay", 0)
        # Otherwise the bridge, and so the client, changes its hardware address when a port leaves.
        run("ip", "link", "set", "bridge", "address", "02:00:00:00:00:fe")
        run("ip", "address", "add", f"{self.switch_address}/24", "dev", "bridge")
        for node in self.nodes:
            run("ip", "netns", "add", f"node-{node}")
            run("ip", "link", "add", f"port{node}", "type", "veth", "peer", "name", "eth0", "netns", f"node-{node}")
            run("ip", "link", "set", f"port{node}", "master", "bridge", "up")
            self.ip(node, "link", "set", "lo", "up")
            self.ip(node, "address", "add", f"{self.address(node)}/24", "dev", "eth0")
            self.ip(node, "link", "set", "eth0", "up")
        return self

    def __exit__(self, *_):
        for node in self.nodes:
            self.kill_all(node)
        for node in self.nodes:
            run("ip", "link", "delete", f"port{node}")
            run("ip", "netns", "delete", f"node-{node}")
        for bridge in ("bridge", "other"):
            run("ip", "link", "delete", bridge)

    def ip(self, node, *words):
        return run("ip", "-n", f"node-{node}", *words).stdout

    def inside(self, node, *command):
        return ["ip", "netns", "exec", f"node-{node}", *command]

    @contextlib.contextmanager
    def at(self, node):
        """The sockets that this thread makes in the block belong to the node."""
        def enter(namespace):
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), 0):
                raise OSError(ctypes.get_errno(), f"cannot enter {namespace.name}")

        with open("/proc/thread-self/ns/net") as home, open(f"/run/netns/node-{node}") as there:
            enter(there)
            try:
                yield
            finally:
                enter(home)

    # Processes

    def processes(self, node):
        return [int(pid) for pid in run("ip", "netns", "pids", f"node-{node}").stdout.split()]

    def signal_all(self, node, number):
        """Sends a signal to all processes of the node, and returns them."""
        for pid in (processes := self.processes(node)):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)
        return processes

    def kill_all(self, node):
        # A process may fork in the meantime.
        wait_for(f"the end of all processes of node-{node}", lambda: not self.signal_all(node, signal.SIGKILL),
                 pause=0.02)

    # Faults of links. Each function returns the time at which the fault took effect.

    def link(self, node, state):
        """Takes the node's port of the switch up or down."""
        run("ip", "link", "set", f"port{node}", state)
        return time.monotonic()

    def part(self, nodes, bridge="other"):
        """Moves ports to the other half of the switch, or back with `bridge`. The nodes keep their carrier."""
        for node in nodes:
            run("ip", "link", "set", f"port{node}", "master", bridge)
        return time.monotonic()

    def cut(self, pair, is_cut=True):
        """Drops the IPv4 packets between two nodes. Bytes 12 and 30 of a frame are its type and its receiver."""
        for sender, receiver in (pair, pair[::-1]):
            address = int(ipaddress.IPv4Address(self.address(receiver)))
            self._filter(sender, is_cut and ["40 0 0 12", "21 0 3 2048", "32 0 0 30", f"21 0 1 {address}", DROP, KEEP])
        return time.monotonic()

    def lose(self, node, percent, ways=("ingress",)):
        """Drops this share of what the node sends. With `egress` among the ways, also of what it receives. 0 ends the
        loss."""
        load_random, keep_from = "32 0 0 4294963256", f"53 0 1 {round(percent / 100 * 2**32)}"
        self._filter(node, percent and ([load_random, keep_from, KEEP, DROP] if percent < 100 else [DROP]), ways)
        return time.monotonic()

    def _filter(self, node, program, ways=("ingress",)):
        """Sets or removes a BPF program at a port of the switch. Not every kernel has netem."""
        run("tc", "qdisc", "add" if program else "delete", "dev", f"port{node}", "clsact")
        for way in ways if program else ():
            run("tc", "filter", "add", "dev", f"port{node}", way, "bpf", "direct-action", "bytecode",
                ",".join([str(len(program)), *program]))
