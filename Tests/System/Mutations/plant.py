#!/usr/bin/env python3
"""Plants the bugs of bugs.txt in a copy of the cores and shows that each is found.

All of them are planted at once, each behind a switch (mutant schemata: Untch, Offutt, Harrold, 1993),
so that the copy is built once and a bug costs no more than its own run. The sources stay clean.

    plant.py                every bug
    plant.py WORDS          the bugs whose names contain the words
    plant.py --check        only whether every bug can still be planted
"""

import argparse
import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

# The simulator must find at least this many bugs by itself. A bug that only a named test finds proves nothing about
# the simulator.
LEAST_SIMULATED = 10

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
COPY = ROOT / ".build" / "planted"
JUDGES = "Tests/Support/Simulation", "Tests/Support/Worlds", "Tests/Support/GoldenFiles", "Tests/Support/Golden"
# The copy has only these folders of Tests/Unit.
CORE_TESTS = "Primitives/*", "Ascend/*", "Deployment/*", "Cluster/*", "Laboratory/*", "NodeTests"
# A run that takes longer is in an endless loop.
RUN_SECONDS = 600

SWITCH = """// The bug that is planted in this run; 0 for none.

import Glibc

private let planted = getenv("PLANTED_BUG").flatMap { Int(String(cString: $0)) } ?? 0

public func isPlanted(_ bug: Int) -> Bool { planted == bug }
"""


def read_bugs():
    bugs = []
    for number, text in enumerate((HERE / "bugs.txt").read_text().splitlines(), 1):
        if not text.strip() or text.startswith("#"):
            continue
        key, _, value = text.partition(" ")
        if key == "bug":
            bugs.append({"place": number, "number": len(bugs) + 1})
        bugs[-1][key] = value.strip()
    for bug in bugs:
        missing = {"file", "line", "instead", "expect"} - bug.keys()
        if missing:
            sys.exit(f"bugs.txt:{bug['place']}: {bug['bug']}: no {', '.join(sorted(missing))}")
    return bugs


def planted(text, bug):
    """The text with the bug behind its switch."""
    line, instead = bug["line"], bug["instead"]
    switch = f"isPlanted({bug['number']})"
    if instead.startswith("statement:"):
        new = f"if {switch} {{ {instead.removeprefix('statement:').strip()} }} else {{ {line} }}"
    elif line.startswith("var "):
        name, value = line.split(" = ")
        new = f"{name} = {switch} ? {instead.split(' = ')[1]} : {value}"
    elif line.startswith("case "):
        new = f"{instead.rpartition(':')[0]} where {switch}: {instead.rpartition(':')[2].strip()}"
        new = f"{new}\n{line}"
    else:
        new = f"({switch} ? ({instead}) : ({line}))"
    # If several bugs change the same expression, the last occurrence is the original one.
    before, _, after = text.rpartition(line)
    return before + new + after


def check(bugs):
    bad = 0
    for bug in bugs:
        source = ROOT / "Sources" / bug["file"]
        count = source.read_text().count(bug["line"]) if source.exists() else 0
        if count != 1:
            bad += 1
            print(f"bugs.txt:{bug['place']}: {bug['bug']}: the line stands {count} times in "
                  f"Sources/{bug['file']}; it must stand there once")
    built = {folder.name for pattern in CORE_TESTS for folder in (ROOT / "Tests/Unit").glob(pattern)}
    for target in sorted(set(test_targets(bugs)) - built):
        bad += 1
        print(f"bugs.txt: {target} tests no core, so the copy does not have it; name a test of a core")
    if (simulated := len([bug for bug in bugs if is_simulated(bug)])) < LEAST_SIMULATED:
        bad += 1
        print(f"{too_few(simulated)}")
    return bad


def planted_source(file, bugs):
    text = (ROOT / "Sources" / file).read_text()
    for bug in bugs:
        if bug["file"] == file:
            text = planted(text, bug)
    return text


def syntax_errors(bugs):
    """A switch fits only around a whole expression or statement. The parser checks that without a build."""
    text = "\n".join(planted_source(file, bugs) for file in sorted({bug["file"] for bug in bugs}))
    done = subprocess.run(["swiftc", "-frontend", "-parse", "-"], input=text, capture_output=True, text=True)
    return done.stderr if done.returncode else ""


def is_simulated(bug):
    """Whether the simulator is to find it, and no test that was written for it."""
    return "test" not in bug


def too_few(simulated):
    return f"the simulator finds {simulated} planted bugs, fewer than {LEAST_SIMULATED}"


def write(path, text):
    """Writes only what differs, so that only that is built anew."""
    if not path.exists() or path.read_text() != text:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


def manifest(bugs):
    """Package.swift with the cores alone, the tests that these bugs name, and the runner."""
    text = (ROOT / "Package.swift").read_text()
    text = re.sub(r"    products: \[.*\n", "", text)
    text, count = re.subn(
        r"targets: join\(cLibraries, cores, .*\)\s*\.filter \{[^}]*\}",
        "targets: cLibraries + cores.filter {\n"
        f"        $0.type != .test || "
        f"({json.dumps([*test_targets(bugs), 'Worlds', 'GoldenFiles'])} as [String]).contains($0.name)\n"
        "    } + [\n"
        '        .executableTarget(name: "runner", dependencies: ["Base", "Simulation"])\n    ]',
        text)
    if count != 1:
        sys.exit("plant.py: Package.swift lists its targets otherwise than this script expects")
    return text


