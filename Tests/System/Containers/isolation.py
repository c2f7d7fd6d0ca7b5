"""Namespaces and cgroups for the container tests, so that no process, file or cgroup remains on the machine."""

import contextlib
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import lab
from lab import run, wait

SKIPPED = 77
UNSHARE = ["unshare", "--net", "--pid", "--ipc", "--cgroup", "--mount-proc", "--kill-child"]


def hierarchies():
    """The path, type and options of each mounted cgroup hierarchy."""
    return [line.split() for line in run("findmnt", "-nlt", "cgroup,cgroup2", "-o", "TARGET,FSTYPE,OPTIONS").splitlines()]


@contextlib.contextmanager
def child_cgroup(hierarchy, kind, options):
    """A temporary cgroup below that of this process."""
    controllers = options.split(",") if kind == "cgroup" else [""]
    entries = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    (own,) = [path for _, names, path in entries if names.split(",")[0] in controllers]
    cgroup = Path(tempfile.mkdtemp(prefix="glm-containers-", dir=hierarchy + own))
    try:
        if "cpuset" in controllers:
            for name in ("cpuset.cpus", "cpuset.mems"):
                (cgroup / name).write_text((cgroup.parent / name).read_text())
        yield cgroup
    finally:
        wait(f"the removal of {cgroup}", lambda: not run("find", cgroup, "-type", "d", "-delete", check=False))


def new_cgroups(stack):
    """Makes a cgroup in each hierarchy, until `stack` closes. Returns a function that moves its caller into them."""
    cgroups = [stack.enter_context(child_cgroup(*hierarchy)) for hierarchy in hierarchies()]
    return lambda: [(cgroup / "cgroup.procs").write_text("0") for cgroup in cgroups]


def traces():
    """The files and cgroups on this machine that have the name of a container runtime."""
    places = [hierarchy for hierarchy, _, _ in hierarchies()]
    places += ["/etc", "/opt", "/run", "/usr/libexec", "/var/lib", "/var/cache", Path.home()]
    names = ("docker", "container", "libpod", "podman", "cni", "kube")
    return {path for place in places for name in names for path in Path(place).glob(f"*{name}*")}


def run_isolated(*command):
    """Runs a command in new namespaces and cgroups. Returns its exit code."""
    before = traces()
    with contextlib.ExitStack() as stack:
        # The shell stays process 1, and reaps orphans.
        code = subprocess.call([*UNSHARE, "bash", "-c", '"$@"; exit', "-", *command], preexec_fn=new_cgroups(stack))
    assert traces() <= before, f"the tests have left {traces() - before}"
    return code


def prepare_namespaces():
    """The command of `run_isolated` calls this first."""
    run("ip", "link", "set", "lo", "up")
    for directory in ("/run", "/dev/shm"):
        run("mount", "-t", "tmpfs", "-o", "size=64G", "tmpfs", directory)
    # A new mount shows only the cgroups of this namespace.
    for hierarchy, kind, options in hierarchies():
        run("umount", "--lazy", hierarchy)
        run("mount", "-t", kind, "-o", options, kind, hierarchy)
    # Docker and Podman write into these directories whatever their options say.
    for directory in ("/etc", "/opt", "/var", Path.home()):
        changes = f"/run/changes{directory}"
        run("mkdir", "-p", f"{changes}/upper", f"{changes}/work")
        options = f"lowerdir={directory},upperdir={changes}/upper,workdir={changes}/work"
        run("mount", "-t", "overlay", "-o", options, "overlay", directory)


def main():
    """Runs the tests of the calling script in new namespaces. Returns the exit code."""
    if "GLM_TEST_ISOLATED" not in os.environ:
        if error := run(*UNSHARE, "true", check=False):
            print(f"skipped: no container runtime can start here: {error}")
            return SKIPPED
        return run_isolated("env", "GLM_TEST_ISOLATED=1", sys.executable, *sys.argv)
    prepare_namespaces()
    lab.make_image_files(lab.HOME)
    lab.make_system_path()
    result = unittest.main(exit=False, verbosity=2).result
    if not result.wasSuccessful():
        return 1
    return SKIPPED if result.skipped else 0
