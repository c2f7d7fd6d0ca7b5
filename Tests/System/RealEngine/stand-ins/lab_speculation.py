"""The order of passes that SGLang has with DP attention and speculation: no rank decodes while another one computes a
prompt. The CPU cannot speculate, so this removes the condition of that branch, and changes nothing else."""

import inspect
import textwrap

from sglang.srt.managers import scheduler

CONDITION = "need_mlp_sync\n        and not self.spec_algorithm.is_none()"


def take_speculative_order():
    source = textwrap.dedent(inspect.getsource(scheduler.Scheduler.get_next_batch_to_run))
    if source.count(CONDITION) != 1:
        raise RuntimeError("this SGLang chooses the order of passes in another way; update lab_speculation.py")
    defined = {}
    exec(f"from __future__ import annotations\n{source.replace(CONDITION, 'need_mlp_sync')}", vars(scheduler), defined)
    scheduler.Scheduler.get_next_batch_to_run = defined["get_next_batch_to_run"]
