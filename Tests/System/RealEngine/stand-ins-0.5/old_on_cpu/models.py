"""What the schedulers of SGLang 0.5 need on a CPU, beyond on_cpu/models.py."""

import os
import time

import torch
from on_cpu import models
from sglang.srt.distributed.parallel_state import GroupCoordinator
from sglang.srt.layers import dp_attention
from sglang.srt.managers.scheduler import Scheduler

EntryClass = models.EntryClass

# DP attention asks for this value also on a CPU.
models.TorchNativeAttnBackend.get_cuda_graph_seq_len_fill_value = lambda _: 1
# These operators are registered only for accelerators. The CPU calls them directly, as the NPU does.
GroupCoordinator.all_gather_into_tensor = GroupCoordinator._all_gather_into_tensor
GroupCoordinator.reduce_scatter_tensor = GroupCoordinator._reduce_scatter_tensor


def unpinned(make):
    """Pinned memory needs an accelerator."""
    return lambda *arguments, pin_memory=False, **options: make(*arguments, **options)


def copy_rows(target, source, _, start, count, starts_in_source):
    """Replaces a Triton kernel of DP attention."""
    target, source = (target, source[start:]) if starts_in_source else (target[start:], source)
    count = min(int(count), len(target), len(source))
    target[:count] = source[:count]


torch.tensor = unpinned(torch.tensor)
dp_attention.memcpy_triton = copy_rows


def on_idle(scheduler, original=Scheduler.on_idle):
    """A scheduler whose requests only wait would use a whole core."""
    if not scheduler.is_fully_idle():
        time.sleep(0.02)
    original(scheduler)


if "GLM_LAB_SAVES_CPU" in os.environ:
    Scheduler.on_idle = on_idle
