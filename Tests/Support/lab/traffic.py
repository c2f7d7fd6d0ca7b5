"""Traffic that is hard for a healthy SGLang with the tiny model."""

import concurrent.futures
import contextlib
import http.client
import json
import time
import urllib.parse

from .client import Question, ask
from .commands import LabError

WAVE_TEXTS, SAMPLE_WORDS = 64, 131072


def any_question(words, tokens):
    """Every whole answer is right."""
    return Question(" ".join(["w7"] * words), tokens)


def prompt_on_rank(url, rank, words, tokens):
    """Sends a prompt to one DP rank of a mixed engine, and waits for the answer."""
    body = {"text": any_question(words, tokens).prompt, "routed_dp_rank": rank,
            "sampling_params": {"max_new_tokens": tokens, "ignore_eos": True}}
    status, text = ask(f"{url}/generate", body, timeout=400)
    if status != 200:
        raise LabError(f"a prompt of {words} words on DP rank {rank} got the status {status}: {text[:200]}")


def at_once(function, items):
    """Calls the function with each item in a thread of its own. Returns the results."""
    with concurrent.futures.ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(function, items))


def tokenize(url, texts, words):
    """Posts texts that are too long for the model, so only the tokenizer works. Returns its seconds."""
    body = json.dumps({"text": "w7 " * words, "sampling_params": {"max_new_tokens": 1}}).encode()
    headers = {"Content-Type": "application/json", "Content-Length": len(body)}
    connections = [http.client.HTTPConnection(urllib.parse.urlsplit(url).netloc, timeout=600) for _ in range(texts)]
    with contextlib.ExitStack() as afterwards:
        for connection in connections:
            afterwards.callback(connection.close)
            connection.request("POST", "/generate", body[:-1], headers)
        # The last bytes arrive together. Otherwise the server would answer others between the texts.
        time.sleep(1)
        begun = time.monotonic()
        for connection in connections:
            connection.send(body[-1:])
        if (codes := {connection.getresponse().status for connection in connections}) != {400}:
            raise LabError(f"the texts that are too long got the status {sorted(codes)}")
    return time.monotonic() - begun


def tokenizer_wave(url, seconds):
    """Keeps the HTTP server of an engine busy for about so long. Returns the real seconds."""
    try:
        word_seconds = min(tokenize(url, 2, SAMPLE_WORDS) for _ in range(3)) / (2 * SAMPLE_WORDS)
        words = seconds / word_seconds
        texts = min(WAVE_TEXTS, 1 + int(words / SAMPLE_WORDS))
        return tokenize(url, texts, int(words / texts))
    except (OSError, http.client.HTTPException) as error:
        raise LabError(f"the wave for the tokenizer got no answer: {error!r}") from None
