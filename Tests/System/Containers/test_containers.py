#!/usr/bin/env python3
"""Real agents with real container runtimes. `Tests/run docker` provides the runtimes.

The arguments are those of unittest. The exit code is 77 if nothing failed but a runtime could not start.
"""

import os
import re
import shlex
import shutil
import signal
import unittest
from pathlib import Path

import isolation
from lab import PROGRAM, ROOT, LabError, chat, children, output, parent, run, wait_for, write
from runtimes import HOME, IMAGE, PretendCluster, Runtime, exists

MIXED = {"profile": "glm-5.1-w4a8-16p-in3k5-out1k5-50ms", "count": 2}
ROUTED = {"profile": "glm-5.1-w4a8-1p1d-32p-in64k-out1k-20ms", "count": 4}


class EveryRuntime:
    @classmethod
    def setUpClass(cls):
        cls.runtime = Runtime(cls.name, cls.name)
        cls.addClassCleanup(cls.runtime.stop)
        try:
            cls.runtime.start()
            cls.runtime.load()
            cls.runtime("run", "--rm", "--network=host", IMAGE, "sleep", "0")
        except (LabError, OSError) as error:
            raise unittest.SkipTest(f"{cls.name} cannot start a container here: {error}")

    def make(self, cluster=MIXED, **settings):
        self.cluster = self.enterContext(PretendCluster(self.runtime, **cluster | settings))
        return self.cluster[1]

    def serve(self, cluster=MIXED):
        node = self.make(cluster)
        self.cluster.start()
        return node, node.ready()

    def expect_containers(self, count):
        wait_for(f"{count} containers", lambda: len(self.runtime.containers()) == count, pause=0.5,
                 details=self.runtime.containers)

    def stop(self):
        self.cluster[1]("stop", "--yes")
        self.expect_containers(0)

    def test_a_killed_engine_scheduler_or_shim_restarts_the_group_and_leaves_nothing(self):
        node, group = self.serve()
        victims = [(lambda pid: pid, "signal 9"), (lambda pid: children(pid)[0], "scheduler"), (parent, "rank 0")]
        for victim, reason in victims:
            engine = group["ranks"][0]["pid"]
            processes = [parent(engine), engine, *children(engine)]
            os.kill(victim(engine), signal.SIGKILL)
            group = node.ready(after=group["generation"])
            self.assertIn(reason, group["last_failure"]["why"])
            self.assertEqual([pid for pid in processes if exists(pid)], [])
            self.expect_containers(2)
        self.stop()

    def test_the_compile_cache_survives_a_new_container(self):
        def kernel(group):
            """A file in the cache, as the engine sees it in its container."""
            process = f"/proc/{group['ranks'][0]['pid']}"
            cache = re.search("SGLANG_CACHE_DIR=([^\0]+)", Path(f"{process}/environ").read_text())[1]
            return Path(f"{process}/root{cache}/kernel")

        node, group = self.serve()
        kernel(group).write_text("compiled")
        os.kill(group["ranks"][0]["pid"], signal.SIGKILL)
        self.assertEqual(kernel(node.ready(after=group["generation"])).read_text(), "compiled")

    def test_engines_survive_a_killed_client_a_restarted_daemon_and_restarted_agents(self):
        node, before = self.serve()
        (client,) = run("pgrep", "-P", node.agent.pid, "-f", "name=glm-agent-mixed").stdout.split()
        os.kill(int(client), signal.SIGKILL)
        self.runtime.stop()
        self.runtime.start()
        for each in self.cluster.nodes:
            each.end()
        self.cluster.start()
        engines = [rank["pid"] for rank in before["ranks"]]
        self.assertEqual([rank["pid"] for rank in node.ready()["ranks"]], engines)
        self.assertTrue(all(map(exists, engines)))
        # A stop needs no daemon. The containers are removed when it is back.
        self.runtime.stop()
        node("stop", "--yes")
        wait_for("the end of the engines", lambda: not any(map(exists, engines)))
        self.runtime.start()
        self.expect_containers(0)

    def test_a_missing_image_is_named_and_the_group_starts_when_it_is_there(self):
        node = self.make(engine={"image": "localhost/later:1"})
        message = "the image localhost/later:1 is not available"
        self.assertIn(message, output(PROGRAM, "check", "--config", node.configure(), env=node.environment))
        self.cluster.start()
        node.expect(message, "status")
        self.runtime("tag", IMAGE, "localhost/later:1")
        self.assertEqual(node.ready()["generation"], 1)


