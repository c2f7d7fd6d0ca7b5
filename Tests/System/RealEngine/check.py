#!/usr/bin/env python3
"""check.py PROGRAM ENGINE MODEL takes a cluster through its start, a failure and its end.

ENGINE is `sglang` or `rehearsal`. Both must meet the same expectations, so they behave alike. MODEL is a
directory from make_model.py. The engines use the `python3` on the PATH. The logs remain after a failure.
"""

import concurrent.futures
import json
import os
import pathlib
import shutil
import signal
import sys
import tempfile
import time

from agents import ADDRESSES, Agents, ask, expect, wait_for

PREFILL = f"http://{ADDRESSES[0]}:18000"
BOOTSTRAP = f"http://{ADDRESSES[0]}:18998"
DECODE = f"http://{ADDRESSES[1]}:18001"
DECODE_RANK_1 = f"http://{ADDRESSES[2]}:18001"
FIRST_MASTERS = ["prefill-0.g1.r0", "decode-0.g1.r0"]
CANARY_SECONDS = 4

# The status of GET on rank 0 and on rank 1.
ENDPOINTS = {
    "/health": (200, 200),
    "/health_generate": (200, 200),
    "/ping": (200, 200),
    "/metrics": (200, 200),
    "/model_info": (200, 404),
    "/server_info": (200, 404),
    "/get_load": (404, 404),
    "/v1/loads": (200, 404),
    "/v1/models": (200, 404),
}
START_LINES = [
    "Init parallel begin", "Init parallel ends", "Load weight begin", "Load weight end",
    "KV Cache is allocated", "Memory pool end", "Uvicorn running on", "The server is fired up",
]


def expect_lines(agents, shard, lines):
    log = agents.log(shard)
    expect(f"log of {shard}", sorted((line for line in lines if line in log), key=log.index), lines)


def wait_until_ready(agents, decode_generation):
    wanted = {"prefill-0": 1, "decode-0": decode_generation}

    def is_ready():
        status = agents.status()
        for group in status.get("groups", []):
            if group["generation"] > wanted[group["name"]]:
                sys.exit(f"FAILED  {group['name']} has restarted: {group['last_failure']}")
        return status.get("ready") and agents.group("decode-0")["generation"] == decode_generation

    started = time.monotonic()
    wait_for("a ready cluster", is_ready, seconds=600)
    print(f"    ready after {time.monotonic() - started:.0f} s", flush=True)


def chat(agents, request):
    url = agents.status()["routers"][0]["url"]
    code, text = ask(f"{url}/v1/chat/completions", request | {"model": "tiny"})
    if code != 200:
        sys.exit(f"FAILED  the router answers the chat with {code}: {text}")
    return json.loads(text)["choices"][0]["message"]["content"].strip()


def check_start(agents):
    for shard in FIRST_MASTERS:
        expect_lines(agents, shard, START_LINES)
    schedulers = agents.record("decode-0.g1.r1", "schedulers")["schedulers"]
    expect("schedulers of rank 1", [scheduler["ranks"] for scheduler in schedulers], ["TP1"])
    expect("notes of the status", agents.status()["notes"], [])
    for path, codes in ENDPOINTS.items():
        expect(path, (ask(DECODE + path)[0], ask(DECODE_RANK_1 + path)[0]), codes)
    expect("health of the bootstrap server", ask(f"{BOOTSTRAP}/health")[0], 200)


def check_requests_without_router():
    urls = [f"{PREFILL}/generate", f"{DECODE}/generate"]
    for tokens, codes in ((2, [400, 400]), (1, [200, 400])):
        request = {"input_ids": [1], "sampling_params": {"max_new_tokens": tokens}}
        expect(f"a request for {tokens} without a room", [ask(url, request)[0] for url in urls], codes)
    request |= {"bootstrap_host": ADDRESSES[0], "bootstrap_port": 18998, "bootstrap_room": 7}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        codes = list(pool.map(lambda url: ask(url, request)[0], urls))
    expect("one token through the pair", codes, [200, 200])


def check_canary(agents, request):
    """Only SGLang has an access log. Chats use another path than the test requests of the leader."""
    def answered():
        return min(agents.log(shard).count('"POST /generate HTTP/1.1" 200') for shard in FIRST_MASTERS)

    def chat_for(rounds):
        end = time.monotonic() + rounds * CANARY_SECONDS
        while time.monotonic() < end:
            chat(agents, request)

    before = answered()
    wait_for("five answered test requests", lambda: answered() >= before + 5)
    groups = [(group["generation"], group["why"]) for group in agents.status()["groups"]]
    expect("generations and notes after five test requests", groups, [(1, ""), (1, "")])

    # The leader omits its requests only if it understands the answer to /v1/loads.
    chat_for(rounds=2)
    before = answered()
    chat_for(rounds=3)
    expect("test requests while a user is served", answered() - before, 0)


