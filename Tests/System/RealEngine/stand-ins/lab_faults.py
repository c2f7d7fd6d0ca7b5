"""Faults that hit only a part of the requests. The step `impair` asks for one with a file in the home of the node.
The fault ends with its generation."""

import functools
import os
import pathlib
import random

from sglang.srt.disaggregation.ascend.conn import AscendKVManager
from sglang.srt.disaggregation.decode import DecodeReqToTokenPool

PAGE_TOKENS = 128
HOME = pathlib.Path(os.environ.get("GLM_AGENT_STATE", "/nonexistent/state")).parent
GENERATION = "{}.g{}".format(*(os.environ.get(f"GLM_AGENT_{name}") for name in ("GROUP", "GENERATION")))


def has(fault):
    return (HOME / f"{GENERATION}.{fault}").exists()


def replaces(owner):
    """The new method gets the old one as its first argument."""
    def replace(new):
        old = getattr(owner, new.__name__)
        setattr(owner, new.__name__, functools.wraps(old)(lambda *given, **named: new(old, *given, **named)))
    return replace


@replaces(DecodeReqToTokenPool)
def available_size(old, pool):
    return 0 if has("no-slots") else old(pool)


@replaces(AscendKVManager)
def send_kvcache(old, manager, session, indices, *arguments, **options):
    # A prompt of 1,000 words has two chunks, so about 30 % of such requests fail.
    if len(indices) > PAGE_TOKENS and has("failed-long-transfers") and random.random() < 0.16:
        return -1
    return old(manager, session, indices, *arguments, **options)


def garble_if_asked(batch, result):
    if batch.forward_mode.is_decode() and has("wrong-long-answers"):
        for row, length in enumerate(batch.seq_lens.tolist()):
            if length > PAGE_TOKENS:
                result.next_token_logits[row] = result.next_token_logits[row].roll(7)