class Podman(EveryRuntime, unittest.TestCase):
    name = "podman"


class Docker(EveryRuntime, unittest.TestCase):
    name = "docker"

    def test_the_name_of_an_image_is_enough_for_engines_router_doctor_and_benchmark(self):
        node, group = self.serve(ROUTED)
        self.expect_containers(5)
        self.assertIsNone(chat("http://127.0.0.1:6688").error)
        self.assertIn("CANN is in /usr/local/Ascend/cann-9.0.0", node("logs", "prefill-0/0", "--lines", "1000"))
        self.assertIn("SGLang 0.5.23 is installed", node.log.read_text())
        self.assertIn("--privileged --ipc=host", (self.runtime.home / "calls").read_text())
        engine = group["ranks"][0]["pid"]
        for path in ("dev/davinci15", "dev/hisi_hdc", "etc/ascend_install.info", "data/glm-5.1/config.json"):
            self.assertTrue(Path(f"/proc/{engine}/root/{path}").exists(), path)
        self.assertTrue(list(node.home.glob(f"state/shards/*/ascend/debug/plog/plog-{engine}_*")))
        doctor = node("doctor")
        self.assertIn("SGLang 0.5.23, CANN 9.0.0, router sglang_router.launch_router\n", doctor)
        self.assertNotRegex(doctor, r"error \[|warning \[7|lacks")
        self.assertIn("the parser of the image got 0.25", node("doctor", "--preflight"))
        self.assertIn("7.25", node("bench", "--json"))
        self.stop()

    def test_an_image_with_only_sgl_router_gets_that_router(self):
        patch = ("import shutil, sglang_router; shutil.rmtree(sglang_router.__path__[0]); "
                 "shutil.copy('/stand-in/sgl-router', '/usr/bin')")
        self.runtime.derive("localhost/sgl-router:1", patch,
                            f"--volume={ROOT}/Tests/Support/StandInRouter:/stand-in:ro")
        node, _ = self.serve(ROUTED | {"engine": {"image": "localhost/sgl-router:1"}})
        self.expect_containers(5)
        self.assertIsNone(chat("http://127.0.0.1:6688").error)
        self.assertIn("GET /readyz", node("logs", "router"))
        self.assertIn("router /usr/bin/sgl-router\n", node("doctor"))

    def test_another_image_is_rolled_out_by_apply(self):
        node, group = self.serve()
        node.configure(engine={"image": "localhost/sglang:next"})
        self.assertIn("the image localhost/sglang:next is not available", node("apply", node.file))
        self.runtime("tag", IMAGE, "localhost/sglang:next")
        self.assertIn("every group runs the wanted deployment", node("apply", node.file, "--yes"))
        node.ready(after=group["generation"])
        self.expect_containers(2)
        self.assertEqual(set(self.runtime("ps", "--format", "{{.Image}}").split()), {"localhost/sglang:next"})

    def test_a_container_that_was_created_and_never_started_is_removed(self):
        node, group = self.serve()
        name = next(name for name in self.runtime.containers() if ".g1.r0" in name)
        self.runtime("create", "--network=host", "--name", name.replace(".g1.", ".g2."), IMAGE, "sleep", "0")
        self.runtime("rm", "--force", name)
        self.assertIn("already in use", node.ready(after=group["generation"])["last_failure"]["why"])
        self.stop()

    def test_the_doctor_finds_what_the_operators_own_options_leave_out(self):
        options = ["--network", "host", "--device=/dev/null:/dev/davinci0", "--cap-add=SYS_NICE"]
        node = self.make(engine={"image": IMAGE, "docker_options": options, "mounts": [f"{HOME}/blobs"]})
        for name, target in (("mounted", HOME / "blobs/1"), ("unmounted", HOME / "other-blobs/1")):
            write(target, "weights")
            (node.root / "data/glm-5.1" / name).symlink_to(target)
        self.cluster.start()
        doctor = node.expect("the container lacks /dev/davinci1, ", "doctor")
        for text in ("/dev/shm has 0 GiB", "the host has driver 25.5.2, but the container has none",
                     "lacks 1 of the files of the weights, such as unmounted"):
            self.assertIn(text, doctor)

    def test_the_doctor_finds_another_image_of_the_same_name_and_an_old_driver(self):
        other = Runtime("docker", "second")
        self.addCleanup(other.stop)
        node = self.make()
        self.cluster[2].runtime = other
        other.start()
        other.load()
        other.derive(IMAGE, "open('/patched', 'w')")
        node.set_driver("24.1.0", "V100R001C19")
        self.cluster.start()
        doctor = node.expect("image ID", "doctor")
        self.assertRegex(doctor, rf"risk \[7\].*image ID: .*{other('images', '-q', IMAGE).strip()} on node-2")
        self.assertIn("node-1: driver 24.1.0 and CANN 9.0.0 of the image do not list each other", doctor)

    def start_inside(self, node):
        """Runs the command of Deploy/Guide/containers.md with the paths of a pretend node. Returns the container."""
        page = (ROOT / "Deploy/Guide/containers.md").read_text().replace("\\\n", "")
        command = re.search(r"docker (run --detach .*)", page)[1]
        command = command.replace("-v /", f"-v {node.root}/").replace("--name glm-agent", "")
        file = node.configure(node.root / "etc/glm-agent/agent.yaml", secret_file="secret",
                              engine=None, host_root=None, state_directory=None, control_socket=None)
        shutil.copy(self.cluster.directory / "secret", file.parent)
        write(node.root / "etc/machine-id", os.urandom(16).hex())
        (node.root / "usr/local/bin/glm-agent").symlink_to(PROGRAM)
        # A debug build needs its libraries.
        words = shlex.split(command.replace("IMAGE", f"--env LD_LIBRARY_PATH=/opt/rehearsal {IMAGE}"))
        node.container = self.runtime(*words).strip()
        return node.container

    def test_as_process_1_the_program_reaps_restarts_the_agent_and_stops_the_engines(self):
        node = self.make()
        container, _ = [self.start_inside(each) for each in self.cluster.nodes]
        group = node.ready()
        first = int(self.runtime("inspect", "--format", "{{.State.Pid}}", container))
        (agent,) = children(first)
        self.runtime("exec", container, "sh", "-c", "sleep 600 >/dev/null 2>&1 &")
        (orphan,) = set(children(first)) - {agent}
        for pid in (orphan, agent):
            os.kill(pid, signal.SIGKILL)
            wait_for("process 1 to reap", lambda: not exists(pid))
        self.assertEqual(node.ready()["ranks"][0]["pid"], group["ranks"][0]["pid"])
        self.runtime("stop", container)
        self.assertEqual(self.runtime("wait", container).strip(), "0")
        (status,) = node.root.glob("var/lib/glm-agent/shards/*/status.json")
        self.assertRegex(status.read_text(), r'"phase": "ended",\s+"is_stop_requested": true')
        self.runtime("start", container)
        node.ready(after=group["generation"])

    def test_as_process_1_the_program_ends_with_the_exit_code_of_a_wrong_configuration(self):
        container = self.start_inside(self.make(peer_port=0))
        self.assertEqual(self.runtime("wait", container).strip(), "2")
        self.assertIn("peer_port", self.runtime("logs", container, check=False))


if __name__ == "__main__":
    isolation.main()
