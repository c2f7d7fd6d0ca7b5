#!/usr/bin/env python3
"""Chats with a trained model in real SGLang through the `openai` package, before and after the loss of the decode
node."""

import httpx
import openai

from lab import expect, isolate
from lab.engines import SGLang
from lab.service import START_SECONDS, Service
from lab.steps import Steps

REQUEST = {"model": "glm-5", "temperature": 0, "max_tokens": 64,
           "messages": [{"role": "user", "content": "What is the capital of France?"}]}


def converse(client):
    text = client.chat.completions.create(**REQUEST).choices[0].message.content
    expect(f"Paris is in {text!r}", "Paris" in text, True)
    chunks = client.chat.completions.create(**REQUEST, stream=True)
    expect("the same as a stream", "".join(choice.delta.content or "" for chunk in chunks for choice in chunk.choices),
           text)
    return text


def main():
    with Service(SGLang("SmolLM2"), "two nodes", spares=1) as service:
        print(f"    ready after {service.form():.0f} s", flush=True)
        client = openai.OpenAI(base_url=f"{service.url}/v1", api_key="none", max_retries=0,
                               http_client=httpx.Client(trust_env=False))
        before = converse(client)
        Steps(service).perform("lose decode-0/0, await-loads 3")
        service.wait_until_ready(START_SECONDS)
        expect("the answer after the loss", converse(client), before)
        expect("loads", sorted(service.loads()), ["decode-0 1", "decode-0 2", "prefill-0 1"])


if __name__ == "__main__":
    isolate()
    main()
