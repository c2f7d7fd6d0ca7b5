"""Imports published deployments, renders each profile, and compares it with the publication.

    published.py PROGRAM DIRECTORY [STEP]

DIRECTORY/seed has the page with the nine deployments of GLM-5.1. Each must render as its built-in profile does.
DIRECTORY/recipes/recipes.jsonl has what other recipes start on each node. Each is written as a script in the manner of
the pages, and must start the same again. With a STEP of 7, only every seventh deployment is imported.
"""

import json
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

PROGRAM, DIRECTORY = sys.argv[1], pathlib.Path(sys.argv[2])
STEP = int(sys.argv[3]) if len(sys.argv) > 3 else 1


def run(*words):
    done = subprocess.run([PROGRAM, *map(str, words)], capture_output=True, text=True)
    assert done.returncode == 0, f"{words}:\n{done.stderr}"
    return done


def settings(argv, environment):
    """The variables, and the values of each flag. The last value counts, as for argparse."""
    found, values = dict(environment), []
    for word in argv:
        if word.startswith("--"):
            flag, _, value = word.partition("=")
            found[flag] = values = [value] if value else []
        else:
            values.append(word)
    return found


def rendered(profile, addresses, model):
    plan = json.loads(run("render", *profile, "--nodes", ",".join(addresses), "--interface", "IFACE", "--model", model,
                          "--json").stdout)
    return [settings(shard["argv"], shard["environment"]) for shard in plan["shards"]]


def imported(file, *options):
    done = run("profiles", "import", file, *options)
    profile = pathlib.Path(work, "profile.yaml")
    profile.write_text(done.stdout)
    return ["--profile", profile], done.stderr


def differences(wanted, found, announced):
    assert len(wanted) == len(found), f"{len(wanted)} engines are published, and {len(found)} are rendered"
    return sorted({f"{name}: {one.get(name)} is rendered as {other.get(name)}" for one, other in zip(wanted, found)
                   for name in one | other if one.get(name) != other.get(name) and f" {name}:" not in announced})


def seed(page, number):
    lines = page.read_text().splitlines()
    heading = [before for before, line in zip(lines, lines[1:]) if line.startswith("Model:")][number - 1]
    names = run("profiles", "--names").stdout.split()[:9]
    name = next(name for name in names
                if re.search(f"heading: \"?{heading}\"?\n", run("profiles", "show", name).stdout))
    addresses = [f"192.0.2.{node}" for node in range(1, 7)]
    profile, announced = imported(page, "--deployment", number)
    return differences(rendered([name], addresses, "/m"), rendered(profile, addresses, "/m"), announced)


def recipe(record):
    host = record["host"]
    lines = [f"Model: {record['model']} Hardware: {record['hardware']}", "ME=$(hostname -I | awk '{print $1}')"]
    lines += [f"source {path}" for path in host["source"]] + [f"unset {name}" for name in host["unset"]]
    for node in record["nodes"]:
        lines += [f'if [[ "$ME" == {node["address"]} ]]; then']
        lines += [f"export {name}={shlex.quote(value)}" for name, value in node["env"].items()]
        lines += [shlex.join(node["argv"]), "fi"]
    script = pathlib.Path(work, "recipe.sh")
    script.write_text("\n".join(lines) + "\n")
    wanted = [settings(node["argv"], node["env"]) for node in record["nodes"]]
    profile, announced = imported(script)
    found = rendered(profile, [node["address"] for node in record["nodes"]], wanted[0]["--model-path"][0])
    return differences(wanted, found, announced)


with tempfile.TemporaryDirectory() as work:
    cases = [(f"deployment {number} of the seed", seed, page, number)
             for page in (DIRECTORY / "seed").iterdir() for number in range(1, 10)]
    cases += [(record["heading"], recipe, record)
              for record in map(json.loads, open(DIRECTORY / "recipes/recipes.jsonl"))]
    cases = cases[::STEP]
    wrong = 0
    for title, check, *arguments in cases:
        try:
            faults = check(*arguments)
        except AssertionError as error:
            faults = [str(error)]
        wrong += bool(faults)
        for fault in faults:
            print(f"    {title}: {fault}")
    print(f"    {len(cases) - wrong} of {len(cases)} deployments are right")
    sys.exit(1 if wrong else 0)
