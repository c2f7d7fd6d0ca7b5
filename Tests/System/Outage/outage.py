#!/usr/bin/env python3
"""Measures what a client sees when something fails or is changed, and compares it with the goals of scenarios.ini.

The directory of a scenario that fails is kept. It has the logs of the agents, the engines and the client.
"""

import argparse
import concurrent.futures
import configparser
import contextlib
import json
import os
import pathlib
import shlex
import subprocess
import sys
import tempfile
import threading
import time

from figures import CALM_SECONDS, goals_of, missed, seen_by_client
from lab import Client, LabError, chat, poll, wait_for
from lab.cgroups import equal_shares
from lab.engines import ENGINES, Rehearsal
from lab.layouts import PASS_TOKENS
from lab.network import isolated
from lab.service import Service
from lab.steps import Steps
from scripts import ScriptService, ScriptSteps
from servers import ServerSteps

SCENARIOS = pathlib.Path(__file__).resolve().with_name("scenarios.ini")
# The exit codes of one scenario.
HOLDS, MISSED, KNOWN = 0, 1, 3


def make_client(service, scenario):
    """The client, and the seconds for which it waits for an answer, or 0 for `users`. scenarios.ini describes the three
    clients."""
    question = service.engine.question
    token = scenario.getfloat("token", 0.25 if service.is_tiny else 0.05)
    service.set_times(token=token, prefill=scenario.getfloat("pass", 0) / PASS_TOKENS)
    if "users" in scenario:
        return Client(service.url, [question(scenario.getint("words"), 24)], scenario.getint("users"), pause=2,
                      timeout=400), 0
    if service.is_tiny:
        return Client(service.url, [question(6, 24)], pause=2, timeout=30), 30
    short = question(6, 20)
    return Client(service.url, [short, question(6, 300)] + [short] * 18, pause=0.5, timeout=15), 15


@contextlib.contextmanager
def watched(service):
    """Yields a growing list of the time, `ready` and `serving` of the status."""
    looks, is_over = [], threading.Event()

    def look():
        while not is_over.wait(1):
            status = service.status()
            looks.append((time.monotonic(), status.get("ready"), status.get("serving")))

    with concurrent.futures.ThreadPoolExecutor() as pool:
        looking = pool.submit(look)
        try:
            yield looks
        finally:
            is_over.set()
        looking.result()


def measure(service, steps, scenario):
    """Returns the figures and their goals."""
    client, timeout = make_client(service, scenario)
    steps.client = client
    start_seconds = service.form()
    load_seconds = service.engine.load_seconds or start_seconds
    goals, loads = goals_of(scenario, load_seconds), service.loads()
    if service.is_tiny and "silence" in goals:
        goals["silence"] += 7

    def is_calm():
        recent = [chat for chat in client.chats if chat.ended > time.monotonic() - CALM_SECONDS]
        return recent and not any(chat.error for chat in recent) and service.ready_groups() == goals["groups"]

    if error := chat(service.url, service.engine.question(6, 4)).error:
        raise LabError(f"the cluster was ready, but a chat failed: {error}")
    service.callback(
        lambda: (service.directory / "client.txt").write_text("".join(f"{chat[1:]}\n" for chat in client.chats)))
    with watched(service) as looks, client:
        if timeout and wait_for("the first chats", lambda: len(client.chats) >= 4) and client.errors():
            raise LabError(f"the cluster was ready, but a chat failed: {client.errors()[0]}")
        begun = time.monotonic()
        steps.perform(scenario["steps"])
        if timeout:
            # A chat that hangs since the last step must have failed before the scenario can be calm.
            time.sleep(timeout + 5)
            poll(is_calm, max(load_seconds + (90 if service.is_tiny else 60),
                              begun + goals.get("harm", 0) + timeout - time.monotonic()), pause=1)
        ended, groups = time.monotonic(), service.ready_groups()
    steps.finish()
    # A gray fault may show only after the client has left. That must not count as a missing group.
    if "harm" not in goals:
        groups = service.ready_groups()
    return seen_by_client(client.chats, looks, begun, ended) | {
        "loads": len(service.loads() - loads), "groups": groups}, goals


