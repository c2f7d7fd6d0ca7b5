"""Nodes with a real systemd, sshd and sudo, and the machine of an operator. Needs root."""

import atexit
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "Support/Namespaces"))
from network import LabError, Network, run  # noqa: E402, F401

PROGRAM = pathlib.Path(os.environ["GLM_AGENT"])


def wait_until(what, condition, seconds=120):
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            raise AssertionError(f"not within {seconds} s: {what}")
        time.sleep(0.2)


class Node:
    def __init__(self, name, address, directory, enter_network):
        self.name, self.address = name, address
        own = pathlib.Path("/proc/self/cgroup").read_text().split("0::")[1].strip()
        hierarchy = run("findmnt", "-nft", "cgroup2", "-o", "TARGET").strip()
        self.cgroup = tempfile.mkdtemp(prefix="glm-install-", dir=hierarchy + own)
        self.process = subprocess.Popen(
            [*enter_network, "unshare", "--mount", "--pid", "--cgroup", "--uts", "--ipc", "--kill-child",
             HERE / "boot", directory, address, os.environ["SSHD"]],
            preexec_fn=lambda: pathlib.Path(self.cgroup, "cgroup.procs").write_text("0"))

    @property
    def pid(self):
        return run("pgrep", "--parent", str(self.process.pid)).strip()

    def close(self):
        self.process.kill()
        self.process.wait()
        wait_until("the node has ended", lambda: "populated 0" in pathlib.Path(self.cgroup, "cgroup.events").read_text())
        run("find", self.cgroup, "-type", "d", "-delete")

    def path(self, path):
        return pathlib.Path(f"/proc/{self.pid}/root{path}")

    def sh(self, command, check=True):
        return run("nsenter", "--all", "--target", self.pid, "env", "-i", "bash", "-ec", command, check=check).strip()

    def agent(self):
        return self.sh("systemctl show --value -p MainPID glm-agent")

    def status(self):
        return json.loads(self.sh("glm-agent status --json", check=False))


class NodesTest(unittest.TestCase):
    """The tests of a class share their nodes. The user on node-2 needs sudo."""

    count = 4
    on_loopback = True  # Otherwise each node has its own network namespace.

    @classmethod
    def setUpClass(cls):
        # The nodes must also end if the run is interrupted.
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        atexit.register(cls.doClassCleanups)
        cls.directory = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.network = cls.enterClassContext(Network("glm-install", "198.18.0", cls.count))
        (cls.directory / "mount").mkdir()
        for key in ("key", "ssh_host_ed25519_key"):
            run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(cls.directory / key))
        cls.write("known", "* " + (cls.directory / "ssh_host_ed25519_key.pub").read_text())
        cls.nodes = []
        for n in cls.network.nodes:
            address, space = (f"127.0.17.{n}", "switch") if cls.on_loopback else (cls.network.address(n), n)
            cls.nodes.append(Node(f"node-{n}", address, cls.directory, cls.network.inside(space)))
            cls.addClassCleanup(cls.nodes[-1].close)
        cls.write("ssh", "IdentityFile key\nUserKnownHostsFile known\nHost node-2\nUser deployer\n"
                  + "".join(f"Host {node.name}\nHostName {node.address}\n" for node in cls.nodes))
        for node in cls.nodes:
            login = cls.network.inside("switch", "ssh", "-qnF", "ssh", "-oBatchMode=yes", node.name, "true")
            wait_until(f"{node.name} accepts a login", lambda: subprocess.call(login, cwd=cls.directory) == 0, 30)

    @classmethod
    def write(cls, name, text):
        (cls.directory / name).write_text(text)
        return name

    @classmethod
    def start(cls, *words, nodes=None, under=()):
        """Starts a command on the operator's machine."""
        names = nodes or ",".join(node.name for node in cls.nodes)
        return subprocess.Popen(
            cls.network.inside("switch", *under, PROGRAM, *words, "--ssh", "ssh -F ssh", "--nodes", names),
            cwd=cls.directory, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True, start_new_session=True)

    @classmethod
    def glm(cls, *words, code=0, says=(), **options):
        """Runs a command, and checks its exit code and its output."""
        process = cls.start(*words, **options)
        output = process.communicate(timeout=400)[0]
        print("$ glm-agent", *words, "\n" + output, flush=True)
        assert process.returncode == code, f"exit code {process.returncode}"
        for text in says:
            assert text in output, f"the output lacks: {text}"
        return output

    def everywhere(self, command):
        return [node.sh(command) for node in self.nodes]

    def agents(self):
        return [node.agent() for node in self.nodes]
