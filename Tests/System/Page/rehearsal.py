"""A real cluster of `glm-agent rehearse`: a prefill group, a decode group, the router and a spare."""

import contextlib
import os
import pathlib
import signal

from lab import PROGRAM, Cluster, Loopback, isolate, run, wait_for

# `unittest discover` has no main script that could do this.
isolate()


class Rehearsal(Cluster):
    """`rehearse` starts the agents. It puts their sockets where the lab expects them. `output` is what it has
    printed."""

    def __init__(self):
        super().__init__(Loopback(5))

    def start(self):
        log, profile = self.directory / "rehearse.log", pathlib.Path(__file__).with_name("profile.yaml")
        process = self.spawn(log, PROGRAM, "rehearse", "--spares", 1, "--dir", self.directory, "--profile", profile)
        self.callback(process.wait, 120)
        self.callback(process.send_signal, signal.SIGINT)
        wait_for("the rehearsal", lambda: "Ctrl-C" in log.read_text(), details=log.read_text)
        self.output = log.read_text()

    @contextlib.contextmanager
    def frozen(self, nodes):
        with contextlib.ExitStack() as afterwards:
            for node in nodes:
                pid = int(run("pgrep", "--oldest", "--full", f" --config {node.file}$").stdout)
                afterwards.callback(os.kill, pid, signal.SIGCONT)
                os.kill(pid, signal.SIGSTOP)
            yield
