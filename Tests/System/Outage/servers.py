"""Scenarios with the troubles of ordinary servers. Their key `server` names what the nodes have before their start."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import signal
import socket
import subprocess

from lab import LabError, Question, ask, hosts, run, wait_for, write
from lab.commands import PROGRAM
from lab.layouts import LAYOUTS, tiny_profile
from lab.service import ADDRESS, PORT
from lab.steps import Steps


class ServerSteps(Steps):
    def __init__(self, service, equipment):
        super().__init__(service)
        self._troubles = contextlib.ExitStack()
        for word in equipment.split():
            getattr(self, f"_give_{word}")()
        # A trouble must end before its file system does.
        service.callback(self.mend)

    def _give_nothing(self):
        pass

    def _give_disks(self):
        self._disks = {node: hosts.Disk(node, can_stall=True) for node in self.service.nodes}

    def _give_weights(self):
        self._weights = [pathlib.Path(f"{node.home}/root{self.service.engine.weights}") for node in self.service.nodes]
        for weights in self._weights:
            hosts.share_mounts(self.service, weights.parent)

    def _give_clocks(self):
        self._clock = hosts.Clock(self.service.directory / "clock")
        self.service.wrapper = self._clock.wrapper

    def _give_journal(self):
        """The output of each agent goes through a pipe, whose reader ends after the first line."""
        self.service.wrapper = ["bash", "-c", 'exec "$@" &> >(head -n 1)', "-"]

    def _give_dead_dns(self):
        silent = self.network.switch_address
        self.service.enter_context(socket.socket(type=socket.SOCK_DGRAM)).bind((silent, 53))
        run("mount", "--bind", write(self.service.directory / "resolv.conf", f"nameserver {silent}\n"),
            "/etc/resolv.conf")
        self.service.environment |= {"http_proxy": f"http://{silent}:9", "LC_ALL": "zh_CN.GBK"}

    def _node(self, target):
        self._struck = self.service.find(target)[0]
        return self._struck

    def mend(self):
        """Ends all troubles."""
        self._troubles.close()

    def expect(self, command, *words):
        """NODE is the node that was struck last."""
        super().expect(command, *(self._struck.name if word == "NODE" else word for word in words))

    # The address

    def hold_on(self, target):
        """Moves the address to the node of that rank. The client first finishes its chats."""
        self.stop_client()
        if self.service.holders() != [self._node(target)]:
            self.wait(16)
            self.kill("holder")
            wait_for("the move of the address", lambda: self.service.holders() == [self._struck])
            self.service.wait_until_ready()
        self.start_client()

    def await_move(self, seconds):
        wait_for(f"the address to leave {self._struck}", lambda: self._struck not in self.service.holders(),
                 float(seconds))

    def replace_holder(self):
        [name] = [router["name"] for router in self.service.status()["routers"] if router["holds_address"]]
        self.order("restart", name)

    def on(self, target, *command):
        """ADDRESS is the floating address."""
        run(*self._node(target).inside(*(word.replace("ADDRESS", ADDRESS) for word in command)))

    def filter(self, target, *rule):
        rule = " ".join(rule).replace("ADDRESS", ADDRESS).replace("STANDBY", self.service.find("standby")[0].address)
        self._troubles.enter_context(hosts.filtered(self._node(target), rule))

    def open_one_port(self):
        """In every hook, the client may use only the address and the port of the endpoint."""
        client = self.network.switch_address
        chains = [(hook, f"ip saddr {client} ip daddr . tcp dport") for hook in ("prerouting", "input")] + [
            (hook, f"ip daddr {client} ip saddr . tcp sport") for hook in ("output", "postrouting")]
        rules = "".join(f"add chain ip wall {hook} {{ type filter hook {hook} priority 0; }}; "
                        f"add rule ip wall {hook} {match} != {{ {ADDRESS} . {PORT} }} drop; " for hook, match in chains)
        for node in self.service.nodes:
            run(*node.inside("nft", f"add table ip wall; {rules}"))

    def await_one_port(self):
        def has_one_port():
            routers = self.service.status().get("routers", [{}])
            return all(router.get("state") == "ready" and router["url"].endswith(f":{PORT}") for router in routers)
        wait_for("routers on the port of the endpoint", has_one_port, 40)

    def open_request(self):
        """Without a stream, its client sends nothing that the next holder could reject."""
        pool = concurrent.futures.ThreadPoolExecutor(1)
        body = Question(tokens=2000).body() | {"stream": False}
        self._request = pool.submit(ask, f"{self.service.url}/v1/chat/completions", body, timeout=60)
        pool.shutdown(wait=False)
        self.wait(0.5)

    def expect_cut_request(self):
        wait_for("the end of the open request", self._request.done, 3)

    def start_second_cluster(self):
        """It has one node, on the host that runs no agent of the first cluster. That host has no NPUs."""
        number, home = self.service.stranger, self.service.directory / "second"
        settings = self.service.settings | {
            "nodes": [{"name": "other", "address": self.network.address(number)}], "http_listen": "off",
            "profile": tiny_profile(LAYOUTS["one mixed"]), "secret_file": "secret", "launch_gate": "off"}
        write(home / "secret", os.urandom(32).hex(), 0o600)
        file = write(home / "agent.yaml", json.dumps(settings), 0o600)
        self.service.spawn("second.log", *self.network.inside(number, PROGRAM, "run", "--config", file))
        wait_for("the conflict in the second cluster", self._is_second_told, 90, pause=1)

    def _is_second_told(self):
        why = run(PROGRAM, "why", "--socket", self.service.directory / "second/agent.sock", check=False).stdout
        return "another cluster has the endpoint" in why

    def expect_foreign(self):
        if self.network.ip(self.service.stranger, "address", "show", "to", ADDRESS) or not self._is_second_told():
            raise LabError("the second cluster has taken the address, or tells no conflict")

    def stop_agent(self, target):
        self._node(target).end(signal.SIGTERM)

    # The host

    def renumber(self, target):
        self.service.apart.append(self._node(target))
        self._troubles.enter_context(hosts.renumbered(self._struck))

    def bond(self):
        for node in self.service.nodes:
            self._troubles.enter_context(hosts.bonded(node))

    def expect_variable(self, target, variable):
        if variable not in pathlib.Path(f"/proc/{self.service.find(target)[1]}/environ").read_text().split("\0"):
            raise LabError(f"{target} runs without {variable}")

    def limit_files(self, target):
        run("prlimit", "--pid", self._node(target).agent.pid, "--nofile=10:")
        self.service.apart.append(self._struck)

    def set_clocks(self, seconds):
        self._clock.set(int(seconds))

    def reuse_pids(self, target):
        """All processes of the node die, and other programs get their numbers before the agent starts again."""
        pids = self.network.processes(self._node(target).number)
        self._struck.power_off()
        self._strangers = [wait_for(f"a process with the number {pid}", lambda: self._spawn_as(pid)) for pid in pids]
        self._struck.start()

    def _spawn_as(self, pid):
        # This counter belongs to the process namespace of the scenario.
        pathlib.Path("/proc/sys/kernel/ns_last_pid").write_text(str(pid - 1))
        process = self.service.spawn(os.devnull, "sleep", "inf", stdin=subprocess.DEVNULL, start_new_session=True)
        if process.pid == pid:
            return process
        process.kill()
        process.wait()

    def expect_strangers(self):
        if ended := [process.pid for process in self._strangers if process.poll() is not None]:
            raise LabError(f"the foreign processes {ended} were killed")

    def expect_agents(self):
        if ended := [node.name for node in self.service.nodes if not node.is_running()]:
            raise LabError(f"the agents of {ended} have ended")

    # Storage

    def stall_disks(self):
        for disk in self._disks.values():
            self._troubles.enter_context(disk.stalled())

    def stall_disk(self, target):
        self.service.apart.append(self._node(target))
        self._troubles.enter_context(self._disks[self._struck].stalled())

    def flood_log(self, target, megabytes):
        """Writes into the output of that process. It must not block."""
        run("timeout", 10, "sh", "-c", f"yes {'x' * 999} | head -c {megabytes}MB "
            f">/proc/{self.service.find(target)[1]}/fd/1")

    def fill_disk(self, target):
        self._disks[self._node(target)].fill()

    def hang_weights(self):
        for weights in self._weights:
            self._troubles.enter_context(hosts.hung(weights))
