"""Nodes of the lab with a disk and a clock of their own, and the list of their engine processes."""

import errno
import json
import pathlib
import time
from typing import NamedTuple

from lab import Cluster, Network, Node, run, write

# The time until a process notices that its simulated clock was set.
CLOCK_SECONDS = 1
# A frozen agent delays the observer by this time.
ANSWER_SECONDS = 2
STATE_BYTES = 24 << 20
# Debian's `faketime` gives one process and its children another clock.
FAKETIME = next(pathlib.Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)

# Times are short because nothing real is loaded. Everything else is as in production.
SETTINGS = {
    "http_listen": "off", "interface": "eth0",
    "timing": {"load_stall": "20s", "stop_grace": "3s", "stable_view": "3s", "backoff_initial": "300ms",
               "backoff_limit": "2s", "plan_grace": "10s", "unresponsive_after": "5s", "restart_budget": 1000},
    "overrides": {"router": {"host": "{address}"}, "environment": {
        "GLM_REHEARSAL_LOAD_SECONDS": 0.5, "GLM_REHEARSAL_WARMUP_SECONDS": 0.1, "SGLANG_HEALTH_CHECK_TIMEOUT": 2}}}


class Engine(NamedTuple):
    """A process that was started for a shard, by what its environment says."""

    pid: int
    node: int
    group: str
    generation: int
    shard: str


class Machine(Node):
    """Its state is on a small tmpfs, so that only this disk is full. Its clock is `skew` seconds ahead."""

    def __init__(self, cluster, number):
        super().__init__(cluster, number)
        self.disk, self.clock, self.skew = self.home / "state", self.home / "clock", cluster.skews[number - 1]
        self.disk.mkdir()
        run("mount", "-t", "tmpfs", "-o", f"size={STATE_BYTES},mode=0700", "chaos", self.disk)
        cluster.callback(run, "umount", "--lazy", self.disk)
        self._write_clock(0)

    def start(self):
        # The agent sees no arguments if it is the first process that loads faketime. So a second `env` comes first.
        clock = ["env", f"LD_PRELOAD={FAKETIME}", "DONT_FAKE_MONOTONIC=1", f"FAKETIME_TIMESTAMP_FILE={self.clock}",
                 f"FAKETIME_CACHE_DURATION={CLOCK_SECONDS}", "env"]
        super().start(*(clock if FAKETIME else []))

    def has_ended(self):
        return not self.is_running()

    def document(self, name):
        """Empty if the agent does not answer."""
        return json.loads(self.get(f"/v1/{name}", ANSWER_SECONDS) or "{}")

    def status(self, timeout=ANSWER_SECONDS):
        return super().status(timeout)

    def set_clock(self, ahead):
        """Adds these seconds to the skew, and returns when the agent has seen it."""
        self._write_clock(ahead)
        time.sleep(CLOCK_SECONDS + 0.1)

    def _write_clock(self, ahead):
        # The file must be complete at all times, because processes read it whenever they ask for the time.
        write(self.clock.with_suffix(".new"), f"{self.skew + ahead:+d}s\n").rename(self.clock)

    def fill_disk(self):
        """Fills it to the last page."""
        with open(self.disk / "ballast", "ab", buffering=0) as ballast:
            for size in (1 << 16, 1 << 12):
                try:
                    while ballast.write(bytes(size)):
                        pass
                except OSError as error:
                    if error.errno != errno.ENOSPC:
                        raise

    def free_disk(self):
        (self.disk / "ballast").unlink(missing_ok=True)

    def set_disk_writable(self, is_writable):
        """Linux refuses this while a file there is open for writing."""
        run("mount", "-o", f"remount,{'rw' if is_writable else 'ro'}", self.disk)


class Machines(Cluster):
    node_class = Machine

    def __init__(self, profile, skews):
        self.skews = skews
        super().__init__(Network(len(skews)), profile=profile, **SETTINGS)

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
