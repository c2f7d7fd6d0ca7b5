"""Agents, a receiver of webhooks and Prometheus on loopback addresses. This file starts and asks; it judges nothing."""

import http.server
import json
import os
import pathlib
import re
import select
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import unittest
import urllib.parse

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "Tests/System/RealEngine"))
from agents import ask, wait_for, wait_for_shims

SHIPPED = ROOT / "Deploy/Monitoring"
PROGRAM = os.environ.get("GLM_AGENT", ROOT / ".build/debug/glm-agent")
PROMETHEUS = pathlib.Path(os.environ.get("PROMETHEUS", "prometheus"))
NODES = {f"node-{number}": f"127.0.78.{number}" for number in range(1, 6)}


def isolate():
    """Runs this script again in its own network, with its own list of name servers."""
    if "GLM_TEST_ISOLATED" not in os.environ:
        as_root = ["--map-root-user"] if os.getuid() else []
        os.execvpe("unshare", ["unshare", *as_root, "--net", "--mount", sys.executable, "-B", *sys.argv],
                   os.environ | {"GLM_TEST_ISOLATED": "1"})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.NamedTemporaryFile("w") as file:
        print("nameserver 127.0.0.1\noptions timeout:30 attempts:5", file=file, flush=True)
        subprocess.run(["mount", "--bind", file.name, "/etc/resolv.conf"], check=True)


class Receiver(http.server.BaseHTTPRequestHandler):
    """Records messages by the first part of their path. It is also a proxy that connects to 127.0.0.1."""

    def do_POST(self):
        name = self.path.split("/")[1]
        self.server.messages.append((name, json.loads(self.rfile.read(int(self.headers["Content-Length"])))))
        if name == "silent":
            self.rfile.read()
            return
        body = b'{"errcode": 310000, "errmsg": "wrong signature"}'
        self.send_response(404 if name == "gone" else 200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    def do_CONNECT(self):
        with socket.create_connection(("127.0.0.1", self.path.split(":")[1])) as server:
            self.send_response(200)
            self.end_headers()
            other = {server: self.connection, self.connection: server}
            while data := (source := select.select(other, [], [])[0][0]).recv(65536):
                other[source].sendall(data)

    def log_message(self, *_):
        pass


class Lab(unittest.TestCase):
    nodes = NODES

    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.directory / "secret").touch(mode=0o600)
        (self.directory / "secret").write_text(os.urandom(32).hex())
        self.agents, self.messages, self.settings = {}, [], {}
        self.environment = {"PATH": os.environ["PATH"]}
        self.addCleanup(wait_for_shims, self.directory)

    def spawn(self, name, *command):
        """The engines of an agent end when its input is closed."""
        with open(self.directory / f"{name}.log", "a") as log:
            process = self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stderr=log, env=self.environment))
        self.addCleanup(process.kill)
        return process

    def start(self, node, wrapper=(), **settings):
        file = self.directory / f"{node}.yaml"
        file.write_text(json.dumps({
            "cluster": "lab", "nodes": [{"name": name, "address": address} for name, address in self.nodes.items()],
            "node": node, "secret_file": "secret", "state_directory": node, "control_socket": f"{node}.sock",
            "http_listen": f"{NODES[node]}:7601", "engine": "rehearsal", "model_path": "/model", "host_tuning": "off",
            "profile": "glm-5.1-w4a8-1p1d-32p-in64k-out1k-55.2ms-2026-12",  # It publishes both target times.
            "timing": {"backoff_initial": "500ms", "restart_budget": 2, "stable_view": "10m", "stop_grace": "2s"},
        } | self.settings | settings))
        self.agents[node] = self.spawn(node, *wrapper, PROGRAM, "run", "--with-input", "--config", file)

    def end(self, node, how=signal.SIGKILL):
        self.agents[node].send_signal(how)
        return self.agents.pop(node).wait(60)

    def break_starts(self, name):
        """Lets the ranks of a group fail at each start, until their agents restart. The result is the last node."""
        for rank in next(group for group in self.status()["groups"] if group["name"] == name)["ranks"]:
            self.end(rank["node"])
            self.start(rank["node"], wrapper=("env", "GLM_REHEARSAL_FAULT=crash-at-start/" + name.split("-")[0]))
            self.wait_until_ready()
        return rank["node"]

    def get(self, path, node=None):
        return ask(f"http://{NODES[node or min(self.agents)]}:7601{path}")[1]

    def status(self, node=None):
        return json.loads(self.get("/v1/status", node) or "{}")

    def wait_until_ready(self):
        wait_for("a ready cluster", lambda: all(self.status(node).get("ready") for node in self.agents))

    def glm(self, *arguments, check=True):
        return subprocess.run([PROGRAM, *arguments, "--socket", self.directory / f"{min(self.agents)}.sock"],
                              stdout=subprocess.PIPE, stderr=None if check else subprocess.DEVNULL,
                              text=True, check=check, timeout=120)

    def receive(self, port, names=None):
        """Starts a receiver. With names, it uses TLS, and the result is the file of its certificate."""
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", port), Receiver))
        server.messages = self.messages
        certificate, key = self.directory / f"{port}.pem", self.directory / f"{port}.key"
        if names:
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", f"/CN={port}", "-addext",
                            f"subjectAltName={names}", "-out", certificate, "-keyout", key], check=True, capture_output=True)
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate, key)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        return certificate

    def received(self, receiver, **fields):
        return [event for name, body in self.messages if name == receiver
                for event in body["events"] if fields.items() <= event.items()]

    def start_prometheus(self):
        """Uses the shipped files with other addresses and shorter times."""
        for name in "prometheus.yml", "alerts.yml":
            text = (SHIPPED / name).read_text().replace("10.0.0.", "127.0.78.")
            (self.directory / name).write_text(re.sub(r"(for|_interval): \w+", r"\1: 2s", text))
        return self.spawn("prometheus", PROMETHEUS, f"--config.file={self.directory}/prometheus.yml",
                          f"--storage.tsdb.path={tempfile.mkdtemp(dir=self.directory)}", "--web.listen-address=127.0.0.1:9090")

    def prometheus(self, path, **query):
        code, text = ask(f"http://127.0.0.1:9090/api/v1/{path}?{urllib.parse.urlencode(query)}")
        self.assertIn(code, (200, 503, None), text)
        return json.loads(text)["data"] if code == 200 else {}

    def query(self, expression):
        return self.prometheus("query", query=expression).get("result", [])
