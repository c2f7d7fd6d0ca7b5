"""The table of what is done to a cluster: faults, and what operators do to it on an ordinary day.

Each kind says how it begins and ends, whom it may disturb, and what the restart history may say of it
afterwards; `chaos.py` draws from the table, and `history.py` holds the record against it. An act that could
not be done raises `Refused`: that is a problem where nothing else went on, and may be where two faults met.
"""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import signal
import subprocess
import time

from lab import hosts, poll, run
from lab.service import ADDRESS, PORT

# If the disk cannot be written, the agent ends with exit code 6 (Deploy/Guide/failures.md), and its log contains the
# system's error name.
STORAGE_EXIT, READ_ONLY = 6, "EROFS"
ORDER_SECONDS = 60
# Enough orders to fill the rest of the log's last page and more.
FILLING_ORDERS = 100
# TimeoutStopSec and RestartSec of the systemd unit.
STOP_SECONDS, RESTART_SECONDS = 20, 2
CLOCK_JUMPS = (-3600, -30, 30, 3600)

# The causes that the restart history may record for a restart.
FAILED = frozenset({"failure", "dependency"})
CUT_OFF = frozenset({"failure", "nodeLost", "planChanged", "dependency"})
# The cause is `byOperator` if no spare node was left and the drain was forced.
DRAINED = frozenset({"planChanged", "dependency", "byOperator"})
ORDERED = frozenset({"byOperator", "dependency"})


class Refused(Exception):
    """An order was not carried out, or had not the effect that it should have."""


class AgentEnded(Exception):
    """An agent ended that nobody had killed, or not as it should."""


class Fault:
    """One kind of fault: how it begins and ends, and whom it may disturb."""

    def __init__(self, name, seconds, begin, end=lambda test, target: None, *,
                 target="node", disturbs="node", fails=True, causes=CUT_OFF, ordered=False,
                 strikes=False, names=False, moves_clock=False):
        self.name = name
        # The shortest and the longest duration.
        self.seconds = seconds
        self.begin = begin
        self.end = end
        # What the fault affects: a node of a certain kind, a shard, several nodes, or all nodes.
        self.target = target
        # The groups that it may end: none, those with a rank on the target, or all.
        self.disturbs = disturbs
        # Whether a request may fail.
        self.fails = fails
        # The causes that the restart history may record for the restarts, and whether an operator asked for them.
        self.causes = causes if disturbs != "nothing" else frozenset()
        self.ordered = ordered
        # Whether the group of the affected shard must restart, and whether the restart history must name its rank as
        # the first failure. If a shard hangs, rank 0 may be found silent before the hanging process is detected,
        # because the timeouts are short here but the poll interval is not.
        self.strikes = strikes or names
        self.names = names
        self.moves_clock = moves_clock


# Processes

def stop_agents(test, nodes):
    for node in nodes:
        node.end()


def start_agents(test, nodes):
    for node in nodes:
        node.start()


def on_agents(number):
    return lambda test, nodes: [node.agent.send_signal(number) for node in nodes]


def on_nodes(method, *arguments):
    return lambda test, nodes: [getattr(test.cluster.network, method)(node.number, *arguments) for node in nodes]


def on_pair(method, *arguments):
    return lambda test, nodes: getattr(test.cluster.network, method)([node.number for node in nodes], *arguments)


def on_engine(number):
    def act(test, engines):
        for engine in engines:
            try:
                os.kill(engine.pid, number)
            except ProcessLookupError:
                pass
    return act


def kill_shim(test, engines):
    for engine in engines:
        stat = pathlib.Path(f"/proc/{engine.pid}/stat").read_text()
        parent = int(stat.rsplit(")", 1)[1].split()[1])
        os.kill(parent, signal.SIGKILL)


def supervise(node):
    """Starts an agent that has ended, like systemd by our unit."""
    time.sleep(RESTART_SECONDS)
    node.start()


