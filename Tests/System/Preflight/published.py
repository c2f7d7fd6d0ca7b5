#!/usr/bin/env python3
"""Renders every published profile, and lets the parsers of SGLang judge the commands.

    published.py GLM_AGENT

The installed SGLang judges with its real parser. Other versions judge with their recorded arguments.
"""

import hashlib
import json
import subprocess
import sys

import parse_argv

# The digests of the commands and variables on the page of December 2026. They were computed from the page, not from the
# profiles. They fail if a change of a base changes one of these profiles.
DIGESTS = {
    "glm-5.1-w4a8-16p-in3k5-out1k5-50ms-2026-12": "7977998ad30d2934",
    "glm-5.1-w4a8-1p1d-32p-in128k-out1k-56.4ms-2026-12": "d56d3ac5a35a40b2",
    "glm-5.1-w4a8-1p1d-32p-in16k-out1k-50ms-2026-12": "3c1327ef2e4d1f8a",
    "glm-5.1-w4a8-1p1d-32p-in64k-out1k-55.2ms-2026-12": "0b673020fb7ad7db",
    "glm-5.1-w4a8-1p1d-32p-in64k-out1k-50ms-2026-12": "22bc10810c8eecaa",
    "glm-5.1-w4a8-1p1d-32p-in65k-out1k5-prefix90-25ms-2026-12": "944374d643521d8c",
}
DEVIATING = {"HCCL_IF_IP", "HCCL_SOCKET_IFNAME", "SGLANG_HOST_IP", "--enable-metrics",
             "SGLANG_FAILED_SESSION_IDLE_TIMEOUT_S", "SGLANG_FAILED_SESSION_PROBE_INTERVAL_S"}
DEVIATING_OF_ROUTER = ["--health-failure-threshold", "--health-check-timeout-secs"]


def agent(*words):
    return subprocess.run([sys.argv[1], *words], capture_output=True, text=True)


def render(profile, *options):
    nodes = ",".join(f"10.{group}.0.{node}" for group in (1, 2, 3) for node in (1, 2))
    result = agent("render", profile, "--nodes", nodes, "--interface", "IFACE", "--model", "/path/to/model-weights",
                   "--json", *options)
    if result.returncode:
        sys.exit(result.stderr)
    return json.loads(result.stdout)


def digest(plan):
    parts = [[[word for word in shard["argv"] if word not in DEVIATING],
              sorted(item for item in shard["environment"].items() if item[0] not in DEVIATING)]
             for shard in plan["shards"]]
    benchmark = list(plan["benchmark"]["argv"])
    del benchmark[benchmark.index("--host") + 1]
    router = plan["router"] and list(plan["router"]["argv"])
    for flag in DEVIATING_OF_ROUTER if router else []:
        del router[router.index(flag):router.index(flag) + 2]
    parts += [router, benchmark]
    return hashlib.sha256(json.dumps(parts).encode()).hexdigest()[:16]


def refusals(parser, plan):
    return [reason for shard in plan["shards"] if (reason := parse_argv.refusal(parser, shard["argv"]))]


def faults():
    installed, real = parse_argv.parser()
    recorded = parse_argv.recorded()
    if recorded.get(installed) != sorted(parse_argv.grammar(real)):
        yield (f"the recorded arguments of SGLang {installed} differ from its parser; "
               "see Tests/System/Preflight/README.md")
    parsers = {version: parse_argv.known(lines) for version, lines in recorded.items()} | {installed: real}
    for row in json.loads(agent("profiles", "--json").stdout)["profiles"]:
        profile = row["name"]
        written = render(profile)
        # The profiles of the later models come from `profiles import`, which compares them with their pages itself.
        is_by_hand = row["model"] == "GLM-5.1"
        if is_by_hand and row["current"] and digest(written) != DIGESTS.get(profile):
            yield f"{profile} differs from its page"
        if is_by_hand and not refusals(real, written):
            yield f"SGLang {installed} accepts {profile} without translation, so this check proves nothing"
        # The oldest parser is too old for the current page.
        versions = list(parsers)[1:] if row["current"] else list(parsers)
        for version in versions:
            for reason in refusals(parsers[version], render(profile, "--sglang", version)):
                yield f"SGLang {version} refuses {profile}: {reason}"
        print(f"    {profile}: {', '.join(versions)}")


if __name__ == "__main__":
    sys.exit("\n".join(faults()) or 0)