def check_metrics(agents, request):
    """The figures of the status must agree with those of a client. Both ranks of decode see each request."""
    def traffic():
        return agents.status()["traffic"]

    wait_for("metrics that omit probes and test requests", lambda: traffic()["bottleneck"]["kind"] == "idle")
    url = agents.status()["routers"][0]["url"] + "/v1/chat/completions"
    tokens, window = 16, traffic()["window_seconds"]
    request = request | {"model": "tiny", "stream": True, "max_tokens": tokens, "ignore_eos": True}
    start, ends = time.monotonic(), []
    while time.monotonic() < start + window + 20:
        code, text = ask(url, request)
        if code != 200:
            sys.exit(f"FAILED  the router answers the chat with {code}: {text}")
        ends.append(time.monotonic())
    found = traffic()
    rate = sum(end > ends[-1] - window for end in ends) / window
    seconds = found["time_to_first_token_seconds"] + (tokens - 1) * found["time_per_token_seconds"]
    for what, ours, clients in (
        ("requests per second", found["requests_per_second"], rate),
        ("tokens per second", found["tokens_per_second"], rate * tokens),
        ("seconds of a request", seconds, 1 / rate),
    ):
        expect(f"{what}, {ours:.3f}, is near the client's {clients:.3f}", 0.6 < ours / clients < 1.4, True)
    stages = {link["stage"]: link["seconds"] for link in found["chain"]}
    expect(f"stages without a time in {stages}", [stage for stage in stages if not stages[stage]], [])
    print(f"    {found['bottleneck']['sentence']}", flush=True)


def check_killed_shard(agents):
    def other_processes():
        return [agents.group("prefill-0")["ranks"][0]["pid"], agents.status()["routers"][0]["pid"]]

    before = other_processes()
    os.kill(agents.group("decode-0")["ranks"][1]["pid"], signal.SIGKILL)
    wait_until_ready(agents, decode_generation=2)
    expect("the rank that failed first", agents.group("decode-0")["last_failure"]["rank"], 1)
    expect("unchanged processes of prefill and router", other_processes(), before)


def exit_of(agents, shard):
    return wait_for(f"the end of {shard}", lambda: agents.record(shard, "status")["exit"])


def check_ends(agents):
    """The agents are frozen meanwhile, so the engines end only by themselves."""
    rank_0, rank_1 = (rank["pid"] for rank in agents.group("decode-0")["ranks"])
    [scheduler] = agents.record("prefill-0.g1.r0", "schedulers")["schedulers"]
    with agents.frozen():
        os.kill(rank_1, signal.SIGTERM)
        wait_for("rank 1 to log SIGTERM", lambda: "SIGTERM received" in agents.log("decode-0.g2.r1"))
        expect("health after SIGTERM to rank 1", ask(f"{DECODE}/health")[0], 200)

        os.kill(rank_0, signal.SIGTERM)
        for shard in ("decode-0.g2.r0", "decode-0.g2.r1"):
            expect(f"end of {shard} after SIGTERM to rank 0", exit_of(agents, shard), {"code": 0})
        expect_lines(agents, "decode-0.g2.r0", ["SIGTERM received", "Gracefully exiting"])

        os.kill(scheduler["identity"]["process_id"], signal.SIGKILL)
        expect("end after a killed scheduler", exit_of(agents, "prefill-0.g1.r0"), {"signal": 9})
        expect_lines(agents, "prefill-0.g1.r0", ["Triggering SIGQUIT for cleanup", "SIGQUIT received"])


def main(program, engine, model):
    model = pathlib.Path(model).resolve()
    known = json.loads((model / "chat.json").read_text())
    directory = pathlib.Path(tempfile.mkdtemp(prefix="glm-real-"))
    print(f"    the logs are in {directory}", flush=True)
    settings = {"engine": engine, "model_path": str(model), "timing": {"canary_interval": f"{CANARY_SECONDS}s"}}
    with Agents(program, directory, settings) as agents:
        wait_until_ready(agents, decode_generation=1)
        answer = chat(agents, known["request"])
        if engine == "sglang":
            expect("the answer that Transformers gives", answer, known["answer"])
            check_canary(agents, known["request"])
            check_metrics(agents, known["request"])
        check_start(agents)
        check_requests_without_router()
        check_killed_shard(agents)
        expect("the same answer again", chat(agents, known["request"]), answer)
        check_ends(agents)
    shutil.rmtree(directory)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
