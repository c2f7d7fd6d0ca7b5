"""A cluster with a floating address, each node in a network namespace, and the steps of the scenarios.

The agents have their default timings. They find a `python3` that runs rehearsal engines, and the real router or
the stand-in for sgl-router.
"""

import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import time

REPOSITORY = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(REPOSITORY / "Tests/Support/Namespaces"))
from network import LabError, Network, run  # noqa: E402

LOAD_SECONDS = 12
SUBNET = "10.213.79"
ADDRESS, PORT = f"{SUBNET}.100", 6688
SGLANG = re.findall(r"^# (.*)", (REPOSITORY / "Sources/Deployment/Profiles/Parsers/sglang.txt").read_text(), re.M)[-1]
MEMFABRIC = "1.3.0"
MIXED = "glm-5.1-w4a8-16p-in3k5-out1k5-50ms"
# The number of nodes, and the settings.
LAYOUTS = {
    "mixed": (2, {"profile": MIXED}),
    "1P1D": (4, {"profile": "glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms", "fallback": [MIXED]}),
    "2P1D": (6, {"profile": "glm-5.1-w4a8-2p1d-48p-in128k-out1k-prefix90-50ms"}),
    "4P1D": (6, {"profile": "glm-5.1-w4a8-4p1d-48p-in64k-out1k-prefix90-50ms"}),
}
PYTHON = """\
#!/bin/sh
case "$1 $2" in
"-m sglang.launch_server")
    echo "$GLM_AGENT_GROUP $GLM_AGENT_GENERATION" >>"{directory}/loads"
    exec "{program}" rehearsal-engine python3 "$@" ;;
esac
unset PYTHONDONTWRITEBYTECODE
PYTHONPATH="{directory}/wheels" exec "{python}" "$@"
"""


def wait_for(what, condition, seconds):
    """The first true value of the condition."""
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise LabError(f"waited {seconds} s for {what}")
        time.sleep(min(1, seconds / 20))
    return value


