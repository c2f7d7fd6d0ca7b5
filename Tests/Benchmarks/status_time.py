#!/usr/bin/env python3
"""Measures `glm-agent status` against a rehearsed cluster. The exit code is 1 if it takes more than 10 ms.

    Tests/Benchmarks/status_time.py PROGRAM

PROGRAM is the portable program of an archive. Other work on the machine delays most runs, so the fastest one is judged.
"""

import subprocess
import sys
import tempfile
import time

LIMIT_SECONDS = 0.010


def seconds_of(command):
    start = time.monotonic()
    subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
    return time.monotonic() - start


def main(program):
    with tempfile.TemporaryDirectory() as directory, subprocess.Popen(
            [program, "rehearse", "--dir", directory], stdout=subprocess.PIPE, text=True) as rehearsal:
        try:
            if not any("Ctrl-C ends it" in line for line in rehearsal.stdout):
                return "the rehearsal has ended before it was ready"
            seconds = sorted(seconds_of([program, "status", "--socket", f"{directory}/node-1/agent.sock"]) for _ in range(101))
        finally:
            rehearsal.terminate()
            rehearsal.stdout.read()
    print(f"status: fastest {seconds[0] * 1000:.1f} ms, median {seconds[50] * 1000:.1f} ms")
    return 0 if seconds[0] <= LIMIT_SECONDS else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