def judge(scenario, engine, keeps_logs):
    """Runs one scenario and prints its result. Returns the exit code."""
    make_service, make_steps = (ScriptService, ScriptSteps) if scenario.getboolean("scripts") else (Service, Steps)
    equipment = []
    if "server" in scenario:
        make_steps, equipment = ServerSteps, [scenario["server"]]
    if scenario.getboolean("on_disk"):
        tempfile.tempdir = "/var/tmp"
    try:
        # A mistake in the scenario must not cost a load.
        make_steps.parse(scenario["steps"])
        goals_of(scenario, load_seconds=0)
        rehearsal = Rehearsal(scenario["router"], scenario.getint("load"), scenario["memfabric"])
        with make_service(
                rehearsal if engine == Rehearsal.name else ENGINES[engine](), scenario["layout"],
                scenario.getint("spares"), scenario.getboolean("tiny"), **json.loads(scenario["settings"])) as service:
            service.keeps_logs = keeps_logs
            if engine == Rehearsal.name and make_service is Service:
                service.use_npus()
            try:
                figures, goals = measure(service, make_steps(service, *equipment), scenario)
            finally:
                told = [service.glm(command, check=False).stdout for command in ("status", "why", "events")]
                (service.directory / "told.txt").write_text("\n".join(told))
            text = ", ".join(f"{name} {figures[name]:.4g} ({goal:.4g})" for name, goal in goals.items()).replace(
                "inf", "endless")
            misses, known = missed(figures, goals), scenario.get("known_failure", "").split()
            if unknown := [name for name in misses if name not in known]:
                raise LabError(f"it misses {' and '.join(unknown)}: {text}")
    except LabError as error:
        print(f"FAILED {scenario.name}: {error}")
        return MISSED
    print(f"{'known' if misses else 'holds':7}{scenario.name:63} {text}"
          f"{'; its known failure did not occur' * bool(known and not misses)}")
    return KNOWN if misses else HOLDS


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("words", nargs="*", help="run only the scenarios whose name contains one of them")
    parser.add_argument("--engine", choices=ENGINES, default=Rehearsal.name)
    parser.add_argument("--file", type=pathlib.Path, default=SCENARIOS,
                        help="other scenarios, with the defaults of scenarios.ini")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="how many scenarios run at the same time")
    parser.add_argument("--keep", action="store_true", help="keep the logs of all scenarios")
    parser.add_argument("--one", help=argparse.SUPPRESS)
    arguments = parser.parse_intermixed_args()
    file = configparser.ConfigParser()
    file.read_string(SCENARIOS.read_text())
    file.clear()
    try:
        file.read_string(arguments.file.read_text(), str(arguments.file))
    except (OSError, configparser.Error) as error:
        return f"{error}\nA scenario is a line `[NAME]`, and lines `KEY = VALUE`."
    for name in file.sections():
        engines = file[name]["engines"].split()
        if not engines or set(engines) - set(ENGINES):
            return f"{name}: `engines = {' '.join(engines)}` must name some of: {' '.join(ENGINES)}"
    if arguments.one:
        return judge(file[arguments.one], arguments.engine, arguments.keep)

    def run_isolated(name):
        with contextlib.ExitStack() as stack:
            done = subprocess.run([*equal_shares(stack), *isolated(sys.executable, *sys.argv, "--one", name)],
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        options = ["--engine", arguments.engine] + ([] if arguments.file == SCENARIOS
                                                    else ["--file", str(arguments.file)])
        replay = ("" if done.returncode in (HOLDS, KNOWN)
                  else f"    repeat it: Tests/run outage {shlex.join([*options, name])}\n")
        print(done.stdout + replay, end="", flush=True)
        return done.returncode

    chosen = [name for name in file.sections()
              if any(word in name for word in arguments.words or [""])
              and arguments.engine in file[name]["engines"].split()]
    if not chosen:
        return f"no scenario for {arguments.engine} in {arguments.file} has one of these words in its name"
    print(f"{len(chosen)} scenarios with the engine {arguments.engine}; each figure has its goal in parentheses",
          flush=True)
    alone = [name for name in chosen if file[name].getboolean("alone")]
    with concurrent.futures.ThreadPoolExecutor(arguments.jobs) as pool:
        codes = list(pool.map(run_isolated, [name for name in chosen if name not in alone]))
    codes += map(run_isolated, alone)
    failed = len(codes) - codes.count(HOLDS) - codes.count(KNOWN)
    print(f"{codes.count(HOLDS)} hold, {codes.count(KNOWN)} are known failures, {failed} failed")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
