#!/usr/bin/env python3
"""bottlenecks.py PROGRAM produces each answer of `why --slow` with real agents and rehearsal engines.

Each case changes the model of load (Tests/Support/rehearsal.md) and sends the same requests. The logs remain after a failure.
"""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import pty
import shutil
import subprocess
import sys
import tempfile
import threading
import time

from agents import ADDRESSES, Agents, ask, expect, wait_for

CLIENTS = 12
# A request needs room for 30 tokens, and it generates for about a second.
REQUEST = {"model": "tiny", "prompt": " ".join(["word"] * 20), "max_tokens": 10, "stream": True}
PUBLISHED = "published: {ttft: 1.5s, tpot: 400ms, heading: a, category: b, deploy_mode: c, dataset: d, configuration: e}\n"
PAIR = PUBLISHED + pathlib.Path(__file__).with_name("profile.yaml").read_text()
MIXED = PAIR.partition("roles:")[0].replace("cards: 3", "cards: 1") + (
    "roles: {mixed: {groups: 1, nodes: 1, devices: 1, ports: {http: 18000, dist_init: 15000}}}")


def share(fraction):
    return PAIR.replace("\narguments:", f"\narguments:\n  --mem-fraction-static: {fraction}")


# The name, the variables of the model, the profile, and the expected kind and stage.
CASES = [
    ("slow prefill", {"PREFILL_SECONDS": 0.03}, PAIR, "prefill", "prefill_queue"),
    ("slow prefill that fills decode", {"PREFILL_SECONDS": 0.05, "MEMORY_TOKENS": 150}, PAIR, "prefill", "prefill_queue"),
    ("slow network", {"TRANSFER_SECONDS": 0.03}, PAIR, "network", "transfer"),
    ("large batches", {"BATCH_SECONDS": 0.05}, PAIR, "decode", "decode"),
    ("small cache", {"MEMORY_TOKENS": 600}, share(0.1), "memory", "decode_queue"),
    ("the same with a larger share", {"MEMORY_TOKENS": 600}, share(0.9), "none", None),
    ("small cache of a mixed engine", {"MEMORY_TOKENS": 60}, MIXED, "memory", "prefill_queue"),
]


@contextlib.contextmanager
def cluster(program, model, profile, addresses=ADDRESSES, **overrides):
    directory = pathlib.Path(tempfile.mkdtemp(prefix="glm-slow-"))
    print(f"    the logs are in {directory}", flush=True)
    model = {"LOAD_SECONDS": 0, "TOKEN_SECONDS": 0.1} | model
    environment = {f"GLM_REHEARSAL_{name}": value for name, value in model.items()}
    (directory / "profile.yaml").write_text(profile)
    settings = {
        "engine": "rehearsal", "model_path": str(directory), "timing": {"canary_interval": "4s"},
        "overrides": overrides | {"environment": environment}, "profile_file": str(directory / "profile.yaml"),
    }
    with Agents(program, directory, settings, addresses=addresses) as agents:
        wait_for("a ready cluster", lambda: agents.status().get("ready"))
        yield agents
    shutil.rmtree(directory)


@contextlib.contextmanager
def requests(agents, request=REQUEST, count=CLIENTS):
    """Each client sends one request after the other. Yields a growing list of the times of the answers."""
    status = agents.status()
    url = (status["routers"] or status["groups"])[0]["url"] + "/v1/completions"
    done = threading.Event()
    times = []

    def client():
        while not done.is_set():
            code, text = ask(url, request)
            if code != 200:
                sys.exit(f"FAILED  a request was answered with {code}: {text}")
            times.append(time.monotonic())

    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        clients = [pool.submit(client) for _ in range(count)]
        try:
            yield times
        finally:
            done.set()
        for finished in clients:
            finished.result()


def command(agents, *words, address=ADDRESSES[0]):
    return [agents.program, *words, "--socket", agents.directory / f"{address}.sock"]


def output(agents, *words, **node):
    return subprocess.check_output(command(agents, *words, **node), text=True, timeout=30)


def wait_for_answer(agents, kind, stage):
    """All nodes must give the answer for longer than two readings take."""
    since = time.monotonic()

    def has_lasted():
        nonlocal since
        for address in ADDRESSES:
            answer = json.loads(output(agents, "why", "--slow", "--json", address=address))
            if (answer["kind"], answer["stage"]) != (kind, stage):
                since = time.monotonic()
        time.sleep(1)
        return time.monotonic() - since > 12

    try:
        wait_for(f"the answer {kind} at {stage}", has_lasted, seconds=90)
    finally:
        print(output(agents, "top"), flush=True)


def check_terminal(agents):
    ours, theirs = pty.openpty()
    with subprocess.Popen(["timeout", "30", *command(agents, "top")], stdout=theirs) as top:
        os.close(theirs)
        text = b""
        while text.count(b"generating") < 2:
            text += os.read(ours, 4096)
        top.terminate()
    os.close(ours)
    expect("top redraws its lines in a terminal", b"F\x1b[J" in text, True)


def main(program):
    print("only probes and test requests")
    with cluster(program, {}, PAIR) as agents:
        wait_for_answer(agents, "idle", None)
        check_terminal(agents)
    print("metrics turned off")
    with cluster(program, {}, PAIR, arguments={"--enable-metrics": None}) as agents:
        wait_for("the reason", lambda: "without --enable-metrics" in output(agents, "why", "--slow"))
    for name, model, profile, kind, stage in CASES:
        print(name)
        with cluster(program, model, profile) as agents, requests(agents):
            wait_for_answer(agents, kind, stage)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(sys.argv[1])
