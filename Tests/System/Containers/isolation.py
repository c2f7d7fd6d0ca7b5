"""Namespaces and cgroups for the container tests, so that no process, file or cgroup remains on the machine."""

import os
import sys
import tempfile
from pathlib import Path

import runtimes
from lab import output, run, systemd
from lab.cgroups import hierarchies, run_in_cgroups
from lab.network import ISOLATED, isolated

SKIPPED = 77
UNSHARE = ["unshare", "--ipc", "--cgroup"]


def traces():
    """The files and cgroups on this machine that have the name of a container runtime."""
    places = [hierarchy for hierarchy, _, _ in hierarchies()]
    places += ["/etc", "/opt", "/run", "/usr/libexec", "/var/lib", "/var/cache", Path.home()]
    names = ("docker", "container", "libpod", "podman", "cni", "kube")
    return {path for place in places for name in names for path in Path(place).glob(f"*{name}*")}


def prepare_namespaces():
    for directory in ("/run", "/dev/shm"):
        run("mount", "-o", "remount,size=64G", directory)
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
    """Runs the tests of the calling script in new namespaces, and exits."""
    if ISOLATED not in os.environ:
        if error := output(*UNSHARE, *isolated("true")):
            print(f"skipped: no container runtime can start here: {error}")
            sys.exit(SKIPPED)
        before = traces()
        code = run_in_cgroups(*UNSHARE)
        assert traces() <= before, f"the tests have left {traces() - before}"
        sys.exit(code)
    prepare_namespaces()
    runtimes.make_image_files(runtimes.HOME)
    runtimes.make_system_path()
    # The directories of the clusters get device files and overlays, which not every file system allows.
    tempfile.tempdir = str(runtimes.HOME)
    systemd.main(verbosity=2)
