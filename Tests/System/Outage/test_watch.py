#!/usr/bin/env python3
"""`glm-agent watch` beside two rehearsal engines and their router. RealEngine/watch.py has real SGLang."""

import json
import sys
import unittest

from lab import PROGRAM, Cluster, Loopback, ask, isolate, run, wait_for, write

ROUTER, FIRST, SECOND, OTHER = (f"http://127.0.0.1:{port}" for port in (6688, 8000, 8100, 8200))
KEY = "the-key-of-the-service"


class Watch(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(Cluster(Loopback(1)))
        self.key = "--api-key-file", write(self.lab.directory / "key", KEY + "\n")
        for url in FIRST, SECOND:
            self.start(f"{url}/health", "sglang.launch_server", "--model-path", "/weights", "--port", url[-4:],
                       "--tp-size", 2, "--dp-size", 2, "--enable-dp-attention")
        self.start(f"{ROUTER}/readiness", "sglang_router.launch_router", "--port", ROUTER[-4:], "--api-key", KEY,
                   "--worker-urls", FIRST, SECOND)

    def start(self, page, *arguments):
        self.lab.spawn("servers.log", PROGRAM, "rehearsal-engine", "python3", "-m", *arguments,
                       env={"GLM_REHEARSAL_LOAD_SECONDS": "0"})
        wait_for(page, lambda: ask(page)[0] == 200, 30, details=(self.lab.directory / "servers.log").read_text)

    def once(self, code, *words):
        done = run(PROGRAM, "watch", "--once", *words, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_each_dp_rank_is_tested_and_the_recording_has_nothing_private(self):
        file = self.lab.directory / "health.jsonl"
        report = json.loads(self.once(0, f"{ROUTER}/v1", *self.key, "--json", "--record", file))
        self.assertEqual([group["url"] for group in report["groups"]], [FIRST, SECOND, ROUTER])
        self.assertEqual([rank["answers"] for group in report["groups"] for rank in group["dp_ranks"]], ["right"] * 4)
        self.assertIn("mixed-1", file.read_text())
        self.assertNotRegex(file.read_text(), f"{KEY}|127[.]0")

    def test_an_engine_with_wrong_text_would_be_ejected(self):
        ask(f"{SECOND}/rehearsal/fault", {"fault": "nonsense"})
        self.assertIn("would have taken mixed-1 out of the routers", self.once(3, FIRST, SECOND))

    def test_a_wrong_url_or_key_is_explained(self):
        self.lab.spawn("other.log", sys.executable, "-m", "http.server", "--bind", "127.0.0.1", OTHER[-4:])
        wait_for("the other server", lambda: ask(OTHER)[0])
        self.assertIn("demands a key", self.once(1, ROUTER))
        write(self.key[1], "another-key")
        self.assertIn("refuses the key", self.once(1, ROUTER, *self.key))
        self.assertIn("names no model", self.once(1, OTHER))
        self.assertIn("does not answer", self.once(1, "127.0.0.1:9"))
        self.assertIn("needs a host and a port", self.once(2, "node-1"))


if __name__ == "__main__":
    isolate()
    unittest.main()
