#!/usr/bin/env python3
"""watch.py ENGINE [PATTERN] runs `glm-agent watch` beside the rendered scripts: healthy, and with each gray fault.

The engines have no metrics, as under the published scripts. A client sends chats all the time.
"""

import json
import re
import sys

from lab import PROGRAM, ROOT, Client, LabError, expect, isolate, run, wait_for
from lab.engines import ENGINES

sys.path.append(str(ROOT / "Tests/System/Outage"))
from scripts import ScriptService, ScriptSteps


def frozen(target):
    return f"freeze {target}", f"thaw {target}", target.split("/")[0]


# The steps that begin and end a fault, and the group that must get the blame. The last fault stays.
FAULTS = [
    frozen("decode-0/0/detokenizer"), frozen("decode-0/0/scheduler"), frozen("decode-0/1/scheduler"),
    frozen("prefill-0/0/scheduler"), frozen("router/0"),
    ("swap-weights decode-0", "restore-weights decode-0", "decode-0"),
    ("block prefill-0 decode-0", "unblock", "prefill-0"),
    ("fail-write prefill-0", "", "prefill-0")]
# SGLang then keeps the ban after a failed write.
OVERRIDES = {"environment": {}, "roles": {"prefill": {"environment": {"SGLANG_FAILED_SESSION_IDLE_TIMEOUT_S": 600}}}}


class ServiceWithoutMetrics(ScriptService):
    def _profile(self):
        profile = super()._profile()
        del profile["arguments"]["--enable-metrics"]
        return profile


class Watch:
    def __init__(self, service):
        self.command = [PROGRAM, "watch", service.url, "--load-time", "1m"]
        self.command += ["--random-weights"] * bool(service.engine.settings)
        self.log, self.recording = service.directory / "watch.jsonl", service.directory / "health.jsonl"
        service.spawn(self.log, *self.command, "--json", "--record", self.recording)

    def report(self):
        lines = self.log.read_text().split("\n")[:-1]
        return json.loads(lines[-1]) if lines else {"answers": "pending", "events": []}

    def groups(self, kind, start=0):
        return sorted({event["group"] for event in self.report()["events"][start:] if event["kind"] == kind})

    def wait(self, what, condition):
        wait_for(what, condition, 150, pause=1, details=self.report)

    def once(self, *options):
        done = run(*self.command, "--once", *options, check=False)
        print(done.stdout + done.stderr, flush=True)
        return done


def try_fault(watch, steps, begin, end, group):
    print(f"== {begin}", flush=True)
    start = len(watch.report()["events"])
    steps.perform(begin)
    # A new `watch` has not seen the right answer of random weights.
    if not begin.startswith("swap"):
        expect("the exit code of a new watch", watch.once().returncode, 1 if group == "router" else 3)
    watch.wait(f"the failure of {group}", lambda: group in watch.groups("failed", start))
    expect("the other engines with blame", set(watch.groups("failed", start)) - {group, "router"}, set())
    if end:
        steps.perform(end)
        watch.wait("right answers", lambda: watch.report()["answers"] == "right")
    else:
        watch.wait("the restart", lambda: group in watch.groups("wouldRestart", start))
    for event in watch.report()["events"][start:]:
        print(f"    {event['time']} {event['text']}", flush=True)


def main(engine, pattern=""):
    with ServiceWithoutMetrics(ENGINES[engine](), "three nodes", overrides=OVERRIDES) as service:
        service.form()
        watch = Watch(service)
        with Client(service.url, [service.engine.question(6, 20)], pause=2) as client:
            healthy = watch.once()
            expect("the exit code", healthy.returncode, 0)
            expect("the metrics are missed", "--enable-metrics" in healthy.stdout, True)
            expect("the exit code without tests", watch.once("--no-tests").returncode, 0)
            expect("the events", watch.report()["events"], [])
            expect("the failed chats", client.errors(), [])
            for fault in FAULTS:
                if re.search(pattern, fault[0]):
                    try_fault(watch, ScriptSteps(service), *fault)
        if service.network.subnet in watch.recording.read_text():
            raise LabError("the recording has an address")


if __name__ == "__main__":
    isolate()
    main(*sys.argv[1:])
