#!/usr/bin/env python3
"""Runs SGLang's own benchmark against real SGLang, in turns under the rendered scripts and under the agents.

Each DP rank has one slot, and the benchmark fills them all. So a request that disturbs the round robin costs much.
"""

import argparse
import json
import os
import statistics
import sys

from lab import LabError, chat, isolate, run
from lab.engines import ENGINES, Rehearsal, SGLang
from lab.layouts import PASS_TOKENS
from lab.service import Service
from lab.traffic import any_question, at_once
from scripts import ScriptService

GOAL, RANKS = 0.99, 2
PASSES, PASS_SECONDS, TOKENS, TOKEN_SECONDS, TOKENIZER_SECONDS = 4, 1.2, 200, 0.15, 0.3
# The last pass is not quite full. A word of the tiny model has 4.6 bytes.
WORDS, WORD_BYTES = PASSES * PASS_TOKENS - 32, 4.6
# SGLang divides the slots and the tokens of a pass among the DP ranks.
ARGUMENTS = {
    "--dp-size": RANKS, "--enable-dp-attention": True, "--enable-dp-lm-head": True, "--disable-overlap-schedule": True,
    "--load-balance-method": "round_robin", "--max-running-requests": RANKS,
    "--chunked-prefill-size": RANKS * PASS_TOKENS}
# This is bench_serving under its present name. Random prompts do not need the package `datasets`.
BENCHMARK = """
import runpy, sys, transformers, unittest.mock
sys.modules["datasets"] = unittest.mock.MagicMock(__spec__=unittest.mock.Mock())
runpy.run_module("sglang.benchmark.server_traffic", run_name="__main__", alter_sys=True)
"""


def benchmark(service, requests):
    file = service.directory / "benchmark.json"
    run(SGLang.home / "venv/bin/python", "-c", BENCHMARK, "--backend", "sglang", "--base-url", service.url,
        "--model", service.engine.weights, "--served-model-name", "glm-5", "--dataset-name", "random-ids",
        "--random-input-len", WORDS, "--random-output-len", TOKENS, "--random-range-ratio", 1, "--seed", 1,
        "--num-prompts", requests, "--max-concurrency", RANKS, "--warmup-requests", 0, "--disable-tqdm",
        "--output-file", file, env={"PATH": os.environ["PATH"], "HF_HUB_OFFLINE": "1"}, timeout=300 + 100 * requests)
    result = json.loads(file.read_text())
    if result["total_output_tokens"] != requests * TOKENS:
        raise LabError(f"{requests} requests got only {result['total_output_tokens']} tokens")
    return result


def measure(make_service, arguments):
    variables = {"GLM_LAB_STEADY_PASSES": 1, "GLM_LAB_BYTE_SECONDS": f"{TOKENIZER_SECONDS / WORDS / WORD_BYTES:.7f}"}
    overrides = {"environment": variables, "roles": {"mixed": {"arguments": ARGUMENTS}}}
    with make_service(ENGINES[arguments.engine](), "mixed", overrides=overrides) as service:
        service.keeps_logs = arguments.keep
        service.set_times(token=TOKEN_SECONDS, prefill=PASS_SECONDS / PASS_TOKENS)
        service.form()
        for first in at_once(lambda question: chat(service.url, question), [any_question(6, 4)] * RANKS):
            if first.error:
                raise LabError(f"the service was ready, but a chat failed: {first.error}")
        return benchmark(service, RANKS * arguments.rounds)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pairs", type=int, default=3, help="the runs of each side")
    parser.add_argument("--rounds", type=int, default=2, help="the requests for each slot in one run")
    parser.add_argument("--engine", choices=sorted(set(ENGINES) - {Rehearsal.name}), default=SGLang.name)
    parser.add_argument("--keep", action="store_true", help="keep the logs")
    arguments = parser.parse_args()
    speeds = {"scripts": [], "agent": []}
    for pair in range(1, arguments.pairs + 1):
        for side, make_service in ("scripts", ScriptService), ("agent", Service):
            result = measure(make_service, arguments)
            speeds[side].append(result["output_throughput"])
            print(f"run {pair}, {side:8}{speeds[side][-1]:6.2f} tokens/s for {result['duration']:.1f} s; "
                  f"first token {result['mean_ttft_ms'] / 1000:.2f} s, each token {result['mean_tpot_ms']:.1f} ms; "
                  f"load of the machine {os.getloadavg()[0]:.1f}", flush=True)
    means = {side: statistics.harmonic_mean(values) for side, values in speeds.items()}
    for side, values in speeds.items():
        print(f"{side:8}{means[side]:6.2f} tokens/s, from {min(values):.2f} to {max(values):.2f}; "
              f"the spread is {(max(values) - min(values)) / means[side]:.1%}")
    ratio = means["agent"] / means["scripts"]
    pairs = ", ".join(f"{ours / theirs:.1%}" for ours, theirs in zip(speeds["agent"], speeds["scripts"]))
    print(f"the agent has {ratio:.2%} of the throughput of the scripts; the goal is {GOAL:.0%}; each pair: {pairs}")
    return ratio < GOAL


if __name__ == "__main__":
    isolate()
    sys.exit(main())
