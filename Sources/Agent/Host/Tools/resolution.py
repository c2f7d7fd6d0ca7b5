"""Does an engine's command fit the installed SGLang? The arguments are those after `-m sglang.launch_server`.

SGLang resolves and checks the arguments as at a start, but with a stand-in for the device. No die is touched.
The last line is `glm-preflight` and the findings as JSON. Tests/System/Preflight/README.md has the limits.
"""

import argparse
import contextlib
import dis
import functools
import importlib.util
import io
import json
import logging
import os
import pathlib
import re
import sys
import traceback
import types
from unittest import mock

# The packages that can reach a die. The Triton for Ascend is one of them.
VENDOR = re.compile(r"(\w+_)?(npu|ascend|cann|memfabric|memcache|zbal)(_\w+)?|acl|attentions|batch_invariant_ops"
                    r"|custom_ops|deep_ep|mf_adapter|mooncake|npugraph_ex|sgl_kernel|tilelang|torchair|triton")
VENDOR_LIBRARY = re.compile(r"ascend|lib(acl|atb|dcmi|drv|hccl|opapi|runtime)", re.IGNORECASE)
FORBIDDEN = {"os.exec", "os.posix_spawn", "os.system", "subprocess.Popen", "socket.bind", "socket.connect"}

# The arguments that ask for a feature. SGLang may adjust the others, such as the size of a chunk.
FEATURE = re.compile(r"enable_\w+|(attn_)?[cdept]p_size|cp_strategy|deepep_mode|moe_a2a_backend|speculative_algorithm")
# These mean nothing without several attention groups, so the number of groups is checked instead.
DEPENDENT = {"enable_dp_attention", "enable_dp_lm_head"}
# Older parsers have longer names than the resolved values.
OLD_NAMES = dict(tensor_parallel_size="tp_size", pipeline_parallel_size="pp_size", data_parallel_size="dp_size",
                 expert_parallel_size="ep_size", attention_context_parallel_size="attn_cp_size")
GRAPH_SWITCHES = {"disable_cuda_graph", "disable_decode_cuda_graph", "cuda_graph_backend_decode", "cuda_graph_config"}
# The switches for context parallelism.
SPLIT = re.compile(r"enable_(\w+_)?prefill_(cp|context_parallel)")
# The names for the layout of context parallelism, the newest first.
LAYOUTS = "cp_strategy", "dsa_prefill_cp_mode", "nsa_prefill_cp_mode"


class Misfit(Exception):
    """The command does not fit. Any other error says nothing about the command."""


class StandIns:
    """Imports a mock object in place of each package of the vendor."""

    def find_spec(self, name, *_):
        if VENDOR.fullmatch(name.partition(".")[0]):
            return importlib.util.spec_from_loader(name, self, is_package=True)
        return None

    def create_module(self, spec):
        return mock.MagicMock(name=spec.name, __version__="3.2.0")

    def exec_module(self, module):
        pass


def forbid(event, details):
    if event in FORBIDDEN or event == "ctypes.dlopen" and VENDOR_LIBRARY.search(os.path.basename(str(details[0]))):
        raise PermissionError(f"the stand-in forbids {event}")


@functools.cache
def load():
    """Imports SGLang as on an Atlas A3. From then on, Python refuses to start a program, to listen and to connect."""
    if "torch_npu" in sys.modules:
        raise RuntimeError("Python has already imported the real torch_npu")
    os.environ.update(TORCH_DEVICE_BACKEND_AUTOLOAD="0", HF_HUB_OFFLINE="1")
    logging.disable(logging.CRITICAL)
    sys.addaudithook(forbid)
    sys.meta_path.insert(0, StandIns())
    # torch and transformers look for these packages once. They cannot work with mock objects, so they find none.
    sys.modules.update(torch_npu=None, triton=None)
    import torch._dynamo
    import transformers.modeling_utils
    transformers.utils.is_torch_npu_available()
    del sys.modules["torch_npu"], sys.modules["triton"]
    torch.compile = lambda function=None, **_: function or (lambda later: later)

    die = types.SimpleNamespace(name="Ascend910_9392", total_memory=64 << 30)
    answers = dict(is_available=True, device_count=16, current_device=0, get_device_name=die.name,
                   get_device_properties=die, get_device_capability=(0, 0), mem_get_info=(die.total_memory,) * 2)
    torch.npu = sys.modules["torch.npu"] = importlib.import_module("torch_npu.npu")
    torch.npu.configure_mock(**{f"{name}.return_value": answer for name, answer in answers.items()})
    # These numbers identify the chip.
    importlib.import_module("acl").rt.get_device_info.return_value = (2201, 0)
    importlib.import_module("torch_npu.npu._backends").get_soc_version.return_value = 253
    importlib.import_module("triton.runtime.jit").JITFunction = type("JITFunction", (), {})
    sys.modules["triton.runtime"].driver.active.get_current_target().backend = "npu"

    module = importlib.import_module("sglang.srt.server_args")
    member("plugins", "load_plugins", bool)()
    return module


