"""Small models in the layout of msModelSlim, and nodes between which `weights` copies them."""

import json
import random

from .commands import PROGRAM, run
from .systemd import NodesTest

MIB = 1 << 20


def shard_name(number, count):
    return f"quant_model_weights-{number:05}-of-{count:05}.safetensors"


def write_model(directory, shards=3, shard_bytes=MIB, revision=0):
    """Each shard has one layer. Another revision has the same names and sizes."""
    directory.mkdir(parents=True, exist_ok=True)
    places = {f"model.layers.{layer}.mlp.weight": shard_name(layer + 1, shards) for layer in range(shards)}
    for tensor, name in places.items():
        header = json.dumps({tensor: {"dtype": "I8", "shape": [shard_bytes], "data_offsets": [0, shard_bytes]}})
        data = random.Random(f"{revision} {name}").randbytes(shard_bytes)
        (directory / name).write_bytes(len(header).to_bytes(8, "little") + header.encode() + data)
    documents = {
        "config.json": {"model_type": "glm_moe_dsa", "num_hidden_layers": shards},
        "tokenizer.json": {},
        "quant_model_description.json": dict.fromkeys(places, "W4A8_DYNAMIC"),
        "quant_model_weights.safetensors.index.json": {"weight_map": places},
    }
    for name, document in documents.items():
        (directory / name).write_text(json.dumps(document))
    (directory / "chat_template.jinja").write_text("{{ messages }}")


class WeightsSite(NodesTest):
    """Each node has the program and its own network. No node has a key for another one."""

    on_loopback = False
    shared = (PROGRAM,)

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for node in cls.nodes:
            node.sh(f"mkdir -p /usr/local/bin; ln -s {PROGRAM} /usr/local/bin/glm-agent")

    @classmethod
    def words(cls, *more, source="node-1", model="/data/m"):
        return "weights", "--from", source, "--model", model, "--nodes", ",".join(n.name for n in cls.nodes), *more

    @classmethod
    def limit_links(cls, megabits):
        """Limits both directions of each node. 0 ends the limit."""
        for number in cls.network.nodes:
            for place, device in ([], f"port{number}"), (["-n", f"node-{number}"], "eth0"):
                limit = ["tbf", "rate", f"{megabits}mbit", "burst", "256k", "latency", "50ms"] if megabits else []
                run("tc", *place, "qdisc", "add" if megabits else "delete", "dev", device, "root", *limit)

    @staticmethod
    def received_by_switch(port):
        """The bytes that a node has sent into `portN`. For `bridge`, those that the operator's machine has got."""
        return json.loads(run("ip", "-json", "-stats", "link", "show", port).stdout)[0]["stats64"]["rx"]["bytes"]
