"""A stand-in for an engine that refuses all test requests. In the group mixed-1 it reports slow steps."""

import http.server
import json
import os
import sys
import time

STARTED = time.monotonic()
STEP_SECONDS = 0.3 if os.environ["GLM_AGENT_GROUP"] == "mixed-1" else 0.05


class Engine(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        """One document serves as the answer to all questions."""
        steps = int((time.monotonic() - STARTED) / STEP_SECONDS)
        load = {
            "timestamp": time.time(), "num_running_reqs": 1, "num_waiting_reqs": 0, "queues": {"waiting": 0},
            "num_used_tokens": 10, "total_prefill_uncached_tokens": 10,
            "decode_moments": [steps, steps, steps * STEP_SECONDS * 1e6, 0, 0, steps]}
        self.answer(200, json.dumps({"model_path": "glm-5", "loads": [load]}))

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        if self.path == "/generate":
            self.answer(400, "this engine knows only chats")
        else:
            event = {"choices": [{"delta": {"content": "word"}, "finish_reason": "length"}]}
            self.answer(200, f"data: {json.dumps(event)}\n\ndata: [DONE]\n\n")

    def answer(self, status, text):
        self.send_response(status)
        self.send_header("Content-Length", len(text))
        self.end_headers()
        self.wfile.write(text.encode())


def option(name):
    return sys.argv[sys.argv.index(name) + 1]


http.server.ThreadingHTTPServer((option("--host"), int(option("--port"))), Engine).serve_forever()
