#!/usr/bin/env python3
"""Records the state that a release writes, and checks that a later program continues from it.

    releases.py record    writes Tests/Support/Releases/VERSION; do this once for each release
    releases.py check     starts agents on the state of each release, and compares what they report

GLM_AGENT names the program, and PYTHONPATH must have Tests/Support.
ReleaseTests of WireProtocolTests reads the recorded messages. The keys in a record belong to no real cluster.
"""

import json
import pathlib
import shutil
import sys

from lab import PROGRAM, ROOT, Cluster, Loopback, isolate, run, wait_for, write

RELEASES = ROOT / "Tests/Support/Releases"
# The state has paths, addresses and a hash of the machine's ID. So each run has the same ones, in namespaces of its
# own.
SITE, COPY = pathlib.Path("/run/site"), pathlib.Path("/run/program")
ORDERS = ["drill kill-shard decode-0/1 --yes", "restart prefill-0 --yes", "drain node-4 --yes"]
QUESTIONS = ["deployment --history", "deployment", "events --restarts", "events"]
# The power failure of these records is in the trial of their change, so it takes that change back.
IN_TRIAL = ["2.1.0", "2.2.0"]


def answers(cluster):
    def parsed(text):
        try:
            return json.loads(text)
        except json.JSONDecodeError:
            return [json.loads(line) for line in text.splitlines()]
    told = {words: parsed(cluster.glm(*words.split(), "--json").stdout) for words in QUESTIONS}
    # The sums of the groups grow with the next restart.
    del told["events --restarts"]["groups"]
    return told


def start(cluster, commands):
    """Runs the program with each list of arguments, and waits until the cluster is ready."""
    # The records of shards have the environment.
    processes = [cluster.spawn("agents.log", COPY, *command, env={"PATH": "/usr/bin:/bin"}) for command in commands]

    def is_ready():
        assert all(process.poll() is None for process in processes), (SITE / "agents.log").read_text()
        return cluster.glm("status", check=False).returncode == 0
    wait_for("a ready cluster", is_ready, details=(SITE / "agents.log").read_text)


def record():
    release = RELEASES / run(PROGRAM, "version").stdout.split()[1]
    if release.exists():
        sys.exit(f"{release} exists. The record of a release never changes.")
    with Cluster(Loopback(1), directory=SITE) as cluster:
        start(cluster, [["rehearse", "--spares", "1", "--dir", SITE]])
        # The rehearsal ends if a drill disturbs its first request.
        wait_for("the first answer", lambda: "the answer is the known one" in (SITE / "agents.log").read_text())
        changed = SITE / "changed.yaml"
        changed.write_text((SITE / "node-1/agent.yaml").read_text().replace("LOAD_SECONDS: 1", "LOAD_SECONDS: 0.5"))
        for words in [*ORDERS, f"apply {changed} --yes", "wait ready"]:
            cluster.glm(*words.split())
        told = answers(cluster)
        # The copy is what a power failure leaves.
        shutil.copytree(SITE, release / "site",
                        ignore=shutil.ignore_patterns("*.sock", "*.log", "lock", "reserve", "changed.yaml"))
    (release / "answers.json").write_text(json.dumps(told, indent=1) + "\n")
    vectors = [{key: vector[key] for key in ("name", "rule", "hex")}
               for file in sorted(ROOT.glob("Protocols/vectors/wire/*.json"))
               for vector in json.loads(file.read_text())]
    (release / "messages.json").write_text("[\n" + ",\n".join(map(json.dumps, vectors)) + "\n]\n")


def differences(old, new, place):
    """What the old document has and the new one lacks. Objects may have more members, and lists more elements at their
    end."""
    if isinstance(old, dict) and isinstance(new, dict):
        return [line for key in old for line in differences(old[key], new.get(key), f"{place}.{key}")]
    if isinstance(old, list) and isinstance(new, list) and len(old) <= len(new):
        return [line for index, pair in enumerate(zip(old, new)) for line in differences(*pair, f"{place}[{index}]")]
    return [] if old == new else [f"{place}: was {old}, is {new}"]


def check(release):
    with Cluster(Loopback(1), directory=SITE) as cluster:
        shutil.copytree(release / "site", SITE, dirs_exist_ok=True)
        # Git does not keep modes.
        run("chmod", "-R", "go=", SITE)
        files = sorted(SITE.glob("node-*/agent.yaml"))
        start(cluster, [["run", "--with-input", "--config", file] for file in files])
        told = answers(cluster)
        undone = json.loads(cluster.glm("status", "--json").stdout)["undone"]
        assert bool(undone) == (release.name in IN_TRIAL), undone
        if undone:
            change = undone["revision"]
            told["deployment"] = json.loads(cluster.glm("deployment", "--revision", str(change), "--json").stdout)
            told["deployment --history"]["revisions"][change - 1]["has_failed"] = False
    found = differences(json.loads((release / "answers.json").read_text()), told, release.name)
    print("\n".join(found) or f"    the cluster of {release.name} serves again, and remembers its past")
    return not found


if sys.argv[1:] not in (["record"], ["check"]):
    sys.exit(__doc__)
isolate()
run("mount", "--bind", write(pathlib.Path("/run/id"), f"{1:032}\n"), "/etc/machine-id")
shutil.copy(PROGRAM, COPY)
if sys.argv[1] == "record":
    record()
else:
    sys.exit(not all([check(release) for release in sorted(RELEASES.iterdir())]))
