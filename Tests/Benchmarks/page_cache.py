#!/usr/bin/env python3
"""page_cache.py PROGRAM [GIB [DIRECTORY]] measures a load of weights from the disk and from the page cache.

It writes one file, drops only that file from the page cache, and lets PROGRAM warm it as a spare does. A load maps the
file and copies it, as safetensors does. Some hosts reclaim cached pages although memory is free, so a round counts only
if the warming kept the whole file. The exit code is 1 if fewer than three of twelve rounds count.
"""

import json
import mmap
import os
import resource
import statistics
import subprocess
import sys
import tempfile
import time

PIECE = 16 << 20


def drop(file):
    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def load(file):
    """The seconds of one load, and the bytes that it read from the disk."""
    start, blocks = time.monotonic(), resource.getrusage(resource.RUSAGE_SELF).ru_inblock
    target = bytearray(PIECE)
    with mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as mapped, memoryview(mapped) as view:
        for offset in range(0, len(view), PIECE):
            target[:] = view[offset:offset + PIECE]
    return time.monotonic() - start, (resource.getrusage(resource.RUSAGE_SELF).ru_inblock - blocks) * 512


def warm(program, directory):
    """The seconds of one pass, and its first and last report."""
    start = time.monotonic()
    lines = subprocess.run([program, "warm-weights", directory], check=True, capture_output=True).stdout.splitlines()
    return time.monotonic() - start, json.loads(lines[0]), json.loads(lines[-1])


def main(program, gibibytes="3", parent="/var/tmp"):
    size = int(gibibytes) << 30
    times = {"cold load": [], "warming": [], "warm load": [], "check of warm weights": []}
    with tempfile.TemporaryDirectory(dir=parent) as directory, open(f"{directory}/model.safetensors", "w+b") as file:
        for _ in range(size // PIECE):
            file.write(os.urandom(PIECE))
        file.flush()
        os.fsync(file.fileno())
        for _ in range(12):
            drop(file)
            cold, read_cold = load(file)
            drop(file)
            warming, first, last = warm(program, directory)
            hot, read_hot = load(file)
            check, _, _ = warm(program, directory)
            if read_cold < size * 0.99 or first["cached_bytes"] > size * 0.01:
                sys.exit(f"{parent} cannot be made cold; name a directory on a local disk")
            if last["cached_bytes"] < size * 0.99 or read_hot > size * 0.01:
                print(f"not counted: the warming kept {last['cached_bytes'] >> 20} MiB, "
                      f"and the load read {read_hot >> 20} MiB")
                continue
            for name, seconds in zip(times, (cold, warming, hot, check)):
                times[name].append(seconds)
            if len(times["warming"]) == 3:
                break
        else:
            sys.exit("the file does not stay in the page cache")
    for name, seconds in times.items():
        print(f"{name:22} {statistics.median(seconds):6.2f} s  ({min(seconds):.2f} to {max(seconds):.2f})")


if __name__ == "__main__":
    main(*sys.argv[1:]) if 2 <= len(sys.argv) <= 4 else sys.exit(__doc__)
