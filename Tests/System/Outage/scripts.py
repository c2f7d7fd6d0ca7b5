"""The same nodes without agents. They run the published commands, as `glm-agent render` writes them.

A person who changes something ends the scripts of the changed groups and starts the new ones at once. Nobody repairs a fault.
"""

import json
import os
import signal

from lab import PROGRAM, ask, run, wait_for, write
from lab.service import PORT, Service, child_named
from lab.steps import Steps


class ScriptService(Service):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.url = f"http://{self[1].address}:{PORT}"
        self.parts, self._starts = {}, 0
        # The scripts are for the SGLang of their time.
        del self.settings["overrides"]["environment"]["GLM_REHEARSAL_SGLANG"]

    def start(self):
        # The published router listens only on 127.0.0.1. Its health check has the defaults.
        router = {"host": "0.0.0.0", "arguments": {"--health-failure-threshold": 3, "--health-check-timeout-secs": 5}}
        profile = {"profile": "scripts", "extends": [self.settings["profile"]], "router": router}
        render = [PROGRAM, "render", "--profile", write(self.directory / "profile.yaml", json.dumps(profile)), "--interface", "eth0",
                  "--model", self.engine.weights, "--nodes", ",".join(f"{node}={node.address}" for node in self.nodes)]
        run(*render, "--output", self.directory / "scripts")
        self._shards = json.loads(run(*render, "--json").stdout)["shards"]
        for name in self._shards[0]["source"]:
            write(self.directory / f"root{name}", "")
        self.launch({f"{shard['group']}/{shard['node_rank']}": self[shard["node"]] for shard in self._shards} | {"router/0": self[1]})

    def launch(self, nodes):
        self._starts += 1
        for part, node in nodes.items():
            group = part.split("/")[0]
            variables = self.environment | self.settings["overrides"]["environment"] | {
                "GLM_AGENT_HOST_TUNING": "skip", "GLM_AGENT_ROOT": self.directory / "root",
                "GLM_AGENT_GROUP": group, "GLM_AGENT_GENERATION": self._starts}
            self.parts[part] = node, self.spawn(
                node.home / f"{group}.log", *node.inside("bash", self.directory / f"scripts/{node}.sh", group),
                env={name: str(value) for name, value in variables.items()}, start_new_session=True)

    def ready_groups(self):
        masters = [dict(zip(shard["argv"], shard["argv"][1:])) for shard in self._shards if shard["node_rank"] == 0]
        return sum(ask(f"http://{flags['--host']}:{flags['--port']}/health", timeout=2)[0] == 200 for flags in masters)

    def wait_until_ready(self, seconds):
        groups = len({shard["group"] for shard in self._shards})
        wait_for("the scripts", lambda: self.ready_groups() == groups and ask(f"{self.url}/readiness")[0] == 200, seconds, pause=1)

    def find(self, target):
        group, rank, *child = ("router/0" if target == "holder" else target).split("/")
        node, process = self.parts[f"{group}/{rank}"]
        return node, child_named(child[0], [process.pid])[0] if child else process.pid


class ScriptSteps(Steps):
    def finish(self):
        """No address floats, and no weights change."""

    def change(self, change):
        changed = {part: entry for part, entry in self.service.parts.items() if change in ("weights", part.split("-")[0])}
        for _, process in changed.values():
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        self.service.launch({part: node for part, (node, _) in changed.items()})
