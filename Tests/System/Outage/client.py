#!/usr/bin/env python3
"""A client that knows one address. It begins two streaming chats a second, and never repeats one.

    client.py HOST PORT

A chat takes a second, and every twentieth takes fifteen. Each result is one line of JSON. When the standard input ends,
the client waits for the open chats. Times are CLOCK_MONOTONIC, which all processes of the host share.
"""

import http.client
import itertools
import json
import os
import select
import sys
import threading
import time

SHORT_TOKENS, LONG_TOKENS = 20, 300


def chat(tokens):
    """None if the whole answer arrived, else what went wrong."""
    body = {"model": "glm-5", "messages": [{"role": "user", "content": "Who answers?"}],
            "max_tokens": tokens, "stream": True}
    connection = http.client.HTTPConnection(sys.argv[1], int(sys.argv[2]), timeout=15)
    try:
        connection.request("POST", "/v1/chat/completions", json.dumps(body), {"Content-Type": "application/json"})
        response = connection.getresponse()
        text = response.read().decode(errors="replace")
    except (OSError, http.client.HTTPException) as error:
        return repr(error)
    finally:
        connection.close()
    is_whole = response.status == 200 and '"length"' in text and text.rstrip().endswith("[DONE]")
    return None if is_whole else f"HTTP {response.status}: {text[-200:]}"


def record(tokens):
    begun = time.monotonic()
    error = chat(tokens)
    result = {"begun": begun, "ended": time.monotonic(), "is_short": tokens == SHORT_TOKENS, "error": error}
    os.write(1, (json.dumps(result) + "\n").encode())


for number in itertools.count(1):
    threading.Thread(target=record, args=[LONG_TOKENS if number % 20 == 2 else SHORT_TOKENS]).start()
    if select.select([sys.stdin], [], [], 0.5)[0]:
        break
