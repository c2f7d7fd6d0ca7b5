#!/usr/bin/env python3
"""node_loss.py PROGRAM ENGINE MODEL loses the node of rank 0, and expects the same answer at the same address. Needs root.

A mixed group has two of three nodes, each in a network namespace. The client knows only the floating address. The
arguments are those of check.py.
"""

import contextlib
import ctypes
import json
import pathlib
import shutil
import sys
import tempfile
import time

import yaml

from agents import Agents, ask, expect, wait_for

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Support/Namespaces"))
from network import Network  # noqa: E402

SUBNET = "10.213.80"
ENDPOINT = f"{SUBNET}.100:6688"


def mixed_profile():
    profile = yaml.safe_load(pathlib.Path(__file__).with_name("profile.yaml").read_text())
    del profile["router"], profile["arguments"]["--disaggregation-transfer-backend"]
    mixed = profile["roles"]["decode"] | {"arguments": {"--tp-size": 2}}
    return profile | {"cards": 2, "roles": {"mixed": mixed}}


def enter(namespace):
    if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), 0):
        raise OSError(ctypes.get_errno(), f"cannot enter {namespace.name}")


@contextlib.contextmanager
def on_switch(network):
    """This process must leave again, because the network ends with all its processes."""
    with open("/proc/self/ns/net") as home, open(f"/run/netns/{network.prefix}-switch") as switch:
        enter(switch)
        try:
            yield
        finally:
            enter(home)


def first_answer(request):
    def answer():
        try:
            code, text = ask(f"http://{ENDPOINT}/v1/chat/completions", request | {"model": "tiny"})
        except OSError as error:
            print(f"    no answer: {error}", flush=True)
            return None
        return code == 200 and json.loads(text)["choices"]

    started = time.monotonic()
    choices = wait_for(f"an answer at {ENDPOINT}", answer, seconds=600)
    print(f"    {ENDPOINT} answers after {time.monotonic() - started:.0f} s", flush=True)
    return choices[0]["message"]["content"].strip()


def prepare(engine, model):
    """The known chat of the model, a new directory with the mixed profile, and the settings of the agents."""
    model = pathlib.Path(model).resolve()
    known = json.loads((model / "chat.json").read_text())
    directory = pathlib.Path(tempfile.mkdtemp(prefix="glm-real-"))
    print(f"    the logs are in {directory}", flush=True)
    (directory / "mixed.yaml").write_text(json.dumps(mixed_profile()))
    settings = {
        "engine": engine, "model_path": str(model), "profile_file": "mixed.yaml", "endpoint": ENDPOINT,
        "access": {"anonymous": "view"},
    }
    return known, directory, settings


def main(program, engine, model):
    known, directory, settings = prepare(engine, model)
    with Network("glm-real", SUBNET, 3) as network, on_switch(network):
        agents = Agents(program, directory, settings, network)

        def expect_service(generation, nodes):
            answer = first_answer(known["request"])
            # The answer of the rehearsal engine depends on the addresses of its ranks.
            if engine == "sglang":
                expect("the answer that Transformers gives", answer, known["answer"])
            group = agents.group("mixed-0")
            found = group["generation"], [rank["node"] for rank in group["ranks"]]
            expect("generation and nodes", found, (generation, [network.address(node) for node in nodes]))

        wait_for("a ready cluster", lambda: agents.status().get("ready"), seconds=600)
        expect_service(generation=1, nodes=[1, 2])
        # The link goes first, so that no peer sees a connection end.
        network.link(1, "down")
        network.kill_all(1)
        expect_service(generation=2, nodes=[3, 2])
    shutil.rmtree(directory)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
