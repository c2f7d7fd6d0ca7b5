#!/usr/bin/env python3
"""check.py DIRECTORY [VERSION…] compares memfabric.yaml and the standalone store with the real wheels of MemFabric.

DIRECTORY has the wheels that wheels.py has put there. The logs remain after a failure.
"""

import contextlib
import itertools
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

from lab import PROGRAM, Cluster, Loopback, expect, isolate, poll, run, wait_for
from wheels import RULES, rules_of

HERE = pathlib.Path(__file__).resolve().parent
PORTS = itertools.count(10000)
# Enough decode ranks to exceed every limit of the table.
MANY = max(rules.get("decode_ranks", 0) for rules in RULES.values()) + 1


def unused_store():
    return f"tcp://127.0.0.1:{next(PORTS)}"


class Rank(contextlib.AbstractContextManager):
    """A process of rank.py. It is killed at the end of `with`."""

    def __init__(self, wheel, role, store, *owner):
        # MemFabric 1.3.0 cannot write to a decode rank that has drawn the port of a dead one.
        port = str(next(PORTS))
        environment = {
            "PYTHONPATH": str(wheel), "LD_PRELOAD": str(wheel / "devices.so"),
            "MF_CONFIG_STORE_PORT_START": port, "MF_CONFIG_STORE_PORT_END": port,
        }
        self.log = pathlib.Path(f"{wheel.name}-{role}-{port}.log")
        self.orders = 0
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(
                [sys.executable, HERE / "rank.py", role, store, *owner], env=os.environ | environment,
                stdin=subprocess.PIPE, stdout=log, stderr=log, text=True)

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()

    def answers(self):
        if self.process.poll() is not None:
            raise ChildProcessError(f"a rank has ended; see {self.log}")
        lines = self.log.read_text(errors="replace").split("\n")[:-1]
        return [json.loads(line.removeprefix("answer ")) for line in lines if line.startswith("answer ")]

    def answer(self, number):
        return wait_for(f"an answer in {self.log}", lambda: self.answers()[number:])[0]

    def ask(self, order):
        print(json.dumps(order), file=self.process.stdin, flush=True)
        self.orders += 1
        return self.answer(self.orders)

    def reaches(self, decode):
        """Whether a text arrives in the memory of the other rank. An old version learns of a new rank only after
        seconds."""
        text = self.log.name
        order = decode.answer(0) | {"write": text}
        self.answer(0)
        return poll(lambda: self.ask(order) == 0, 10) and decode.ask({"read": len(text)}) == text


def check_store_and_port(wheel, rules):
    """Each rank gets another address. A rank that needs a store opens its own; for the others nothing listens."""
    shares_store = rules.get("shares_store", False)
    owner = ["owner"] if shares_store else []
    with Rank(wheel, "Prefill", unused_store(), *owner) as prefill, \
            Rank(wheel, "Decode", unused_store(), *owner) as decode:
        expect("a transfer needs a shared store", not prefill.reaches(decode), shares_store)
        expect("an old SGLang would announce port 0", decode.answer(0)["early_port"] == 0, "needs_sglang" in rules)


def check_lone_restarts(wheel, store):
    with contextlib.ExitStack() as ranks:
        def start(role):
            return ranks.enter_context(Rank(wheel, role, store))

        first, second, decode = start("Prefill"), start("Prefill"), start("Decode")
        expect("both prefill ranks transfer", [first.reaches(decode), second.reaches(decode)], [True, True])
        first.process.kill()
        first = start("Prefill")
        expect("after a lone restart of prefill", [second.reaches(decode), first.reaches(decode)], [True, True])
        decode.process.kill()
        decode = start("Decode")
        expect("after a lone restart of decode", [first.reaches(decode), second.reaches(decode)], [True, True])


