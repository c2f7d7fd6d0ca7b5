#!/usr/bin/env python3
"""change.py PROGRAM ENGINE MODEL changes an argument of decode while the `openai` package streams chats. Needs root.

Prefill, decode and a spare have one node each, in network namespaces. No chat may fail. The arguments are those of check.py.
"""

import concurrent.futures
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading

import httpx
import openai
import yaml

from agents import Agents, expect, wait_for
from node_loss import ENDPOINT, SUBNET, Network, on_switch

CLIENTS, TOKENS = 2, 48


def profile():
    profile = yaml.safe_load(pathlib.Path(__file__).with_name("profile.yaml").read_text())
    profile["roles"]["decode"]["nodes"] = 1
    del profile["roles"]["decode"]["arguments"]["--tp-size"]
    profile["environment"]["GLM_REHEARSAL_TOKEN_SECONDS"] = 0.05
    return profile | {"cards": 2}


def chat_until(end, messages, results):
    """Each result is `length` for a whole answer. The client repeats no request."""
    client = openai.OpenAI(
        base_url=f"http://{ENDPOINT}/v1", api_key="none", max_retries=0, timeout=120, http_client=httpx.Client(trust_env=False))
    while not end.is_set():
        try:
            chunks = client.chat.completions.create(
                model="tiny", messages=messages, max_tokens=TOKENS, stream=True, extra_body={"ignore_eos": True})
            results.append("".join(choice.finish_reason or "" for chunk in chunks for choice in chunk.choices))
        except (openai.OpenAIError, httpx.HTTPError) as error:
            results.append(repr(error))


def change_decode(agents):
    address = agents.addresses[0]
    settings = json.loads((agents.directory / f"{address}.yaml").read_text())
    file = agents.directory / "new.yaml"
    file.write_text(json.dumps(settings | {"overrides": {"roles": {"decode": {"arguments": {"--max-running-requests": 8}}}}}))
    order = subprocess.run([agents.program, "apply", file, "--timeout", "10m", "--socket", agents.directory / f"{address}.sock"],
                           stdin=subprocess.DEVNULL)
    expect("exit code of apply", order.returncode, 0)
    # The limits of this test are shorter than drain_timeout, so the old decode has ended by itself.
    wait_for("the end of the old decode", lambda: not (agents.shard("decode-0.g1.r0") / "shim.pid").exists())
    expect("generations", [(group["name"], group["generation"]) for group in agents.status()["groups"]],
           [("prefill-0", 1), ("decode-0", 2)])


def main(program, engine, model):
    model = pathlib.Path(model).resolve()
    messages = json.loads((model / "chat.json").read_text())["request"]["messages"]
    directory = pathlib.Path(tempfile.mkdtemp(prefix="glm-real-"))
    print(f"    the logs are in {directory}", flush=True)
    (directory / "pair.yaml").write_text(json.dumps(profile()))
    settings = {
        "engine": engine, "model_path": str(model), "profile_file": "pair.yaml", "endpoint": ENDPOINT,
        "access": {"anonymous": "view"},
    }
    results, end = [], threading.Event()

    def await_chats():
        count = len(results) + 2 * CLIENTS
        wait_for("more chats", lambda: len(results) >= count)

    with Network("glm-real", SUBNET, 3) as network, on_switch(network), concurrent.futures.ThreadPoolExecutor() as pool:
        agents = Agents(program, directory, settings, network)
        wait_for("a ready cluster", lambda: agents.status().get("ready"), seconds=600)
        clients = [pool.submit(chat_until, end, messages, results) for _ in range(CLIENTS)]
        try:
            await_chats()
            change_decode(agents)
            await_chats()
        finally:
            end.set()
        for client in clients:
            client.result()
    expect(f"failures among {len(results)} chats", [result for result in results if result != "length"], [])
    shutil.rmtree(directory)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
