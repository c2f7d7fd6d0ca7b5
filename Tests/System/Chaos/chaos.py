#!/usr/bin/env python3
"""Real agents, real engines of the rehearsal, real faults; a client asks all along.

    sudo Tests/run chaos 10 --seed 1

One fault after the other, or two at once on different nodes, is drawn from the seed (`faults.py`): agents,
shims and engines are killed and frozen, nodes lose power, links go down, lose packets or are parted, disks
fill up, clocks jump; and operators upgrade agents, drain, demote, restart and drill meanwhile.
After each the cluster must become steady again by itself. At the end the record is held against the
invariants of `history.py` and `restart_history.py`. Needs root and iproute2; runs in mount and process namespaces of
its own, so nothing is left however it ends. With `faketime` installed, the nodes' clocks differ by up to five minutes,
and jump; without it the run says what it left out.

Exit code 1 where an invariant does not hold or the cluster did not recover; the directory named then has
every log. A seed draws the same faults again, not the same timing.
"""

import argparse
import random
import shutil
import sys
import threading
import time

from faults import FAULTS, STALL, AgentEnded, Refused
from history import Round
from lab import LabError, isolate
from lab.service import ADDRESS
from machines import FAKETIME, Engine, Machines
from observer import Watch
from summary import summary

FORMATION_SECONDS = 60
RECOVERY_SECONDS = 120
# If a recovery takes longer, the output says what it waited for.
SLOW_SECONDS = 4
WIDTH = 96
# After a clock was set, the leader needs a round of probes until it knows the offsets again.
CLOCK_ROUND_SECONDS = 80
# How much longer a run may take until each invariant has checked a case.
EXTRA_MINUTES = 30


def nodes_of(target):
    return {item.node if isinstance(item, Engine) else item.number for item in target}


class Act(threading.Thread):
    """A fault on its way from its beginning to its end, beside another or alone."""

    def __init__(self, test, fault, target, seconds):
        super().__init__(daemon=True)
        self._test, self._fault, self._target, self._seconds = test, fault, target, seconds
        # The reason why the fault could not be carried out, and an error that counts in any case.
        self.refused = None
        self.problem = None

    def run(self):
        try:
            try:
                self._fault.begin(self._test, self._target)
            except Refused as error:
                self.refused = f"{self._fault.name}: {error}"
            time.sleep(self._seconds)
            self._fault.end(self._test, self._target)
        except (Refused, AgentEnded, LabError, OSError, ValueError) as error:
            self.problem = f"{self._fault.name}: {error}"


