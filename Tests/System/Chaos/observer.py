"""What is read from a running cluster while faults happen to it, and when it counts as steady again."""

import json
import threading
import time

from faults import AgentEnded
from history import History
from lab import Client, LabError, poll

# The time until all agents must have the same restart history after the cluster is steady.
AGREEMENT_SECONDS = 10
STEADY_ANSWERS, ANSWER_SECONDS = 5, 3
MOST_VOTERS = 5


class Watch:
    def __init__(self, cluster):
        self.cluster = cluster
        self.history = History()
        self.stopped = threading.Event()
        self.client = Client(f"http://{cluster.settings['endpoint']}", users=1, pause=0.1, timeout=10)
        self.history.requests = self.client.chats
        # The numbers of the nodes that a fault affects now.
        self.struck = set()
        # The restarts that drills have reported.
        self.drilled = []

    # Watching

    def observe(self):
        """Writes down what can be seen, twice a second, until `stopped`."""
        while not self.stopped.wait(0.5):
            self.history.saw_engines(time.monotonic(), self.cluster.engines())
            for node in self.cluster.nodes:
                status = node.status()
                if not status:
                    continue
                self.history.saw_status(status)
                if (status["epoch"] not in self.history.plans.known
                        and (plan := node.document("plan"))):
                    self.history.saw_plan(node.name, plan)

    def compare_agents(self):
        """Reads what every agent has of plan, events and restarts; the restarts that are new."""
        histories = []

        def are_whole():
            histories[:] = [node.document("restarts").get("restarts") for node in self.cluster.nodes]
            if histories[0] is None or any(records != histories[0] for records in histories):
                return False
            last = {record["group"]: record for record in histories[0]}
            return all(record["ready_at"] for record in last.values())
        if not poll(are_whole, AGREEMENT_SECONDS, 0.1):
            self.history.restarts.saw_disagreement(
                "all serves, and the restart histories differ or tell of one that goes on: "
                f"{[records and records[-3:] for records in histories]}")
        new = []
        for node in self.cluster.nodes:
            if (plan := node.document("plan")):
                self.history.saw_plan(node.name, plan)
            if (events := node.get("/v1/events")) is not None:
                self.history.saw_events(node.name, map(json.loads, events.splitlines()))
            if (restarts := node.document("restarts").get("restarts")) is not None:
                new += self.history.saw_restarts(node.name, restarts)
        self.history.saw_restarts("a drill", self.drilled)
        self.drilled = []
        return new

    # Waiting

    def unsteady(self):
        """Why the cluster is not whole, for people; None where every agent says ready, of the same
        plan, and that all are alive, vote and take ranks, and one generation of each group runs."""
        statuses = {node: node.status() for node in self.cluster.nodes}
        for node, status in statuses.items():
            if not status:
                return f"the agent of {node} does not answer"
            if not status["ready"] or not status["quorum"]["ok"]:
                return f"{node}: {'; '.join(status['reasons'][:2]) or 'no quorum'}"
            if odd := self.odd_members(status["members"]):
                return f"{node}: {odd}"
        if len({status["epoch"] for status in statuses.values()}) > 1:
            return "agents have different plans"
        current = {group["name"]: group["generation"] for group in statuses[self.cluster[1]]["groups"]}
        old = [engine.shard for engine in self.cluster.engines()
               if engine.generation != current.get(engine.group, engine.generation)]
        return f"there is still {old[0]}" if old else None

    def odd_members(self, members):
        voters = sum(member["role"] == "voter" for member in members)
        if len(members) != len(self.cluster.nodes) or voters < min(len(members), MOST_VOTERS):
            return f"{len(members)} members, {voters} of them vote"
        return next((f"{member['node']} is {member['cordon'] or member['state']}"
                     for member in members if member["state"] != "alive" or member["cordon"]), None)

    def unanswered(self, since):
        last = self.client.chats[-STEADY_ANSWERS:]
        if len(last) < STEADY_ANSWERS or last[0].begun < since:
            return "too few requests were answered since"
        return next((f"a request failed: {request.error}" for request in last if request.error),
                    None)

    def wait_steady(self, seconds):
        """Whether it became so in time, and what it waited for last."""
        waited_for = None

        def holds(question, *arguments):
            nonlocal waited_for
            self.no_agent_has_ended()
            answer = question(*arguments)
            waited_for = answer or waited_for
            return answer is None

        def is_steady():
            if not holds(self.unsteady):
                return False
            since = time.monotonic()
            # The cluster may look steady because it has not noticed the fault yet.
            return (poll(lambda: self.unanswered(since) is None, ANSWER_SECONDS, 0.1)
                    or holds(self.unanswered, since)) and holds(self.unsteady)
        return poll(is_steady, seconds, 0.3), waited_for

    def no_agent_has_ended(self):
        """None gives up by itself while all of them should run."""
        for node in self.cluster.nodes:
            if (status := node.agent.poll()) is not None:
                last = node.log.read_text(errors="replace").splitlines()[-5:]
                raise AgentEnded(f"the agent of {node} ended ({status}): {' / '.join(last)}")

    # Functions that faults use

    def bystander(self):
        """A node that nothing happens to just now; any, where it happens to all."""
        return next((node for node in self.cluster.nodes if node.number not in self.struck), self.cluster[1])

    def plan(self):
        return next(plan for node in self.cluster.nodes if (plan := node.document("plan")))

    def member(self, node):
        """What a bystander's status has of the node; None where it has nothing."""
        status = self.bystander().status()
        return next((member for member in status["members"]
                     if member["node"] == node.name), None) if status else None

    def leader(self):
        for node in self.cluster.nodes:
            status = node.status()
            if status and status["leader"]:
                return self.cluster[status["leader"]]
        raise LabError("a steady cluster has no leader")

    def term(self):
        return max(status["term"] for node in self.cluster.nodes if (status := node.status()))
