"""The judge of the scenarios must see each kind of harm. These tests need no cluster."""

import configparser
import json
import math
import unittest

from figures import goals_of, missed, seen_by_client
from lab import Chat, LabError, Question
from lab.client import read_stream
from lab.steps import Steps
from servers import ServerSteps
from outage import SCENARIOS


def figures(bad=(), told=()):
    """A chat begins in each of 100 seconds, and the steps begin in the tenth."""
    chats = [Chat(Question(), at, at + 1, "", "timeout" if at in bad else None) for at in range(100)]
    return seen_by_client(chats, [(at, at not in told, at not in told) for at in range(100)], 10, 100)


class Judge(unittest.TestCase):
    def test_only_a_whole_stream_with_the_right_text_has_no_error(self):
        def event(text, reason):
            return "data: " + json.dumps({"choices": [{"delta": {"content": text}, "finish_reason": reason}]}) + "\n\n"
        first, done = event("a", None), "data: [DONE]\n\n"
        for status, body, kind in [
            (200, first + event(" b", "length") + done, None),
            (200, first + event(" c", "length") + done, "wrong text"),
            (200, first + event(" b", "length"), "cut stream"),
            (200, first + event(" b", "abort") + done, "cut stream"),
            (200, 'data: {"error": {}}\n\n' + done, "error event"), (503, "", "status 503"),
            (None, repr(TimeoutError()), "timeout"),
        ]:
            _, error = read_stream(Question(answer="a b"), status, body)
            self.assertEqual(error and error.partition(":")[0], kind, body)

    def test_an_outage_that_the_status_tells_late(self):
        self.assertEqual(figures(range(10, 50), range(30, 55)),
                         {"silence": 41, "harm": 39, "untold": 20, "alarm": 25, "down": 25, "failed": 40})

    def test_every_second_chat_fails_without_end(self):
        self.assertEqual(figures(range(10, 100, 2)),
                         {"silence": 2, "harm": math.inf, "untold": 89, "alarm": 0, "down": 0, "failed": 45})

    def test_one_look_is_a_false_alarm(self):
        self.assertEqual(missed(figures(told=[40]), {"harm": 0, "untold": 0, "alarm": 0}), ["alarm"])

    def test_groups_and_an_endless_silence_must_be_exact(self):
        goals = goals_of({"layout": "4P1D", "silence": "endless", "harm": "load + 45", "loads": "any", "groups": "5"},
                         12)
        self.assertEqual(missed({"silence": 3, "harm": 57, "groups": 4}, goals), ["silence", "groups"])

    def test_a_misspelled_goal_is_refused(self):
        self.assertRaises(LabError, goals_of, {"layout": "4P1D", "groups": "5", "faild": "0"}, 12)

    def test_each_scenario_has_known_keys_and_steps_and_a_layout(self):
        file = configparser.ConfigParser()
        file.read_string(SCENARIOS.read_text())
        for name in file.sections():
            self.assertLessEqual(set(file[name].get("known_failure", "").split()), set(goals_of(file[name], 12)), name)
            (ServerSteps if "server" in file[name] else Steps).parse(file[name]["steps"])


if __name__ == "__main__":
    unittest.main()
