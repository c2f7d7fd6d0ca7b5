#!/usr/bin/env python3
"""Runs the built Swift tests in several processes at once, and prints the time of each suite.

    Tests/Support/suites.py DIRECTORY [PATTERN] [--half computing|waiting]

DIRECTORY has the built tests. PATTERN is a regular expression that selects tests by their full names.
The output of a suite is shown only if the suite fails. No suite is repeated.
"""

import argparse
import os
import queue
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor

# These suites only compute. They run only when a core is idle, so that they do not delay the suites with real
# processes.
COMPUTING = re.compile(
    "(Base|CBOR|YAML|Ascend|Diagnosis|Profiles|Planning|Doctor|Supervision|Membership|Consensus|ClusterState"
    "|WireProtocol|Node|Simulation|Shell|Fleet|Tidy|Fuzz)Tests")
# These suites use fixed ports, or the first free addresses as `glm-agent rehearse` does.
FIXED_PORTS = re.compile("(AgentCLI|AgentRuntime)Tests|.*Rehears.*")
# How many suites of each kind run at once. All other suites mostly wait, and have addresses of their own.
LANES = {"waiting": int(os.environ.get("GLM_TEST_WAITING_SUITES", 6)), "fixed ports": 1, "computing": 3}
# The longest suites begin first, so that all lanes end at about the same time. These take longer than the number of
# their tests suggests.
LONG = re.compile("SimulationTests|.*/(Canary|HungDisk|RealRouter|Bench|LostDisks|Drill|TwoClusters|Loading)Tests")
# These tests run only in `Tests/run thorough`, or if PATTERN is given. They are slow.
NIGHTLY = ("PlantedBugTests|SeedTests/`(sixty|seeds that once)|EnduranceTests/`after twenty"
           "|RealRouterTests/(?!`the real router drops)")
IS_NIGHT = "GLM_TEST_NIGHTLY" in os.environ
# This limit only ends a suite that hangs.
HANG_SECONDS = 3600


def suite_of(test):
    """The target of a test. The end-to-end tests are divided further."""
    return re.match(r"EndToEndTests\.EndToEnd/\w+|\w+", test).group()


def kind_of(suite):
    if COMPUTING.fullmatch(suite):
        return "computing"
    return "fixed ports" if FIXED_PORTS.fullmatch(suite) else "waiting"


def run(program, suite, pattern, lane):
    """Runs one suite. Returns whether it has passed."""
    # Only the name of a test has a parenthesis. A filter that matches a suite selects all its tests.
    command = [*program, "--no-parallel", "--filter", rf"^(?=.*(?:{pattern})){re.escape(suite)}[./].*\("]
    if kind_of(suite) == "computing":
        # mimalloc saves a fifth of the time. A sanitizer needs its own allocator.
        preload = [] if "LSAN_OPTIONS" in os.environ else ["env", "LD_PRELOAD=libmimalloc.so.2"]
        command = ["chrt", "--idle", "0", *preload, *command]
    started = time.monotonic()
    with tempfile.TemporaryFile("w+", errors="replace") as output:
        process = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
            env=dict(os.environ, GLM_TEST_LANE=str(lane)))
        watchdog = threading.Timer(HANG_SECONDS, os.kill, [process.pid, signal.SIGKILL])
        watchdog.start()
        _, status, usage = os.wait4(process.pid, 0)
        watchdog.cancel()
        output.seek(0)
        lines = [line for line in output if not re.search(r" started\.$| passed after ", line)]
    times = f"{time.monotonic() - started:4.0f} s, {usage.ru_utime + usage.ru_stime:3.0f} s of processor time"
    if status == 0:
        print(f"    passed {times}  {suite}", flush=True)
    else:
        print(f"{''.join(lines)}    FAILED {times}  {suite}\n    repeat it: Tests/run only {suite}", flush=True)
    return status == 0


def main(directory, pattern, half):
    program = [f"{directory}/glm-agentPackageTests.xctest", "--testing-library", "swift-testing"]
    listed = subprocess.run([*program, "--list-tests"], capture_output=True, text=True, check=True).stdout
    tests = [suite_of(test) for test in listed.splitlines() if re.search(pattern, test)]
    if half:
        wants_computing = half == "computing"
        tests = [suite for suite in tests if (kind_of(suite) == "computing") == wants_computing]
    if not tests:
        sys.exit(f"no test matches {pattern}")
    waiting = {kind: queue.SimpleQueue() for kind in LANES}
    for suite in sorted(set(tests), key=lambda suite: (not LONG.fullmatch(suite), -tests.count(suite), suite)):
        waiting[kind_of(suite)].put(suite)
    lanes = [kind for kind, count in LANES.items() for _ in range(count)]
    for kind in lanes:
        waiting[kind].put(None)

    def failures(lane):
        return [suite for suite in iter(waiting[lanes[lane]].get, None) if not run(program, suite, pattern, lane)]

    with ThreadPoolExecutor(len(lanes)) as pool:
        failed = sum(pool.map(failures, range(len(lanes))), [])
    print(f"    {len(tests)} tests; failed suites: {', '.join(failed) or 'none'}")
    return 1 if failed else 0


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("directory")
    parser.add_argument("pattern", nargs="?", default="." if IS_NIGHT else f"^(?!.*(?:{NIGHTLY}))")
    parser.add_argument("--half", choices=["computing", "waiting"], help="the suites that only compute, or all others")
    sys.exit(main(**vars(parser.parse_args())))
