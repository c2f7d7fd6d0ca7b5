#!/usr/bin/env python3
"""Measures what a client sees when something fails or is changed, and compares it with the goals of scenarios.ini. Needs root.

The time without an answer is the longest time between two complete short chats, so it is never less than half a second.
The directory of a scenario that misses its goal is kept. It has the logs of the agents, the engines and the client.
"""

import argparse
import concurrent.futures
import configparser
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

from lab import LOAD_SECONDS, PORT, Lab, LabError, wait_for
from scripts import ScriptLab

HERE = pathlib.Path(__file__).resolve().parent
# A scenario ends when no chat has failed for CALM_SECONDS, but not before WATCH_SECONDS after its last step.
CALM_SECONDS, WATCH_SECONDS, LIMIT_SECONDS = 8, 20, 90
ROW = "{:7}{:62}{:>15}{:>7}{:>8}{:>8}   {}"


def measure(lab, scenario):
    """Returns the seconds without an answer (None for never again), the loads, the failed chats and the ready groups."""
    wait_for("the cluster to be ready", lab.is_ready, 180)
    path = lab.directory / "client.jsonl"
    with open(path, "ab") as file:
        command = lab.network.inside("switch", sys.executable, str(HERE / "client.py"), lab.address, str(PORT))
        client = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=file)

    def chats():
        return [json.loads(line) for line in path.read_text().split("\n")[:-1]]

    def is_calm():
        recent = [chat for chat in chats() if chat["ended"] > time.monotonic() - CALM_SECONDS]
        return recent and not any(chat["error"] for chat in recent) and lab.ready_groups() == scenario.getint("groups")

    with client:
        wait_for("the first chats", lambda: len(chats()) >= 4, 30)
        if errors := [chat["error"] for chat in chats() if chat["error"]]:
            raise LabError(f"the cluster was ready, but a chat failed: {errors[0]}")
        loads, begun = lab.loads(), time.monotonic()
        for step in scenario["steps"].split(","):
            lab.perform(step)
        deadline = time.monotonic() + LIMIT_SECONDS
        time.sleep(WATCH_SECONDS)
        while not is_calm() and time.monotonic() < deadline:
            time.sleep(1)
        ended = time.monotonic()
    lab.finish()
    answers = sorted(chat["ended"] for chat in chats() if chat["is_short"] and not chat["error"])
    times = [max(t for t in answers if t <= begun), *(t for t in answers if begun < t < ended), ended]
    gap = None if ended - times[-2] > CALM_SECONDS else max(b - a for a, b in zip(times, times[1:]))
    return gap, len(lab.loads() - loads), sum(bool(chat["error"]) for chat in chats()), lab.ready_groups()


def judge(program, scenario):
    """Whether the scenario meets its goal, and its row of the table."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="outage-"))
    try:
        kind = ScriptLab if scenario.getboolean("scripts") else Lab
        with kind(program, scenario["layout"], scenario.getint("spares"), scenario["router"], directory) as lab:
            try:
                gap, loads, failed, groups = measure(lab, scenario)
            finally:
                if kind is Lab:
                    (directory / "status.txt").write_text(lab.command("status").stdout)
    except LabError as error:
        return False, f"ERROR  {scenario.name}: {error}; see {directory}"
    most_failed = scenario.getint("failed")
    is_in_time = gap is None if scenario["seconds"] == "never" else gap is not None and gap <= scenario.getint("seconds")
    holds = (is_in_time and loads <= scenario.getint("loads")
             and (most_failed is None or failed <= most_failed) and groups == scenario.getint("groups"))
    goal = ", ".join(scenario.get(key, "any") for key in ("seconds", "loads", "failed", "groups"))
    if holds:
        shutil.rmtree(directory)
    return holds, ROW.format("holds" if holds else "MISSED", scenario.name, "never again" if gap is None else f"{gap:.1f} s",
                             loads, failed, groups, goal + ("" if holds else f"; see {directory}"))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=os.path.abspath)
    parser.add_argument("words", nargs="*", help="run only the scenarios whose name contains one of them")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="how many scenarios run at the same time")
    arguments = parser.parse_intermixed_args()
    file = configparser.ConfigParser()
    file.read_string((HERE / "scenarios.ini").read_text())
    chosen = [file[name] for name in file.sections() if any(word in name for word in arguments.words or [""])]
    if not chosen:
        sys.exit(f"no scenario in {HERE}/scenarios.ini has one of these words in its name")
    print(ROW.format("", f"scenario (a load takes {LOAD_SECONDS} s)", "without answer", "loads", "failed", "groups", "goal"))
    held = 0
    with concurrent.futures.ThreadPoolExecutor(arguments.jobs) as pool:
        for holds, row in pool.map(lambda scenario: judge(arguments.program, scenario), chosen):
            print(row, flush=True)
            held += holds
    print(f"{held} of {len(chosen)} scenarios hold")
    sys.exit(held != len(chosen))


if __name__ == "__main__":
    main()
