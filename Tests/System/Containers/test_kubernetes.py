#!/usr/bin/env python3
"""The manifest and the kubectl commands of Deploy/Guide/containers.md, under a real Kubernetes with two nodes.

`Tests/run kubernetes` provides containerd and runc. The arguments are those of unittest. The exit code is 77 without
root or micromamba.
"""

import json
import os
import re
import signal
import sys
import unittest
from pathlib import Path

import isolation
import kubernetes
from lab import PROGRAM, ROOT, Network, chat, output, run, wait_for, write
from runtimes import HOME, IMAGE, ready_group

KEY = "key-for-the-test-of-the-manifest"
MANIFEST = "Deploy/Kubernetes/glm-agent.yaml"
OPERATOR = HOME / "operator"
PAGE = (ROOT / "Deploy/Guide/containers.md").read_text()


def host_settings():
    """What a kubelet or an agent would change."""
    return run("sysctl", "--all", "--pattern",
               r"^vm\.(overcommit|panic|swappiness)|^kernel\.(panic|keys|numa_balancing)").stdout


class Manifest(unittest.TestCase):
    """The tests share one cluster. Each finds it ready, and leaves it ready."""

    @classmethod
    def setUpClass(cls):
        cls.host_settings = host_settings()
        cls.kubectl = cls.enterClassContext(kubernetes.Kubernetes(Network(2)))
        cls.kubectl.start()
        cls.network = cls.kubectl.network
        cls.configure(load_seconds=0.25)
        write(OPERATOR / "secret", os.urandom(32).hex())
        write(OPERATOR / "api-key", KEY)
        write(OPERATOR / MANIFEST, (ROOT / MANIFEST).read_text().replace("IMAGE", IMAGE))
        run(PROGRAM, "certificate", "--config", OPERATOR / "agent.yaml")
        os.environ["SSL_CERT_FILE"] = str(OPERATOR / "tls.crt")
        page = PAGE.replace(" node-3 node-4", "").replace("\\\n", "")
        *steps, cls.status_command = [line.split() for line in re.findall(r"^    kubectl (.*)", page, re.MULTILINE)]
        cls.secret_command = steps[0]
        for words in steps:
            cls.kubectl(*words, cwd=OPERATOR)

    @classmethod
    def configure(cls, load_seconds):
        write(OPERATOR / "agent.yaml", json.dumps({
            "cluster": "test", "secret_file": "secret", "model_path": "/data/glm-5.1", "preflight": "off",
            "profile": "glm-5.1-w4a8-16p-in3k5-out1k5-50ms", "api_key_file": "api-key",
            "nodes": cls.kubectl.settings["nodes"], "endpoint": "balancer",
            "tls_cert_file": "tls.crt", "tls_key_file": "tls.key",
            "overrides": {"environment": {"GLM_REHEARSAL_LOAD_SECONDS": load_seconds}}}))

    def setUp(self):
        self.group = self.serving()
        self.uids = self.pods("metadata.uid")

    def tearDown(self):
        self.assertEqual(self.pods("status.containerStatuses[0].restartCount"), ["0", "0"])
        self.assertEqual(host_settings(), self.host_settings)

    def pods(self, field):
        """A field of each pod, in the order of the nodes."""
        return self.kubectl("get", "pods", "--sort-by=.spec.nodeName",
                            f"--output=jsonpath={{.items[*].{field}}}").split()

    def inside(self, *command):
        return self.kubectl("exec", "daemonset/glm-agent", "--", *command, check=False)

    def details(self):
        return (self.kubectl.logs() + self.kubectl("get", "pods,events") + self.inside("glm-agent", "status")
                + self.kubectl("logs", "--selector=app=glm-agent", "--prefix", check=False))

    def expect_readiness(self, value):
        wait_for(f"pods with ready: {value}", lambda: self.pods("status.containerStatuses[0].ready") == [value] * 2,
                 pause=0.5, details=self.details)

    def serving(self, after=0):
        """Waits for ready pods and a later generation of the group, and gets an answer. Returns the group."""
        self.expect_readiness("true")
        group = wait_for("a ready cluster", lambda: ready_group(self.inside("glm-agent", "status", "--json"), after),
                         pause=0.5, details=self.details)
        url = f"https://{self.network.address(1)}:6688"
        self.assertIsNone(chat(url, headers={"Authorization": f"Bearer {KEY}"}).error)
        return group

    def expect_no_restart(self):
        group = self.serving()
        self.assertEqual([rank["pid"] for rank in group["ranks"]], [rank["pid"] for rank in self.group["ranks"]])
        self.assertEqual((group["generation"], self.pods("metadata.uid")), (self.group["generation"], self.uids))

    def process(self, node, *options):
        """The oldest process of a node that pgrep finds with these options."""
        space = ["--nslist=net", f"--ns={min(self.network.processes(node))}"]
        return output("pgrep", "--oldest", *space, *options).strip()

    def agent(self, node):
        """The child of process 1 in the pod of a node."""
        command = ["--full", "--exact", "/usr/local/bin/glm-agent run"]
        return self.process(node, f"--parent={self.process(node, *command)}", *command)

    def test_the_status_command_of_the_page_shows_a_serving_cluster(self):
        self.assertRegex(self.kubectl(*self.status_command), r"serving +yes")

    def test_a_pod_has_the_devices_the_driver_the_shared_memory_and_the_limits_for_an_engine(self):
        self.assertIn("/dev/davinci15", self.inside("sh", "-c", "echo /dev/davinci*"))
        doctor = self.inside("glm-agent", "doctor")
        self.assertIn("driver 25.5.2, firmware 7.8", doctor)
        self.assertNotRegex(doctor, r"error \[|/dev/shm has")
        limits = Path(f"/proc/{self.agent(1)}/limits").read_text()
        self.assertRegex(limits, r"core file size +0 ")
        # Without CAP_SYS_RESOURCE on this machine, the pod can only report that it has tried.
        log = self.kubectl("logs", self.pods("metadata.name")[0])
        self.assertRegex(limits + log, r"open files +1048576|open files: cannot modify limit")
        self.assertRegex(limits + log, r"locked memory +unlimited|locked memory: cannot modify limit")

    def test_a_killed_agent_returns_and_the_engines_continue(self):
        killed = self.agent(1)
        os.kill(int(killed), signal.SIGKILL)
        wait_for("a new agent", lambda: self.agent(1) not in (killed, ""))
        self.expect_no_restart()

    def test_a_deleted_pod_ends_in_time_and_its_successor_serves(self):
        # Kubernetes would kill the pod after 60 s.
        self.kubectl("delete", "pod", self.pods("metadata.name")[1], "--timeout=55s")
        self.serving(after=self.group["generation"])
        self.assertEqual([uid in self.uids for uid in self.pods("metadata.uid")], [True, False])

    def test_the_pods_are_not_ready_while_the_cluster_is_stopped(self):
        self.inside("glm-agent", "stop", "--yes")
        self.expect_readiness("false")
        self.inside("glm-agent", "start")
        self.serving(after=self.group["generation"])

    def test_a_changed_secret_reaches_the_pods_and_apply_rolls_it_out(self):
        self.configure(load_seconds=0.375)
        secret = self.kubectl(*self.secret_command, "--dry-run=client", "--output=json", cwd=OPERATOR)
        write(OPERATOR / "secret.json", secret)
        self.kubectl("replace", "--filename", OPERATOR / "secret.json")
        file = "/etc/glm-agent/agent.yaml"
        wait_for("the new file", lambda: all("0.375" in Path(f"/proc/{self.agent(n)}/root{file}").read_text()
                                             for n in (1, 2)))
        self.expect_no_restart()
        self.assertIn("every group runs the wanted deployment", self.inside("glm-agent", "apply", file, "--yes"))
        self.serving(after=self.group["generation"])

    def test_a_changed_manifest_and_kubectl_drain_end_no_pod(self):
        self.kubectl("set", "env", "daemonset/glm-agent", "CHANGED=1")
        wait_for("the controller", lambda: json.loads(self.kubectl("get", "daemonset/glm-agent", "--output=json"))
             ["status"]["observedGeneration"] == 2)
        self.kubectl("drain", "node-2", "--ignore-daemonsets")
        self.kubectl("uncordon", "node-2")
        self.assertEqual(self.pods("metadata.deletionTimestamp"), [])
        self.expect_no_restart()

    def test_the_kubelet_does_not_evict_the_pod_from_a_node_with_a_full_disk(self):
        filler = Path(f"/proc/{self.process(2, 'kubelet')}/root/var/lib/kubelet/filler")
        filler.write_bytes(bytes(30 << 20))
        self.addCleanup(filler.unlink)
        decision = wait_for("the decision of the kubelet", lambda: re.search(
            "unable to evict any pods|pod is evicted", (self.kubectl.directory / "node-2.log").read_text()), pause=0.5,
                            details=self.details)
        self.assertEqual(decision[0], "unable to evict any pods")
        self.expect_no_restart()


if __name__ == "__main__":
    if os.geteuid() != 0 or not kubernetes.install():
        print("skipped: Kubernetes needs root, and micromamba for its programs")
        sys.exit(isolation.SKIPPED)
    isolation.main()
