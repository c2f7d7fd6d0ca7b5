#!/usr/bin/env python3
"""signs.py ENGINE records the signs of health under each fault, and compares them with signs.txt.

Both engines must give that file. With UPDATE_GOLDEN=1, SGLang writes it. The agents are killed first, so they repair
nothing. The engine `sglang-0.5` has its own file, signs-0.5.txt.
"""

import collections
import concurrent.futures
import difflib
import json
import os
import pathlib
import random
import re
import sys
import time

from lab import Client, LabError, ask, chat, expect, isolate, wait_for
from lab.engines import ENGINES, Rehearsal
from lab.layouts import PASS_TOKENS
from lab.service import Service
from lab.steps import Steps

UPDATES = "UPDATE_GOLDEN" in os.environ
# A chat takes 4 s. A pass of a long prompt takes longer than a health check may.
TOKENS, TOKEN_SECONDS, HEALTH_SECONDS, PASS_SECONDS = 16, 0.25, 6, 24
# The time for the chats from before a fault, and the time of an observation. No client leaves before both are over.
SETTLE_SECONDS, WINDOW_SECONDS, TIMEOUT_SECONDS = 10, 8, 24
PROGRESS = ["time_to_first_token_seconds_count", "realtime_tokens_total"]
ENDS = ["num_requests_total", "num_aborted_requests_total", "num_transfer_failed_reqs_total"]
PROCESSES = ["decode-0/0/detokenizer", "decode-0/0/data_parallel_controller", "decode-0/0/scheduler",
             "decode-0/1/scheduler"]


def text_of(url):
    status, text = ask(url, timeout=10)
    if status != 200:
        raise LabError(f"{url} answers {status}: {text}")
    return text


class Observer:
    path = "/v1/loads"

    def __init__(self, service):
        self.service, self.question, self.lines = service, service.engine.question(6, TOKENS), []
        self.steps = Steps(service)
        self.urls = {role: service.group(f"{role}-0")["url"] for role in ("prefill", "decode")}
        self.pages = self.urls | {"decode's second node": f"http://{service.find('decode-0/1')[0].address}:8001"}

    def say(self, line):
        self.lines.append(line)
        print(f"    {line}", flush=True)

    def loads(self):
        return {f"{role} DP{rank['dp_rank']}": rank for role, url in self.urls.items()
                for rank in json.loads(text_of(f"{url}/v1/loads"))["loads"]}

    def counters(self):
        found = collections.Counter()
        for page, url in self.pages.items():
            for name, labels, value in re.findall(r"^sglang:(\w+)\{(.*)\} (\S+)", text_of(f"{url}/metrics"), re.M):
                if name in PROGRESS + ENDS:
                    found[page, name + "".join(f" DP{rank}"
                                               for rank in re.findall(r'\bdp_rank="(\d+)"', labels))] += float(value)
        return found

    def health(self):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            codes = pool.map(lambda url: ask(f"{url}/health")[0], self.pages.values())
        return ", ".join(f"{page} {code}" for page, code in zip(self.pages, codes))

    def say_rising(self, before, names):
        rising = self.counters() - before
        for page in self.pages:
            found = sorted(name for at, name in rising if at == page and name.split()[0] in names)
            self.say(f"  rising metrics of {page}: {', '.join(found) or 'none'}")

    def say_queues(self):
        for rank, load in sorted(self.loads().items()):
            self.say(f"  {rank}: {load['num_running_reqs']} run, {load['num_waiting_reqs']} wait")

    def prefill_since(self, loads):
        return change(loads["prefill DP0"], self.loads()["prefill DP0"])

    def watch_loads(self, only_progress):
        loads = self.loads()
        time.sleep(WINDOW_SECONDS)
        for rank, load in sorted(self.loads().items()):
            self.say(f"  /v1/loads of {rank}: {change(loads[rank], load, only_progress)}")

    def observe(self, name, steps="", only_progress=False):
        """Begins a fault under traffic, lets the earlier chats end, and records what changes in one window. Returns its
        last counters."""
        self.say(f"{name}:")
        with Client(self.service.url, [self.question], pause=1.5, timeout=TIMEOUT_SECONDS,
                    limit=TIMEOUT_SECONDS) as client:
            time.sleep(2)
            self.steps.perform(steps)
            time.sleep(SETTLE_SECONDS)
            start, counters = time.monotonic(), self.counters()
            self.watch_loads(only_progress)
            self.say_rising(counters, PROGRESS if only_progress else PROGRESS + ENDS)
            counters = self.counters()
            if not only_progress:
                self.say(f"  /health: {self.health()}")
        kinds = {(chat.error or "right text").partition(":")[0] for chat in client.chats if chat.begun > start}
        self.say(f"  streams: {', '.join(sorted(kinds))}")
        return counters

    def recover(self, steps):
        self.steps.perform(steps)
        wait_for("right answers", lambda: not any(
            chat(self.service.url, self.question, timeout=20, limit=20).error for _ in range(2)), 240)

    def generate(self, dp_rank):
        """The status and the document of decode for a request that passes no router."""
        request = {"text": self.question.prompt, "sampling_params": {"max_new_tokens": 4, "temperature": 0},
                   "bootstrap_port": 8998, "bootstrap_host": self.service.find("prefill-0/0")[0].address,
                   "bootstrap_room": random.getrandbits(62)}
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(ask, f"{self.urls['prefill']}/generate", request)
            status, text = ask(f"{self.urls['decode']}/generate", request | {"routed_dp_rank": dp_rank})
        return status, status and json.loads(text)


