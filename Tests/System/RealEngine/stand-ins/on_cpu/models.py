"""SGLang's own classes of GLM-5 and Llama, and what they need on a CPU. Every scheduler imports this file.

SGLANG_EXTERNAL_MODEL_PACKAGE names this package, so SGLang does not import all its other models.
"""

import functools
import os
import time

from lab_faults import garble_if_asked
from lab_speculation import take_speculative_order
from lab_stalls import stall_if_asked
from sglang.srt.layers.attention.torch_native_backend import TorchNativeAttnBackend
from sglang.srt.managers.scheduler_components.idle_sleeper import IdleSleeper
from sglang.srt.managers.scheduler_components.request_receiver import SchedulerRequestReceiver
from sglang.srt.models.deepseek_common.attention_backend_handler import AttentionBackendRegistry, _dispatch_mla_subtype
from sglang.srt.models.glm4_moe import GlmMoeDsaForCausalLM
from sglang.srt.models.llama import LlamaForCausalLM

EntryClass = [GlmMoeDsaForCausalLM, LlamaForCausalLM]

# The plain backend lacks the first for MLA, and the second for DP attention.
AttentionBackendRegistry.register("torch_native", _dispatch_mla_subtype)
TorchNativeAttnBackend.get_cpu_graph_seq_len_fill_value = lambda _: 1

PREFILL_SECONDS, TOKEN_SECONDS = (float(os.environ.get(f"GLM_REHEARSAL_{name}_SECONDS", 0))
                                  for name in ("PREFILL", "TOKEN"))


def with_time_of_a_large_model(forward):
    end = 0

    @functools.wraps(forward)
    def delayed(model, input_ids, positions, forward_batch, *arguments, **options):
        nonlocal end
        stall_if_asked()
        seconds = PREFILL_SECONDS * len(input_ids) if forward_batch.forward_mode.is_extend() else TOKEN_SECONDS
        if "GLM_LAB_STEADY_PASSES" in os.environ:
            # The time includes the computation and the scheduler's work before it. So a busy machine changes little.
            now = time.monotonic()
            end = (end if now - end < TOKEN_SECONDS else now) + seconds
        else:
            time.sleep(seconds)
        result = forward(model, input_ids, positions, forward_batch, *arguments, **options)
        garble_if_asked(forward_batch, result)
        time.sleep(max(0, end - time.monotonic()))
        return result
    return delayed


GlmMoeDsaForCausalLM.forward = with_time_of_a_large_model(GlmMoeDsaForCausalLM.forward)

if "GLM_REHEARSAL_SPECULATIVE_ORDER" in os.environ:
    take_speculative_order()

if "GLM_LAB_SAVES_CPU" in os.environ:
    # A scheduler whose requests only wait would use a whole core.
    SchedulerRequestReceiver.wait_for_progress = lambda _: time.sleep(0.02)
    # An idle DP rank would delay each step of a handshake of the other rank by a second.
    IdleSleeper.maybe_sleep = lambda sleeper: sleeper.poller.poll(100)
