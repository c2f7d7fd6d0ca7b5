"""A real cluster of `glm-agent rehearse`: a prefill group, a decode group, the router and a spare."""

import contextlib
import http.client
import json
import os
import pathlib
import signal
import socket
import struct
import subprocess
import tempfile
import time
import urllib.parse

ROOT = pathlib.Path(__file__).resolve().parents[3]
PROGRAM = os.environ.get("GLM_AGENT", ROOT / ".build/debug/glm-agent")
PROFILE = ROOT / "Tests/System/Page/profile.yaml"
NODES = [f"node-{number}" for number in range(1, 6)]


def wait_for(what, condition, seconds=120):
    """The first true value of the condition."""
    end = time.monotonic() + seconds
    while not (value := condition()):
        if time.monotonic() > end:
            raise TimeoutError(f"waited {seconds} s for {what}")
        time.sleep(0.3)
    return value


def ask(url, body=None, over=None):
    """The status, the media type and the text of an answer. `over` is a connected socket."""
    parts = urllib.parse.urlsplit(url)
    with contextlib.closing(http.client.HTTPConnection(parts.netloc, timeout=120)) as connection:
        connection.sock = over
        path = parts._replace(scheme="", netloc="").geturl()
        if body is None:
            connection.request("GET", path)
        else:
            connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, response.headers.get_content_type(), response.read().decode()


@contextlib.contextmanager
def rehearsal():
    with tempfile.TemporaryDirectory() as directory:
        command = [PROGRAM, "rehearse", "--spares", "1", "--dir", directory, "--profile", PROFILE]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            try:
                output = ""
                while "Ctrl-C" not in output:
                    line = process.stdout.readline()
                    assert line, f"the rehearsal ended:\n{output}"
                    output += line
                yield Cluster(directory, output)
            finally:
                process.send_signal(signal.SIGINT)
                process.communicate()


class Cluster:
    def __init__(self, directory, output):
        self.directory = directory
        self.output = output

    def connect(self, node="node-1"):
        connection = socket.socket(socket.AF_UNIX)
        connection.settimeout(120)
        connection.connect(f"{self.directory}/{node}/agent.sock")
        return connection

    def run(self, *arguments):
        command = [PROGRAM, *arguments, "--socket", f"{self.directory}/node-1/agent.sock"]
        done = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=180)
        if (arguments[0], done.returncode) != ("why", 3):
            done.check_returncode()
        return done.stdout

    def status(self, node="node-1"):
        return json.loads(ask("http://agent/v1/status", over=self.connect(node))[2])

    def wait_until_ready(self):
        wait_for("a ready cluster", lambda: all(self.status(node)["ready"] for node in NODES))

    @contextlib.contextmanager
    def frozen(self, nodes):
        """Stops the agents of these nodes. Their engines continue."""
        with contextlib.ExitStack() as afterwards:
            for node in nodes:
                with self.connect(node) as connection:
                    pid, _, _ = struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
                afterwards.callback(os.kill, pid, signal.SIGCONT)
                os.kill(pid, signal.SIGSTOP)
            yield
