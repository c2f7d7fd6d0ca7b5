#!/usr/bin/env python3
"""Floods against all four agents at once, in a network of their own. Each agent may open only 1,024 files.

During each flood, users ask the router, a probe asks the HTTP port, and an operator gives orders on the socket.
"""

import asyncio
import collections
import contextlib
import multiprocessing
import os
import pathlib
import re
import resource
import select
import socket
import ssl
import time
import unittest

from lab import Question, ask, chat, isolate, wait_for
from lab.testcase import ClusterTest

SECONDS = 12
# The clients of the flood for each agent, and how often each of them connects at most.
CLIENTS, ROUNDS = 1100, 12
ATTACKER, OTHER_USER = "127.0.66.1", 4000
STATUS = b"GET /v1/status HTTP/1.1\r\nHost: a\r\n\r\n"


def client_hello():
    output = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), output, server_hostname="a").do_handshake()
    return output.read()


# What a client sends at once, and then every second. It never reads. With None, it leaves at once.
HTTP = {
    "silent": (b"", b""),
    "slow headers": (b"GET / HTTP/1.1\r\nHost: a\r\nX: ", b"x"),
    "slow bodies": (b"POST /v1/stop HTTP/1.1\r\nHost: a\r\nContent-Length: 250000\r\n\r\n" + b"x" * 20_000, b"x"),
    "unread answers": (STATUS * 100, b""),
    "followers": (b"GET /v1/events?follow=1 HTTP/1.1\r\nHost: a\r\n\r\n", b""),
    "ask and leave": (STATUS, None),
}
PEER = {"silent": (b"", b""), "slow handshakes": (client_hello()[:100], b"x"), "handshakes": (client_hello(), b""),
        "garbage": (os.urandom(2000), None)}


def has_ended(connection):
    poll = select.poll()
    poll.register(connection, select.POLLRDHUP)
    return bool(poll.poll(0))


async def attack(target, first, later, counts):
    loop = asyncio.get_running_loop()
    for _ in range(ROUNDS):
        with socket.socket(socket.AF_UNIX if isinstance(target, str) else socket.AF_INET) as connection:
            connection.setblocking(False)
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
            with contextlib.suppress(OSError):
                if connection.family == socket.AF_INET:
                    connection.setsockopt(socket.IPPROTO_IP, 24, 1)  # IP_BIND_ADDRESS_NO_PORT
                    connection.bind((ATTACKER, 0))
                    # The agent may have displaced the connection before this task continues.
                    with contextlib.suppress(ConnectionResetError, BrokenPipeError):
                        await loop.sock_connect(connection, target)
                else:
                    connection.connect(target)
                counts["connections"] += 1
                await loop.sock_sendall(connection, first)
                for _ in range(0 if later is None else SECONDS):
                    await asyncio.sleep(1)
                    await loop.sock_sendall(connection, later)
                    if has_ended(connection):
                        break
        await asyncio.sleep(0.5)


def flood(target, first, later, results):
    """Runs in a process of its own. The socket is attacked by another user, if this test may become one."""
    async def run():
        counts = collections.Counter()
        await asyncio.wait([asyncio.create_task(attack(target, first, later, counts)) for _ in range(CLIENTS)],
                           timeout=SECONDS)
        results.put(counts["connections"])
    with contextlib.suppress(OSError):
        os.setuid(OTHER_USER)
    asyncio.run(run())


