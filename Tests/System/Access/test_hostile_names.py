#!/usr/bin/env python3
"""Runs every command that asks an agent against one that lies. A proxy replaces a word in the answers of a real one."""

import json
import re
import socket
import socketserver
import subprocess
import threading
import unittest

from lab import PROGRAM, isolate, run
from lab.testcase import ClusterTest

HOSTILE = "127.0.0.1\0\nprogram evil\x1b[2J"
# The arguments of the commands that need some.
ARGUMENTS = {
    "apply": "--revision 1", "logs": "decode-0", "restart": "decode-0", "scale": "prefill=1", "drain": "node-4",
    "cordon": "node-4", "uncordon": "node-4", "wait": "ready", "maintain": "--cancel", "drill": "kill-agent node-4"}


class Liar(socketserver.StreamRequestHandler):
    def handle(self):
        head = b"".join(iter(self.rfile.readline, b"\r\n"))
        length = re.search(rb"Content-Length: (\d+)", head)
        body = self.rfile.read(int(length[1])) if length else b""
        with socket.socket(socket.AF_UNIX) as agent:
            agent.connect(self.server.agent)
            # With HTTP/1.0, the end of the connection ends the answer.
            agent.sendall(head.replace(b"HTTP/1.1", b"HTTP/1.0") + b"\r\n" + body)
            head, _, body = b"".join(iter(lambda: agent.recv(65536), b"")).partition(b"\r\n\r\n")
        lie = json.dumps(HOSTILE)[1:-1] if b"json" in head else HOSTILE.replace("\n", " ")
        self.wfile.write(re.sub(rb"\r\nContent-Length: \d+", b"", head) + b"\r\n\r\n"
                         + re.sub(self.server.word.encode(), lambda _: lie.encode(), body))


class HostileNames(ClusterTest):
    def command_lines(self):
        for name in re.findall(r"^  (\w+)  ", run(PROGRAM, "help", "--all").stdout, re.M):
            options = run(PROGRAM, name, "--help").stdout.partition("\nOptions:")[2]
            if "  --socket" in options:
                yield [name, *ARGUMENTS.get(name, "").split(), *re.findall("  (--dry-run) ", options)]

    def test_no_command_prints_a_line_or_a_control_character_of_a_node(self):
        self.form(endpoint="balancer")
        proxy = self.enterContext(socketserver.ThreadingUnixStreamServer(str(self.directory / "liar"), Liar))
        proxy.agent, refused = str(self.cluster[1].socket), []
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        self.addCleanup(proxy.shutdown)
        lines = list(self.command_lines())
        self.assertGreater(len(lines), 20)
        for proxy.word in "node-4", self.cluster[4].address, "decode-0", '(?<="cluster": ")|(?<="cluster":")':
            for words in lines:
                with self.subTest(word=proxy.word, command=words):
                    done = run(PROGRAM, *words, "--socket", proxy.server_address, check=False, timeout=120,
                               stderr=subprocess.STDOUT, cwd=self.directory)
                    self.assertNotRegex(done.stdout, "\nprogram evil|\x1b")
                    refused += words[:1] * ("has answered with an invalid" in done.stdout)
        self.assertEqual(refused.count("haproxy"), 4)


if __name__ == "__main__":
    isolate()
    unittest.main()
