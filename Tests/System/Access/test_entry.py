#!/usr/bin/env python3
"""The entry of the service, with real agents in a network of their own: Debian's HAProxy, the key of api_key_file, and
routers during a change."""

import concurrent.futures
import contextlib
import csv
import http.client
import json
import os
import pathlib
import signal
import socket
import time
import unittest

from lab import PROGRAM, ROOT, Question, ask, chat, isolate, request, run, wait_for, write
from lab.testcase import ClusterTest

HAPROXY = os.environ.get("HAPROXY", "haproxy")
MIXED = "glm-5.1-w4a8-16p-in3k5-out1k5-50ms"
BALANCER = "http://127.0.0.1:8080"
KEY, NEW_KEY = "PLANTED-first-key", "PLANTED-second-key"


def bearer(key):
    return {"Authorization": f"Bearer {key}"} if key else {}


def is_refused(url, line, key):
    method, path = line.split()
    with request(url + path, method=method, headers={"Content-Type": "application/json"} | bearer(key)) as response:
        return response.status == 401


def stream(url, tokens=2):
    return request(f"{url}/v1/chat/completions", Question(tokens=tokens).body())


def failure(url, key=None, tokens=2):
    """The kind of the error of a chat. None for a whole answer."""
    error = chat(url, Question(tokens=tokens), headers=bearer(key)).error
    return error and error.partition(":")[0]


def accepts(port):
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


class EntryTest(ClusterTest):
    count, profile = 3, MIXED

    def routers(self):
        return [router["url"] for router in self.status()["routers"]]

    def launches(self):
        return [(group["name"], group["generation"]) for group in self.status()["groups"]]


class Balancer(EntryTest):
    def balance(self, policy):
        self.form(endpoint="balancer", overrides={
            "environment": {"GLM_REHEARSAL_LOAD_SECONDS": 0.5, "GLM_REHEARSAL_TOKEN_SECONDS": 0.05},
            "router": {"arguments": {"--policy": policy}}})
        printed = self.glm("haproxy", "--bind", BALANCER.removeprefix("http://")).stdout
        file = write(self.directory / "haproxy.cfg", f"global\n    stats socket {self.directory}/stats\n{printed}")
        checked = run(HAPROXY, "-c", "-f", file, check=False)
        self.assertEqual((checked.returncode, checked.stderr), (0, ""))
        self.cluster.spawn("haproxy.log", HAPROXY, "-db", "-f", file)
        wait_for("HAProxy to find the routers",
                 lambda: set(self.servers()) == {r["node"] for r in self.status()["routers"]})

    def servers(self):
        """The servers that HAProxy takes for ready, with the number of their requests."""
        with socket.socket(socket.AF_UNIX) as stats, contextlib.suppress(FileNotFoundError, ConnectionRefusedError):
            stats.connect(str(self.directory / "stats"))
            stats.sendall(b"show stat -1 4 -1\n")
            return {row["svname"]: int(row["stot"]) for row in csv.DictReader(stats.makefile())
                    if row["status"] == "UP"}
        return {}

    def test_streams_go_on_while_all_agents_restart(self):
        self.balance("round_robin")
        launches, ready = self.launches(), set(self.servers())
        with stream(BALANCER, tokens=300) as long:
            long.readline()
            for node in self.nodes:
                node.end()
            # This takes longer than HAProxy needs to drop a server.
            for _ in range(8):
                self.assertIsNone(failure(BALANCER, tokens=20))
            self.assertEqual({node for node, requests in self.servers().items() if requests}, ready)
            self.cluster.start()
            self.assertIn(b"[DONE]", long.read())
        self.wait_until_ready()
        self.assertEqual(self.launches(), launches)
        log = (self.directory / "haproxy.log").read_text()
        for node in self.nodes:
            self.assertEqual(f"/{node} is DOWN" in log, node.name not in ready, log)

    def test_one_router_gets_all_requests_of_a_cache_aware_policy_and_no_request_fails_when_it_dies(self):
        self.balance("cache_aware")
        self.assertEqual([failure(BALANCER) for _ in range(4)], [None] * 4)
        (active,) = [router for router in self.status()["routers"] if self.servers()[router["node"]]]
        os.kill(active["pid"], signal.SIGKILL)
        wait_for("the end of the router", lambda: not os.path.exists(f"/proc/{active['pid']}"))
        self.assertEqual([failure(BALANCER) for _ in range(4)], [None] * 4)
        self.wait_until_ready()
        wait_for("HAProxy to find the router again", lambda: len(self.servers()) == 2)

    def test_no_request_fails_while_both_routers_are_replaced(self):
        self.balance("round_robin")
        self.cluster.settings["overrides"]["router"]["arguments"]["--policy"] = "random"
        file = self.cluster[1].configure(self.directory / "new.yaml")
        with concurrent.futures.ThreadPoolExecutor() as pool, stream(BALANCER, tokens=600) as long:
            order = pool.submit(self.glm, "apply", file)
            while not order.done() or len(self.servers()) < 2:
                self.assertIsNone(failure(BALANCER))
            order.result()
            self.assertEqual([router["generation"] for router in self.status()["routers"]], [2, 2])
            self.assertIn(b"[DONE]", long.read())

    def test_a_router_without_workers_gets_no_requests(self):
        self.balance("round_robin")
        self.glm("stop", "mixed-0", "--yes")
        wait_for("HAProxy to drop the routers", lambda: not self.servers(), 30)
        for router in self.routers():
            self.assertEqual(ask(f"{router}/liveness")[0], 200)

    def test_without_reachable_routers_the_command_says_what_to_set(self):
        self.cluster.settings |= {"groups": {"router": 1}, "overrides": {"router": {"host": "127.0.0.1"}}}
        self.cluster.start()
        wait_for("a deployment", lambda: self.status().get("profile"))
        said = self.glm("haproxy", check=False)
        self.assertEqual((said.returncode, said.stdout), (1, ""))
        self.assertIn("endpoint: balancer", said.stderr)


