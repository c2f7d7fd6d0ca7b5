#!/usr/bin/env python3
"""`glm-agent maintain` on 3P1D with one spare: a real sshd on each node, the real router, HAProxy and a streaming client."""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import unittest

from lab import ADDRESS, PORT, Lab, run, wait_for

HERE = pathlib.Path(__file__).resolve().parent
PROGRAM = os.path.abspath(os.environ["GLM_AGENT"])
# sshd is the first process of a node, so a new one is a new boot. /var/log survives it.
BOOT = """\
mount -t tmpfs -o mode=755 tmpfs /run && mkdir /run/sshd && mount --bind "$1" /var/log && mount --bind passwd /etc/passwd &&
exec "$2" -D -e -f /dev/null -h "$PWD/key" -o "AuthorizedKeysFile $PWD/key.pub" -o "StrictModes no"
"""
# A file named NODE.fails or NODE.reboots tells what the command does there.
PATCH = """\
cd {directory}
echo $GLM_AGENT_NODE >>patched
while [ -e $GLM_AGENT_NODE.waits ]; do sleep 0.2; done
if [ -e $GLM_AGENT_NODE.fails ]; then echo no space left; exit 7; fi
if [ -e $GLM_AGENT_NODE.reboots ]; then touch $GLM_AGENT_NODE.down; sleep 600; fi
"""


