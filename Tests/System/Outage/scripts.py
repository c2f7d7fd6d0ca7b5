"""The same nodes without agents. They run the published commands, as `glm-agent render` writes them.

A person who changes something ends the scripts of the changed groups and starts the new ones at once. Nobody repairs a
fault.
"""

import json
import os
import signal

from lab import PROGRAM, LabError, ask, run, wait_for, write
from lab.engines import SGLANG
from lab.service import PORT, Service, child_named
from lab.steps import Steps

# The tiny profile names no router.
MIXED_WORKERS = {"--worker-urls": "{mixed_url}"}
PAIRED_WORKERS = {"--pd-disaggregation": True, "--prefill": ["{prefill_url}", "{bootstrap_port}"],
                  "--decode": "{decode_url}"}


def tiny_router(workers):
    return {
        "command": ["python3", "-m", "sglang_router.launch_router"], "host": "0.0.0.0", "port": PORT,
        "arguments": workers | {"--host": "{router_host}", "--port": "{router_port}", "--policy": "round_robin",
                                "--health-failure-threshold": 60, "--health-check-timeout-secs": 25}}


class ScriptService(Service):
    def __init__(self, *arguments, **settings):
        super().__init__(*arguments, **settings)
        self.url = f"http://{self[1].address}:{PORT}"
        self.parts, self._starts = {}, 0
        # The scripts are for the SGLang of their time.
        self.settings["overrides"]["environment"].pop("GLM_REHEARSAL_SGLANG", None)

    def _profile(self):
        if self.is_tiny:
            profile = json.loads((self.directory / "tiny.yaml").read_text())
            for role, changes in self.settings["overrides"].get("roles", {}).items():
                for part, values in changes.items():
                    profile["roles"][role][part] |= values
            return profile | {"router": tiny_router(MIXED_WORKERS if "mixed" in profile["roles"] else PAIRED_WORKERS)}
        # The published router listens only on 127.0.0.1. Its health check has the defaults.
        router = {"host": "0.0.0.0", "arguments": {"--health-failure-threshold": 3, "--health-check-timeout-secs": 5}}
        return {"profile": "scripts", "extends": [self.settings["profile"]], "router": router}

    def start(self):
        profile = self._profile()
        render = [PROGRAM, "render", "--profile", write(self.directory / "profile.yaml", json.dumps(profile)),
                  "--interface", "eth0",
                  "--model", self.engine.weights, "--nodes", ",".join(f"{node}={node.address}" for node in self.nodes)]
        # The scripts for SGLang 1.0 would start sgl-router, which the lab lacks.
        run(*render, "--output", self.directory / "router-scripts")
        if self.is_tiny and not self.engine.is_old:
            render += ["--sglang", SGLANG]
        run(*render, "--output", self.directory / "scripts")
        self._shards = json.loads(run(*render, "--json").stdout)["shards"]
        for name in self._shards[0]["source"]:
            write(self.directory / f"root{name}", "")
        self.launch({f"{shard['group']}/{shard['node_rank']}": self[shard["node"]] for shard in self._shards}
                    | {"router/0": self[1]})

    def launch(self, nodes):
        self._starts += 1
        for part, node in nodes.items():
            group = part.split("/")[0]
            script = self.directory / ("router-scripts" if group == "router" else "scripts") / f"{node}.sh"
            variables = self.environment | self.settings["overrides"]["environment"] | {
                "GLM_AGENT_HOST_TUNING": "skip", "GLM_AGENT_ROOT": self.directory / "root",
                "GLM_AGENT_GROUP": group, "GLM_AGENT_GENERATION": self._starts}
            self.parts[part] = node, self.spawn(
                node.home / f"{group}.log", *node.inside(*self.wrapper, "bash", script, group),
                env={name: str(value) for name, value in variables.items()}, start_new_session=True)

    def group(self, name):
        shards = [shard for shard in self._shards if shard["group"] == name]
        flags = dict(zip(shards[0]["argv"], shards[0]["argv"][1:]))
        return {"name": name, "url": f"http://{flags['--host']}:{flags['--port']}", "ranks": shards}

    def ready_groups(self):
        names = {shard["group"] for shard in self._shards}
        return sum(ask(f"{self.group(name)['url']}/health", timeout=2)[0] == 200 for name in names)

    def wait_until_ready(self, seconds):
        groups = len({shard["group"] for shard in self._shards})

        def is_ready():
            if ended := [part for part, (_, process) in self.parts.items() if process.poll() is not None]:
                raise LabError(f"the script of {ended[0]} has ended")
            return self.ready_groups() == groups and ask(f"{self.url}/readiness")[0] == 200
        wait_for("the scripts", is_ready, seconds, pause=1)

    def find(self, target):
        group, rank, *child = ("router/0" if target == "holder" else target).split("/")
        node, process = self.parts[f"{group}/{rank}"]
        return node, child_named(child[0], [process.pid])[0] if child else process.pid


class ScriptSteps(Steps):
    def finish(self):
        """No address floats, and no weights change."""

    def change(self, change):
        changed = {part: entry for part, entry in self.service.parts.items()
                   if change in ("weights", part.split("-")[0])}
        for _, process in changed.values():
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        self.service.launch({part: node for part, (node, _) in changed.items()})
