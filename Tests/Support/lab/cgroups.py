"""Temporary cgroups for tests that start systemd, a container runtime or many tools. Needs root."""

import contextlib
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from .commands import output, run, wait_for
from .network import isolated


def hierarchies():
    """The path, type and options of each mounted cgroup hierarchy."""
    return [line.split()
            for line in run("findmnt", "-nlt", "cgroup,cgroup2", "-o", "TARGET,FSTYPE,OPTIONS").stdout.splitlines()]


@contextlib.contextmanager
def child_cgroup(hierarchy, kind, options):
    """A temporary cgroup below that of this process."""
    controllers = options.split(",") if kind == "cgroup" else [""]
    entries = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    (own,) = [path for _, names, path in entries if names.split(",")[0] in controllers]
    cgroup = Path(tempfile.mkdtemp(prefix="glm-lab-", dir=hierarchy + own))
    try:
        if "cpuset" in controllers:
            for name in ("cpuset.cpus", "cpuset.mems"):
                (cgroup / name).write_text((cgroup.parent / name).read_text())
        if "cpu" in controllers:
            # By default a whole cgroup gets the time of one process, so its cluster would starve on a busy machine.
            (cgroup / "cpu.shares").write_text(str(16 * 1024))
        yield cgroup
    finally:
        wait_for(f"the removal of {cgroup}", lambda: not output("find", cgroup, "-type", "d", "-delete"))


def new_cgroups(stack):
    """Makes a cgroup in each hierarchy, until `stack` closes. Returns a function that moves its caller into them."""
    cgroups = [stack.enter_context(child_cgroup(*hierarchy)) for hierarchy in hierarchies()]
    return lambda: [(cgroup / "cgroup.procs").write_text("0") for cgroup in cgroups]


def equal_shares(stack):
    """A prefix for commands whose processes share the CPU equally, until `stack` closes. Empty if it cannot be had.

    Outside of a cgroup for the CPU, the kernel shares by session (autogroup in sched(7)). Each vendor tool has its own
    session, so it would get as much as all agents together, and they would lose their leaders.
    """
    for path, kind, options in hierarchies():
        if "cpu" in options.split(",") and os.access(path, os.W_OK):
            cgroup = stack.enter_context(child_cgroup(path, kind, options))
            return ["sh", "-c", 'echo 0 >"$0" && exec "$@"', f"{cgroup}/cgroup.procs"]
    return []


def run_in_cgroups(*wrapper):
    """Runs this script again as `isolate` does, and in new cgroups. Returns its exit code.

    Cgroups do not end with a namespace. So this process stays outside, and removes them even after an interruption.
    """
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with contextlib.ExitStack() as stack:
        return subprocess.call([*wrapper, *isolated(sys.executable, *sys.orig_argv[1:])], preexec_fn=new_cgroups(stack))