class Lab:
    """Use it in `with`: no process and no namespace is left afterwards."""

    def __init__(self, program, layout, spares, router, directory):
        count, settings = LAYOUTS[layout]
        self.program, self.router, self.directory = program, router, directory
        self.nodes = range(1, count + spares + 1)
        # One more host is on the switch. It runs no agent.
        self.stranger = count + spares + 1
        self.network = Network(f"glm-{directory.name}", SUBNET, self.stranger)
        self.agents, self.lost, self.apart = {}, [], []
        self.address, self.last_status = ADDRESS, {}
        self.settings = settings | {
            "cluster": "outage", "endpoint": f"{ADDRESS}:{PORT}", "model_path": "/nonexistent/weights",
            "nodes": [{"name": f"node-{n}", "address": self.network.address(n)} for n in self.nodes],
            "secret_file": str(directory / "secret"), "state_directory": "state", "control_socket": "agent.sock",
            "http_listen": "off", "host_tuning": "off", "launch_gate": "off",
            "overrides": {"environment": {
                "GLM_REHEARSAL_LOAD_SECONDS": LOAD_SECONDS, "GLM_REHEARSAL_TOKEN_SECONDS": 0.05,
                "GLM_REHEARSAL_SGLANG": SGLANG, "GLM_REHEARSAL_MEMFABRIC": MEMFABRIC}}}

    def __enter__(self):
        self._write_files()
        self.network.__enter__()
        try:
            # Otherwise the bridge, and so the client, changes its hardware address when a port leaves.
            self._ip("switch", "link", "set", "bridge", "address", "02:00:00:00:00:fe")
            self.step_start_agents()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.network.__exit__()
        for agent in self.agents.values():
            agent.wait()

    def _write_files(self):
        def write(name, text, mode=0o600):
            path = self.directory / name
            path.parent.mkdir(0o700, parents=True, exist_ok=True)
            path.write_text(text)
            path.chmod(mode)
            return path

        write("secret", os.urandom(32).hex())
        write("loads", "")
        python = REPOSITORY / ".build/venv/bin/python"
        if self.router == "sgl-router":
            # Without the packages of its site, this Python has no sglang_router.
            python = write("bin/bare-python", f'#!/bin/sh\nexec "{sys.executable}" -S "$@"\n', 0o700)
            shutil.copy(REPOSITORY / "Tests/Support/StandInRouter/sgl-router", self.directory / "bin")
        for name in ("python", "python3"):
            write(f"bin/{name}", PYTHON.format(directory=self.directory, program=self.program, python=python), 0o700)
        for name, version in (("sglang", SGLANG), ("memfabric_hybrid", MEMFABRIC)):
            write(f"wheels/{name}-{version}.dist-info/METADATA", f"Name: {name}\nVersion: {version}\n")
        for node in self.nodes:
            write(f"node-{node}/agent.yaml", json.dumps(self.settings | {"node": f"node-{node}"}))

    def _ip(self, where, *words):
        return run("ip", "-n", f"{self.network.prefix}-{where}", *words)

    def _start_agent(self, node):
        home = self.directory / f"node-{node}"
        environment = os.environ | {"PATH": f"{self.directory}/bin:{os.environ['PATH']}"}
        with open(home / "agent.log", "ab") as log:
            self.agents[node] = subprocess.Popen(
                self.network.inside(node, self.program, "run", "--config", str(home / "agent.yaml")),
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment, start_new_session=True)

    # Observations

    def command(self, *words):
        """Runs the command line on the last node that works."""
        node = max(set(self.nodes) - set(self.apart), key=lambda n: (self.agents[n].poll() is None, n))
        return subprocess.run(self.network.inside(node, self.program, *words, "--socket", str(self.directory / f"node-{node}/agent.sock")),
                              stdin=subprocess.DEVNULL, capture_output=True, text=True)

    def status(self):
        """Empty if no agent answers."""
        status = json.loads(self.command("status", "--json").stdout or "{}")
        if "groups" not in status:
            return {}
        self.last_status = status
        return status

    def is_ready(self):
        return self.status().get("ready")

    def finish(self):
        """Checks what must hold at the end of every scenario."""
        self.step_await_holders(1, 2)
        if self.has_mixed():
            raise LabError("a request passed between engines with different weights")

    def ready_groups(self):
        return sum(group["state"] == "ready" and group["role"] != "store" for group in self.status().get("groups", []))

    def loads(self):
        """The generations of engine groups that were started."""
        return set((self.directory / "loads").read_text().splitlines())

    def has_mixed(self):
        """Whether an engine has refused a partner with other weights. The router may have hidden that by a retry."""
        return any("has other weights" in log.read_text() for log in self.directory.glob("node-*/state/**/*.log"))

    def holders(self):
        """The nodes with power whose kernel has the address."""
        return [n for n in self.nodes if n not in self.lost and self._ip(n, "address", "show", "to", ADDRESS)]

    def find(self, target):
        """The node and the process of `holder`, `standby`, or a rank such as `decode-0/1`."""
        status = self.status() or self.last_status
        if target in ("holder", "standby"):
            holders = [f"node-{node}" for node in self.holders()]
            found = [r for r in status["routers"] if (r["node"] in holders) == (target == "holder")]
        else:
            name, rank = target.split("/")
            found = [group["ranks"][int(rank)] for group in status["groups"] if group["name"] == name]
        if not found or not found[0]["pid"]:
            raise LabError(f"{target} does not run")
        return int(found[0]["node"].removeprefix("node-")), found[0]["pid"]

    # Steps. The line `kill-shim holder` of a scenario calls `step_kill_shim("holder")`.

    def perform(self, line):
        verb, *words = line.split()
        getattr(self, "step_" + verb.replace("-", "_"))(*words)

    def step_wait(self, seconds):
        time.sleep(float(seconds))

    def step_await_groups(self, count):
        wait_for(f"{count} ready groups", lambda: self.ready_groups() == int(count), 150)

    def step_expect(self, command, *words):
        """Waits until the output of a command has these words."""
        text = " ".join(words)
        wait_for(f"`{command}` to say: {text}", lambda: text in " ".join(self.command(command).stdout.split()), 30)

    def step_order(self, *words):
        result = self.command(*words, "--timeout", "6m")
        if result.returncode != 0:
            raise LabError(f"{' '.join(words)}: {result.stderr or result.stdout}")

    def step_drain(self, target):
        self.step_order("drain", f"node-{self.find(target)[0]}")

    def _changed_file(self, change):
        overrides = self.settings["overrides"]
        if change == "weights":
            self.settings["model_path"] += "-new"
        elif change == "used-endpoint":
            self.settings["endpoint"] = f"{SUBNET}.101:{PORT}"
            self._ip(self.stranger, "address", "add", f"{SUBNET}.101/24", "dev", "eth0")
        elif change == "router":
            overrides["router"] = {"arguments": {"--policy": "random"}}
        elif change == "crashing-decode":
            overrides["roles"] = {"decode": {"environment": {"GLM_REHEARSAL_FAULT": "crash-after:5"}}}
        else:
            overrides["roles"] = {change: {"arguments": {"--mem-fraction-static": 0.71}}}
        file = self.directory / "node-1/new.yaml"
        file.write_text(json.dumps(self.settings | {"node": "node-1"}))
        return str(file)

    def step_change(self, change):
        """`weights`, `router`, or a role. No order has --yes, so one that would interrupt the service is refused."""
        self.step_order("apply", self._changed_file(change))

    def step_begin_change(self, change):
        self.step_order("apply", self._changed_file(change), "--no-wait")

    def step_change_in_vain(self, change, *words):
        """The order must fail with these words."""
        result = self.command("apply", self._changed_file(change), "--timeout", "6m")
        said = " ".join((result.stdout + result.stderr).split())
        if result.returncode == 0 or " ".join(words) not in said:
            raise LabError(f"apply ended with {result.returncode}: {said}")

    def step_await_loads(self, count):
        """The loads at the start count too."""
        wait_for(f"{count} loads", lambda: len(self.loads()) >= int(count), 150)

    def step_kill_leader(self):
        """Only its agent ends, because the loss of a whole node would fail the requests on it."""
        agent = self.agents[int(wait_for("a leader", lambda: self.status().get("leader"), 30).removeprefix("node-"))]
        agent.kill()
        agent.wait()

    def step_kill(self, *targets):
        for _, pid in [self.find(target) for target in targets]:
            os.kill(pid, signal.SIGKILL)

    def step_freeze(self, target):
        os.kill(self.find(target)[1], signal.SIGSTOP)

    def step_kill_shim(self, target):
        status = pathlib.Path(f"/proc/{self.find(target)[1]}/status").read_text()
        os.kill(int(re.search(r"PPid:\s*(\d+)", status)[1]), signal.SIGKILL)

    def step_kill_agents(self, count=None):
        """The first agents, or all. Their shims go on."""
        self.status()
        for node in self.nodes[:count and int(count)]:
            self.agents[node].kill()
            self.agents[node].wait()

    def step_start_agents(self):
        for node in self.nodes:
            if node not in self.lost and (node not in self.agents or self.agents[node].poll() is not None):
                self._start_agent(node)

    def step_lose(self, target):
        """A node loses its power. `again` is the node that returned last."""
        node = self.returned if target == "again" else self.find(target)[0]
        # The link goes first, so that no peer sees a connection end.
        self.network.link(node, "down")
        self.network.kill_all(node)
        self.agents[node].wait()
        self.lost.append(node)

    def step_return(self):
        self.returned = self.lost.pop()
        self.network.link(self.returned, "up")
        self._start_agent(self.returned)

    def step_isolate(self, target):
        """The node keeps its carrier, and hears nobody."""
        self.apart.append(self.find(target)[0])
        self.network.part(self.apart)

    def step_heal(self):
        self.network.part(self.apart, "bridge")
        self.apart = []

    def step_await_holders(self, count, seconds):
        wait_for(f"{count} holders of the address", lambda: len(self.holders()) == int(count), float(seconds))

    def step_stranger(self, verb):
        """`add` gives the address to a host outside of the cluster, and `delete` takes it away."""
        self._ip(self.stranger, "address", verb, f"{ADDRESS}/24", "dev", "eth0")