class OldObserver(Observer):
    """SGLang 0.5 gives its snapshots at /get_load. They have no time, so only a change of their numbers shows life."""

    path = "/get_load"

    def loads(self):
        return {f"{role} DP{rank['dp_rank']}": (rank["num_reqs"], rank["num_waiting_reqs"], rank["num_tokens"])
                for role, url in self.urls.items() for rank in json.loads(text_of(url + self.path))}

    def say_queues(self):
        for rank, (requests, waiting, _) in sorted(self.loads().items()):
            self.say(f"  {rank}: {requests - waiting} run, {waiting} wait")
        for role, url in self.urls.items():
            status, _ = ask(f"{url}/v1/loads")
            expect(f"the status of /v1/loads of {role}", status, 200 if self.service.engine.has_old_fastapi else 500)

    def prefill_since(self, loads):
        now = self.loads()["prefill DP0"]
        return f"{'the same' if now == loads['prefill DP0'] else 'changed'}, {now[0]} requests"

    def watch_loads(self, only_progress):
        """The numbers are no sign. They can stay the same for a whole window while decode works."""
        time.sleep(WINDOW_SECONDS)
        self.loads()


def change(before, after, only_progress=False):
    """Whether the snapshot of a rank was renewed, and whether its work goes on. A rank without work may have requests
    that wait."""
    def work(load):
        return load["total_prefill_uncached_tokens"], (load.get("decode_moments") or [0])[0]

    if before["timestamp"] == after["timestamp"]:
        return "old"
    if work(before) != work(after):
        return "fresh, works"
    queues = [name for name, count in sorted(after["disaggregation"].items()) if name.endswith("_queue_reqs")
              and count > 1]
    return ", ".join(["fresh, no work", *([] if only_progress else queues)])


def record_load(observer):
    observer.say("12 users for 8 slots:")
    with Client(observer.service.url, [observer.service.engine.question(6, 60)], users=12, timeout=120) as client:
        time.sleep(12)
        observer.say_queues()
        observer.say(f"  /health: {observer.health()}")
    observer.say(f"  errors: {client.errors()}")
    observer.say("a long pass:")
    with Client(observer.service.url, [observer.service.engine.question(1000, 2)], users=1, timeout=120) as client:
        time.sleep(5)
        loads = observer.loads()
        observer.say(f"  /health: {observer.health()}")
        observer.say(f"  {observer.path} of prefill in the pass: {observer.prefill_since(loads)}")
        time.sleep(PASS_SECONDS)
        observer.say(f"  and in the next pass: {observer.prefill_since(loads)}")
    observer.say(f"  errors: {client.errors()}")


def record_pauses(observer, targets):
    steps = observer.steps
    record_load(observer)
    steps.freeze("decode-0/0/detokenizer")
    observer.say(f"/health with a frozen detokenizer of decode and no traffic: {observer.health()}")
    steps.thaw("decode-0/0/detokenizer")
    observer.observe("no fault")
    for target in targets:
        observer.observe(f"frozen {target}", f"freeze {target}")
        observer.recover(f"thaw {target}")