def upgrade_agents(test, nodes):
    """One node after the other, as in an upgrade: stopped like systemd stops it, started again, and the
    next once this one says that all is well."""
    for node in nodes:
        node.agent.send_signal(signal.SIGTERM)
        if not poll(node.has_ended, STOP_SECONDS, 0.1):
            raise Refused(f"the agent of {node} had not ended {STOP_SECONDS} s after SIGTERM")
        if (code := node.agent.poll()) != 0:
            raise AgentEnded(f"the agent of {node} ended with {code} after SIGTERM")
        node.start()

        def is_back():
            status = node.status()
            return bool(status and status["ready"] and status["quorum"]["ok"])
        if not poll(is_back, ORDER_SECONDS, 0.1):
            raise Refused(f"{node} was not ready {ORDER_SECONDS} s after its upgrade")


# Disks

def fill_disk(test, nodes):
    """Fills the disk, and has the cluster agree on orders. The agent goes on with its reserve, also after a restart."""
    for node in nodes:
        for number in range(FILLING_ORDERS):
            # The disk is filled again each time, because deleted logs free some space.
            node.disk.fill()
            order(test, "uncordon" if number % 2 else "cordon", node.name)
        if node.has_ended():
            raise AgentEnded(f"the agent of {node} has ended with a full disk")
        node.end()
        supervise(node)
        if not poll(lambda: any(note["trouble"] == "disk-space" for note in node.status().get("notes", [])), 30, 0.5):
            raise Refused(f"{node} does not tell its full disk")


def cannot_start(node, words):
    told = node.log.stat().st_size
    supervise(node)
    if not poll(node.has_ended, ORDER_SECONDS, 0.1):
        raise AgentEnded(f"the agent of {node} started on a disk that takes no writes ({words})")
    ended_of_its_disk(node, told, words)


def ended_of_its_disk(node, told, words):
    code, log = node.agent.poll(), node.log.read_bytes()[told:].decode(errors="replace")
    if code != STORAGE_EXIT or words not in log:
        last = " / ".join(log.splitlines()[-3:])
        raise AgentEnded(f"the agent of {node}, its disk {words}, ended with {code}: {last}")


def come_up_read_only(test, nodes):
    """A node loses power and comes up with the disk of its state mounted so that nothing can be written: its
    agent ends at its start, and says why."""
    for node in nodes:
        node.power_off()
        node.disk.set_writable(False)
        cannot_start(node, READ_ONLY)


def set_writable(test, nodes):
    for node in nodes:
        node.disk.set_writable(True)
        supervise(node)


def free_disk(test, nodes):
    for node in nodes:
        node.disk.free()
    uncordon(test, nodes)


# Hosts

def trouble(make):
    """The beginning and the end of a fault that lasts as long as the block of `make(node)`."""
    blocks = {}

    def begin(test, nodes):
        blocks[nodes[0]] = contextlib.ExitStack()
        blocks[nodes[0]].enter_context(make(nodes[0]))
    return begin, lambda test, nodes: blocks.pop(nodes[0]).close()


def on_hosts(*command):
    return lambda test, nodes: [run(*node.inside(*command)) for node in nodes]


# Clocks

def move_clocks(test, nodes):
    jump = test.random.choice(CLOCK_JUMPS)
    for node in nodes:
        node.clock.set(jump)


def set_clocks_back(test, nodes):
    for node in nodes:
        node.clock.set(0)


# Orders

def order(test, *words, seconds=ORDER_SECONDS):
    """Gives an order to an agent that nothing happens to, and returns what was printed."""
    if words[0] == "members":
        status, text = test.bystander().order_member(*words[1:])
        if status != 200:
            raise Refused(f"{' '.join(words)}: {text}")
        return text
    try:
        result = test.bystander().glm(*words, check=False, timeout=seconds)
    except subprocess.TimeoutExpired as error:
        raise Refused(f"glm-agent {' '.join(words)}: no end after {seconds} s") from error
    if result.returncode != 0:
        raise Refused(f"glm-agent {' '.join(words)}: {result.stderr.strip() or result.stdout}")
    return result.stdout


def on_members(*words, shows):
    """The order for each of the nodes, until it shows."""
    def act(test, nodes):
        for node in nodes:
            order(test, *words, node.name)
            if not poll(lambda: shows(test, node), ORDER_SECONDS, 0.1):
                raise Refused(f"{' '.join(words)}: agreed, and not seen")
    return act


