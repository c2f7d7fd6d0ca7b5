"""A deployment that has never worked must not look healthy. The agents must not restart it, or close its address."""

import json
import os
import time
import unittest

from lab import Client, isolate, poll, wait_for
from lab.cluster import Cluster
from lab.commands import PROGRAM, run, write
from lab.engines import Rehearsal
from lab.network import Network
from lab.service import Service
from lab.steps import Steps

# The agents have so long for their verdict. Both times together are more than twice `unresponsive_after`.
VERDICT_SECONDS, WATCHED_SECONDS = 60, 70


class FirstStartTests(unittest.TestCase):
    def observe(self, service, is_told):
        """Returns the errors of a client, and whether each common goal holds."""
        question = service.engine.question(6, 8)
        # It begins during the load, so one wrong moment is enough to end it with 0.
        early = service.spawn("wait.log", *service[1].command("wait", "ready", "--timeout", "2m"))
        wait_for("a holder of the address", service.holders)
        end, looks = time.monotonic() + VERDICT_SECONDS + WATCHED_SECONDS, []
        with Client(service.url, [question], pause=2, timeout=10) as client:
            poll(lambda: is_told(service.status()), VERDICT_SECONDS, pause=1)
            while time.monotonic() < end:
                # The address may be on its way to the other router.
                looks.append((is_told(service.status()), poll(service.holders, 2)))
                time.sleep(1)
            late = service.glm("wait", "ready", "--timeout", "5s", check=False)
            self.status, self.why = (service.glm(command, check=False) for command in ("status", "why"))
        return client.errors(), {
            "all chats fail": len(client.errors()) == len(client.chats),
            "the JSON of the status tells it all the time": all(told for told, _ in looks),
            "the address stays held": all(holders for _, holders in looks),
            "`wait ready` fails if it begins during the load": early.wait(60) in (1, 8),
            "`wait ready` fails later": late.returncode in (1, 8),
            "`why` names a problem": self.why.stdout and "No problem is known" not in self.why.stdout,
            "no group loads again": len(service.loads()) == 2}

    def judge(self, goals):
        if missed := [goal for goal, holds in goals.items() if not holds]:
            self.fail("\n".join(["these goals are missed:", *missed, "", self.status.stdout, self.why.stdout]))

    def test_blocked_transfers_are_not_serving(self):
        with Service(Rehearsal(), "three nodes") as service:
            service.start()
            Steps(service).perform("await-loads 2, wait 1, block prefill-0 decode-0")
            # `serving` is also false during the load, and then unknown until the tests have failed.
            _, goals = self.observe(service, lambda status: status.get("serving") is False and any(
                group["state"] == "degraded" for group in status["groups"]))
            self.judge(goals)

    def test_an_engine_that_crashes_at_its_first_test_loads_twice_and_the_fallback_stays(self):
        overrides = {"environment": {"GLM_REHEARSAL_FAULT": "crash-at-request/prefill"}}
        with Service(Rehearsal(), "1P1D", overrides=overrides, timing={"return_hold": "2s"}) as service:
            service.start()
            poll(lambda: service.status().get("fallback") and service.status().get("serving"), 180, pause=1)
            has_returned = poll(lambda: not service.status().get("fallback"), WATCHED_SECONDS, pause=1)
            self.status, self.why, events = (service.glm(word, check=False) for word in ("status", "why", "events"))
            why_group = service.glm("why", "prefill-0", check=False).stdout
            before, _, after = events.stdout.partition("fallback")
            self.judge({
                "prefill loads twice": sum("prefill-0" in load for load in service.loads()) == 2,
                "the fallback stays": not has_returned and "does not return by itself" in self.status.stdout,
                "`why` names the test and the error": all(part in self.why.stdout for part in ("trigger", "KeyError")),
                "`why` explains the group that no longer runs": "KeyError" in why_group,
                "no event tells of answers too early": "requests are answered" not in before,
                "an event tells of the fallback's answers": "requests are answered" in after})

    def test_apply_warns_of_a_profile_that_does_not_fit(self):
        with Service(Rehearsal(load_seconds=1), "two nodes") as service:
            service.form()
            profile = json.loads((service.directory / "tiny.yaml").read_text()) | {"sglang": ">=99"}
            newer = write(service.directory / "newer.yaml", json.dumps(profile))
            for file, warns in (service[1].file, False), (service[1].configure(
                    service.directory / "new.yaml", profile_file=str(newer)), True):
                done = service.glm("apply", file, "--dry-run", check=False)
                self.assertEqual("tiny does not fit SGLang" in done.stderr, warns, done.stderr)

    def test_init_writes_no_file_if_no_profile_fits(self):
        with Cluster(Network(1)) as cluster:
            node = cluster[1]
            write(node.home / "python3", "#!/bin/sh\necho 0.5.16\n", 0o755)
            done = run(*node.inside(
                "env", f"PATH={node.home}:{os.environ['PATH']}", PROGRAM, "init", f"a={node.address}", "--ssh", "false",
                "--model", "/GLM-5.2-w4a8", "--output", node.file), check=False)
            self.assertEqual((done.returncode, node.file.exists()), (2, False), done.stderr)
            self.assertIn("fits the installed SGLang", done.stderr)
            self.assertIn("needs SGLang 0.5.22", done.stdout)

    def test_nonsense_is_not_served(self):
        overrides = {"environment": {}, "roles": {"decode": {"environment": {"GLM_REHEARSAL_FAULT": "nonsense"}}}}
        with Service(Rehearsal(), "three nodes", overrides=overrides) as service:
            service.start()
            Steps(service).perform("await-loads 2")
            errors, goals = self.observe(service, lambda status: "random_weights" in str(status.get("reasons")))
            self.judge(goals | {
                "clients get errors": errors[-1].startswith("status 503") and "wrong text" not in str(errors),
                "the first line of `status` tells it": "wrong text" in self.status.stdout.partition("\n")[0]})


if __name__ == "__main__":
    isolate()
    unittest.main()