class Change(ClusterTest):
    """What the changes rely on. The real router and the rehearsal router must meet the same expectations."""

    def check(self, *python):
        engine, router = "http://127.0.0.1:8000", BALANCER
        self.cluster.environment["GLM_REHEARSAL_TOKEN_SECONDS"] = "0.05"
        self.cluster.spawn("engine.log", PROGRAM, "rehearsal-engine", "python3", "-m", "sglang.launch_server",
                           "--model-path", "/model",
                           "--served-model-name", "glm-5", "--host", "127.0.0.1", "--port", "8000")
        wait_for("the engine", lambda: ask(f"{engine}/health")[0] == 200)
        process = self.cluster.spawn("router.log", *python, "-m", "sglang_router.launch_router", "--worker-urls",
                                     engine, "--host", "127.0.0.1",
                                     "--port", "8080", "--retry-max-retries", "6", "--retry-initial-backoff-ms", "200",
                                     "--shutdown-grace-period-secs", "6", "--log-level", "error")
        wait_for("the router", lambda: ask(f"{router}/readiness")[0] == 200)
        with stream(BALANCER, tokens=60) as running:
            [worker] = json.loads(ask(f"{router}/workers")[1])["workers"]
            with request(f"{router}/workers/{worker['id']}", method="DELETE"):
                wait_for("the removal", lambda: ask(f"{router}/readiness")[0] == 503)
            self.assertIn(b"[DONE]", running.read(), "a removal cuts no stream")
        began = time.monotonic()
        with stream(BALANCER) as response:
            self.assertEqual(response.status, 503)
        self.assertAlmostEqual(time.monotonic() - began, 2.64, delta=0.8, msg="five growing backoffs")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = pool.submit(failure, BALANCER)
            time.sleep(0.5)
            ask(f"{router}/workers", {"url": engine})
            self.assertIsNone(waiting.result(), "a request waits for a worker")
        with stream(BALANCER, tokens=40) as short, stream(BALANCER, tokens=1000) as long:
            process.terminate()
            wait_for("the listener to close", lambda: not accepts(8080), 1)
            self.assertIn(b"[DONE]", short.read(), "SIGTERM cuts no stream")
            self.assertRaises((http.client.IncompleteRead, ConnectionError), long.read)
        self.assertEqual(process.wait(10), 0)

    def test_the_real_router(self):
        self.check(ROOT / ".build/venv/bin/python")

    def test_the_rehearsal_router(self):
        self.check(PROGRAM, "rehearsal-engine", "python3")


