#!/usr/bin/env python3
"""mixed_signs.py ENGINE records what a mixed engine with DP attention and speculation shows while DP rank 0 computes a
long prompt, and DP rank 1 has a short request. Both engines must give signs-mixed.txt. With UPDATE_GOLDEN=1, SGLang
writes it."""

import concurrent.futures
import json
import pathlib
import re
import sys
import time

from lab import isolate
from lab.engines import ENGINES
from lab.layouts import PASS_TOKENS
from lab.service import Service
from lab.steps import Steps
from lab.traffic import prompt_on_rank
from signs import compare, text_of

# The prompt takes about 40 s.
WORDS, PASS_SECONDS, WINDOW_SECONDS = 2000, 10, 8


def reading(url):
    """The snapshots of the DP ranks, and the tokens that have left the engine."""
    counts = re.findall(r"^sglang:(?:time_to_first_token|inter_token_latency)_seconds_count\{.*\} (\S+)",
                        text_of(f"{url}/metrics"), re.M)
    return json.loads(text_of(f"{url}/v1/loads"))["loads"], sum(map(float, counts))


def describe(before, after):
    def rises(count):
        return "rise" if count(after) > count(before) else "stay"
    return (f"DP{after['dp_rank']}: {'old' if before['timestamp'] == after['timestamp'] else 'fresh'}, "
            f"{after['num_running_reqs']} run, {after['num_waiting_reqs']} wait, "
            f"{'some' if after['num_used_tokens'] else 'no'} cache; "
            f"prompt tokens {rises(lambda load: load['total_prefill_uncached_tokens'])}, "
            f"steps {rises(lambda load: (load.get('decode_moments') or [0])[0])}")


def record(url):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        long = pool.submit(prompt_on_rank, url, 0, WORDS, 4)
        time.sleep(3)
        short = pool.submit(prompt_on_rank, url, 1, 6, 4)
        time.sleep(WINDOW_SECONDS)
        before, output = reading(url)
        time.sleep(WINDOW_SECONDS)
        after, later_output = reading(url)
        lines = [*map(describe, before, after), f"the output {'rises' if later_output > output else 'stays'}",
                 f"the short request {'has its answer' if short.done() else 'waits'}"]
        long.result()
        short.result()
    return lines


def main(name):
    with Service(ENGINES[name](), "speculative", timing={"canary_interval": "off"}) as service:
        service.set_times(load=0, token=0.25, prefill=PASS_SECONDS / PASS_TOKENS)
        service.form()
        url = service.group("mixed-0")["url"]
        Steps(service).kill_agents()
        lines = record(url)
    print(*(f"    {line}" for line in lines), sep="\n")
    compare(name, lines, pathlib.Path(__file__).with_name("signs-mixed.txt"))


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] not in ENGINES:
        sys.exit(__doc__)
    isolate()
    main(sys.argv[1])
