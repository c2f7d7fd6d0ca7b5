"""The systems that detection.py compares, and what the logs of their agents say of each other.

Times are CLOCK_MONOTONIC at the moment this process reads a line.
"""

import os
import re
import selectors
import subprocess
import time
from typing import NamedTuple

from lab import PROGRAM, ROOT, Cluster, Network, run


class Event(NamedTuple):
    """One line of one agent's log: who says what of whom, and when it was read."""

    at: float
    observer: int
    subject: int
    state: str


class Ours:
    """A system gives the command of a node, the subject and the state in a line of its log, and the text of its
    configuration."""

    name, program = "glm-agent", PROGRAM
    LINE = re.compile(r"\bnode-(\d+) is (alive|dead|left)$")
    # The group ends at once and for good because it has no engine to start. Only the agents are measured.
    SETTINGS = {"profile": "glm-5.1-w4a8-16p-in3k5-out1k5-50ms", "engine": {"command": ["/bin/false"]},
                "timing": {"restart_budget": 1}, "http_listen": "off", "interface": "eth0"}

    def command(self, node):
        return [self.program, "run", "--config", node.configure(**self.SETTINGS)]

    def parse(self, line):
        match = self.LINE.search(line)
        return (int(match[1]), match[2]) if match else None

    def configuration(self):
        source = ROOT / "Sources/Cluster/Membership/SwimConfiguration.swift"
        values = re.findall(r"public var (\w+)(?:: Duration)? = (.+)", source.read_text())
        short = "; ".join(f"{name} {value.lstrip('.')}" for name, value in values)
        version = run(self.program, "version")
        return [
            f"{self.program} ({version.stdout.strip()}), defaults, TLS 1.3 over TCP",
            f"SwimConfiguration: {short}",
        ]


class Serf:
    LINE = re.compile(r"serf: EventMember(Join|Failed|Leave|Reap|Update): node-(\d+) ")
    STATES = {"Join": "alive", "Failed": "dead", "Leave": "left"}
    # The values that memberlist documents for its profiles.
    PROFILES = {
        "lan": "probe 1 s, timeout 500 ms, 3 indirect, suspicion x4, push-pull 30 s, gossip 200 ms x3",
        "local": "probe 1 s, timeout 200 ms, 1 indirect, suspicion x3, push-pull 15 s, gossip 100 ms x3",
    }

    def __init__(self, program, profile):
        self.program = program
        self.profile = profile
        self.name = "serf" if profile == "lan" else f"serf {profile}"

    def command(self, node):
        # Joining oneself counts as a success. So all nodes join the first one, and the first one joins no other.
        join = [] if node.number == 1 else [f"-retry-join={node.cluster[1].address}", "-retry-interval=1s"]
        return [
            self.program, "agent", f"-node={node}", f"-bind={node.address}:7946",
            "-rpc-addr=127.0.0.1:7373", f"-profile={self.profile}", "-log-level=info", *join]

    def parse(self, line):
        match = self.LINE.search(line)
        if not match or match[1] not in self.STATES:
            return None
        return int(match[2]), self.STATES[match[1]]

    def configuration(self):
        version = run(self.program, "version")
        return [
            f"{self.program} {version.stdout.split()[0]}, -profile={self.profile}, "
            "-retry-join=node-1 -retry-interval=1s, no encryption, UDP and TCP",
            self.PROFILES[self.profile],
        ]


class WatchedCluster(Cluster):
    """The logs come through pipes, because polling would blur the times. The methods take the numbers of nodes."""

    def __init__(self, system, count):
        super().__init__(Network(count))
        self.system, self.numbers, self.events = system, self.network.nodes, []
        self.beliefs = {number: {} for number in self.numbers}
        self._partial = dict.fromkeys(self.numbers, b"")
        self._selector = self.enter_context(selectors.DefaultSelector())

    def start(self):
        for node in self.nodes:
            node.agent = self.spawn(node.log, *node.inside(*self.system.command(node)), stdout=subprocess.PIPE,
                                    stderr=subprocess.STDOUT)
            os.set_blocking(node.agent.stdout.fileno(), False)
            self._selector.register(node.agent.stdout, selectors.EVENT_READ, node.number)

    def signal(self, node, number):
        """Sends a signal to an agent. The time when kill(2) had returned."""
        os.kill(self[node].agent.pid, number)
        return time.monotonic()

    def watch(self, seconds, until=lambda: False):
        """Reads logs until the condition holds (True) or the time is over (False)."""
        end = time.monotonic() + seconds
        while not until():
            left = end - time.monotonic()
            if left <= 0:
                return False
            for key, _ in self._selector.select(left):
                self._read(key)
        return True

    def _read(self, key):
        now = time.monotonic()
        node = key.data
        chunk = key.fileobj.read(1 << 16)
        if not chunk:
            self._selector.unregister(key.fileobj)
            return
        *lines, self._partial[node] = (self._partial[node] + chunk).split(b"\n")
        with open(self[node].log, "ab") as log:
            for line in lines:
                log.write(b"%.3f %s\n" % (now, line))
        for line in lines:
            parsed = self.system.parse(line.decode(errors="replace"))
            if parsed and parsed[0] != node:
                self.events.append(Event(now, node, *parsed))
                self.beliefs[node][parsed[0]] = parsed[1]

    def all_say(self, observers, subjects, state):
        return all(
            self.beliefs[observer].get(subject) == state
            for observer in observers for subject in subjects if observer != subject)

    def deaths(self, since, expected=lambda event: False):
        return [
            event for event in self.events
            if event.state == "dead" and event.at >= since and not expected(event)]