class Test(Watch):
    def __init__(self, cluster, options):
        super().__init__(cluster)
        self.options = options
        self.random = random.Random(options.seed)
        chosen = [fault for fault in FAULTS
                  if (not options.only or options.only in fault.name)
                  and not any(text in fault.name for text in options.without)]
        self.kinds = [fault for fault in chosen if FAKETIME or not fault.moves_clock]
        # The faults that this machine cannot produce.
        self.left_out = [fault.name for fault in chosen if fault not in self.kinds]
        self.begun = self.clocks_known_from = time.monotonic()

    # Faults

    def draw_target(self, fault, engines):
        """Empty where there is none of the kind."""
        nodes = self.cluster.nodes
        match fault.target:
            case "node":
                return [self.random.choice(nodes)]
            case "leader":
                return [self.leader()]
            case "follower":
                leader = self.leader()
                return [self.random.choice([node for node in nodes if node != leader])]
            case "leader and another":
                leader = self.leader()
                return [leader, self.random.choice([node for node in nodes if node != leader])]
            case "spare":
                spares = [self.cluster[name] for name in sorted(self.plan()["spares"])]
                return [self.random.choice(spares)] if spares else []
            case "holder":
                return [self.cluster[self.random.choice(sorted(nodes_of(engines)))]]
            case "address":
                ip = self.cluster.network.ip
                return [node for node in nodes if ip(node.number, "address", "show", "to", ADDRESS)][:1]
            case "two":
                return self.random.sample(nodes, 2)
            case "most":
                return self.random.sample(nodes, len(nodes) // 2 + 1)
            case "all":
                return self.random.sample(nodes, len(nodes))
            case "engine":
                shards = sorted({engine.shard for engine in engines})
                shard = self.random.choice(shards)
                # The oldest process is the main process. Its children start later.
                return [min((e for e in engines if e.shard == shard), key=lambda e: e.pid)]

    def disturbed(self, fault, target):
        """The groups that the fault may end: those with a rank there, and with a decode group the prefill
        groups, which meet only a limited number of decode ranks. The router follows the plan: it may be
        touched by all that moves a rank, and by nothing that happens to one engine of another group."""
        if fault.disturbs == "nothing":
            return frozenset()
        plan = self.plan()
        if fault.target == "engine":
            hit = {target[0].group}
        else:
            names = {node.name for node in target}
            hit = {group["name"] for group in plan["groups"]
                   if any(rank["node"] in names for rank in group["ranks"])}
        if any(group["name"] in hit and group["role"] == "decode" for group in plan["groups"]):
            hit |= {group["name"] for group in plan["groups"] if group["role"] == "prefill"}
        return frozenset(hit if fault.target == "engine" else hit | {"router", "router-1"})

    def draw_faults(self, first, engines, is_alone):
        """(fault, target) for one or two faults, which share no node."""
        drawn = [(first, self.draw_target(first, engines))]
        if not is_alone and self.random.random() < self.options.pairs:
            second = self.random.choice(self.kinds)
            target = self.draw_target(second, engines)
            if target and not nodes_of(target) & nodes_of(drawn[0][1]):
                drawn.append((second, target))
        return drawn

    def struck_shard(self, drawn):
        """(group, node, rank) where one shard was struck and nothing else happened; else None."""
        fault, target = drawn[0]
        if len(drawn) > 1 or not fault.strikes:
            return None
        engine = target[0]
        return engine.group, self.cluster[engine.node].name, int(engine.shard.rpartition(".r")[2])

    def act(self, drawn):
        """Lets the faults happen; what is wrong about that, as a sentence, or None."""
        acts = [Act(self, fault, target, self.random.uniform(*fault.seconds))
                for fault, target in drawn]
        self.struck = set().union(*(nodes_of(target) for _, target in drawn))
        for act in acts:
            act.start()
        for act in acts:
            act.join()
        self.struck = set()
        # If two faults coincide, no node may be left that could carry out an order.
        refused = acts[0].refused if len(acts) == 1 else None
        return next((act.problem for act in acts if act.problem), refused)

    def round(self, number, first, is_alone):
        engines = self.cluster.engines()
        drawn = self.draw_faults(first, engines, is_alone)
        if not drawn[0][1]:
            return None
        text = " and ".join(
            f"{fault.name} ({', '.join(str(getattr(item, 'shard', item)) for item in target)})"
            for fault, target in drawn)
        disturbed = frozenset().union(*(self.disturbed(*fault) for fault in drawn))
        begun, term = time.monotonic(), self.term()
        minutes, seconds = divmod(int(begun - self.begun), 60)
        print(f"{number:4} {minutes:3}:{seconds:02}  {text:{WIDTH}}", end="", flush=True)
        problem = self.act(drawn)
        healed = time.monotonic()
        waited_for = None
        if not problem:
            problem, waited_for = self.recovery()
        steady = time.monotonic()
        after = frozenset(self.cluster.engines())
        if any(fault.moves_clock for fault, _ in drawn):
            self.clocks_known_from = steady + CLOCK_ROUND_SECONDS
        clocks_known = begun >= self.clocks_known_from
        faults = [fault for fault, _ in drawn]
        self.history.rounds.append(Round(
            text, begun, steady, disturbed, may_fail=any(fault.fails for fault in faults),
            before=frozenset(engines), after=after, kinds=tuple(fault.name for fault in faults),
            restarts=tuple(self.compare_agents()),
            causes=frozenset().union(*(fault.causes for fault in faults)),
            ordered=any(fault.ordered for fault in faults), struck=self.struck_shard(drawn),
            names=len(faults) == 1 and faults[0].names and clocks_known,
            one_clock=clocks_known and self.term() == term))
        restarts = len(self.history.rounds[-1].restarts)
        failed, outage = self.history.outage(self.history.rounds[-1])
        print("BROKEN" if problem else
              f"{healed - begun:5.1f} s, steady {steady - healed:4.1f} s later; "
              f"{restarts} restarts, {failed} failed, out {outage:.1f} s", flush=True)
        if steady - healed > SLOW_SECONDS:
            print(f"{'':13}waited for: {waited_for}", flush=True)
        return problem and f"{text}: {problem}"

    def recovery(self):
        """What is wrong with it, or None, and what took longest."""
        try:
            is_steady, waited_for = self.wait_steady(RECOVERY_SECONDS)
        except AgentEnded as error:
            return str(error), None
        late = f"the cluster was not steady again after {RECOVERY_SECONDS} s: {waited_for}"
        return None if is_steady else late, waited_for

    def run(self):
        """What went wrong, as sentences."""
        self.cluster.start()
        observer = threading.Thread(target=self.observe)
        observer.start()
        try:
            is_steady, waited_for = self.wait_steady(FORMATION_SECONDS)
            if not is_steady:
                return [f"the cluster was not steady after {FORMATION_SECONDS} s: {waited_for}"]
            self.compare_agents()
            return self.rounds()
        except AgentEnded as error:
            return [str(error)]
        finally:
            self.stopped.set()
            observer.join()

    def unchecked(self):
        """A run with chosen faults cannot meet every invariant."""
        is_whole = not (self.options.only or self.options.without or self.options.rounds)
        return self.history.unchecked() if is_whole else []

    def must_go_on(self):
        overtime = (time.monotonic() - self.begun) / 60 - self.options.minutes
        return overtime < 0 or overtime < EXTRA_MINUTES and bool(self.unchecked())

    def rounds(self):
        if not self.plan()["spares"]:
            self.kinds = [fault for fault in self.kinds if fault.target != "spare"]
        if not self.kinds:
            raise LabError("no fault is left to draw from; look at --only, --without and --nodes")
        # A rank must be named only after a single fault, and while no clock has jumped. Chance seldom gives that.
        opening = [fault for fault in self.kinds if fault.names]
        deck, number, problem = list(opening), 0, None
        while self.must_go_on() and number != self.options.rounds and not problem:
            # Each later deck has every kind of fault once.
            deck = deck or self.random.sample(self.kinds, len(self.kinds))
            number += 1
            problem = self.round(number, deck.pop(), is_alone=number <= len(opening))
        if self.unchecked() and not problem:
            problem = f"no case was checked for: {', '.join(self.unchecked())}"
        return [*filter(None, [problem]), *self.history.violations()]


def arguments():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--profile", default="glm-5.1-w4a8-1p1d-32p-in64k-out1k-20ms")
    parser.add_argument("--nodes", type=int, default=5, help="one more than the profile's is a spare")
    parser.add_argument("--minutes", type=float, default=10)
    parser.add_argument("--rounds", type=int, help="end after so many rounds, even if minutes are left")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--pairs", type=float, default=0.3, help="how often two faults come at once")
    parser.add_argument("--only", metavar="TEXT", help="only faults whose name has this")
    parser.add_argument("--without", metavar="TEXT", action="append", default=[],
                        help="no fault whose name has this; may be repeated")
    parser.add_argument("--skew", type=int, default=300, metavar="SECONDS",
                        help="how far a clock may be off, either way")
    parser.add_argument("--keep", metavar="DIRECTORY", help="keep every log there")
    return parser.parse_args()


def main():
    options = arguments()
    isolate()
    drawn = random.Random(options.seed)
    skews = [drawn.randint(-options.skew, options.skew) for _ in range(options.nodes)]
    clocks = f"ahead by {', '.join(f'{skew} s' for skew in skews)}" if FAKETIME else "equal, since there is no faketime"
    with Machines(options.profile, skews, can_stall=(options.only or "") in STALL) as cluster:
        print(f"seed {options.seed}, clocks {clocks}; logs in {cluster.directory}", flush=True)
        test = Test(cluster, options)
        with test.client:
            problems = test.run()
        # The disks of the nodes end with the cluster, so their files are copied.
        kept = options.keep or f"{cluster.directory}-kept"
        if options.keep or problems:
            shutil.copytree(cluster.directory, kept, dirs_exist_ok=True, ignore=shutil.ignore_patterns("*.sock"))
    print(summary(test.history))
    if test.left_out:
        print(f"LEFT OUT, since there is no faketime (apt-get install faketime): skewed clocks, "
              f"{', '.join(test.left_out)}")
    for problem in problems:
        print(f"BROKEN  {problem}")
    if problems:
        print(f"logs: {kept}")
    sys.exit(1 if problems else 0)


if __name__ == "__main__":
    main()
