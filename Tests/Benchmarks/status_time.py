#!/usr/bin/env python3
"""Measures `glm-agent status` against a rehearsed cluster, beside curl with the same request.

    Tests/Benchmarks/status_time.py PROGRAM

PROGRAM is the portable program of an archive. Other work on the machine delays most runs, so the fastest one is judged.
The exit code is 1 if `status` takes more than 1.5 times as long as curl.
"""

import subprocess
import sys
import tempfile
import time

LIMIT_RATIO = 1.5


def seconds_of(command):
    start = time.monotonic()
    result = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    seconds = time.monotonic() - start
    if result.returncode:
        sys.exit(f"{' '.join(command)} ended with exit code {result.returncode}:\n{result.stdout}")
    return seconds


def main(program):
    with tempfile.TemporaryDirectory() as directory, subprocess.Popen(
            [program, "rehearse", "--dir", directory], stdout=subprocess.PIPE, text=True) as rehearsal:
        try:
            if not any("Ctrl-C ends it" in line for line in rehearsal.stdout):
                return "the rehearsal has ended before it was ready"
            socket = f"{directory}/node-1/agent.sock"
            # The rehearsal is ready when one node says so. This node may learn it later.
            seconds_of([program, "wait", "ready", "--timeout", "1m", "--socket", socket])
            commands = [[program, "status", "--socket", socket],
                        ["curl", "--silent", "--show-error", "--fail", "--unix-socket", socket,
                         "http://localhost/v1/status"]]
            rounds = [[seconds_of(command) for command in commands] for _ in range(101)]
        finally:
            rehearsal.terminate()
            rehearsal.stdout.read()
    status, curl = map(sorted, zip(*rounds))
    for name, seconds in ("status", status), ("curl", curl):
        print(f"{name}: fastest {seconds[0] * 1000:.1f} ms, median {seconds[50] * 1000:.1f} ms")
    if status[0] > LIMIT_RATIO * curl[0]:
        return (f"status takes {status[0] / curl[0]:.2f} times as long as curl, and the limit is {LIMIT_RATIO}. "
                f"Check with `ldd {program}` that it loads only glibc. If it does, profile `status`.")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
