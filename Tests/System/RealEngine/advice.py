#!/usr/bin/env python3
"""advice.py PROGRAM [LOAD...] runs the command that `why --slow` advises, and compares the gain with the expected one.

The engines are the same in each case. The requests and the first layout differ. The clients measure the gain, not the agents.
"""

import json
import statistics
import subprocess
import sys
import time

from agents import expect, wait_for
from bottlenecks import PAIR, REQUEST, cluster, command, output, requests

# The times are long, so that the timers of the model set the speed even on a busy machine.
MODEL = {"PREFILL_SECONDS": 0.04, "TOKEN_SECONDS": 0.2, "BATCH_SECONDS": 0.002, "MEMORY_TOKENS": 300}
# Enough clients to saturate each of the layouts.
CLIENTS = 48
# The nodes, the first layout, the words of a prompt, the tokens of an answer, and the best layout.
LOADS = {
    "long-prompts": (4, (1, 3), 12, 3, (3, 1)),
    # The gain ends at the capacity of prefill, which the agent must estimate while prefill is mostly idle.
    "long-answers": (4, (3, 1), 9, 16, (2, 2)),
    "spares": (5, (1, 1), 10, 14, (3, 2)),
}


def profile(prefill, decode):
    """Each group has one node. The rehearsal engine does not limit the running requests."""
    text = PAIR.replace("cards: 3", f"cards: {prefill + decode}").replace("nodes: 2", "nodes: 1")
    text = text.replace("--tp-size: 2", "--tp-size: 1").replace("  --max-running-requests: 4\n", "")
    return text.replace("prefill:\n    groups: 1", f"prefill:\n    groups: {prefill}").replace(
        "decode:\n    groups: 1", f"decode:\n    groups: {decode}")


def advice(agents):
    return json.loads(output(agents, "why", "--slow", "--json"))["advice"]


def measure(agents, request):
    """The answers per second, and the advice under that load. The queues first fill for 10 s."""
    with requests(agents, request, CLIENTS) as times:
        start = time.monotonic() + 10
        time.sleep(45)
        steady = sorted(moment for moment in times if moment > start)
        print(output(agents, "top"), flush=True)
        # Answers come in bursts, so the slope is more exact than a count.
        return statistics.linear_regression(steady, range(len(steady))).slope, advice(agents)


def check(program, nodes, first, words, tokens, best):
    request = REQUEST | {"prompt": " ".join(["word"] * words), "max_tokens": tokens}
    addresses = [f"127.0.77.{number + 1}" for number in range(nodes)]
    with cluster(program, MODEL, profile(*first), addresses) as agents:
        expect("the command without requests", advice(agents)["command"], None)
        before, given = measure(agents, request)
        expect("the command", given["command"], "glm-agent scale prefill={} decode={}".format(*best))
        subprocess.run(command(agents, *given["command"].split()[1:], "--yes"), check=True, timeout=300)
        wait_for("the new layout", lambda: (status := agents.status())["ready"] and not status["rollout"])
        after, then = measure(agents, request)
        gain = after / before - 1
        print(f"    {before:.2f} -> {after:.2f} requests/s: a gain of {gain:.0%}, and {given['gain']:.0%} was expected")
        expect("the gain is within a quarter of the expected one", abs(gain - given["gain"]) <= given["gain"] / 4, True)
        expect("the command for the new layout", then["command"], None)


if __name__ == "__main__":
    if len(sys.argv) < 2 or not set(sys.argv[2:]) <= set(LOADS):
        sys.exit(__doc__)
    for name in sys.argv[2:] or LOADS:
        print(name, flush=True)
        check(sys.argv[1], *LOADS[name])
