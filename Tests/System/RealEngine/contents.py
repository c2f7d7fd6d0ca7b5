#!/usr/bin/env python3
"""Breaks a real model in each way, and compares the doctor with safetensors and transformers. Then it examines 420 GB
of sparse files, and lets the launch gate ask the real SGLang.

    contents.py GPT2_DIRECTORY
"""

import contextlib
import json
import math
import os
import pathlib
import struct
import sys
import tempfile
import time

import safetensors
import transformers
from lab import PROGRAM, Cluster, Loopback, expect, isolate, run, wait_for, write

GPT2 = pathlib.Path(sys.argv[1]).resolve()
WEIGHTS = "model.safetensors"
POINTER = b"version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 548105171\n"
SIZE = (GPT2 / WEIGHTS).stat().st_size
with open(GPT2 / WEIGHTS, "rb") as original:
    START = original.read(1 << 20)


def index(*files):
    return json.dumps({"metadata": {}, "weight_map": {f"t{n}": file for n, file in enumerate(files)}}).encode()


def half(name):
    content = (GPT2 / name).read_bytes()
    return content[:len(content) // 2]


# The changed files, and what the doctor must say. A pair is the beginning and the size of a sparse file.
CASES = {
    "as published": ({}, None),
    "without tokenizer.json": ({"tokenizer.json": None}, None),
    "pointer of an unused format": ({"pytorch_model.bin": POINTER}, None),
    "other numbers": ({WEIGHTS: (START, SIZE)}, None),
    "one byte short": ({WEIGHTS: (START, SIZE - 1)}, "but its header describes"),
    "one byte long": ({WEIGHTS: (START, SIZE + 1)}, "but its header describes"),
    "cut in the header": ({WEIGHTS: START[:1000]}, "ends within its header"),
    "empty": ({WEIGHTS: b""}, "only 0 bytes"),
    "only zeros": ({WEIGHTS: (b"", SIZE)}, "does not begin with"),
    "broken header": ({WEIGHTS: (START[:500] + bytes(99) + START[599:], SIZE)}, "no JSON object"),
    "wrong type": ({WEIGHTS: (START.replace(b'"F32"', b'"F16"', 1), SIZE)}, "header is wrong about"),
    "pointer": ({WEIGHTS: POINTER}, "git-lfs"),
    "no weights": ({WEIGHTS: None}, "*.safetensors is missing"),
    "missing shard": ({f"{WEIGHTS}.index.json": index(WEIGHTS, "2.safetensors")}, "2.safetensors is missing"),
    "no configuration": ({"config.json": None}, "config.json is missing"),
    "cut configuration": ({"config.json": half("config.json")}, "config.json is damaged"),
    "no tokenizer": (dict.fromkeys(["tokenizer.json", "vocab.json", "merges.txt"]), "tokenizer.json is missing"),
    "cut tokenizer": ({"tokenizer.json": half("tokenizer.json")}, "tokenizer.json is damaged"),
    "pointer of the tokenizer": ({"tokenizer.json": POINTER}, "git-lfs"),
}


def change(directory, files):
    for name, content in files.items():
        (directory / name).unlink(missing_ok=True)
        if content is not None:
            start, size = content if isinstance(content, tuple) else (content, len(content))
            (directory / name).write_bytes(start)
            os.truncate(directory / name, size)


@contextlib.contextmanager
def model(files):
    """Unchanged files are links, as in the cache of a hub."""
    with tempfile.TemporaryDirectory() as name:
        directory = pathlib.Path(name)
        for file in GPT2.iterdir():
            (directory / file.name).symlink_to(file)
        change(directory, files)
        yield directory


def doctor(*options):
    return json.loads(run(PROGRAM, "doctor", "--json", *options, check=False).stdout)


def errors(directory, expected=("no chat template", "has zeros", "those of msModelSlim")):
    """All findings of check 12, except the warnings that GPT-2 and the sparse files must get."""
    findings = [f for f in doctor("--model", directory)["findings"] if f["check"] == 12 and f["severity"] != "ok"]
    return " ".join(f["evidence"] for f in findings
                    if f["severity"] != "warning" or not any(words in f["evidence"] for words in expected))


def libraries_load(directory):
    try:
        listed = directory / f"{WEIGHTS}.index.json"
        for name in json.loads(listed.read_text())["weight_map"].values() if listed.exists() else [WEIGHTS]:
            safetensors.safe_open(directory / name, "numpy")
        transformers.AutoConfig.from_pretrained(directory)
        # Without a vocabulary, transformers makes a tokenizer that drops every word.
        return bool(transformers.AutoTokenizer.from_pretrained(directory).encode("word"))
    except Exception:
        return False


def broken_models():
    for name, (files, wanted) in CASES.items():
        with model(files) as directory:
            found = errors(directory)
            expect(f"{name}: the libraries load it", libraries_load(directory), wanted is None)
            expect(f"{name}: the doctor says", wanted if wanted and wanted in found else found or None, wanted)
    with model({}) as sound, model(CASES["other numbers"][0]) as unwritten:
        warnings = [errors(directory, expected=()) for directory in (sound, unwritten)]
        expect("GPT-2 has no chat template", "no chat template" in warnings[0], True)
        expect("only unwritten weights are doubted", ["has zeros" in text for text in warnings], [False, True])


def large_model():
    """A quantised mixture of experts has as many tensors."""
    shards, tensors, size = 100, 1800, math.ceil(420e9 / 100 / 1800)
    files, places = {WEIGHTS: None}, {}
    for shard in range(shards):
        name = f"quant_model_weights-{shard:05}.safetensors"
        header = {f"model.layers.{shard}.mlp.experts.{n}.down_proj.weight":
                  {"dtype": "I8", "shape": [size], "data_offsets": [n * size, (n + 1) * size]} for n in range(tensors)}
        text = json.dumps(header).encode()
        files[name] = (struct.pack("<Q", len(text)) + text, 8 + len(text) + tensors * size)
        places |= dict.fromkeys(header, name)
    files["quant_model_weights.safetensors.index.json"] = json.dumps({"weight_map": places}).encode()
    with model(files) as directory:
        began, before = time.monotonic(), os.times()
        expect("errors in 420 GB", errors(directory), "")
        used = sum(os.times()[2:4]) - sum(before[2:4])
        expect(f"{time.monotonic() - began:.1f} s, {used:.1f} s of the processor: less than 30", used < 30, True)
        os.truncate(directory / name, 1 << 30)
        expect("the last file is cut", f"{name} is damaged" in errors(directory), True)


def launch_gate():
    """The host cache is too large, so that no engine starts even with an intact model. The real SGLang has the version
    of a vendor's build. The preflight reaches the model only if the parser has led to a new name for
    --cuda-graph-bs."""
    unknown = (GPT2 / "config.json").read_bytes().replace(b'"gpt2"', b'"of_tomorrow"')
    with model({"config.json": unknown}) as directory, Cluster(Loopback(1)) as cluster:
        wheel = cluster.directory / "packages/sglang-0.0.0.dev7.dist-info"
        wheel.mkdir(parents=True)
        write(wheel / "METADATA", "Name: sglang\nVersion: 0.0.0.dev7+gabc1234\n")
        profile = write(cluster.directory / "profile.yaml", json.dumps({
            "profile": "contents", "model": "GPT-2", "hardware": "CPU", "cards": 1,
            "command": [sys.executable, "-m", "sglang.launch_server"],
            "environment": {"http_proxy": "http://127.0.0.1:9", "no_proxy": "", "NO_PROXY": "",
                            "PYTHONPATH": f"{wheel.parent}:{{inherited}}"},
            "arguments": {"--model-path": "{model}", "--host": "{address}", "--port": "{http_port}",
                          "--cuda-graph-bs": 8,
                          "--enable-metrics": True, "--enable-hierarchical-cache": True, "--hicache-size": 99999},
            "roles": {"mixed": {"groups": 1, "nodes": 1, "devices": 1, "ports": {"http": 18000}}}}))
        node = cluster[1]
        node.start(engine="sglang", model_path=str(directory), launch_gate="check", ascend_environment="inherit",
                   profile_file=str(profile))
        wait_for("the agent", node.status, details=node.log.read_text)

        def obstacles():
            groups = node.status()["groups"]
            return " ".join(f["evidence"] for g in groups for f in g.get("gate", []) if f["effect"] == "blocks")

        found = wait_for("the gate", obstacles, 400)
        for text in "transformers cannot load config.json", "of_tomorrow", "at the proxy", "needs 99999 GB":
            expect(f"the gate says {text}", text in found or found, True)
        change(directory, {"config.json": (GPT2 / "config.json").read_bytes()})
        wait_for("the repair", lambda: "transformers" not in obstacles(), 400)
        report = doctor("--socket", node.socket)
        steps = [f["evidence"] for f in report["findings"] if any(
            word in f["evidence"] for word in ("preflight", "transformers", "FastAPI"))]
        expect("other faults of the preflight", steps, [])
        expect("not fresh", "preflight" in [r["subject"] for r in report["reused"]], True)
        expect("engines", list(node.home.glob("state/shards/*")), [])


isolate()
broken_models()
large_model()
launch_gate()