def check_decode_ranks(wheel, rules):
    """Decode ranks start in groups, and each group is killed before the next one starts."""
    store, reached = unused_store(), []
    with Rank(wheel, "Prefill", store, "owner") as prefill:
        # The store of 1.0.8 can refuse a rank that starts at the same moment as its owner.
        prefill.answer(0)
        while len(reached) < MANY:
            with contextlib.ExitStack() as group:
                decodes = []
                for _ in range(min(16, MANY - len(reached))):
                    decodes.append(group.enter_context(Rank(wheel, "Decode", store)))
                    # Ranks of 1.1.2 that start at the same moment can hang or fail. Those of 1.0.8 need ten seconds,
                    # and may overlap.
                    if wheel.name == "1.0.8":
                        poll(decodes[-1].answers, 2)
                    else:
                        decodes[-1].answer(0)
                reached += map(prefill.reaches, decodes)
    limit = rules.get("decode_ranks")
    expect(f"how many of {MANY} decode ranks are reached before the first failure", (reached + [False]).index(False),
           limit or MANY)
    if limit:
        expect("the error of the rehearsal engine is logged",
               f"invalid id: {limit} valid range: [0, {limit})" in prefill.log.read_text(), True)


def check_standalone_store(wheel):
    """The agents start the store with the real wheel, and rehearsal engines for the other groups."""
    start = f'if [ "$2" = -c ]; then PYTHONPATH={wheel} exec "$@"; fi; exec {PROGRAM} rehearsal-engine "$@"'
    overrides = {"store": {"port": 26670, "process": "standalone"}, "source": [],
                 "environment": {"GLM_REHEARSAL_LOAD_SECONDS": 0}}
    with Cluster(Loopback(4), profile="glm-5.1-w4a8-1p1d-32p-in64k-out1k-20ms", overrides=overrides, launch_gate="off",
                 engine={"command": ["/bin/sh", "-c", start, "sh"]}, ascend_environment="inherit") as cluster:
        cluster.start()
        cluster.wait_until_ready()
        store = cluster.group("store")
        url = store["url"]
        check_lone_restarts(wheel, url)

        pid = store["ranks"][0]["pid"]
        command = pathlib.Path(f"/proc/{pid}/cmdline").read_text().split("\0")[:-1]
        environment = os.environ | {"PYTHONPATH": str(wheel), "ASCEND_MF_STORE_URL": url}
        second = run(*command, env=environment, timeout=60, check=False)
        expect("a second store", (second.returncode, second.stderr.splitlines()[-1]),
               (1, f"the transfer store cannot listen at {url}"))

        expect("launches of the store", cluster.group("store")["generation"], 1)
        os.kill(pid, signal.SIGTERM)
        wait_for("the next store", lambda: cluster.group("store")["generation"] == 2 and cluster.status()["ready"])


def check_mixed_versions(old, new):
    """The doctor calls this pair an error. One of the ranks may even end, at its start or at its first write."""
    for sender, receiver in ((old, new), (new, old)):
        store = unused_store()
        with Rank(sender, "Prefill", store, "owner") as prefill, Rank(receiver, "Decode", store) as decode:
            is_reached = False
            with contextlib.suppress(ChildProcessError):
                is_reached = prefill.reaches(decode)
            expect(f"a transfer from {sender.name} to {receiver.name}", is_reached, False)


def main(installed, *versions):
    installed = pathlib.Path(installed).resolve()
    wheels = [installed / version for version in versions or (installed / "versions").read_text().split()]
    directory = tempfile.mkdtemp(prefix="glm-fabric-")
    print(f"    the logs are in {directory}", flush=True)
    os.chdir(directory)
    for wheel in wheels:
        print(f"memfabric-hybrid {wheel.name}", flush=True)
        check_store_and_port(wheel, rules_of(wheel.name))
        check_standalone_store(wheel)
        check_decode_ranks(wheel, rules_of(wheel.name))
    for pair in itertools.pairwise(wheels):
        if len({rules_of(wheel.name).get("shares_store") for wheel in pair}) == 2:
            check_mixed_versions(*pair)
    shutil.rmtree(directory)


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    isolate()
    main(*sys.argv[1:])