def is_cordoned(test, node):
    member = test.member(node)
    return member and member["cordon"] == "cordoned"


def is_learner(test, node):
    member = test.member(node)
    return member and member["role"] == "learner"


def is_removed(test, node):
    """Neither the others nor its own agent list it."""
    own = node.status()
    return own and not test.member(node) and all(
        member["node"] != node.name for member in own["members"])


def undo(test, node, is_undone, *words):
    """Until it shows: the order may come too early, and what it undoes may still come late."""
    refusals = []

    def attempt():
        try:
            order(test, *words)
        except Refused as error:
            refusals.append(error)
        return poll(lambda: is_undone(test.member(node)), 3, 0.1)
    if not poll(attempt, ORDER_SECONDS, 0.1):
        raise Refused(f"not undone after {ORDER_SECONDS} s: {refusals[-1] if refusals else words}")


def uncordon(test, nodes):
    for node in nodes:
        undo(test, node, lambda member: member and member["cordon"] is None,
             "uncordon", node.name)


def drain(test, nodes):
    """To a spare, and watched until it is done; without one the groups there stop."""
    how = () if test.plan()["spares"] else ("--force", "--no-wait")
    for node in nodes:
        order(test, "drain", node.name, "--yes", *how)


def promote(test, nodes):
    for node in nodes:
        undo(test, node, lambda member: member and member["role"] == "voter",
             "members", "promote", node.name)


def add_again(test, nodes):
    for node in nodes:
        undo(test, node, lambda member: member and member["role"] == "voter",
             "members", "add", node.name, node.address)


def restart_group(test, engines):
    for engine in engines:
        order(test, "restart", engine.group, "--yes", "--no-wait")


# Drills

def drill_shard(what):
    def act(test, engines):
        for engine in engines:
            rank = engine.shard.rpartition(".r")[2]
            told = order(test, "drill", what, f"{engine.group}/{rank}", "--yes", "--json")
            report = json.loads(told)
            test.drilled.append(report["restart"])
    return act


def drill_kill_agent(test, nodes):
    for node in nodes:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            drill = pool.submit(order, test, "drill", "kill-agent", node.name, "--yes")
            if poll(node.has_ended, STOP_SECONDS, 0.1):
                supervise(node)
            drill.result()


def drill_freeze_agent(test, nodes):
    for node in nodes:
        order(test, "drill", "freeze-agent", node.name, "--for", "5", "--yes")


