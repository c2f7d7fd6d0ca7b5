"""Stand-ins for modules that SGLang 0.5 imports, but does not use on a CPU. Python loads this file in every process."""

import importlib.machinery
import importlib.util
import sys

from cpu_stand_ins import Finder

for name in "IPython.display", "sglang.jit_kernel.dsa.cutedsl_paged_mqa_logits":
    sys.modules[name] = importlib.util.module_from_spec(importlib.machinery.ModuleSpec(name, Finder()))
    Finder().exec_module(sys.modules[name])
