"""Healthy waits of a scheduler. The step `stall` asks for one with a file in the home of the node."""

import os
import pathlib
import subprocess
import sys
import time

# It uses about half of a core.
COMPILER = """
import setproctitle, sys, time
setproctitle.setproctitle("bishengir-compile")
end = time.monotonic() + float(sys.argv[1])
while (begun := time.monotonic()) < end:
    while time.monotonic() < begun + 0.05:
        pass
    time.sleep(0.05)
"""


def write_trace(path, seconds):
    end = time.monotonic() + seconds
    with open(path, "wb", buffering=0) as file:
        while time.monotonic() < end:
            file.write(bytes(128 * 1024))
            time.sleep(0.1)
    path.unlink()


def stall_if_asked():
    order = pathlib.Path(os.environ.get("GLM_AGENT_STATE", "/nonexistent/state")).with_name("stall")
    if not order.exists():
        return
    work, seconds = order.read_text().split()
    if work == "compiler":
        subprocess.run([sys.executable, "-c", COMPILER, seconds], check=True)
    else:
        write_trace(order.with_name("profile.trace.json"), float(seconds))
    order.unlink()