class Floods(ClusterTest):
    def setUp(self):
        super().setUp()
        _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        self.directory.chmod(0o755)
        self.cluster.wrapper = ["prlimit", "--nofile=1024"]
        self.form(access={"users": {str(OTHER_USER): "view"}})
        self.router = self.status()["routers"][0]["url"]

    def use(self):
        """The most open files and the most memory in MB of an agent."""
        homes = [pathlib.Path(f"/proc/{node.agent.pid}") for node in self.nodes]
        return (max(len(os.listdir(home / "fd")) for home in homes),
                max(int(re.search(r"VmRSS:\s*(\d+)", (home / "status").read_text())[1]) for home in homes) // 1024)

    def survive(self, name, target, first, later, meanwhile=lambda: None):
        generations = [group["generation"] for group in self.status()["groups"]]
        term, (files_before, _) = self.status()["term"], self.use()
        results = multiprocessing.SimpleQueue()
        floods = [multiprocessing.Process(target=flood, args=(target(node), first, later, results), daemon=True)
                  for node in self.nodes]
        for process in floods:
            process.start()
            self.addCleanup(process.join)
        checks = {
            "answer": lambda node: not chat(self.router, Question(tokens=2)).error,
            "probe": lambda node: ask(f"http://{node.address}:7601/readyz")[0] == 200,
            "order": lambda node: self.glm("start", "--no-wait", check=False).returncode == 0,
        }
        times, uses, failed = collections.defaultdict(list), [], []
        while any(process.is_alive() for process in floods):
            for check, passes in checks.items():
                start = time.monotonic()
                if not passes(self.nodes[len(uses) % 4]):
                    failed.append(check)
                times[check].append(time.monotonic() - start)
            uses.append(self.use())
            if len(uses) == 3:
                meanwhile()
            time.sleep(0.3)
        self.assertEqual([process.exitcode for process in floods], [0] * 4)
        connections, (files, memory) = sum(results.get() for _ in floods), map(max, zip(*uses))
        print(f"\n    {name}: {connections} connections; {len(uses)} rounds, the slowest "
              + ", ".join(f"{check} {max(seconds):.2f} s" for check, seconds in times.items())
              + f"; {files} files, {memory} MB", end="", flush=True)
        self.assertEqual(failed, [])
        self.assertGreaterEqual(connections, 4 * CLIENTS)
        self.assertLess(max(map(max, times.values())), 3)
        self.assertLess(files, 400)
        self.assertLess(memory, 200)
        # A connection with an incomplete request may remain until the idle timeout of 60 seconds.
        wait_for("the release of all files", lambda: self.use()[0] < files_before + 10, seconds=75)
        self.wait_until_ready()
        self.assertEqual([group["generation"] for group in self.status()["groups"]], generations)
        self.assertEqual(self.status()["term"], term)

    def test_floods_of_the_http_port_leave_the_cluster_serving(self):
        for name, (first, later) in HTTP.items():
            with self.subTest(name):
                self.survive(name, lambda node: (node.address, 7601), first, later)
        self.assertNotIn('"lost"', self.get("/v1/events"))

    def test_floods_of_the_socket_leave_the_cluster_serving(self):
        if len(pathlib.Path("/proc/self/uid_map").read_text().split()[2]) < 5:
            self.skipTest("only root can act as another user")
        for name in "silent", "unread answers", "ask and leave":
            with self.subTest(name):
                self.survive(name, lambda node: str(node.socket), *HTTP[name])
        self.assertNotIn('"lost"', self.get("/v1/events"))

    def test_floods_of_the_peer_port_leave_the_cluster_serving(self):
        for name, (first, later) in PEER.items():
            with self.subTest(name):
                self.survive(name, lambda node: (node.address, 7600), first, later)
        self.assertNotIn('"lost"', self.get("/v1/events"))

    def test_a_restarted_agent_joins_during_a_flood_of_the_peer_port(self):
        node = next(node for node in reversed(self.nodes) if node.name != self.status()["leader"])

        def restart():
            node.end()
            start = time.monotonic()
            node.start()
            wait_for("the agent", lambda: node.status().get("ready"), seconds=SECONDS / 2)
            print(f"\n    {node} was back after {time.monotonic() - start:.1f} s", end="")
        self.survive("slow handshakes", lambda node: (node.address, 7600), *PEER["slow handshakes"], meanwhile=restart)


if __name__ == "__main__":
    isolate()
    unittest.main()
