#!/usr/bin/env python3
"""Checks that glm-agent knows which profile fits which SGLang. The real resolution of each release is the judge.

    fit.py GLM_AGENT [VERSION…]

Run it with the Python of Tests/System/RealEngine. The releases are installed into .build/fit.
"""

import concurrent.futures
import contextlib
import importlib
import importlib.metadata
import json
import multiprocessing
import os
import pathlib
import subprocess
import sys
import tempfile

import yaml

from shapes import SHAPES

ROOT = pathlib.Path(__file__).resolve().parents[3]
PROGRAM = ROOT / "Sources/Agent/Host/Tools/resolution.py"
# The older versions of transformers need these.
OLD_PACKAGES = "huggingface-hub==1.33.0", "tokenizers==0.22.2"
TRAPPED = "acl deep_ep memfabric_hybrid sgl_kernel_npu torch_npu triton".split()


def install(package, *others):
    folder = ROOT / ".build/fit" / package
    if not (folder / "done").exists():
        subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--upgrade",
                        "--no-compile", "--no-deps", "--target", folder, package, *others], check=True)
        (folder / "done").touch()
    return str(folder)


def packages(version):
    """The folders with that SGLang, and with the transformers that it demands."""
    folder = install(f"sglang=={version}")
    needs = next(importlib.metadata.distributions(name="sglang", path=[folder])).requires
    wanted = next(need for need in needs if need.startswith("transformers=="))
    is_here = wanted == f"transformers=={importlib.metadata.version('transformers')}"
    return [folder] if is_here else [folder, install(wanted, *OLD_PACKAGES)]


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def prepare(work):
    for model, shape in SHAPES.items():
        write(work / model / "config.json", json.dumps(shape))
    # SGLang 0.5 imports IPython, which an engine does not use.
    write(work / "IPython/display.py", "HTML = display = None")


def agent(*words):
    return json.loads(subprocess.check_output([sys.argv[1], *words, "--json"], stderr=subprocess.PIPE, text=True))


def render(profile, version, work):
    """The misfit that glm-agent names, and the arguments and variables of each role."""
    words = ["render", profile["name"], "--interface", "lo", "--model", work / profile["model"],
             "--nodes", ",".join(f"127.0.1.{node}" for node in range(1, 7))]
    try:
        plan = agent(*words, "--sglang", version)
    except subprocess.CalledProcessError as error:
        plan = agent(*words) | {"misfit": error.stderr.strip()}
    first = {shard["role"]: shard for shard in reversed(plan["shards"])}
    return plan.get("misfit"), [(tuple(s["argv"][3:]), tuple(sorted(s["environment"].items()))) for s in first.values()]


def in_child(function, *arguments):
    with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as pool:
        return pool.submit(function, *arguments).result()


def judge(words, variables):
    os.environ.update(variables)
    before = set(sys.modules)
    return sys.modules["resolution"].findings(list(words)), [name for name in sys.modules if name not in before]


def judge_all(folders, commands):
    """The findings for each command. Imports take most of the time, so a child inherits those of the earlier ones."""
    sys.path[:0] = [*folders, str(PROGRAM.parent)]
    sys.dont_write_bytecode = True
    resolution = importlib.import_module("resolution")
    sys.dont_write_bytecode = False
    resolution.load()
    found = {}
    for command in dict.fromkeys(commands):
        found[command], modules = in_child(judge, *command)
        for name in modules:
            with contextlib.suppress(ImportError):
                importlib.import_module(name)
    return found


def trap_faults(folders, command, expected, work):
    """Runs the program as a preflight does. The vendor's packages and npu-smi are traps that record their use."""
    traps, record = work / "traps", work / "record"
    for name in TRAPPED:
        write(traps / name / "__init__.py", f"print(__name__, file=open({str(record)!r}, 'a'), flush=True)\nrun = bool")
    write(traps / "torch_npu-1.dist-info/METADATA", "Name: torch_npu\nVersion: 2.10.0")
    write(traps / "torch_npu-1.dist-info/entry_points.txt", "[torch.backends]\ntorch_npu = torch_npu:run")
    write(traps / "npu-smi", f"#!/bin/sh\necho npu-smi >>'{record}'")
    (traps / "npu-smi").chmod(0o755)
    words, variables = command
    paths = {"PYTHONPATH": ":".join([str(traps), *folders]), "PATH": f"{traps}:{os.environ['PATH']}"}

    def run(text):
        record.write_text("")
        return subprocess.check_output([sys.executable, "-c", text, *words], text=True,
                                       env=os.environ | dict(variables) | paths)

    answer = run(PROGRAM.read_text()).splitlines()[-1]
    if answer != f"glm-preflight {json.dumps(expected)}":
        yield f"a preflight answers {answer}, and not {expected}"
    if record.read_text():
        yield f"a preflight uses {record.read_text().split()}"
    run("import torch")
    if not record.read_text():
        yield "a plain import of torch does not set off the trap, so the trap proves nothing"


def show(versions, rows):
    """Prints the table. A dot fits, and a letter stands for the first finding."""
    heads, letters = [version.removeprefix("0.5").replace(".post", "p") for version in versions], {}
    width = max(map(len, rows))
    print("SGLang (.12 is 0.5.12)".ljust(width), *heads)
    for name, row in rows.items():
        cells = [letters.setdefault(found[0]["text"], chr(ord("a") + len(letters))) if found else "." for found in row]
        print(name.ljust(width), *(cell.rjust(len(head)) for cell, head in zip(cells, heads)))
    for text, letter in letters.items():
        print(f"{letter}: {text}")


def faults(versions, work):
    prepare(work)
    profiles, rows = agent("profiles")["profiles"], {}
    for version in versions:
        print(f"    SGLang {version}", flush=True)
        folders = [*packages(version), str(work)]
        plans = {profile["name"]: render(profile, version, work) for profile in profiles}
        results = in_child(judge_all, folders, [command for _, commands in plans.values() for command in commands])
        for name, (misfit, commands) in plans.items():
            found = [finding for command in commands for finding in results[command]]
            rows.setdefault(name, []).append(found)
            if bool(found) != bool(misfit) or any(finding["step"] == "skipped" for finding in found):
                yield f"{name} with {version}: the run finds {found or 'nothing'}; glm-agent says {misfit or 'nothing'}"
        if version == versions[-1]:
            # Context parallelism reaches the most code.
            command = next(command for command in results if "--attn-cp-size" in command[0])
            yield from trap_faults(folders, command, results[command], work)
    show(versions, rows)


def main():
    if len(sys.argv) < 2:
        return __doc__
    releases = yaml.safe_load((ROOT / "Sources/Deployment/Profiles/Dialects/sglang.yaml").read_text())["releases"]
    with tempfile.TemporaryDirectory() as work:
        return "\n".join(faults(sys.argv[2:] or releases.split(), pathlib.Path(work))) or 0


if __name__ == "__main__":
    sys.exit(main())
