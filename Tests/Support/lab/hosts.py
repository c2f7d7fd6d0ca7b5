"""Troubles of ordinary servers: disks, mounts, clocks, interfaces and firewalls. All stay within the namespaces of the
test."""

import contextlib
import errno
import os
import pathlib
import subprocess
import time

from .commands import run, write

DISK_BYTES = 48 << 20
# The time until a process notices that its simulated clock was set.
CLOCK_SECONDS = 1
# Debian's `faketime` gives one process and its children another clock.
FAKETIME = next(pathlib.Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)


class Disk:
    """The state directory of a node as a small file system. Only ext4 can stall, and it needs a loop device."""

    def __init__(self, node, can_stall=False):
        self.path = node.home / "state"
        self.path.mkdir()
        if can_stall:
            run("mkfs.ext4", "-q", "-m", 0, node.home / "disk", f"{DISK_BYTES >> 10}k")
            run("mount", "-o", "loop", node.home / "disk", self.path)
        else:
            run("mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "lab", self.path)
        self.path.chmod(0o700)
        node.cluster.callback(run, "umount", "--lazy", self.path)

    def fill(self):
        """Fills it to the last block."""
        with open(self.path / "ballast", "ab", buffering=0) as ballast:
            for size in (1 << 16, 1 << 10):
                try:
                    while ballast.write(bytes(size)):
                        pass
                except OSError as error:
                    if error.errno != errno.ENOSPC:
                        raise

    def free(self):
        (self.path / "ballast").unlink(missing_ok=True)

    def set_writable(self, is_writable):
        """Linux refuses this while a file there is open for writing."""
        run("mount", "-o", f"remount,{'rw' if is_writable else 'ro'}", self.path)

    @contextlib.contextmanager
    def stalled(self):
        run("fsfreeze", "--freeze", self.path)
        try:
            yield
        finally:
            run("fsfreeze", "--unfreeze", self.path)


class Clock:
    """A wall clock that is `skew` seconds ahead. `wrapper` is the command that gives it to a program."""

    def __init__(self, file, skew=0):
        self._file, self._skew = file, skew
        self._write(0)
        # The agent sees no arguments if it is the first process that loads faketime. So a second `env` comes first.
        self.wrapper = ["env", f"LD_PRELOAD={FAKETIME}", "DONT_FAKE_MONOTONIC=1", f"FAKETIME_TIMESTAMP_FILE={file}",
                        f"FAKETIME_CACHE_DURATION={CLOCK_SECONDS}", "env"]

    def set(self, ahead):
        """Adds these seconds to the skew, and returns when the programs have seen it."""
        self._write(ahead)
        time.sleep(CLOCK_SECONDS + 0.1)

    def _write(self, ahead):
        # The file must be complete at all times, because processes read it whenever they ask for the time.
        write(self._file.with_suffix(".new"), f"{self._skew + ahead:+d}s\n").rename(self._file)


def share_mounts(cluster, directory):
    """The agents that start later see the mounts below this directory."""
    run("mount", "--bind", "--make-shared", directory, directory)
    cluster.callback(run, "umount", "--lazy", directory)


def give_weights(cluster):
    """A directory for the weights, which `hung` can cover."""
    weights = write(cluster.directory / "storage/weights/config.json", "{}").parent
    share_mounts(cluster, weights.parent)
    cluster.settings["model_path"] = str(weights)
    return weights


@contextlib.contextmanager
def hung(directory):
    """A file system whose server never answers covers the directory."""
    with open("/dev/fuse", "r+b", buffering=0) as server:
        options = f"fd={server.fileno()},rootmode=40000,user_id={os.getuid()},group_id={os.getgid()}"
        subprocess.run(["mount", "--internal-only", "-t", "fuse", "-o", options, "hung", directory],
                       pass_fds=[server.fileno()], check=True)
        try:
            yield
        finally:
            server.close()
            run("umount", "--no-canonicalize", "--lazy", directory)


@contextlib.contextmanager
def changed(node, change, undo):
    """Runs one shell script on the node before the block, and one after it."""
    run(*node.inside("sh", "-ec", change))
    try:
        yield
    finally:
        run(*node.inside("sh", "-ec", undo))


def renumbered(node):
    old, new = (f"{address}/24 dev eth0" for address in (node.address, node.cluster.network.address(node.number + 70)))
    return changed(node, f"ip address del {old}; ip address add {new}", f"ip address del {new}; ip address add {old}")


def bonded(node):
    """The address of the node moves to a new interface above eth0."""
    return changed(
        node, "ip link add bond0 address $(cat /sys/class/net/eth0/address) up type bridge; "
        f"ip address add {node.address}/24 dev bond0; ip link set eth0 master bond0; ip address flush eth0",
        f"ip address add {node.address}/24 dev eth0; ip link delete bond0")


def filtered(node, rule):
    """The packets from other hosts get a rule of nftables."""
    return changed(
        node, "nft 'add table ip own; add chain ip own in { type filter hook prerouting priority -200; }; "
        f"add rule ip own in iif != lo {rule}'", "nft 'add table ip own; delete table ip own'")
