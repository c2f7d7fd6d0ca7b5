#!/usr/bin/env python3
"""advice.py [LOAD...] runs the command that `why --slow` advises, and compares the gain with the expected one.

The engines are the same in each case. The requests and the first layout differ. The clients measure the gain, not the
agents.
"""

import json
import statistics
import sys
import time

from bottlenecks import SHORT_PAIR, load, serving
from lab import expect, isolate, wait_for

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
    text = SHORT_PAIR.replace("cards: 3", f"cards: {prefill + decode}").replace("nodes: 2", "nodes: 1")
    text = text.replace("--tp-size: 2", "--tp-size: 1")
    return text.replace("prefill:\n    groups: 1", f"prefill:\n    groups: {prefill}").replace(
        "decode:\n    groups: 1", f"decode:\n    groups: {decode}")


def advice(cluster):
    return json.loads(cluster.glm("why", "--slow", "--json").stdout)["advice"]


def measure(cluster, words, tokens):
    """The answers per second, and the advice under that load. The queues first fill for 10 s."""
    with load(cluster, words, tokens, CLIENTS) as client:
        start = time.monotonic() + 10
        time.sleep(45)
        steady = sorted(chat.ended for chat in client.chats if chat.ended > start)
        print(cluster.glm("top").stdout, flush=True)
        # Answers come in bursts, so the slope is more exact than a count.
        return statistics.linear_regression(steady, range(len(steady))).slope, advice(cluster)


def check(nodes, first, words, tokens, best):
    with serving(MODEL, profile(*first), nodes) as cluster:
        expect("the command without requests", advice(cluster)["command"], None)
        before, given = measure(cluster, words, tokens)
        expect("the command", given["command"], "glm-agent scale prefill={} decode={}".format(*best))
        cluster.glm(*given["command"].split()[1:], "--yes", timeout=300)
        wait_for("the new layout", lambda: (status := cluster.status())["ready"] and not status["rollout"])
        after, then = measure(cluster, words, tokens)
        gain = after / before - 1
        print(f"    {before:.2f} -> {after:.2f} requests/s: a gain of {gain:.0%}, and {given['gain']:.0%} was expected")
        expect("the gain is within a quarter of the expected one", abs(gain - given["gain"]) <= given["gain"] / 4, True)
        expect("the command for the new layout", then["command"], None)


if __name__ == "__main__":
    if not set(sys.argv[1:]) <= set(LOADS):
        sys.exit(__doc__)
    isolate()
    for name in sys.argv[1:] or LOADS:
        print(name, flush=True)
        check(*LOADS[name])