def test_targets(bugs):
    return sorted({bug["test"].split(".")[0] for bug in bugs if "test" in bug})


def build(bugs, chosen):
    """The runner with every bug, and the tests that the chosen ones name."""
    for folder in (ROOT / "Sources").iterdir():
        if not folder.is_dir():
            continue
        for source in folder.rglob("*"):
            if source.is_dir():
                continue
            path = source.relative_to(ROOT / "Sources")
            if source.suffix != ".swift":
                target = COPY / "Sources" / path
                target.parent.mkdir(parents=True, exist_ok=True)
                if not target.exists() or target.stat().st_mtime < source.stat().st_mtime:
                    shutil.copy2(source, target)
                continue
            write(COPY / "Sources" / path, planted_source(str(path), bugs))
    copied = COPY / "Sources"
    for old in copied.rglob("*"):
        path = old.relative_to(copied)
        if old.is_file() and path.parts[0] != "runner" and not (ROOT / "Sources" / path).exists():
            old.unlink()
    for judge in JUDGES:
        shutil.rmtree(COPY / judge, ignore_errors=True)
        shutil.copytree(ROOT / judge, COPY / judge)
    write(COPY / "Sources" / "Primitives" / "Base" / "Planted.swift", SWITCH)
    write(COPY / "Sources" / "runner" / "main.swift", (HERE / "Runner.swift").read_text())
    write(COPY / "Package.swift", manifest(chosen))
    for target in test_targets(chosen):
        for source in (ROOT / "Tests/Unit").glob(f"**/{target}/**/*.swift"):
            write(COPY / source.relative_to(ROOT), source.read_text())
    done = subprocess.run(
        ["swift", "build", "--package-path", str(COPY), "--build-tests", "-debug-info-format", "none"],
        capture_output=True, text=True)
    if done.returncode != 0:
        sys.exit(done.stdout + done.stderr)
    show = subprocess.run(
        ["swift", "build", "--package-path", str(COPY), "--show-bin-path"],
        capture_output=True, text=True, check=True)
    return pathlib.Path(show.stdout.strip()) / "runner"


def run(runner, bug):
    """What the simulator says of a bug, and whether that is what it should say."""
    history = bug.get("scenario")
    text = (ROOT / "Tests/Support/Scenarios" / history).read_text() if history else "-"
    environment = dict(
        os.environ, SWIFT_BACKTRACE="enable=no", PLANTED_BUG=str(bug["number"]))
    if "case" in bug:
        environment["GLM_TEST_CASE"] = bug["case"]
    command = [runner, bug.get("seeds", "60"), text, bug["expect"]]
    if "test" in bug:
        command = [runner.with_name("glm-agentPackageTests.xctest"), "--testing-library", "swift-testing",
                   "--filter", bug["test"]]
    started = time.monotonic()
    try:
        done = subprocess.run(
            command, capture_output=True, text=True, timeout=RUN_SECONDS, env=environment)
    except subprocess.TimeoutExpired:
        return False, f"no end after {RUN_SECONDS} s", RUN_SECONDS
    seconds = time.monotonic() - started
    if "test" in bug:
        return run_test(bug, done, seconds)
    lines = done.stdout.strip().splitlines() or [""]
    if done.returncode == 0:
        return True, lines[-1], seconds
    # If the node machine detects its own error, the process ends.
    words = [line for line in done.stderr.splitlines() if "error: " in line]
    if done.returncode < 0 and words:
        said = f"{lines[-1]}: stopped by itself: {words[0].partition('error: ')[2]}"
        return any(word in said for word in bug["expect"].split("|")), said, seconds
    return False, " / ".join(lines[-3:]) + done.stderr[-300:], seconds


def run_test(bug, done, seconds):
    """A test finds a bug by failing."""
    failures = [line for line in (done.stdout + done.stderr).splitlines()
                if "recorded an issue" in line or "Fatal error" in line]
    if done.returncode == 0 or not failures:
        return False, f"{bug['test']} passes, or does not run", seconds
    speaking = [line for line in failures if any(word in line for word in bug["expect"].split("|"))]
    return bool(speaking), f"{bug['test']}: {(speaking or failures)[0]}", seconds


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("words", nargs="?", default="")
    parser.add_argument("--check", action="store_true")
    arguments = parser.parse_args()
    bugs = read_bugs()
    if check(bugs):
        return 1
    if errors := syntax_errors(bugs):
        sys.exit(f"{errors}\nbugs.txt: `line` must be a whole expression, or `instead` must begin with `statement:`")
    if arguments.check:
        manifest(bugs)
        print(f"{len(bugs)} bugs can be planted")
        return 0
    chosen = [bug for bug in bugs if arguments.words in bug["bug"]]
    runner = build(bugs, chosen)
    missed = simulated = 0
    pool = concurrent.futures.ThreadPoolExecutor(os.cpu_count())
    for bug, (isFound, said, seconds) in zip(chosen, pool.map(lambda bug: run(runner, bug), chosen)):
        missed += not isFound
        simulated += isFound and is_simulated(bug)
        print(f"{'found ' if isFound else 'MISSED'} {seconds:5.1f} s  {bug['bug']}\n"
              f"         {said[:230]}", flush=True)
    print(f"{len(chosen) - missed} of {len(chosen)} planted bugs found, {simulated} of them by the simulator")
    if len(chosen) == len(bugs) and simulated < LEAST_SIMULATED:
        print(too_few(simulated))
        return 1
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
