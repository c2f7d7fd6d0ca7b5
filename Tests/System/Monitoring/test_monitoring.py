#!/usr/bin/env python3
"""Webhooks and the files of Deploy/Monitoring, with real agents and a real Prometheus."""

import concurrent.futures
import contextlib
import json
import re
import signal
import socket
import subprocess
import threading
import time
import unittest

from lab import NODES, PROMETHEUS, ROOT, SHIPPED, Lab, ask, isolate, wait_for


class Webhooks(Lab):
    def test_no_event_is_sent_twice_when_leaders_die_freeze_and_return(self):
        self.receive(8080)
        self.settings["notify"] = [{"url": "http://127.0.0.1:8080/all"}, {"url": "http://127.0.0.1:8080/silent"},
                                   {"url": "http://127.0.0.1:8081/late", "events": ["ready"]}]
        for node in NODES:
            self.start(node)
        wait_for("three ready groups", lambda: len(self.received("all", kind="ready")) == 3)
        self.assertIn("notify[2] fails: connection refused", self.glm("status", check=False).stdout)
        self.receive(8081)
        wait_for("the repeated message", lambda: self.received("late") == self.received("all", kind="ready"))
        wait_for("the end of the note", lambda: "notify[2]" not in self.get("/v1/status"))

        for fault in signal.SIGKILL, signal.SIGSTOP:
            leader = wait_for("a leader", lambda: self.status().get("leader"))
            with self.message("lost", leader):
                self.agents[leader].send_signal(fault)
            with self.message("joined", leader):
                self.start(leader) if fault == signal.SIGKILL else self.agents[leader].send_signal(signal.SIGCONT)

        majority = list(NODES)[:3]
        with self.message("leaderless", "node-4"):
            for node in majority:
                self.end(node)
        for node in majority:
            self.start(node)
        self.wait_until_ready()
        with self.message("stopped", None):
            self.glm("stop", "--yes")
        self.assertEqual(len(self.received("all", kind="leaderless")), 1)
        for receiver in "all", "silent", "late":
            sequences = [event["sequence"] for event in self.received(receiver)]
            self.assertTrue(sequences)
            self.assertCountEqual(sequences, set(sequences))

    @contextlib.contextmanager
    def message(self, kind, node):
        before, start = self.received("all", kind=kind, node=node), time.monotonic()
        yield
        wait_for(f"the message {kind} {node}", lambda: self.received("all", kind=kind, node=node) != before)
        print(f"    {kind} arrived after {time.monotonic() - start:.1f} s")

    def test_each_receiver_gets_its_own_result_and_none_delays_the_agent(self):
        silent_name_server = self.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        silent_name_server.bind(("127.0.0.1", 53))
        self.receive(8080)
        self.receive(8444, "IP:127.0.0.1")
        self.environment |= {
            "SSL_CERT_FILE": self.receive(8443, "IP:127.0.0.1,DNS:proxied.test"),
            "https_proxy": "http://127.0.0.1:8080", "no_proxy": "127.0.0.1,localhost"}
        results = {
            "http://hanging.test/lookup": "no connection could be made",
            "http://127.0.0.1:8080/silent": "timed out",
            "http://127.0.0.1:8081/dead": "connection refused",
            "https://127.0.0.1:8444/untrusted": "certificate",
            "https://localhost:8443/other-name": "certificate",
            "https://127.0.0.1:8443/tls": "delivered",
            "https://proxied.test:8443/proxied": "delivered",
            "https://proxied.test:8443/gone": "status 404",
            "http://127.0.0.1:8080/dingtalk": "error 310000: wrong signature",
        }
        self.start("node-1", notify=[
            {"url": f"{url}/PRIVATE", "format": "dingtalk" if "dingtalk" in url else "json"} for url in results])
        wait_for("the agent", self.status)
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        command = pool.submit(self.glm, "notify", check=False)
        wait_for("the working receiver", lambda: self.received("tls"))
        answered = []
        wait_for("the command", lambda: answered.append(self.status()) or command.done())
        # The command waits ten seconds for the receivers that hang. The agent answers meanwhile.
        self.assertGreater(len(answered), 5)
        self.assertTrue(all(answered))
        self.assertEqual(command.result().returncode, 1)
        for expected, line in zip(results.values(), command.result().stdout.splitlines(), strict=True):
            self.assertIn(expected, line)
        for text in self.get("/v1/status"), self.get("/metrics"), (self.directory / "node-1.log").read_text():
            self.assertIn("notify[0]", text)
            self.assertNotRegex(text, "PRIVATE|hanging")

        pool.submit(self.glm, "notify", check=False)
        wait_for("the second message", lambda: len(self.received("tls")) == 2)
        self.assertEqual(self.end("node-1", signal.SIGTERM), 0)

    def test_https_trusts_the_bundle_of_debian_or_openeuler(self):
        certificate = self.receive(8443, "IP:127.0.0.1")
        for bundle in "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt":
            script = f'mount -t tmpfs none /etc && install -D {certificate} {bundle} && exec "$@"'
            self.start("node-1", ["unshare", "--mount", "sh", "-c", script, "-"], notify=[{"url": "https://127.0.0.1:8443/"}])
            wait_for("the agent", self.status)
            self.assertEqual(self.glm("notify").stdout, "notify[0]: delivered\n")
            self.end("node-1")


