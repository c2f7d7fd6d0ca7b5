#!/usr/bin/env python3
"""ranks.py ENGINE shows which field chooses a DP rank, and what the prefix cache of each rank holds.

SGLang and the rehearsal engine must meet the same expectations.
"""

import itertools
import json
import re
import sys

from lab import ask, expect, isolate
from lab.engines import ENGINES, Rehearsal
from lab.service import Service

PAGE = 16


def main(engine, is_old):
    overrides = {"environment": {}, "arguments": {"--page-size": PAGE}}
    with Service(engine, "speculative", has_prefix_cache=True, overrides=overrides) as service:
        service.form()
        url, numbers = service.group("mixed-0")["url"], itertools.count(1)

        def generate(text, **fields):
            status, answer = ask(f"{url}/generate", {"text": text, "sampling_params": {"max_new_tokens": 1}} | fields)
            expect("the status of a generation", status, 200)
            return json.loads(answer)["meta_info"]

        def prompt(words):
            return " ".join([f"w{next(numbers)}"] * words)

        def ranks(**fields):
            return {generate(prompt(3), **fields)["dp_rank"] for _ in range(6)}

        def total(name):
            found = re.findall(rf"(?m)^sglang:{name}_total\S* (\S+)$", ask(f"{url}/metrics")[1])
            return sum(map(float, found))

        expect("the ranks without a field", ranks(), {0, 1})
        expect("the ranks with routed_dp_rank", ranks(routed_dp_rank=1), {1})

        text, before = prompt(3 * PAGE), total("cached_tokens")
        cases = [(text, 0, None), (text, 0, None), (f"{text} {prompt(5)}", 0, None), (text, 1, None), (text, 0, "salt")]
        cached = [generate(text, routed_dp_rank=rank, extra_key=salt)["cached_tokens"] for text, rank, salt in cases]
        expect("the cached tokens", cached, [0, 2 * PAGE, 3 * PAGE, 0, 0])
        expect("the cached tokens in the metrics", total("cached_tokens") - before, sum(cached))

        def cached_after_completions(headers=(), **fields):
            text = prompt(3 * PAGE)
            for _ in range(6):
                ask(f"{url}/v1/completions", {"model": "glm-5", "prompt": text, "max_tokens": 1} | fields,
                    headers=headers)
            return [generate(text, routed_dp_rank=rank)["cached_tokens"] for rank in (0, 1)]

        expect("the cached tokens after the header X-Data-Parallel-Rank",
               cached_after_completions({"X-Data-Parallel-Rank": "1"}), [0, 2 * PAGE])
        # SGLang 0.5.15 reads this field only in OpenAI's formats.
        expect("the cached tokens after data_parallel_rank", cached_after_completions(data_parallel_rank=1),
               [0 if is_old else 2 * PAGE, 2 * PAGE])


if __name__ == "__main__":
    isolate()
    if sys.argv[1] == "rehearsal-0.5":
        main(Rehearsal(sglang="0.5.23"), True)
    else:
        main(ENGINES[sys.argv[1]](), ENGINES[sys.argv[1]].is_old)
