"""What the schedulers of SGLang 0.5 need on a CPU, beyond on_cpu/models.py."""

import os
import time

import torch
from on_cpu import models
from sglang.srt.distributed.parallel_state import GroupCoordinator
from sglang.srt.layers import dp_attention
from sglang.srt.managers.scheduler import Scheduler
from sglang.srt.mem_cache.allocator import paged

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


class PageKernel:
    """Replaces the two Triton kernels that allocate pages. It calls SGLang's own function, as the NPU does."""

    def __getitem__(self, _):
        return self.allocate

    @staticmethod
    def allocate(*arguments):
        *lengths, last_places, free_pages, places, _, page_size = arguments
        # A step of decode passes no prefix, and adds one token.
        prefixes = lengths[0] if len(lengths) == 2 else lengths[0] - 1
        paged.alloc_extend_naive(prefixes, lengths[-1], last_places, free_pages, places, page_size, "cpu")


paged.alloc_extend_kernel = paged.alloc_decode_kernel = PageKernel()
torch.tensor = unpinned(torch.tensor)
dp_attention.memcpy_triton = copy_rows


def on_idle(scheduler, original=Scheduler.on_idle):
    """A scheduler whose requests only wait would use a whole core."""
    if not scheduler.is_fully_idle():
        time.sleep(0.02)
    original(scheduler)


if "GLM_LAB_SAVES_CPU" in os.environ:
    Scheduler.on_idle = on_idle
