"""Agents, by default three on loopback addresses, that run profile.yaml. The scripts beside this file use them."""

import contextlib
import json
import pathlib
import re
import secrets
import signal
import subprocess
import sys
import time
import urllib.error
import urllib.request

ADDRESSES = ["127.0.77.1", "127.0.77.2", "127.0.77.3"]
# SGLang takes ranks that share memory for one node, and connects them through 127.0.0.1.
WITH_OWN_SHARED_MEMORY = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs tmpfs /dev/shm && exec "$@"', "-"]
WITHOUT_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def ask(url, body=None):
    """The status and the text of an HTTP answer. The status is None if the connection is refused."""
    request = urllib.request.Request(
        url, body and json.dumps(body).encode(), {"Content-Type": "application/json"})
    try:
        with WITHOUT_PROXY.open(request, timeout=60) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except urllib.error.URLError as error:
        if not isinstance(error.reason, ConnectionRefusedError):
            raise
        return None, ""


def expect(what, found, wanted):
    if found != wanted:
        sys.exit(f"FAILED  {what}: expected {wanted!r}, found {found!r}")
    print(f"    {what}: {found}", flush=True)


def wait_for(what, condition, seconds=120):
    """The first true value of the condition."""
    end = time.monotonic() + seconds
    while not (value := condition()):
        if time.monotonic() > end:
            raise TimeoutError(f"waited {seconds} s for {what}")
        time.sleep(0.2)
    return value


def wait_for_shims(directory):
    """Waits until no shim of the agents in this directory runs. A shim that has just started has no status file yet."""
    search = ["pgrep", "--full", f" shim {re.escape(str(directory.resolve()))}/"]
    wait_for("the end of all shims", lambda: subprocess.run(search, stdout=subprocess.DEVNULL).returncode == 1)


class Agents:
    """Use it in `with`. Agents and engines end with this process, even if it is killed."""

    def __init__(self, program, directory, settings, network=None, addresses=ADDRESSES):
        self.addresses = [network.address(node) for node in network.nodes] if network else addresses
        self.program = program
        self.directory = directory
        secret = directory / "secret"
        secret.touch(mode=0o600)
        secret.write_text(secrets.token_hex(32))
        self.processes = [
            self.start(address, settings, network.inside(node, *WITH_OWN_SHARED_MEMORY) if network else [])
            for node, address in enumerate(self.addresses, 1)]

    def start(self, address, settings, launcher):
        file = self.directory / f"{address}.yaml"
        file.write_text(json.dumps({
            "cluster": "real-engine",
            "nodes": self.addresses,
            "node": address,
            "secret_file": "secret",
            "state_directory": address,
            "control_socket": f"{address}.sock",
            "http_listen": f"{address}:7601",
            "profile_file": str(pathlib.Path(__file__).resolve().with_name("profile.yaml")),
            "ascend_environment": "inherit",
            "host_tuning": "off",
            "launch_gate": "off",
        } | settings))
        with open(self.directory / f"{address}.log", "w") as log:
            return subprocess.Popen(
                [*launcher, self.program, "run", "--with-input", "--config", file],
                stdin=subprocess.PIPE, stderr=log)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.communicate(timeout=60)
        wait_for_shims(self.directory)

    @contextlib.contextmanager
    def frozen(self):
        with contextlib.ExitStack() as afterwards:
            for process in self.processes:
                afterwards.callback(process.send_signal, signal.SIGCONT)
                process.send_signal(signal.SIGSTOP)
            yield

    def status(self):
        code, text = ask(f"http://{self.addresses[-1]}:7601/v1/status")
        return json.loads(text) if code == 200 else {}

    def group(self, name):
        return next(group for group in self.status()["groups"] if group["name"] == name)

    def shard(self, name):
        """The directory of a shard such as decode-0.g1.r0. Protocols/shim.md describes its files."""
        [directory] = self.directory.glob(f"*/shards/{name}")
        return directory

    def log(self, shard):
        return (self.shard(shard) / "log/engine.log").read_text()

    def record(self, shard, name):
        return json.loads((self.shard(shard) / f"{name}.json").read_text())
