#!/usr/bin/env python3
"""weights.py [MIB [MEGABITS [SHARDS]]] measures `weights` for 1, 3 and 7 targets, beside a chain of plain TCP.

Each link is limited in both directions. In the chain, each node stores the bytes and passes them on. A last row has no
limit, and compares the processor time with that of tar through ssh. The exit code is 1 if `weights` takes more than 1.5
times the chain with seven targets, or if the source sends more than two copies.
"""

import contextlib
import os
import resource
import shutil
import socket
import statistics
import sys
import threading
import time

from lab.cgroups import run_in_cgroups
from lab.network import ISOLATED
from lab.weights import MIB, WeightsSite, write_model


@contextlib.contextmanager
def site(targets):
    nodes = type("Nodes", (WeightsSite,), {"count": targets + 1})
    try:
        nodes.setUpClass()
        yield nodes
    finally:
        nodes.doClassCleanups()


def tcp_chain(nodes):
    def forward(listener, node, onward):
        with listener, listener.accept()[0] as incoming, node.path("/data/stream").open("wb") as file:
            while data := incoming.recv(MIB):
                file.write(data)
                if onward:
                    onward.sendall(data)
        if onward:
            onward.close()

    threads, onward = [], None
    for number in reversed(nodes.network.nodes[1:]):
        with nodes.network.at(number):
            listener = socket.create_server((nodes.network.address(number), 9000))
        threads.append(threading.Thread(target=forward, args=(listener, nodes.nodes[number - 1], onward)))
        threads[-1].start()
        with nodes.network.at(number - 1):
            onward = socket.create_connection(listener.getsockname())
    with onward:
        for path in nodes.nodes[0].path("/data/m").iterdir():
            with path.open("rb") as file:
                onward.sendfile(file)
    for thread in threads:
        thread.join()


def weights(nodes):
    with nodes.start(*nodes.words()) as process:
        output = process.communicate()[0]
    assert process.returncode == 0, output


def tar(nodes):
    nodes.nodes[0].sh("tar -C /data -c m | ssh -i /tmp/key -c aes128-gcm@openssh.com -o StrictHostKeyChecking=no "
                      f"-l deployer {nodes.nodes[1].address} sudo tar -C /data -x")


def processor_seconds(nodes):
    """Those of the operator's commands, and of the nodes."""
    used = sum(int(node.sh("head -n 1 /sys/fs/cgroup/cpu.stat").split()[1]) for node in nodes.nodes)
    return used / 1e6 + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def measure(copy, nodes):
    """The medians of three runs: seconds, processor seconds, and the bytes that the source has sent."""
    def once():
        for node in nodes.nodes:
            node.sh("rm -rf /var/cache/glm-agent" + ("" if node is nodes.nodes[0] else " /data/*"))
        used, sent, begun = processor_seconds(nodes), nodes.received_by_switch("port1"), time.monotonic()
        copy(nodes)
        seconds = time.monotonic() - begun
        time.sleep(0.5)
        return seconds, processor_seconds(nodes) - used, nodes.received_by_switch("port1") - sent
    return [statistics.median(figures) for figures in zip(*(once() for _ in range(3)))]


def main(mebibytes=200, megabits=100, shards=100):
    print("| targets | chain of plain TCP | `weights` | ratio | copies from the source |\n|---|---|---|---|---|")
    for targets in 1, 3, 7:
        with site(targets) as nodes:
            write_model(nodes.nodes[0].path("/data/m"), shards, mebibytes * MIB // shards)
            nodes.limit_links(megabits)
            chain, (ours, _, sent) = measure(tcp_chain, nodes)[0], measure(weights, nodes)
        copies = sent / mebibytes / MIB
        print(f"| {targets} | {chain:.1f} s | {ours:.1f} s | {ours / chain:.2f} | {copies:.2f} |", flush=True)
    with site(1) as nodes:
        write_model(nodes.nodes[0].path("/data/m"), 16, 128 * MIB)
        shutil.copy(nodes.directory / "key", nodes.nodes[0].path("/tmp/key"))
        for copy in tar, weights:
            seconds, used, sent = measure(copy, nodes)
            print(f"{copy.__name__}, no limit: {sent / seconds / 1e6:.0f} MB/s, {used / sent * 1e9:.2f} processor s/GB")
    return 0 if ours <= 1.5 * chain and copies <= 2 else 1


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])) if ISOLATED in os.environ else run_in_cgroups())
