#!/usr/bin/env python3
"""Does the installed SGLang understand these commands? Its own parser is asked; nothing is started.

    parse_argv.py RENDERED.json      every shard of `glm-agent render --json`
    parse_argv.py - < RENDERED.json  the same from standard input
    parse_argv.py -- ARGV…           one command: python3 -m sglang.launch_server …
    parse_argv.py --grammar          the parser's arguments, for Sources/Deployment/Profiles/Parsers/sglang.txt

Run it with the Python that runs the engine. The last line is the result as JSON:
{"sglang": "0.5.23", "parsed": 4, "refused": []}; the exit code is 0 where all were parsed, 1 where
one was refused, 2 where SGLang cannot be imported.
"""

import argparse
import contextlib
import importlib.util
import io
import json
import logging
import pathlib
import sys
import unittest.mock

PROGRAM = ["-m", "sglang.launch_server"]


class MissingPackages:
    """Replaces the large packages that SGLang imports but its parser does not need, if they are not installed."""

    NAMES = "meteorjson numpy packaging psutil pybase64 requests torch tqdm transformers triton zmq".split()

    def __init__(self):
        self.missing = [name for name in self.NAMES if not importlib.util.find_spec(name)]
        if "torch" in self.missing:
            self.missing += ["sglang.srt.hf_transformers", "sglang.kernels.jit", "sglang.kernels.ops.quantization"]

    def find_spec(self, name, path, target=None):
        if any(f"{name}.".startswith(f"{package}.") for package in self.missing):
            return importlib.util.spec_from_loader(name, self, is_package=True)

    def create_module(self, spec):
        return unittest.mock.MagicMock(__version__="0")

    def exec_module(self, module):
        # SGLang derives classes from torch.nn.Module.
        module.Module = module.nn.Module = type("Module", (), {})


def parser():
    """The installed version and its parser, as `python3 -m sglang.launch_server` makes it."""
    sys.meta_path.insert(0, MissingPackages())
    logging.disable(logging.CRITICAL)
    from sglang.srt.server_args import ServerArgs
    from sglang.version import __version__

    made = argparse.ArgumentParser(prog="sglang.launch_server")
    ServerArgs.add_cli_args(made)
    return __version__, made


# How many values an argument takes, in the words of Sources/Deployment/Profiles/Parsers and of argparse.
COUNTS = {"one": None, "maybe": "?", "any": "*", "some": "+"}
TYPES = {"int": int, "float": float, "text": str}


def grammar(made):
    """Each argument of a parser: `--cp-strategy = one text zigzag,interleave`."""
    words = {nargs: word for word, nargs in COUNTS.items()}
    for action in made._actions:
        # A removed argument is still declared, so that its error can name the replacement.
        if isinstance(action, argparse._HelpAction) or getattr(action, "error_message", None):
            continue
        count = "nothing" if action.nargs == 0 else words[action.nargs]
        kind = action.type.__name__ if action.type in (int, float) else "text"
        choices = ",".join(sorted(str(choice) for choice in action.choices or []))
        yield f"{' '.join(action.option_strings)} = {count} {kind} {choices}".rstrip()


def recorded():
    """The recorded lines of each version."""
    text = (pathlib.Path(__file__).resolve().parents[3] / "Sources/Deployment/Profiles/Parsers/sglang.txt").read_text()
    return {version: lines for version, *lines in map(str.splitlines, text.split("# ")[1:])}


def known(lines):
    """The parser that such lines describe."""
    made = argparse.ArgumentParser(prog="sglang.launch_server")
    for line in lines:
        names, _, takes = line.strip().partition(" = ")
        count, kind, *choices = takes.split()
        if count == "nothing":
            made.add_argument(*names.split(), action="store_true")
            continue
        of = TYPES[kind]
        values = [of(choice) for choice in choices[0].split(",")] if choices else None
        made.add_argument(*names.split(), nargs=COUNTS[count], type=of, choices=values)
    return made


def refusal(made, argv):
    """What the parser says against a command; None where it understands it."""
    words = list(argv)
    if words[1:3] == PROGRAM:
        words = words[3:]
    said = io.StringIO()
    try:
        with contextlib.redirect_stderr(said):
            made.parse_args(words)
    except SystemExit as end:
        if end.code:
            lines = said.getvalue().strip().splitlines()
            return lines[-1] if lines else f"exit code {end.code}"
    return None


def commands(arguments):
    """The commands asked for, each with its name."""
    if arguments[:1] == ["--"]:
        return [("command", arguments[1:])]
    if len(arguments) != 1:
        sys.exit(__doc__)
    text = sys.stdin.read() if arguments[0] == "-" else open(arguments[0], encoding="utf-8").read()
    return [
        (f"{shard['group']} rank {shard['node_rank']}", shard["argv"])
        for shard in json.loads(text)["shards"]
    ]


def main():
    arguments = sys.argv[1:]
    try:
        version, made = parser()
    except ImportError as error:
        print(f"SGLang cannot be imported: {error}", file=sys.stderr)
        return 2
    if arguments == ["--grammar"]:
        print(f"# {version}", *sorted(grammar(made)), sep="\n")
        return 0
    parsed, refused = 0, []
    for name, argv in commands(arguments):
        reason = refusal(made, argv)
        if reason is None:
            parsed += 1
        else:
            refused.append({"command": name, "reason": reason})
            print(f"{name}: {reason}", file=sys.stderr)
    print(json.dumps({"sglang": version, "parsed": parsed, "refused": refused}))
    return 1 if refused else 0


if __name__ == "__main__":
    sys.exit(main())
