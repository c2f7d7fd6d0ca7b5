"""What clients get from the real smg under the agents. `Tests/run sessions` runs these tests."""

import collections
import concurrent.futures
import re
import time
import unittest

from lab import ask, chat, isolate, wait_for
from lab.client import Client, Question
from lab.engines import Rehearsal
from lab.service import Service, title
from lab.sessions import HEADERS, Session, computed_tokens
from lab.steps import Steps

# A turn is longer than a test request of the agents.
TURN_WORDS = 3000


class Lab(unittest.TestCase):
    def serve(self, layout, sglang="0.5.23", **settings):
        self.service = self.enterContext(Service(Rehearsal(load_seconds=2, sglang=sglang), layout, **settings))
        self.service.set_times(token=0.05)
        self.service.form()
        self.steps = Steps(self.service)

    def sessions(self, count=16):
        return [Session(number, HEADERS[number % len(HEADERS)], 500) for number in range(count)]

    def turn(self, sessions):
        """The cache that computes each turn, and whether that has computed earlier turns again."""
        groups = [group["name"] for group in self.service.status()["groups"]
                  if group["role"] in ("prefill", "mixed") and group["state"] == "ready"]
        places, before = [], computed_tokens(self.service, groups)
        for session in sessions:
            session.turn(self.service.url, TURN_WORDS)
            after = computed_tokens(self.service, groups)
            tokens, cache = max((after[cache] - before[cache], cache) for cache in after)
            places.append((cache, tokens > 1.9 * TURN_WORDS))
            before = after
        return places

    def apply(self, **settings):
        node = self.service[1]
        file = node.configure(node.home / "new.yaml", timing={"settle_after": "10s"}, **settings)
        return self.service.glm("apply", file, "--yes", "--step-back", "--timeout", "5m").stdout

    def routers(self):
        return {title(self.service.find(name)[1]).partition("::")[0] for name in ("holder", "standby")}

    def status_of(self, model):
        return ask(f"{self.service.url}/v1/chat/completions", Question().body() | {"model": model})[0]


class Affinity(Lab):
    def keeps_its_cache(self, layout):
        self.serve(layout)
        sessions = self.sessions()
        first = self.turn(sessions)
        self.assertGreaterEqual(len({cache for cache, _ in first}), 3)
        for step in "wait 0", "order restart router --yes", "kill holder, wait 2":
            self.steps.perform(step)
            self.assertEqual(self.turn(sessions), first, step)

    def test_a_session_keeps_its_prefill_group_through_a_restart_and_a_move_of_the_address(self):
        self.keeps_its_cache("4P1D")

    def test_a_session_keeps_its_rank_of_a_prefill_group(self):
        self.keeps_its_cache("DP prefill")

    def test_a_session_keeps_its_rank_of_a_mixed_group(self):
        self.keeps_its_cache("2M")

    def test_the_metrics_have_the_share_of_the_requests_that_name_their_session(self):
        self.serve("4P1D")

        def share():
            self.turn(self.sessions(4))
            return re.findall(r"^glm_agent_session_ratio\S* (\S+)$", self.service[1].get("/metrics"), re.M)
        wait_for("a share above a half", lambda: any(float(value) > 0.5 for value in share()))

    def test_only_the_sessions_of_a_dead_group_move_and_they_come_back(self):
        self.serve("4P1D")
        sessions = self.sessions()
        first = [cache for cache, _ in self.turn(sessions)]
        dead = first[0][0]
        self.steps.perform(f"break-node {dead}/0, kill {dead}/0")
        for session in sessions:
            session.turn(self.service.url, 1)
        self.steps.await_groups(4)
        for old, (new, _) in zip(first, self.turn(sessions)):
            self.assertEqual(old == new, old[0] != dead)
        next(self.service.directory.glob("node-*/broken")).unlink()
        self.steps.perform("await-groups 5, wait 3")
        self.assertEqual([cache for cache, _ in self.turn(sessions)], first)

    def test_a_busy_session_leaves_a_mixed_group_room_for_the_others(self):
        self.serve("mixed")
        busy, long = self.sessions(1)[0].headers, Question(tokens=400)
        with concurrent.futures.ThreadPoolExecutor(40) as pool:
            streams = [pool.submit(chat, self.service.url, long, headers=busy) for _ in range(40)]
            time.sleep(3)
            for session in self.sessions(48):
                session.turn(self.service.url, 10)
            self.assertEqual([stream for stream in streams if stream.done()], [])
        self.assertEqual({stream.result().error for stream in streams}, {None})

    def test_requests_without_a_header_reach_all_groups_and_why_names_the_waste(self):
        self.serve("4P1D", overrides={"environment": {"GLM_REHEARSAL_PREFILL_SECONDS": 0.0002}})
        sessions = [Session(number, None, 500) for number in range(24)]
        counts = collections.Counter(cache for cache, _ in self.turn(sessions))
        self.assertGreaterEqual(len(counts), 3)

        def why():
            with concurrent.futures.ThreadPoolExecutor(len(sessions)) as pool:
                list(pool.map(lambda session: session.turn(self.service.url, TURN_WORDS), sessions))
            return self.service.glm("why", "--slow").stdout
        wait_for("the waste", lambda: "only 0 % of the requests are routed by their session" in why(), 120, details=why)
        self.assertRegex(self.service.glm("top").stdout, r"cache hit rate \d+ %; routed by session 0 %; first token")

    def test_status_tells_that_a_mixed_group_of_sglang_1_ignores_the_rank(self):
        self.serve("mixed", sglang="1.0.1")
        self.steps.expect("status", "ignores the DP rank")
        self.assertGreater(len(set(self.turn(self.sessions(1) * 4))), 1)