class Key(EntryTest):
    def write_key(self, key, mode=0o600):
        return str(write(self.directory / "api-key", key + "\n", mode))

    def answers(self, router):
        """The requests that need the key, and those that need none."""
        paths = ["GET /health", "GET /liveness", "GET /readiness", "GET /v1/models", "GET /get_model_info",
                 "GET /get_server_info",
                 "GET /workers", "POST /workers", "DELETE /workers/x", "POST /generate", "POST /v1/completions",
                 "POST /v1/chat/completions"]
        return {(path, key): is_refused(router, path, key) for path in paths for key in (None, "wrong", KEY)}

    def test_a_router_waits_for_its_key_demands_it_and_takes_a_new_one_when_it_restarts(self):
        self.cluster.settings["api_key_file"] = str(self.directory / "api-key")
        self.cluster.start()
        says = lambda text: wait_for(text, lambda: text in self.glm("status", check=False).stdout.replace("\n", " "))
        says("api_key_file: cannot read")
        self.write_key(KEY, 0o644)
        says("chmod 600")
        self.write_key(KEY)
        self.wait_until_ready()
        (router,) = self.routers()
        self.assertTrue(router.endswith(":6688"))
        self.assertEqual([failure(router, key) for key in (None, NEW_KEY, KEY)], ["status 401", "status 401", None])
        self.write_key(NEW_KEY)
        # The agent must tell the router about the new generation, with the key that the router still has.
        node = self.cluster[self.status()["routers"][0]["node"]]
        node.end()
        self.form()
        self.glm("restart", "mixed-0", "--yes")
        wait_for("an answer", lambda: not failure(router, KEY))
        self.assertNotIn("HTTP 401", node.log.read_text())
        launches = self.launches()
        self.glm("restart", "router", "--yes")
        self.wait_until_ready()
        self.assertEqual([failure(router, key) for key in (KEY, NEW_KEY)], ["status 401", None])
        self.assertEqual(self.launches(), launches)
        self.assert_hidden()

    def assert_hidden(self):
        texts = {line: self.glm(*line.split()).stdout
                 for line in ["status --json", "deployment --with-secrets", "events", "logs router"]}
        for file in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
            with contextlib.suppress(OSError):
                texts[file] = file.read_text()
        self.assertEqual([place for place, text in texts.items() if "PLANTED" in text], [])
        holders = {file.name for file in self.directory.rglob("*")
                   if file.is_file() and b"PLANTED" in file.read_bytes()}
        self.assertEqual(holders, {"api-key", "launch.json"})

    def test_the_real_router_gets_the_key_and_demands_it_like_the_rehearsal_router(self):
        write(self.directory / "python/sglang/launch_server.py",
              f"import os, sys\nos.execv('{PROGRAM}', ['{PROGRAM}', 'rehearsal-engine', 'python3', '-m', "
              "__spec__.name, *sys.argv[1:]])\n")
        write(self.directory / "python/sglang-0.5.12.dist-info/METADATA", "Name: sglang\nVersion: 0.5.12\n")
        self.cluster.environment |= {"PYTHONPATH": str(self.directory / "python"),
                                     "PATH": f"{ROOT}/.build/venv/bin:{os.environ['PATH']}"}
        self.form(api_key_file=self.write_key(KEY), engine="sglang", ascend_environment="inherit", launch_gate="off",
                  model_path=str(self.directory), overrides={"source": []})
        (router,) = self.routers()
        self.assertEqual([failure(router, key) for key in (None, KEY)], ["status 401", None])
        self.assert_hidden()
        self.cluster.spawn("rehearsed.log", PROGRAM, "rehearsal-engine", "python3", "-m", "sglang_router.launch_router",
                           "--host", "127.0.0.1", "--port", "8080", "--api-key", KEY,
                           "--control-plane-api-keys", "test:test:admin:another-key")
        wait_for("the rehearsal router", lambda: ask(f"{BALANCER}/liveness")[0])
        self.assertEqual(self.answers(BALANCER), self.answers(router))

    def test_a_rehearsal_uses_the_key(self):
        report = json.loads(
            run(PROGRAM, "rehearse", MIXED, "--once", "--json", "--api-key-file", self.write_key(KEY)).stdout)
        self.assertEqual((report["ok"], len(report["status"]["routers"])), (True, 1))

    def test_check_refuses_a_key_that_the_engines_cannot_take(self):
        for workers, code in (1, 0), (4, 2):
            file = self.cluster[1].configure(
                overrides={"arguments": {"--api-key": KEY, "--tokenizer-worker-num": workers}})
            said = run(PROGRAM, "check", "--config", file, check=False)
            self.assertEqual((said.returncode, "set api_key_file" in said.stderr), (code, bool(code)), said.stderr)


if __name__ == "__main__":
    isolate()
    unittest.main()
