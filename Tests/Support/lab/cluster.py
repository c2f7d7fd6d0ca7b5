"""Agents on the nodes of a network. This file starts, ends and asks them. It judges nothing."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile

from .client import ask
from .commands import PROGRAM, run, wait_for, write
from .network import Network


class Node:
    """One node. `agent` is the process of its latest agent, and `home` has its files."""

    def __init__(self, cluster, number):
        self.cluster, self.number, self.agent = cluster, number, None
        self.name, self.address = f"node-{number}", cluster.network.address(number)
        self.home = cluster.directory / self.name
        self.file, self.socket, self.log = (self.home / name for name in ("agent.yaml", "agent.sock", "agent.log"))
        self.home.mkdir(parents=True)

    def __str__(self):
        return self.name

    def inside(self, *command):
        return self.cluster.network.inside(self.number, *command)

    def configure(self, file=None, **settings):
        """Writes the settings of the cluster with these changes, and returns the file. None removes a setting."""
        settings = {"node": self.name, "http_listen": f"{self.address}:7601"} | self.cluster.settings | settings
        return write(
            file or self.file, json.dumps({key: value for key, value in settings.items() if value is not None}), 0o600)

    def start(self, *wrapper, **settings):
        """Starts an agent. `wrapper` is a command that runs it, such as `env A=b`."""
        # A namespace ends with all its processes. On loopback, the engines end with the input of their agent.
        options = [] if isinstance(self.cluster.network, Network) else ["--with-input"]
        command = [*self.cluster.wrapper, *wrapper, PROGRAM, "run", *options, "--config", self.configure(**settings)]
        self.agent = self.cluster.spawn(self.log, *self.inside(*command), stdin=subprocess.PIPE
                                        if options else subprocess.DEVNULL)

    def end(self, how=signal.SIGKILL):
        """Ends only the agent, and returns its exit code. Its shims and engines go on."""
        self.agent.send_signal(how)
        return self.agent.wait(60)

    def power_off(self):
        self.cluster.network.kill_all(self.number)
        self.agent.wait()

    def is_running(self):
        return self.agent is not None and self.agent.poll() is None

    def command(self, *words):
        """The command line that gives these words to the agent."""
        return self.inside(PROGRAM, *words, "--socket", self.socket)

    def glm(self, *words, **options):
        return run(*self.command(*words), **options)

    def get(self, path, timeout=10):
        """The text of an answer on the control socket. None if the agent gives none."""
        status, text = ask(f"http://agent{path}", unix_socket=self.socket, timeout=timeout)
        return text if status == 200 else None

    def order_member(self, order, node, address=None):
        """Gives an order about a member, as `apply` and `maintain` do. Returns the status and the text of the
        answer."""
        return ask("http://agent/v1/members", {"order": order, "node": node, "address": address},
                   unix_socket=self.socket, timeout=20)

    def status(self, timeout=10):
        """Empty if the agent does not answer."""
        return json.loads(self.get("/v1/status", timeout) or "{}")


class Cluster(contextlib.ExitStack):
    """Use it in `with`: no process is left afterwards. The directory remains if the block raises an error.

    `settings` are those of agent.yaml. They, `environment` and `wrapper` apply to all agents that start later.
    The first `count` nodes of the network belong to the cluster; the default is all.
    """

    node_class = Node
    keeps_logs = False

    def __init__(self, network, count=None, directory=None, **settings):
        super().__init__()
        self.directory = directory or pathlib.Path(tempfile.mkdtemp(prefix="glm-lab-"))
        self.push(self._remove_directory)
        self.callback(self._wait_for_shims)
        self.network = self.enter_context(network)
        self.nodes = [self.node_class(self, number) for number in network.nodes[:count]]
        self.environment, self.wrapper = {"PATH": os.environ["PATH"]}, []
        self.settings = {
            "cluster": "lab", "nodes": [{"name": node.name, "address": node.address} for node in self.nodes],
            "secret_file": str(write(self.directory / "secret", os.urandom(32).hex(), 0o600)),
            "state_directory": "state", "control_socket": "agent.sock", "engine": "rehearsal",
            "model_path": "/nonexistent/weights", "host_tuning": "off", "api_key_file": "none"}
        if isinstance(network, Network):
            # The firewall is on, and the tests ask the engines too.
            self.settings["firewall_trusted"] = [network.switch_address]
        self.settings |= settings

    def _wait_for_shims(self):
        pattern = f" shim {re.escape(str(self.directory))}/"
        wait_for("the end of all shims", lambda: not run("pgrep", "--full", pattern, check=False).stdout)

    def _remove_directory(self, error, *_):
        if error or self.keeps_logs:
            print(f"    the logs are in {self.directory}", flush=True)
        else:
            shutil.rmtree(self.directory)

    def __getitem__(self, key):
        """The node with this number or name."""
        return next(node for node in self.nodes if key in (node.number, node.name))

    def spawn(self, log, *command, **options):
        """Starts a process that ends with the cluster. `log` is the file for its output, relative to the directory."""
        with open(self.directory / log, "ab") as file:
            options = {"stdin": subprocess.PIPE, "stdout": file, "stderr": file, "env": self.environment} | options
            process = self.enter_context(subprocess.Popen(list(map(str, command)), **options))
        self.callback(process.kill)
        return process

    def start(self):
        """Starts the agents that do not run."""
        for node in self.nodes:
            if not node.is_running():
                node.start()

    def running(self):
        return [node for node in self.nodes if node.is_running()]

    @contextlib.contextmanager
    def frozen(self, nodes=None):
        """Stops the agents of these nodes, or of all. Their engines go on."""
        with contextlib.ExitStack() as afterwards:
            for node in nodes or self.nodes:
                afterwards.callback(node.agent.send_signal, signal.SIGCONT)
                node.agent.send_signal(signal.SIGSTOP)
            yield

    # The first agent that runs gets these questions.

    def glm(self, *words, **options):
        return (self.running() or self.nodes)[0].glm(*words, **options)

    def status(self):
        return (self.running() or self.nodes)[0].status()

    def group(self, name):
        return next(group for group in self.status()["groups"] if group["name"] == name)

    def wait_until_ready(self, seconds=120):
        """Waits until every agent that runs says so."""
        wait_for("a ready cluster", lambda: all(node.status().get("ready") for node in self.running() or self.nodes),
                 seconds, pause=0.5, details=lambda: self.glm("status", check=False).stdout
                 or self.nodes[0].log.read_text()[-2000:])

    def shard(self, name):
        """The directory of a shard such as decode-0.g1.r0. Protocols/shim.md describes its files."""
        [directory] = self.directory.glob(f"node-*/state/shards/{name}")
        return directory
