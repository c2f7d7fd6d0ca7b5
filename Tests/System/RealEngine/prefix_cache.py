#!/usr/bin/env python3
"""Shows with real SGLang that each long test misses the prefix cache, although a repeated chat hits it."""

import re

from lab import chat, expect, isolate, wait_for
from lab.engines import SGLang
from lab.service import Service

# A long test has 2,163 tokens. The short tests and the chats here have far fewer.
LONG_TOKENS, CHAT_WORDS = 2048, 1000
ARGUMENTS = {"--disable-radix-cache": None, "--chunked-prefill-size": 4096}


def main():
    overrides = {"environment": {}, "arguments": ARGUMENTS}
    with Service(SGLang(), "mixed", overrides=overrides, timing={"canary_interval": "2s"}) as service:
        service.form()

        def cached_tokens(is_long):
            log = (service.shard("mixed-0.g1.r0") / "log/engine.log").read_text()
            passes = re.findall(r"#new-token: (\d+), #cached-token: (\d+)", log)
            return [int(cached) for new, cached in passes if (int(new) + int(cached) > LONG_TOKENS) == is_long]

        wait_for("three long tests", lambda: len(cached_tokens(is_long=True)) >= 3, 300, pause=1)
        expect("the cached tokens of the long tests", set(cached_tokens(is_long=True)), {0})
        question = service.engine.question(CHAT_WORDS, 24)
        expect("the errors of two equal chats", [chat(service.url, question).error for _ in range(2)], [None, None])
        wait_for("a chat that hits the cache", lambda: max(cached_tokens(is_long=False)) > CHAT_WORDS / 2, 30)


if __name__ == "__main__":
    isolate()
    main()
