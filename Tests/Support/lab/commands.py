"""Commands, files, waits and expectations."""

import os
import pathlib
import subprocess
import time

ROOT = pathlib.Path(__file__).resolve().parents[3]
PROGRAM = pathlib.Path(os.environ.get("GLM_AGENT", ROOT / ".build/debug/glm-agent")).resolve()


class LabError(AssertionError):
    """A command has failed, a wait has ended without a result, or an expectation does not hold."""


def run(*words, check=True, timeout=600, **options):
    """Runs a command without input. Returns its `CompletedProcess`, with the output as text."""
    words = list(map(str, words))
    options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE} | options
    done = subprocess.run(words, text=True, timeout=timeout, **options)
    if check and done.returncode != 0:
        raise LabError(f"{' '.join(words)}: exit code {done.returncode}\n{done.stdout}{done.stderr}")
    return done


def output(*words, **options):
    """All that a command prints, whatever its exit code is. The errors come last."""
    done = run(*words, check=False, **options)
    return done.stdout + done.stderr


def children(pid):
    return [int(word) for word in output("pgrep", "--parent", pid).split()]


def parent(pid):
    return int(run("ps", "-o", "ppid=", pid).stdout)


def write(path, text, mode=0o644):
    """Writes a file and makes its directory. Returns the path."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(mode)
    return path


def poll(condition, seconds, pause=0.2):
    """The first true value of the condition, or its last value when the time is over."""
    end = time.monotonic() + seconds
    while not (value := condition()) and time.monotonic() < end:
        time.sleep(pause)
    return value


def wait_for(what, condition, seconds=120, pause=0.2, details=str):
    """The first true value of the condition. `details` returns more text for the error."""
    if value := poll(condition, seconds, pause):
        return value
    raise LabError(f"waited {seconds} s for {what}\n{details()}".strip())


def expect(what, found, wanted):
    if found != wanted:
        raise LabError(f"{what}: expected {wanted!r}, found {found!r}")
    print(f"    {what}: {found}", flush=True)