class Maintenance(unittest.TestCase):
    def form(self, **settings):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="maintain-"))
        print("the logs are in", self.directory)
        self.lab = lab = Lab(PROGRAM, "4P1D", 0, "sglang_router", self.directory)
        lab.settings |= {"groups": {"prefill": 3}} | settings
        lab.settings["overrides"]["environment"]["GLM_REHEARSAL_LOAD_SECONDS"] = 3
        self.processes = []
        self.addCleanup(lambda: [process.wait() for process in self.processes])
        self.enterContext(lab)
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(self.directory / "key"))
        (self.directory / "known").write_text("* " + (self.directory / "key.pub").read_text())
        (self.directory / "passwd").write_text(f"root:*:0:0::{self.directory}:/bin/sh\nsshd:*:100:65534::/run/sshd:/bin/false\n")
        (self.directory / "patched").touch()
        for node in lab.nodes:
            self.boot(node)
        wait_for("the cluster to be ready", lambda: lab.status().get("ready"), 300)

    def spawn(self, where, log, *command, stdin=subprocess.DEVNULL):
        with open(self.directory / log, "ab") as file:
            self.processes.append(subprocess.Popen(
                self.lab.network.inside(where, *command), cwd=self.directory, stdin=stdin, stdout=file, stderr=file))
        return self.processes[-1]

    def boot(self, node):
        (self.directory / f"node-{node}/log").mkdir(exist_ok=True)
        self.spawn(node, "sshd.log", "unshare", "--pid", "--fork", "--mount-proc", "sh", "-c", BOOT, "-",
                   f"node-{node}/log", os.environ["SSHD"])

    def start(self, *options):
        (self.directory / "maintain.log").write_text("")
        return self.spawn("switch", "maintain.log", PROGRAM, "maintain", "--socket", self.directory / "node-4/agent.sock", *options,
                          "--ssh", "ssh -F /dev/null -i key -o UserKnownHostsFile=known", "--", PATCH.format(directory=self.directory))

    def watch(self, condition):
        """Reboots the nodes that ask for it. A node that gets the command must be empty, and the only one that is drained."""
        def poll():
            for node in self.lab.nodes:
                if (request := self.directory / f"node-{node}.down").exists():
                    commands = [pathlib.Path(f"/proc/{pid}/cmdline").read_text() for pid in self.lab.network.processes(node)]
                    self.assertEqual([line for line in commands if "launch_" in line], [])
                    status = self.lab.status()
                    self.assertEqual([member["node"] for member in status["members"] if member["cordon"]], [f"node-{node}"])
                    self.assertNotEqual(status["leader"], f"node-{node}")
                    request.unlink()
                    self.lab.network.kill_all(node)
                    self.lab.agents[node].wait()
                    time.sleep(3)
                    self.boot(node)
                    self.lab.step_start_agents()
            return condition()
        try:
            wait_for("the maintenance", poll, 900)
        finally:
            print(self.read("maintain.log"), flush=True)

    def maintain(self, *options, code=0):
        process = self.start(*options)
        self.watch(lambda: process.poll() is not None)
        self.assertEqual(process.returncode, code)
        return self.read("maintain.log")

    def read(self, name):
        return (self.directory / name).read_text()

    def mark(self, what, *nodes):
        for node in nodes:
            (self.directory / f"node-{node}.{what}").touch()

    def measure(self, host, procedure):
        """The loads and the errors of the chats."""
        client = self.spawn("switch", "client.jsonl", sys.executable, HERE / "client.py", host, str(PORT), stdin=subprocess.PIPE)
        before = self.lab.loads()
        procedure()
        client.communicate()
        chats = [json.loads(line) for line in self.read("client.jsonl").splitlines()]
        loads, errors = sorted(line.split()[0] for line in self.lab.loads() - before), [chat["error"] for chat in chats if chat["error"]]
        print(f"{len(loads)} loads; {len(errors)} of {len(chats)} requests failed", *errors, sep="\n", flush=True)
        self.assertEqual(loads, ["decode-0", "prefill-0", "prefill-1", "prefill-2"])
        self.assertGreater(len(chats), 40)
        status = self.lab.status()
        self.assertEqual((status["ready"], [member["cordon"] for member in status["members"]]), (True, [None] * 6))
        self.assertNotIn("no request is answered", self.lab.command("events").stdout.split("orders maintenance", 1)[1])
        return errors

    def test_behind_a_balancer_no_request_fails_although_a_command_fails_and_a_terminal_is_lost(self):
        self.form(endpoint="balancer")
        (self.directory / "haproxy.cfg").write_text(self.lab.command("haproxy").stdout)
        self.spawn("switch", "haproxy.log", os.environ["HAPROXY"], "-db", "-f", "haproxy.cfg")
        wait_for("HAProxy to check the nodes", lambda: self.read("haproxy.log").count("is DOWN") == 4, 30)
        self.assertRegex(self.maintain("--dry-run"), r"loads +4")
        self.assertEqual(self.read("patched"), "")

        def procedure():
            self.mark("reboots", *self.lab.nodes)
            self.mark("fails", 5)
            self.mark("waits", 2)
            said = self.maintain(code=1)
            for text in "node-5: the command has failed with exit code 7", "no space left", "glm-agent uncordon node-5":
                self.assertIn(text, said)
            self.assertEqual(self.read("patched").split()[-1], "node-5")
            (self.directory / "node-5.fails").unlink()
            lost = self.start()
            self.watch(lambda: "node-2" in self.read("patched") or lost.poll() is not None)
            lost.kill()
            (self.directory / "node-2.waits").unlink()
            self.assertIn("the command has run on 6 nodes", self.maintain())

        self.assertEqual(self.measure("127.0.0.1", procedure), [])
        self.assertEqual(sorted(self.read("patched").split()), [f"node-{n}" for n in (1, 2, 3, 4, 5, 5, 6)])
        shutil.rmtree(self.directory, ignore_errors=True)

    def test_the_floating_address_moves_once_and_cuts_only_the_requests_in_flight(self):
        self.form()
        (holder,) = wait_for("a holder of the address", self.lab.holders, 30)
        self.mark("reboots", 1, 3, 5)
        errors = self.measure(ADDRESS, self.maintain)
        self.assertLessEqual(len(errors), 8)
        self.assertNotIn("Timeout", " ".join(errors), "a client must learn that its request is cut")
        self.assertEqual(self.read("patched").split()[5:], [f"node-{holder}"])
        shutil.rmtree(self.directory, ignore_errors=True)

    def test_it_stops_at_a_new_error_of_the_doctor_and_before_it_would_cost_the_majority(self):
        self.form()
        route = ["blackhole", self.lab.network.address(1)]
        self.mark("waits", 6)
        process = self.start("--nodes", "node-6", "--timeout", "40s")
        self.watch(lambda: self.read("patched") or process.poll() is not None)
        run(*self.lab.network.inside(6, "ip", "route", "add", *route))
        (self.directory / "node-6.waits").unlink()
        self.watch(lambda: process.poll() is not None)
        self.assertNotEqual(process.returncode, 0)
        self.assertIn("does not pass the doctor", self.read("maintain.log"))
        run(*self.lab.network.inside(6, "ip", "route", "delete", *route))
        self.maintain("--nodes", "node-6")

        self.lab.step_kill_agents(2)
        wait_for("the loss of two voters", lambda: len(self.lab.status()["quorum"]["missing"]) == 2, 30)
        self.assertIn("without node-3 the cluster would have no majority", self.maintain("--nodes", "node-3", "--yes", code=1))
        self.assertEqual(self.read("patched").split(), ["node-6"])
        shutil.rmtree(self.directory, ignore_errors=True)


if __name__ == "__main__":
    unittest.main()
