#!/usr/bin/env python3
"""Webhooks and the files of Deploy/Monitoring, with real agents and a real Prometheus."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import signal
import socket
import tempfile
import time
import unittest
import urllib.parse

from lab import PROGRAM, ROOT, Client, Question, ask, isolate, run, wait_for, write
from lab.hosts import Disk
from lab.layouts import MIXED
from lab.testcase import ClusterTest
from lab.webhooks import Receivers

SHIPPED = ROOT / "Deploy/Monitoring"
PROMETHEUS = pathlib.Path(os.environ.get("PROMETHEUS", "prometheus"))


class Webhooks(ClusterTest):
    count = 5

    def test_no_event_is_sent_twice_when_leaders_die_freeze_and_return(self):
        self.receivers.listen(8080)
        self.cluster.settings["notify"] = [{"url": "http://127.0.0.1:8080/all"},
                                           {"url": "http://127.0.0.1:8080/silent"},
                                           {"url": "http://127.0.0.1:8081/late", "events": ["ready"]}]
        self.cluster.start()
        wait_for("three ready groups", lambda: len(self.receivers.events("all", kind="ready")) == 3)
        self.assertIn("notify[2] fails: connection refused", self.glm("status", check=False).stdout)
        self.receivers.listen(8081)
        wait_for(
            "the repeated message", lambda: self.receivers.events("late") == self.receivers.events("all", kind="ready"))
        wait_for("the end of the note", lambda: "notify[2]" not in self.get("/v1/status"))

        for fault in signal.SIGKILL, signal.SIGSTOP:
            leader = wait_for("a leader", lambda: self.status().get("leader"))
            with self.message("lost", leader):
                self.cluster[leader].agent.send_signal(fault)
            with self.message("joined", leader):
                self.cluster[leader].start() if fault == signal.SIGKILL else self.cluster[leader].agent.send_signal(
                    signal.SIGCONT)

        with self.message("leaderless", "node-4"):
            for node in self.nodes[:3]:
                node.end()
        self.form()
        with self.message("stopped", None):
            self.glm("stop", "--yes")
        self.assertEqual(len(self.receivers.events("all", kind="leaderless")), 1)
        for receiver in "all", "silent", "late":
            sequences = [event["sequence"] for event in self.receivers.events(receiver)]
            self.assertTrue(sequences)
            self.assertCountEqual(sequences, set(sequences))

    def test_the_message_about_an_outage_tells_the_cause_the_repair_and_the_advice(self):
        self.receivers.listen(8080)
        self.form(notify=[{"url": "http://127.0.0.1:8080/all", "events": ["ended"]}])
        self.glm("drill", "kill-shard", "decode-0/1", "--yes")
        _, body = wait_for("a message", lambda: self.receivers.messages)[0]
        self.assertIn("decode-0", body["briefing"]["cause"])
        self.assertIn("Answers return", body["briefing"]["repair"])
        self.assertIn("do nothing", body["briefing"]["advice"])

    @contextlib.contextmanager
    def message(self, kind, node):
        before, start = self.receivers.events("all", kind=kind, node=node), time.monotonic()
        yield
        wait_for(f"the message {kind} {node}", lambda: self.receivers.events("all", kind=kind, node=node) != before)
        print(f"    {kind} arrived after {time.monotonic() - start:.1f} s")

    def test_each_receiver_gets_its_own_result_and_none_delays_the_agent(self):
        silent_name_server = self.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        silent_name_server.bind(("127.0.0.1", 53))
        resolver = write(self.directory / "resolv.conf", "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
        run("mount", "--bind", resolver, "/etc/resolv.conf")
        self.addCleanup(run, "umount", "/etc/resolv.conf")
        self.receivers.listen(8080)
        self.receivers.listen(8444, "IP:127.0.0.1")
        self.cluster.environment |= {
            "SSL_CERT_FILE": self.receivers.listen(8443, "IP:127.0.0.1,DNS:proxied.test"),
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
            "http://127.0.0.1:8080/wecom": "delivered",
            "http://127.0.0.1:8080/hidden": "error 40008: invalid message type",
        }
        formats = {f"http://127.0.0.1:8080/{name}": name for name in ("dingtalk", "wecom")}
        self.cluster[1].start(notify=[
            {"url": f"{url}/PRIVATE", "format": formats.get(url, "json")} for url in results])
        wait_for("the agent", self.status)
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        command = pool.submit(self.glm, "notify", check=False)
        wait_for("the working receiver", lambda: self.receivers.events("tls"))
        answered = []
        wait_for("the command", lambda: answered.append(self.status()) or command.done())
        # The command waits ten seconds for the receivers that hang. The agent answers meanwhile.
        self.assertGreater(len(answered), 5)
        self.assertTrue(all(answered))
        self.assertEqual(command.result().returncode, 1)
        for expected, line in zip(results.values(), command.result().stdout.splitlines(), strict=True):
            self.assertIn(expected, line)
        for text in self.get("/v1/status"), self.get("/metrics"), self.cluster[1].log.read_text():
            self.assertIn("notify[0]", text)
            self.assertNotRegex(text, "PRIVATE|hanging")

        pool.submit(self.glm, "notify", check=False)
        wait_for("the second message", lambda: len(self.receivers.events("tls")) == 2)
        self.assertEqual(self.cluster[1].end(signal.SIGTERM), 0)

    def test_https_trusts_the_bundle_of_debian_or_openeuler(self):
        certificate = self.receivers.listen(8443, "IP:127.0.0.1")
        for bundle in "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt":
            script = f'mount -t tmpfs none /etc && install -D {certificate} {bundle} && exec "$@"'
            self.cluster[1].start("unshare", "--mount", "sh", "-c", script, "-",
                                  notify=[{"url": "https://127.0.0.1:8443/"}])
            wait_for("the agent", self.status)
            self.assertEqual(self.glm("notify").stdout, "notify[0]: delivered\n")
            self.cluster[1].end()


class Prometheus(ClusterTest):
    count = 5

    def start_prometheus(self):
        """Uses the shipped files with other addresses and shorter times."""
        for name in "prometheus.yml", "alerts.yml":
            text = (SHIPPED / name).read_text().replace("10.0.0.", f"{self.cluster.network.subnet}.")
            (self.directory / name).write_text(re.sub(r"(for|_interval): \w+", r"\1: 2s", text))
        return self.cluster.spawn("prometheus.log", PROMETHEUS, f"--config.file={self.directory}/prometheus.yml",
                                  f"--storage.tsdb.path={tempfile.mkdtemp(dir=self.directory)}",
                                  "--web.listen-address=127.0.0.1:9090")

    def prometheus(self, path, **query):
        code, text = ask(f"http://127.0.0.1:9090/api/v1/{path}?{urllib.parse.urlencode(query)}")
        self.assertIn(code, (200, 503, None), text)
        return json.loads(text)["data"] if code == 200 else {}

    def query(self, expression):
        """None if Prometheus does not answer."""
        return self.prometheus("query", query=expression).get("result")

    def break_starts(self, name):
        """Lets the ranks of a group fail at each start, until their agents restart. The result is the last node."""
        for rank in self.cluster.group(name)["ranks"]:
            node = self.cluster[rank["node"]]
            node.end()
            node.start("env", "GLM_REHEARSAL_FAULT=crash-at-start/" + name.split("-")[0])
            self.wait_until_ready()
        return node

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

    def check_metrics_and_dashboard(self):
        promtool = PROMETHEUS.with_name("promtool")
        run(promtool, "check", "config", "--lint-fatal", SHIPPED / "prometheus.yml")
        run(promtool, "check", "metrics", stdin=None, input=self.get("/metrics"))
        for panel in json.loads((SHIPPED / "dashboard.json").read_text())["panels"]:
            for target in panel["targets"]:
                # Only smg counts sessions. `Tests/run sessions` has that router, and checks this metric.
                if "glm_agent_session_ratio{" not in target["expr"]:
                    wait_for(target["expr"], lambda: self.query(target["expr"].replace("$cluster", "lab")), seconds=30)

    def test_a_fault_raises_each_alert_and_every_panel_has_data(self):
        self.fired = set()
        self.cluster.settings["notify"] = [{"url": "http://127.0.0.1:8081/dead", "events": ["diagnosed", "ended"]}]
        self.cluster.settings["overrides"] = {"environment": {"GLM_REHEARSAL_TOKEN_SECONDS": 0.15}}
        # Probes of engines must not use the proxy. Nothing listens there.
        self.cluster.environment["http_proxy"] = "http://127.0.0.1:9"
        disk = Disk(self.cluster[5])
        self.form()
        prometheus = self.start_prometheus()
        wait_for("all nodes", lambda: len(self.query("count_over_time(glm_agent_ready[1m]) > 3") or []) == self.count)
        self.assertEqual(len(self.prometheus("targets")["activeTargets"]), self.count)
        self.assertEqual(self.firing(), [])

        with self.raises("GlmPaused"):
            self.glm("pause", "--for", "1h")
        self.glm("resume")
        wait_for("the end of the pause", lambda: self.query('ALERTS{alertname="GlmPaused"}') == [])
        with self.raises("GlmHostTrouble", node="node-5", kind="disk-space"):
            disk.fill()
        disk.free()
        with self.raises("GlmDieUnhealthy", node="node-5"):
            run(ROOT / "Tests/Support/PretendNode/make-root", self.directory / "root", "alarm=5")
            self.cluster[5].end()
            self.cluster[5].start(host_root=str(self.directory / "root"))
        with self.raises("GlmSpareUseless", member="node-5"):
            self.cluster[5].end()
            self.cluster[5].start(host_root=str(self.directory / "root"), model_path="/another/model")
        self.cluster[5].end()
        self.cluster[5].start(host_root=str(self.directory / "root"))
        with self.raises("GlmWebhookFailing", webhook="notify[0]"):
            self.glm("drill", "kill-shard", "decode-0/1", "--yes")
        self.wait_until_ready()
        with contextlib.ExitStack() as stack:
            with self.raises("GlmSlow"):
                client = stack.enter_context(
                    Client(self.status()["routers"][0]["url"], [Question(tokens=16)], users=4, pause=0))
            self.check_metrics_and_dashboard()
        self.assertEqual(client.errors(), [])
        self.break_starts("decode-0")
        with self.raises("GlmNotServing"), self.raises("GlmGroupKeepsFailing", group="decode-0"):
            self.glm("drill", "kill-shard", "decode-0/1", "--yes", "--timeout", "5s", check=False)
        self.assertEqual(self.query('ALERTS{alertname="GlmGroupNeedsOperator"}'), [])

        with self.raises("GlmNodeLost", member="node-1"):
            # A new Prometheus must find the nodes without the first address of its configuration.
            self.cluster[1].end()
            prometheus.kill()
            prometheus.wait()
            self.start_prometheus()
        self.glm("cordon", "node-1")
        self.glm("stop", "--yes", "--no-wait")
        wait_for("no alert about planned work",
                 lambda: self.query('ALERTS{alertname=~"GlmNodeLost|GlmNotServing"}') == [])
        for name, nodes in ("GlmNoLeader", self.nodes[1:3]), ("GlmNoMetrics", self.nodes[3:]):
            with self.raises(name):
                for node in nodes:
                    node.end()
        self.assertEqual(self.fired | {"GlmReduced", "GlmUnverified", "GlmFallbackStays", "GlmGroupNeedsOperator",
                                       "GlmRequestsFail", "GlmGroupKeepsStalling", "GlmRolloutHalted",
                                       "GlmCertificateExpires"},
                         set(re.findall(r"- alert: (\w+)", (SHIPPED / "alerts.yml").read_text())))

    def test_nonsense_from_the_first_start_raises_an_alert(self):
        self.cluster.settings["overrides"] = {"roles": {"decode": {"environment": {"GLM_REHEARSAL_FAULT": "nonsense"}}}}
        self.cluster.start()
        wait_for("the verdict", lambda: "random_weights" in str(self.status().get("reasons")))
        self.start_prometheus()
        wait_for("the alert", lambda: self.query('ALERTS{alertname="GlmNotServing"}'))

    def test_a_first_start_that_is_given_up_raises_an_alert(self):
        self.fired = set()
        self.cluster.environment["GLM_REHEARSAL_FAULT"] = "crash-at-start/decode"
        self.start_prometheus()
        with self.raises("GlmGroupNeedsOperator", group="decode-0"):
            self.cluster.start()

    def test_failing_requests_of_users_raise_an_alert_and_restart_nothing(self):
        self.fired = set()
        self.form(timing=self.cluster.settings["timing"] | {"canary_interval": "off"})
        self.start_prometheus()

        def fails_another_write():
            ask(f"{self.cluster.group('prefill-0')['url']}/rehearsal/fault", {"fault": "failed-write"})
            return self.status()["service"]["failed_percent"]
        with Client(self.status()["routers"][0]["url"], [Question(tokens=2)], users=2, pause=0.2):
            with self.raises("GlmRequestsFail"):
                wait_for("the share of failed requests", fails_another_write, 90, pause=0.5)
            self.assertFalse(self.status()["ready"])
        self.assertEqual([group["restarts"] for group in self.status()["groups"]], [0, 0])

    def test_a_certificate_near_its_end_reaches_an_alert_and_a_webhook(self):
        self.fired, receivers, directory = set(), Receivers(self.cluster), self.directory
        receivers.listen(9000)
        file = self.cluster[1].configure(directory / "agent.yaml")
        run("faketime", "710 days ago", PROGRAM, "certificate", "--config", file)
        self.start_prometheus()
        with self.raises("GlmCertificateExpires"):
            self.form(tls_cert_file=f"{directory}/tls.crt", tls_key_file=f"{directory}/tls.key",
                      notify=[{"url": "http://127.0.0.1:9000/hook", "events": ["certificate"]}])
        wait_for("the message", lambda: "the certificate of the service expires" in str(receivers.messages))

    def test_a_group_that_keeps_stalling_raises_an_alert_and_does_not_restart(self):
        self.fired = set()
        self.form(timing=self.cluster.settings["timing"] | {"canary_interval": "2s", "unresponsive_after": "60s"})
        self.start_prometheus()
        with self.raises("GlmGroupKeepsStalling", group="decode-0"):
            for _ in range(3):
                ask(f"{self.cluster.group('decode-0')['url']}/rehearsal/fault", {"fault": "stall:22"})
                wait_for("the stall", lambda: not self.status()["ready"])
                self.wait_until_ready()
        self.assertEqual([group["restarts"] for group in self.status()["groups"]], [0, 0])

    def test_a_rollout_that_stops_raises_an_alert_and_keeps_the_old_group(self):
        self.fired = set()
        self.form(profile=MIXED, groups={"router": 1})
        self.start_prometheus()
        before, node = self.cluster.group("mixed-0")["generation"], self.nodes[0]
        broken = node.configure(node.home / "new.yaml",
                                overrides={"environment": {"GLM_REHEARSAL_FAULT": "crash-at-start"}})
        with self.raises("GlmRolloutHalted"):
            done = self.glm("apply", broken, "--no-trial", check=False)
            self.assertEqual(done.returncode, 1, done.stderr)
            self.assertIn("stays in force", done.stderr)
        self.assertEqual(self.cluster.group("mixed-0")["generation"], before)

    def test_a_fallback_that_stays_raises_an_alert(self):
        self.fired = set()
        self.form(fallback=[MIXED], timing=self.cluster.settings["timing"] | {
            "restart_budget": 1, "return_hold": "1s", "return_limit": "1s"})
        self.start_prometheus()
        wait_for("all nodes", lambda: len(self.query("glm_agent_fallback_stays == 0") or []) == self.count)
        with self.raises("GlmFallbackStays"):
            for node in self.nodes:
                node.end()
                node.start("env", "GLM_REHEARSAL_FAULT=crash-at-start/decode")
                self.wait_until_ready()
            self.glm("drill", "kill-shard", "decode-0/1", "--yes", "--timeout", "5s", check=False)
            wait_for("three failed returns",
                     lambda: (self.status().get("fallback") or {}).get("failed_returns") == 3, seconds=300)
        why = " ".join(self.glm("why", check=False).stdout.split())
        for text in "last in its group decode-0", "3 returns have failed":
            self.assertIn(text, why)

    def test_a_missing_group_reaches_an_alert_and_a_webhook(self):
        self.fired = set()
        self.receivers.listen(8080)
        self.form(profile="glm-5.1-w4a8-4p1d-48p-in64k-out1k-prefix90-50ms", groups={"prefill": 3},
                  timing={"restart_budget": 1}, notify=[{"url": "http://127.0.0.1:8080/all"}])
        self.start_prometheus()
        wait_for("the first start", lambda: self.receivers.events("all", kind="serving"))
        node = self.break_starts("prefill-2")
        with self.raises("GlmReduced"):
            self.glm("drill", "kill-shard", "prefill-2/0", "--yes", "--timeout", "5s", check=False)
        wait_for("the message", lambda: self.receivers.events(
            "all", kind="reduced", text="the service is reduced, because of a failure: 2 of 3 prefill groups"))
        before = self.receivers.events("all", kind="restored")
        node.end()
        node.start()
        self.glm("restart", "prefill-2", "--yes")
        wait_for("the next message", lambda: self.receivers.events("all", kind="restored") != before)


if __name__ == "__main__":
    isolate()
    unittest.main()