def source(*patterns):
    """The text of these files below sglang/srt."""
    folder = pathlib.Path(sys.modules["sglang.srt.server_args"].__file__).parent
    return "\n".join(path.read_text("utf-8") for pattern in patterns for path in folder.glob(pattern))


def member(module, name, default=None):
    """A name in a module below sglang.srt that only some versions have."""
    path = module.replace(".", "/")
    exists = source(f"{path}.py", f"{path}/__init__.py")
    return getattr(importlib.import_module(f"sglang.srt.{module}"), name, default) if exists else default


def parse(words):
    """The values of the command that differ from SGLang's defaults."""
    parser, said = argparse.ArgumentParser(), io.StringIO()
    load().ServerArgs.add_cli_args(parser)
    try:
        with contextlib.redirect_stderr(said):
            values = vars(parser.parse_args(words))
    except SystemExit as end:
        raise Misfit(f"SGLang's parser refuses the command: {said.getvalue().rpartition('error: ')[2]}") from end
    return {name: value for name, value in values.items() if value != parser.get_default(name)}


def is_refusal(error):
    """Whether SGLang has raised this error on purpose, and not because of another error or a mock object."""
    last = error.__traceback__
    while last.tb_next:
        last = last.tb_next
    return (last.tb_frame.f_globals["__name__"].startswith("sglang.")
            and dis.opname[last.tb_frame.f_code.co_code[last.tb_lasti]] == "RAISE_VARARGS"
            and not error.__context__ and "Mock" not in str(error))


def resolve(words):
    """The values that a scheduler gets."""
    try:
        arguments = load().prepare_server_args(words)
        getattr(arguments, "resolve_once", bool)()
        arguments.check_server_args()
    except (AssertionError, RuntimeError, ValueError) as error:
        if is_refusal(error):
            place = traceback.extract_tb(error.__traceback__)[-1]
            reason = str(error) or f"`{place.line}` in {place.name}"
            raise Misfit(f"SGLang refuses to start: {reason}") from error
        raise
    load().set_global_server_args_for_scheduler(arguments)
    return member("arg_groups.overrides", "resolved_view", lambda same: same)(arguments)


def check_model(model):
    """Reads the code of the models. Their import would need the real kernels."""
    for name in model.get("architectures", [])[:1]:
        if name not in source("models/**/*.py") and "SGLANG_EXTERNAL_MODEL_PACKAGE" not in os.environ:
            raise Misfit(f"SGLang has no code for the model {name}")
    if model.get("index_skip_topk_offset") and "index_skip_topk_offset" not in source("configs/*.py", "models/**/*.py"):
        raise Misfit("SGLang ignores index_skip_topk_offset, so it does not know which layers share an indexer")
    if model.get("index_kpool", 1) > 1 and "def forward_npu" not in source("layers/attention/**/*kpool*.py"):
        if "kpool" not in source("hardware_backend/npu/**/*.py", "layers/attention/**/*npu*.py").lower():
            raise Misfit("SGLang's NPU code lacks the pooled indexer of this model")


def plain(choice):
    """NEXTN is another name for EAGLE."""
    return str(choice).upper().replace("NEXTN", "EAGLE")


