#!/usr/bin/env python3
"""Records the state that a release writes, and checks that a later program continues from it.

    releases.py record PROGRAM    writes Tests/Support/Releases/VERSION; do this once for each release
    releases.py check PROGRAM     starts agents on the state of each release, and compares what they tell

ReleaseTests of WireProtocolTests reads the recorded messages. The keys in a record belong to no real cluster.
"""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[3]
RELEASES = ROOT / "Tests/Support/Releases"
# The state has paths, addresses and a hash of the machine's ID. So each run has the same ones, in namespaces of its own.
SITE, LOG = pathlib.Path("/run/site"), pathlib.Path("/run/agents.log")
ISOLATE = "ip link set lo up; mount -t tmpfs -o mode=755 none /run; printf '%032d\\n' 1 >/run/id; " \
          'mount --bind /run/id /etc/machine-id; ISOLATED=1 exec "$@"'
ORDERS = ["drill kill-shard decode-0/1 --yes", "restart prefill-0 --yes", "drain node-4 --yes"]
QUESTIONS = ["deployment history", "deployment", "events --restarts", "events"]


def glm(words):
    done = subprocess.run([PROGRAM, *words.split(), "--socket", SITE / "node-1/agent.sock"], capture_output=True, text=True)
    if done.returncode != 0:
        sys.exit(f"glm-agent {words}: exit code {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


def answers():
    def parsed(text):
        try:
            return json.loads(text)
        except json.JSONDecodeError:
            return [json.loads(line) for line in text.splitlines()]
    told = {words: parsed(glm(f"{words} --json")) for words in QUESTIONS}
    # The sums of the groups grow with the next restart.
    del told["events --restarts"]["groups"]
    return told


@contextlib.contextmanager
def running(commands):
    """Runs agents until the block ends. Their engines end with their standard input."""
    with open(LOG, "w") as log:
        processes = [subprocess.Popen([PROGRAM, *command], stdin=subprocess.PIPE, stdout=log, stderr=log) for command in commands]
    try:
        deadline = time.monotonic() + 120
        while subprocess.run([PROGRAM, "status", "--socket", SITE / "node-1/agent.sock"], capture_output=True).returncode != 0:
            if time.monotonic() > deadline or any(process.poll() is not None for process in processes):
                sys.exit(f"the cluster is not ready:\n{LOG.read_text()}")
            time.sleep(0.3)
        yield
    finally:
        for process in processes:
            process.kill()
            process.communicate()


def record():
    release = RELEASES / subprocess.check_output([PROGRAM, "version"], text=True).split()[1]
    if release.exists():
        sys.exit(f"{release} exists. The record of a release never changes.")
    with running([["rehearse", "--spares", "1", "--dir", SITE]]):
        changed = SITE / "changed.yaml"
        changed.write_text((SITE / "node-1/agent.yaml").read_text().replace("LOAD_SECONDS: 1", "LOAD_SECONDS: 0.5"))
        for words in [f"apply {changed} --yes", *ORDERS, "wait ready"]:
            glm(words)
        told = answers()
        # The copy is what a power failure leaves.
        shutil.copytree(SITE, release / "site", ignore=shutil.ignore_patterns("*.sock", "*.log", "lock", "changed.yaml"))
    (release / "answers.json").write_text(json.dumps(told, indent=1) + "\n")
    vectors = [{key: vector[key] for key in ("name", "rule", "hex")}
               for file in sorted(ROOT.glob("Protocols/vectors/wire/*.json")) for vector in json.loads(file.read_text())]
    (release / "messages.json").write_text("[\n" + ",\n".join(map(json.dumps, vectors)) + "\n]\n")


def differences(old, new, place):
    """What the old document has and the new one lacks. Objects may have more members, and lists more elements at their end."""
    if isinstance(old, dict) and isinstance(new, dict):
        return [line for key in old for line in differences(old[key], new.get(key), f"{place}.{key}")]
    if isinstance(old, list) and isinstance(new, list) and len(old) <= len(new):
        return [line for index, pair in enumerate(zip(old, new)) for line in differences(*pair, f"{place}[{index}]")]
    return [] if old == new else [f"{place}: was {old}, is {new}"]


def check(release):
    shutil.rmtree(SITE, ignore_errors=True)
    shutil.copytree(release / "site", SITE)
    # Git does not keep modes.
    subprocess.run(["chmod", "-R", "go=", SITE], check=True)
    with running([["run", "--with-input", "--config", file] for file in sorted(SITE.glob("node-*/agent.yaml"))]):
        told = answers()
    found = differences(json.loads((release / "answers.json").read_text()), told, release.name)
    found += [f"{release.name}: {event}" for event in told["events"] if event.get("kind") == "skipped"]
    print("\n".join(found) or f"    the cluster of {release.name} serves again, and remembers its past")
    return not found


if len(sys.argv) != 3 or sys.argv[1] not in ("record", "check"):
    sys.exit(__doc__)
if "ISOLATED" not in os.environ:
    os.execvp("unshare", ["unshare", "--map-root-user", "--net", "--pid", "--mount-proc", "--kill-child",
                          "bash", "-ec", ISOLATE, "-", sys.executable, *sys.argv])
# The records of shards have the path of the program and the environment.
PROGRAM = shutil.copy(sys.argv[2], "/run/program")
os.environ.clear()
os.environ["PATH"] = "/usr/bin:/bin"
if sys.argv[1] == "record":
    record()
else:
    sys.exit(not all([check(release) for release in sorted(RELEASES.iterdir())]))
