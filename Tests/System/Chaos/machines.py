"""Nodes of the lab with a disk and a clock of their own, and the list of their engine processes."""

import json
import pathlib
from typing import NamedTuple

from lab import Cluster, Network, Node
from lab.hosts import FAKETIME, Clock, Disk, give_weights
from lab.service import ADDRESS, PORT

# A frozen agent delays the observer by this time.
ANSWER_SECONDS = 2

# Times are short because nothing real is loaded. Everything else is as in production.
SETTINGS = {
    "http_listen": "off", "endpoint": f"{ADDRESS}:{PORT}",
    "timing": {"load_stall": "20s", "stop_grace": "3s", "stable_view": "3s", "backoff_initial": "300ms",
               "backoff_limit": "2s", "plan_grace": "10s", "unresponsive_after": "5s", "restart_budget": 1000},
    "overrides": {"environment": {
        "GLM_REHEARSAL_LOAD_SECONDS": 0.5, "GLM_REHEARSAL_WARMUP_SECONDS": 0.1, "SGLANG_HEALTH_CHECK_TIMEOUT": 2}}}


class Engine(NamedTuple):
    """A process that was started for a shard, by what its environment says."""

    pid: int
    node: int
    group: str
    generation: int
    shard: str


class Machine(Node):
    """Its state is on a small disk, so that only this disk is full."""

    def __init__(self, cluster, number):
        super().__init__(cluster, number)
        self.disk, self.clock = Disk(self, cluster.can_stall), Clock(self.home / "clock", cluster.skews[number - 1])

    def start(self):
        super().start(*(self.clock.wrapper if FAKETIME else []))

    def has_ended(self):
        return not self.is_running()

    def document(self, name):
        """Empty if the agent does not answer."""
        return json.loads(self.get(f"/v1/{name}", ANSWER_SECONDS) or "{}")

    def status(self, timeout=ANSWER_SECONDS):
        return super().status(timeout)


class Machines(Cluster):
    node_class = Machine

    def __init__(self, profile, skews, can_stall):
        self.skews, self.can_stall = skews, can_stall
        super().__init__(Network(len(skews)), profile=profile, **SETTINGS)
        self.weights = give_weights(self)

    def engines(self):
        """Every engine process in every node, children of engines included."""
        found = []
        for node in self.network.nodes:
            for pid in self.network.processes(node):
                try:
                    words = pathlib.Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
                    state = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
                except OSError:
                    continue
                values = dict(word.decode(errors="replace").split("=", 1)
                              for word in words if b"=" in word)
                if "GLM_AGENT_SHARD" in values and state[0] not in "ZX":
                    found.append(Engine(
                        pid, node, values["GLM_AGENT_GROUP"],
                        int(values["GLM_AGENT_GENERATION"]), values["GLM_AGENT_SHARD"]))
        return found