def lost_features(asked, resolved):
    """A switch must stay on, a size must not shrink, and a choice must stay the same."""
    for name, value in asked.items():
        name = OLD_NAMES.get(name, name)
        if not FEATURE.fullmatch(name) or SPLIT.fullmatch(name) or name in DEPENDENT:
            continue
        result = getattr(resolved, name, value)
        if name == "dp_size" and asked.get("enable_dp_attention") and not resolved.enable_dp_attention:
            result = getattr(resolved, "attn_dp_size", 1)
        is_kept = (result or 0) >= value if isinstance(value, int) else plain(result) == plain(value)
        if not is_kept:
            yield f"SGLang changes --{name.replace('_', '-')} from {value} to {result}"

    # The graphs and the radix cache are on by default. Prefill does not need the first, and decode not the second.
    role = asked.get("disaggregation_mode")
    if role != "prefill" and not GRAPH_SWITCHES & set(asked):
        graphs = getattr(resolved, "cuda_graph_config", None)
        if graphs.decode.backend == "disabled" if graphs else resolved.disable_cuda_graph:
            yield "SGLang turns the graphs for decode off"
    if role != "decode" and "disable_radix_cache" not in asked and resolved.disable_radix_cache:
        yield "SGLang turns the radix cache off"


def split_faults(asked, resolved):
    """What stops context parallelism for a model with sparse attention. SGLang calls that dsa, and once nsa."""
    if not any(map(SPLIT.fullmatch, asked)):
        return
    kind = "dsa" if source("layers/attention/dsa/utils.py") else "nsa"
    attention = importlib.import_module(f"sglang.srt.layers.attention.{kind}.utils")
    # Some versions ask the group of ranks for its size.
    if member("distributed.parallel_state", "get_attn_cp_group"):
        sys.modules["sglang.srt.distributed.parallel_state"]._ATTN_CP = mock.Mock(world_size=resolved.attn_cp_size)
    if not getattr(attention, f"is_{kind}_enable_prefill_cp")():
        yield "SGLang accepts the arguments for context parallelism, but leaves it off for this model"
        return
    npu = source("hardware_backend/npu/**/*.py")
    if ".rebuild_cp_kv_cache(" in npu and "def rebuild_cp_kv_cache(" not in npu + source("models/**/*.py"):
        yield "the first split prompt crashes the engine: SGLang's NPU code calls the missing rebuild_cp_kv_cache"
    layout = next(filter(None, (getattr(resolved, name, None) for name in LAYOUTS)), None)
    indexer, field = source("layers/attention/?sa/*indexer.py"), "actual_seq_q_prev_tensor"
    if layout in ("interleave", "round-robin-split"):
        if f"attn_cp_metadata.{field}" in indexer and field not in source("layers/cp/interleave.py"):
            yield f"the first split prompt crashes the engine: SGLang's NPU indexer reads fields that {layout} lacks"


def misfits(words):
    if "--config" in words:
        raise RuntimeError("some arguments are in a file")
    asked = parse(words)
    model = json.loads(pathlib.Path(asked["model_path"], "config.json").read_bytes())
    model = {**model.get("text_config", {}), **model}
    check_model(model)
    resolved = resolve(words)
    yield from lost_features(asked, resolved)
    if model.get("index_topk"):
        yield from split_faults(asked, resolved)


def findings(words):
    """SGLang keeps the resolved values in global variables. So each command needs its own process."""
    found = []
    try:
        for text in misfits(words):
            found.append(("resolution", text))
    except Misfit as misfit:
        found.append(("resolution", str(misfit)))
    except (Exception, SystemExit) as error:
        found.append(("skipped", f"resolution: {type(error).__name__}: {error}"))
    return [{"step": step, "text": " ".join(text.split())[:400]} for step, text in found]


def is_for_npu(words):
    """Without `--device`, SGLang chooses the NPU if torch_npu is installed."""
    devices = re.findall(r"--device[ =](\w+)", " ".join(words))
    return devices[-1] == "npu" if devices else bool(importlib.util.find_spec("torch_npu"))


if __name__ == "__main__":
    print("\nglm-preflight", json.dumps(findings(sys.argv[1:]) if is_for_npu(sys.argv[1:]) else []), flush=True)