class Prometheus(Lab):
    def firing(self):
        return [alert for alert in self.prometheus("alerts").get("alerts", []) if alert["state"] == "firing"]

    @contextlib.contextmanager
    def raises(self, name, **labels):
        """The alert does not fire before the fault, and exactly once after it."""
        def alerts():
            return [alert for alert in self.firing() if alert["labels"]["alertname"] == name]
        wait_for(f"the absence of {name}", lambda: not alerts())
        yield
        [alert] = wait_for(name, alerts)
        self.assertLessEqual((labels | {"cluster": "lab"}).items(), alert["labels"].items())
        print(f"    {name}: {alert['annotations']['summary']}")
        self.fired.add(name)

    @contextlib.contextmanager
    def load(self):
        url, is_over = self.status()["routers"][0]["url"], threading.Event()

        def client():
            while not is_over.is_set():
                code, text = ask(f"{url}/generate", {"text": "hello", "sampling_params": {"max_new_tokens": 16, "ignore_eos": True}})
                self.assertEqual(code, 200, text)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            clients = [pool.submit(client) for _ in range(4)]
            try:
                yield
            finally:
                is_over.set()
        for ended in clients:
            ended.result()

    def check_metrics_and_dashboard(self):
        promtool = PROMETHEUS.with_name("promtool")
        subprocess.run([promtool, "check", "config", "--lint-fatal", SHIPPED / "prometheus.yml"], check=True)
        subprocess.run([promtool, "check", "metrics"], input=self.get("/metrics"), text=True, check=True)
        for panel in json.loads((SHIPPED / "dashboard.json").read_text())["panels"]:
            for target in panel["targets"]:
                wait_for(target["expr"], lambda: self.query(target["expr"].replace("$cluster", "lab")), seconds=30)

    def test_a_fault_raises_each_alert_and_every_panel_has_data(self):
        self.fired = set()
        self.settings["notify"] = [{"url": "http://127.0.0.1:8081/dead", "events": ["diagnosed", "ended"]}]
        self.settings["overrides"] = {"environment": {"GLM_REHEARSAL_TOKEN_SECONDS": 0.15}}
        # Probes of engines must not use the proxy. Nothing listens there.
        self.environment["http_proxy"] = "http://127.0.0.1:9"
        for node in NODES:
            self.start(node)
        self.wait_until_ready()
        prometheus = self.start_prometheus()
        wait_for("all nodes", lambda: len(self.query("count_over_time(glm_agent_ready[1m]) > 3")) == len(NODES))
        self.assertEqual(len(self.prometheus("targets")["activeTargets"]), len(NODES))
        self.assertEqual(self.firing(), [])

        with self.raises("GlmDieUnhealthy", node="node-5"):
            subprocess.run([ROOT / "Tests/Support/PretendNode/make-root", self.directory / "root", "alarm=5"], check=True)
            self.end("node-5")
            self.start("node-5", host_root=str(self.directory / "root"))
        with self.raises("GlmWebhookFailing", webhook="notify[0]"):
            self.glm("drill", "kill-shard", "decode-0/1", "--yes")
        self.wait_until_ready()
        with contextlib.ExitStack() as stack:
            with self.raises("GlmSlow"):
                stack.enter_context(self.load())
            self.check_metrics_and_dashboard()
        self.break_starts("decode-0")
        with (self.raises("GlmNotServing"), self.raises("GlmGroupKeepsFailing", group="decode-0"),
              self.raises("GlmGroupNeedsOperator", group="decode-0")):
            self.glm("drill", "kill-shard", "decode-0/1", "--yes", check=False)

        with self.raises("GlmNodeLost", member="node-1"):
            # A new Prometheus must find the nodes without the first address of its configuration.
            self.end("node-1")
            prometheus.kill()
            prometheus.wait()
            self.start_prometheus()
        self.glm("cordon", "node-1")
        self.glm("stop", "--yes", "--no-wait")
        wait_for("no alert about planned work", lambda: not self.query('ALERTS{alertname=~"GlmNodeLost|GlmNotServing"}'))
        for name, nodes in ("GlmNoLeader", ["node-2", "node-3"]), ("GlmNoMetrics", ["node-4", "node-5"]):
            with self.raises(name):
                for node in nodes:
                    self.end(node)
        self.assertEqual(self.fired | {"GlmReduced"}, set(re.findall(r"- alert: (\w+)", (SHIPPED / "alerts.yml").read_text())))

    def test_a_missing_group_reaches_an_alert_and_a_webhook(self):
        self.fired = set()
        self.receive(8080)
        self.settings |= {
            "profile": "glm-5.1-w4a8-4p1d-48p-in64k-out1k-prefix90-50ms", "groups": {"prefill": 3},
            "timing": {"restart_budget": 1}, "notify": [{"url": "http://127.0.0.1:8080/all"}]}
        for node in NODES:
            self.start(node)
        self.wait_until_ready()
        self.start_prometheus()
        wait_for("the first start", lambda: self.received("all", kind="serving"))
        node = self.break_starts("prefill-2")
        with self.raises("GlmReduced"):
            self.glm("drill", "kill-shard", "prefill-2/0", "--yes", check=False)
        wait_for("the message", lambda: self.received(
            "all", kind="reduced", text="the service is reduced, because of a failure: 2 of 3 prefill groups"))
        before = self.received("all", kind="restored")
        self.end(node)
        self.start(node)
        self.glm("restart", "prefill-2", "--yes")
        wait_for("the next message", lambda: self.received("all", kind="restored") != before)


if __name__ == "__main__":
    isolate()
    unittest.main()