def record_frozen_prefill(observer):
    counters = observer.observe("frozen prefill-0/0/scheduler", "freeze prefill-0/0/scheduler")
    observer.say("and after the clients have left:")
    observer.say_rising(counters, ENDS)


def record(observer):
    record_pauses(observer, PROCESSES)
    record_frozen_prefill(observer)
    observer.recover("thaw prefill-0/0/scheduler")
    # Each DP rank of SGLang gives up at another time, which depends on its heartbeats. So does the answer of /health.
    observer.observe("blocked path", "block prefill-0 decode-0", only_progress=True)
    observer.recover("unblock")
    record_lasting_faults(observer)


def record_old(observer):
    """MemFabric 1.0.8 forgets a frozen scheduler for good. So that fault comes last."""
    record_pauses(observer, [target for target in PROCESSES if not target.endswith("scheduler")])
    record_lasting_faults(observer)
    observer.observe("frozen decode-0/0/scheduler", "freeze decode-0/0/scheduler")


def record_lasting_faults(observer):
    steps = observer.steps
    right = [observer.generate(rank)[1] for rank in (0, 1)]
    expect("routed_dp_rank chooses the rank", [answer["meta_info"]["dp_rank"] for answer in right], [0, 1])
    steps.fail_write("prefill-0")
    observer.say(
        f"status of DP1, DP1 and DP0 after one failed write: {[observer.generate(rank)[0] for rank in (1, 1, 0)]}")
    log = (observer.service.shard("prefill-0.g1.r0") / "log/engine.log").read_text()
    observer.say(f"prefill logs the failed session: {bool(re.search(r'Session [0-9.:_]+ failed', log))}")
    observer.observe("DP1 is banned")
    observer.observe("decode also has other weights", "swap-weights decode-0")
    first, *later = zip(observer.generate(0)[1]["output_ids"], right[0]["output_ids"], strict=True)
    observer.say(f"  the first token is right: {first[0] == first[1]}; all others: {all(a == b for a, b in later)}")
    path = json.loads(text_of(f"{observer.urls['decode']}/model_info"))["model_path"]
    observer.say(f"  /model_info: {path.replace(observer.service.engine.weights, 'WEIGHTS')}")


def signs_of(engine, recording):
    """Runs one recording in a new cluster, and returns its lines."""
    with Service(engine, "three nodes") as service:
        service.set_times(load=0, token=TOKEN_SECONDS, prefill=PASS_SECONDS / PASS_TOKENS)
        service.settings["overrides"]["environment"]["SGLANG_HEALTH_CHECK_TIMEOUT"] = HEALTH_SECONDS
        # The ban of a decode rank must last.
        service.settings["overrides"]["roles"] = {
            "prefill": {"environment": {"SGLANG_FAILED_SESSION_IDLE_TIMEOUT_S": 600}}}
        # The routers must pass every request to the engines, and send none of their own.
        service.settings["overrides"]["router"] = {
            "arguments": {"--health-check-interval-secs": 3600, "--disable-circuit-breaker": True}}
        service.form()
        observer = (OldObserver if engine.is_old else Observer)(service)
        observer.steps.kill_agents()
        recording(observer)
        # The logs remain if the signs differ.
        service.keeps_logs = not UPDATES and "\n".join(observer.lines) not in golden_of(engine).read_text()
        return observer.lines


def golden_of(engine):
    return pathlib.Path(__file__).with_name("signs-0.5.txt" if engine.is_old else "signs.txt")


def compare(name, lines, golden):
    if UPDATES and name != Rehearsal.name:
        golden.write_text("\n".join(lines) + "\n")
    wanted = golden.read_text().splitlines()
    if differences := list(difflib.unified_diff(wanted, lines, golden.name, name, n=8, lineterm="")):
        raise LabError("\n".join(["the signs differ", *differences]))


def main(name):
    engine = ENGINES[name]()
    recordings = [record_old, record_frozen_prefill] if engine.is_old else [record]
    compare(name, [line for recording in recordings for line in signs_of(engine, recording)], golden_of(engine))


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] not in ENGINES:
        sys.exit(__doc__)
    isolate()
    main(sys.argv[1])