STALL = "a disk stalls"
CONTROL = {"disturbs": "nothing", "fails": False}
ENGINE = {"target": "engine", "causes": FAILED}
FAULTS = [
    # Agents and their disks
    Fault("an agent is killed", (0, 8), stop_agents, start_agents, **CONTROL),
    Fault("the leader's agent is killed", (0, 8), stop_agents, start_agents,
          target="leader", **CONTROL),
    Fault("most agents are killed", (0, 20), stop_agents, start_agents, target="most", **CONTROL),
    Fault("all agents are killed", (0, 8), stop_agents, start_agents, target="all", **CONTROL),
    Fault("an agent is frozen", (1, 20), on_agents(signal.SIGSTOP), on_agents(signal.SIGCONT),
          **CONTROL),
    Fault("the leader's agent is frozen", (1, 20), on_agents(signal.SIGSTOP),
          on_agents(signal.SIGCONT), target="leader", **CONTROL),
    Fault("a disk is full", (0, 8), fill_disk, free_disk, **CONTROL),
    Fault("the leader's disk is full", (0, 8), fill_disk, free_disk, target="leader", **CONTROL),
    Fault("a clock jumps", (2, 10), move_clocks, set_clocks_back, moves_clock=True, **CONTROL),
    Fault("the leader's clock jumps", (2, 10), move_clocks, set_clocks_back, target="leader",
          moves_clock=True, **CONTROL),
    # Hosts
    Fault(STALL, (5, 20), *trouble(lambda node: node.disk.stalled()), target="address", **CONTROL),
    Fault("the weights hang", (5, 25), *trouble(lambda node: hosts.hung(node.cluster.weights)), target="all",
          **CONTROL),
    Fault("all firewalls are reloaded", (0, 2), on_hosts("nft", "flush", "ruleset"), target="all", disturbs="nothing"),
    Fault("a firewall closes the address", (5, 30),
          *trouble(lambda node: hosts.filtered(node, f"tcp dport {PORT} drop")), target="address", disturbs="nothing"),
    Fault("the address is removed", (0, 2), on_hosts("ip", "address", "flush", "to", ADDRESS), target="address",
          disturbs="nothing"),
    Fault("a node gets another interface", (2, 10), *trouble(hosts.bonded), disturbs="nothing"),
    Fault("a node gets another address", (5, 30), *trouble(hosts.renumbered)),
    # Engines
    Fault("an engine is killed", (0, 0), on_engine(signal.SIGKILL), names=True, **ENGINE),
    Fault("an engine is frozen", (8, 20), on_engine(signal.SIGSTOP), on_engine(signal.SIGCONT),
          **ENGINE),
    # Longer than the time limit of a probe (25 s), and longer than the time after which a shard counts as
    # unresponsive.
    Fault("an engine hangs", (33, 38), on_engine(signal.SIGSTOP), on_engine(signal.SIGCONT),
          strikes=True, **ENGINE),
    Fault("a shim is killed", (0, 0), kill_shim, names=True, **ENGINE),
    # Nodes and their links
    Fault("a node loses power", (0, 15),
          lambda test, nodes: [node.power_off() for node in nodes], start_agents),
    Fault("a disk comes up read-only", (0, 8), come_up_read_only, set_writable),
    Fault("a node is frozen", (1, 15), on_nodes("signal_all", signal.SIGSTOP), on_nodes("signal_all", signal.SIGCONT)),
    Fault("a link blinks", (0.2, 1), on_nodes("link", "down"), on_nodes("link", "up"),
          disturbs="nothing"),
    Fault("a link is down", (5, 25), on_nodes("link", "down"), on_nodes("link", "up")),
    Fault("a node is not heard", (5, 25), on_nodes("lose", 100), on_nodes("lose", 0)),
    Fault("a node hears nothing", (5, 25), on_nodes("lose", 100, ("egress",)), on_nodes("lose", 0)),
    Fault("a link loses a fifth", (10, 20), on_nodes("lose", 20, ("ingress", "egress")),
          on_nodes("lose", 0)),
    Fault("two nodes are parted from the rest", (5, 25), on_pair("part"), on_pair("part", "bridge"), target="two"),
    Fault("a pair of nodes is cut", (5, 25), on_pair("cut"), on_pair("cut", False), target="two"),
    Fault("the leader and another are cut", (5, 25), on_pair("cut"), on_pair("cut", False),
          target="leader and another"),
    # What operators do
    Fault("all agents are upgraded", (0, 0), upgrade_agents, target="all", **CONTROL),
    Fault("a node is cordoned", (0, 5), on_members("cordon", shows=is_cordoned), uncordon, **CONTROL),
    Fault("a node is drained", (0, 5), drain, uncordon, target="holder", causes=DRAINED,
          ordered=True),
    Fault("a voter is demoted", (1, 8), on_members("members", "demote", shows=is_learner), promote,
          **CONTROL),
    Fault("leadership is handed over", (0, 2),
          on_members("members", "lead", shows=lambda test, node: test.leader() == node),
          target="follower", **CONTROL),
    Fault("a spare is removed and added", (1, 8),
          on_members("members", "remove", shows=is_removed), add_again, target="spare", **CONTROL),
    Fault("a group is restarted", (0, 0), restart_group, target="engine", causes=ORDERED,
          ordered=True),
    Fault("a drill kills a shard", (0, 0), drill_shard("kill-shard"), names=True, **ENGINE),
    Fault("a drill freezes a shard", (0, 0), drill_shard("freeze-shard"), strikes=True,
          **ENGINE),
    Fault("a drill kills an agent", (0, 0), drill_kill_agent, **CONTROL),
    Fault("a drill freezes an agent", (0, 0), drill_freeze_agent, **CONTROL),
]
