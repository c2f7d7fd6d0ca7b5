#!/usr/bin/env python3
"""Sends 500 streams with long prompts through each router, with the command that `render` gives it.

The engines only read a request and stream its tokens, so that the routers are the only difference.
"""

import asyncio
import json
import logging
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

from aiohttp import ClientSession, ClientTimeout, TCPConnector, web

from lab import PROGRAM, ask, isolate, run, wait_for, write
from lab.layouts import FOUR_PREFILLS

STREAMS, ROUNDS, PROMPT_BYTES, TOKENS, TOKEN_SECONDS = 500, 2, 560_000, 200, 0.05
URL, NODES = "http://127.0.0.1:6688", [f"127.0.0.{number}" for number in range(1, 7)]


async def answer(request):
    if request.method == "GET":
        return web.json_response({"model_path": "/m", "served_model_name": "glm-5", "dp_size": 1, "version": "1.0.1"})
    async for _ in request.content.iter_any():
        pass
    response = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
    await response.prepare(request)
    for _ in range(TOKENS if request.url.port == 8001 else 0):
        await response.write(b'data: {"choices": [{"index": 0, "delta": {"content": "w"}}]}\n\n')
        await asyncio.sleep(TOKEN_SECONDS)
    await response.write(b"data: [DONE]\n\n")
    return response


async def serve():
    application = web.Application()
    application.add_routes([web.route("*", "/{path:.*}", answer)])
    # The routers first try gRPC, which aiohttp would log as an error.
    logging.getLogger("aiohttp.server").disabled = True
    runner = web.AppRunner(application, access_log=None)
    await runner.setup()
    for port in 8000, 8001:
        await web.TCPSite(runner, "0.0.0.0", port, backlog=4096).start()
    await asyncio.Event().wait()


async def streams():
    """Returns the seconds until each first token. The users begin within the time of one answer."""
    turn = {"role": "user", "content": "word " * 1120}
    messages = [turn] * (PROMPT_BYTES // len(turn["content"]))
    body, waits = json.dumps({"model": "glm-5", "stream": True, "messages": messages}).encode(), []

    async def user(client, number):
        await asyncio.sleep(number / STREAMS * TOKENS * TOKEN_SECONDS)
        headers = {"Content-Type": "application/json", "x-session-affinity": str(number)}
        for _ in range(ROUNDS):
            begun = time.monotonic()
            async with client.post(f"{URL}/v1/chat/completions", data=body, headers=headers) as response:
                text = await response.content.readany()
                waits.append(time.monotonic() - begun)
                text += await response.content.read()
            assert text.count(b'"delta"') == TOKENS, text[-300:]

    async with ClientSession(connector=TCPConnector(limit=0), timeout=ClientTimeout(total=600)) as client:
        await asyncio.gather(*(user(client, number) for number in range(STREAMS)))
    return waits


def measure(router, directory):
    file = write(directory / "file.yaml", json.dumps(
        {"profile": FOUR_PREFILLS, "model_path": "/m", "api_key_file": "none", "router": router}))
    rendered = run(PROGRAM, "render", file, "--interface", "lo", "--nodes", ",".join(NODES), "--json").stdout
    with subprocess.Popen([sys.executable, *json.loads(rendered)["router"]["argv"][1:]],
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            wait_for("five workers", lambda: ask(f"{URL}/workers")[1].count('"is_healthy":true') == 5, 120)
            status = pathlib.Path(f"/proc/{process.pid}")

            def seconds():
                return sum(map(int, (status / "stat").read_text().rpartition(")")[2].split()[11:13])) / 100
            before = seconds()
            waits, used = asyncio.run(streams()), seconds() - before
            peak = int((status / "status").read_text().partition("VmHWM:")[2].split()[0]) / 1024
        finally:
            process.kill()
    print(f"{router:8}{used / len(waits) * 1000:6.1f} ms of processor time for a request; first token: median "
          f"{statistics.median(waits) * 1000:.0f} ms, p99 {statistics.quantiles(waits, n=100)[98] * 1000:.0f} ms; "
          f"{peak:.0f} MiB; load of the machine {os.getloadavg()[0]:.1f}", flush=True)
    return used


def main():
    used = {"sglang": 0, "smg": 0}
    with tempfile.TemporaryDirectory() as directory, subprocess.Popen([sys.executable, __file__, "serve"]) as engines:
        try:
            wait_for("the engines", lambda: ask("http://127.0.0.1:8001/health")[0] == 200)
            for router in list(used) * 3:
                used[router] += measure(router, pathlib.Path(directory))
        finally:
            engines.kill()
    print(f"smg needs {used['smg'] / used['sglang']:.2f} times the processor time of sglang_router")
    return used["smg"] > used["sglang"]


if __name__ == "__main__":
    if sys.argv[1:] == ["serve"]:
        asyncio.run(serve())
    isolate()
    sys.exit(main())