class Promises(Lab):
    def test_the_router_changes_and_goes_back_without_a_lost_stream_or_a_load(self):
        self.serve("2P2D", router="sglang")
        loads = self.service.loads()
        with Client(self.service.url, [Question(tokens=20)] * 9 + [Question(tokens=300)]) as client:
            self.assertIn("unless its `model` is glm-5 or other", self.apply(router=None, model_names=["other"]))
            self.assertEqual((self.routers(), self.status_of("other"), self.status_of("third")), ({"smg"}, 200, 503))
            self.assertIn("no longer stays with its cache", self.apply(router="sglang"))
            self.assertEqual((self.routers(), self.status_of("third")), ({"sglang"}, 200))
        self.assertEqual((client.errors(), self.service.loads()), ([], loads))

    def test_an_unknown_model_is_told_and_is_no_failure(self):
        self.serve("1P1D")
        with Client(self.service.url):
            for _ in range(60):
                self.assertEqual(self.status_of("gpt"), 503)
                time.sleep(0.4)
            self.steps.expect("why", "a client asks for an unknown model")
            self.assertTrue(self.service.status()["ready"])
            metrics = self.service[1].get("/metrics")
        self.assertRegex(metrics, r"(?m)^glm_agent_failed_requests(\{.*\})? 0$")

    def test_new_weights_cost_no_request_of_a_dense_client(self):
        self.serve("1P1D", spares=4)
        with Client(self.service.url, pause=0.04) as client:
            self.apply(model_path=f"{self.service.engine.weights}-copy")
        self.steps.finish()
        self.assertEqual(client.errors(), [])

    def test_without_its_only_mixed_group_the_router_gives_an_error_that_clients_retry(self):
        self.serve("mixed")
        self.steps.perform("break-node mixed-0/0, kill mixed-0/0, wait 8")
        self.assertEqual(self.status_of("glm-5"), 503)
        next(self.service.directory.glob("node-*/broken")).unlink()
        self.steps.await_answer()

    def test_a_salt_reaches_the_engine(self):
        self.serve("1P1D")

        def tokens(salt):
            before = sum(computed_tokens(self.service, ["prefill-0"]).values())
            body = Question("w " * 20000).body() | {"cache_salt": salt}
            self.assertEqual(ask(f"{self.service.url}/v1/chat/completions", body)[0], 200)
            return sum(computed_tokens(self.service, ["prefill-0"]).values()) - before > 10000
        self.assertEqual([tokens(salt) for salt in "aab"], [True, False, True])


if __name__ == "__main__":
    isolate()
    unittest.main()
