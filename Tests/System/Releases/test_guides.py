"""What follows the guides of the previous release keeps working: its commands, options, files and JSON members.

The guides come from the commit that GLM_OLD_COMMIT names, and GLM_OLD_AGENT is its program.
`Tests/run guides` runs these tests.
"""

import json
import os
import pathlib
import re
import shlex
import tempfile
import unittest

from lab import PROGRAM, ROOT, Cluster, Loopback, isolate, run, wait_for, write

COMMIT = os.environ["GLM_OLD_COMMIT"]
# The step of the changelog that every file needs.
KEY = "api_key_file: api-key\n"
PROFILE = "glm-5.1-w4a8-1p1d-32p-in64k-out1k-20ms"
LOCAL_COMMANDS = ["version", "profiles", f"profiles show {PROFILE}"]
CLUSTER_COMMANDS = [
    "restart decode-0 --yes", "drain node-4 --dry-run", "cordon node-5", "uncordon node-5", "pause", "status", "resume",
    "wait ready", "why", "why decode-0", "why --slow", "events", "events --restarts", "deployment",
    "deployment --history", "plan", "members", "doctor", "inventory", "top"]


def old(path):
    return run("git", "show", f"{COMMIT}:{path}", cwd=ROOT).stdout


def old_files(*places):
    return run("git", "ls-tree", "-r", "--name-only", COMMIT, *places, cwd=ROOT).stdout.split()


def members(document, place=""):
    """The paths of all members. Those of all elements of a list count together."""
    if isinstance(document, list):
        return {place}.union(*(members(element, place) for element in document))
    if isinstance(document, dict):
        return {place}.union(*(members(value, f"{place}/{key}") for key, value in document.items()))
    return {place}


def printed_members(program):
    """For each command, the members of what it prints with --json in a rehearsal of this program."""
    def printed(*words):
        text = run(program, *words, "--json").stdout
        # Some commands print one document on each line.
        return members(json.loads(text if text.startswith(("{\n", "[")) else f"[{','.join(text.splitlines())}]"))

    found = {words: printed(*words.split()) for words in LOCAL_COMMANDS}
    with Cluster(Loopback(1)) as cluster:
        site, log = cluster.directory / "site", cluster.directory / "log"
        cluster.spawn(log, program, "rehearse", PROFILE, "--spares", "1", "--dir", site)
        wait_for("the first answer", lambda: "the answer is the known one" in log.read_text(), details=log.read_text)
        socket = ["--socket", site / "node-1/agent.sock"]
        for words in CLUSTER_COMMANDS:
            # The lists about the traffic are empty until the engines' first metrics arrive.
            wait_for("the metrics", lambda: "/traffic/chain/stage" in printed("status", *socket))
            found[words] = printed(*words.split(), *socket)
    return found


class Guides(unittest.TestCase):
    pages = {path: old(path) for path in old_files("README.md", "Deploy/Guide") if path.endswith(".md")}

    def test_each_command_of_the_pages_still_has_its_options(self):
        text = re.sub(r"\\\n +", "", "\n".join(self.pages.values()))
        commands = set(re.findall(r"(?:^ {4}|^\$ |`)glm-agent ([a-z][^`|>&;\n]*)", text, re.M))
        self.assertGreater(len(commands), 70)
        for command in sorted(commands):
            words = shlex.split(command.partition(" -- ")[0], comments=True)
            if words[0] not in ("help", "version"):
                with self.subTest(command):
                    # A page may name an option without its value. With --help, nothing is done.
                    done = run(PROGRAM, *words, *["1"] * words[-1].startswith("--"), "--help", check=False)
                    self.assertEqual(done.returncode, 0, done.stderr)

    def test_each_example_of_a_file_is_accepted(self):
        reference = old("Deploy/agent.yaml")
        settings = [re.sub(r"^# ", "", found, flags=re.M)
                    for found in re.findall(r"^# [a-z_]+:(?: \S.*)?\n(?:#   .*\n)*", reference, re.M)]
        self.assertGreater(len(settings), 25)
        base = re.sub(r"^#.*\n", "", reference, flags=re.M) + KEY
        files = [re.findall(r"```yaml\n(.*?)```", self.pages["README.md"], re.S)[0]]
        # The others name a file, a node or more nodes than this example has.
        files += [base + setting.replace("https://…", "https://example.com").replace("…", "0" * 64)
                  for setting in settings
                  if not setting.startswith(("profile_file", "api_key_file", "node:", "groups"))]
        here = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        write(here / "api-key", "a-key-for-the-clients\n", 0o600)
        for text in files:
            with self.subTest(text.removeprefix(base)):
                done = run(PROGRAM, "check", "--config", write(here / "agent.yaml", text), check=False)
                self.assertEqual(done.returncode, 0, done.stderr)

    def test_the_recorded_statuses_keep_each_member(self):
        for path in old_files("Protocols/vectors/status"):
            with self.subTest(path):
                self.assertEqual(members(json.loads(old(path))) - members(json.loads((ROOT / path).read_text())), set())

    def test_each_command_prints_the_members_that_the_old_program_prints(self):
        new = printed_members(PROGRAM)
        for words, before in printed_members(os.environ["GLM_OLD_AGENT"]).items():
            with self.subTest(words):
                self.assertGreater(len(before), 1)
                self.assertEqual(before - new[words], set())

    def test_the_http_interface_keeps_each_path_and_member(self):
        def names(text):
            return set(re.findall(r"^ +([/a-z_][\w/.]*):", text, re.M))
        path = "Protocols/openapi.yaml"
        self.assertEqual(names(old(path)) - names((ROOT / path).read_text()), set())


if __name__ == "__main__":
    isolate()
    unittest.main()
