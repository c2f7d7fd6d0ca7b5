"""The same nodes without agents. They run the published commands, as `glm-agent render` writes them.

A person who changes something ends the scripts of the changed groups and starts the new ones at once. Nobody repairs a fault.
"""

import json
import os
import signal
import subprocess
import sys

from lab import PORT, Lab, run

ASK = "import sys, urllib.request; urllib.request.urlopen(sys.argv[1], timeout=2)"


class ScriptLab(Lab):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.address = self.network.address(1)
        self.parts, self.starts = {}, 0
        # The scripts are for the SGLang of their time.
        del self.settings["overrides"]["environment"]["GLM_REHEARSAL_SGLANG"]

    def step_start_agents(self):
        # The published router listens only on 127.0.0.1.
        profile = self.directory / "profile.yaml"
        profile.write_text(json.dumps({"profile": "scripts", "extends": [self.settings["profile"]], "router": {"host": "0.0.0.0"}}))
        render = [self.program, "render", "--profile", str(profile), "--interface", "eth0", "--model", "/nonexistent/weights",
                  "--nodes", ",".join(f"{n}={self.network.address(n)}" for n in self.nodes)]
        run(*render, "--output", str(self.directory / "scripts"))
        self.shards = json.loads(run(*render, "--json"))["shards"]
        for name in self.shards[0]["source"]:
            (self.directory / f"root{name}").parent.mkdir(parents=True, exist_ok=True)
            (self.directory / f"root{name}").touch()
        self._start({f"{s['group']}/{s['node_rank']}": int(s["node"]) for s in self.shards} | {"router/0": 1})

    def _start(self, nodes):
        self.starts += 1
        for part, node in nodes.items():
            group = part.split("/")[0]
            environment = os.environ | {name: str(value) for name, value in self.settings["overrides"]["environment"].items()} | {
                "PATH": f"{self.directory}/bin:{os.environ['PATH']}", "GLM_AGENT_HOST_TUNING": "skip",
                "GLM_AGENT_ROOT": f"{self.directory}/root", "GLM_AGENT_GROUP": group, "GLM_AGENT_GENERATION": str(self.starts)}
            with open(self.directory / f"node-{node}/{group}.log", "ab") as log:
                process = subprocess.Popen(self.network.inside(node, "bash", f"{self.directory}/scripts/{node}.sh", group),
                                           stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment, start_new_session=True)
            self.parts[part], self.agents[process.pid] = (node, process), process

    def _answers(self, url):
        return subprocess.run(self.network.inside("switch", sys.executable, "-c", ASK, url), capture_output=True).returncode == 0

    def ready_groups(self):
        def value(shard, flag):
            return shard["argv"][shard["argv"].index(flag) + 1]
        return sum(self._answers(f"http://{value(s, '--host')}:{value(s, '--port')}/health") for s in self.shards if s["node_rank"] == 0)

    def is_ready(self):
        return self.ready_groups() == len({s["group"] for s in self.shards}) and self._answers(f"http://{self.address}:{PORT}/readiness")

    def finish(self):
        pass

    def find(self, target):
        node, process = self.parts["router/0" if target == "holder" else target]
        return node, process.pid

    def step_lose(self, target):
        node = self.find(target)[0]
        self.network.link(node, "down")
        self.network.kill_all(node)

    def step_change(self, change):
        changed = {part: entry for part, entry in self.parts.items() if change in ("weights", part.split("-")[0])}
        for _, process in changed.values():
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        self._start({part: node for part, (node, _) in changed.items()})
