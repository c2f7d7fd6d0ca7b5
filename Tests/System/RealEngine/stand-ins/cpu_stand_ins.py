"""Stand-ins for kernels that have no wheel for the CPU. SGLang imports them, and then computes with plain torch.

Because of the .pth file beside it, Python loads this file in every process. Debian would hide a sitecustomize.py.
"""

import importlib.abc
import importlib.machinery
import multiprocessing
import os
import sys
import types

PACKAGE = "sgl_kernel"


class Missing(type):
    """A name in that package. It can be imported and inherited from. A call is an error."""

    def __getattr__(cls, name):
        return member(cls.__name__, name)

    def __call__(cls, *arguments, **options):
        raise NotImplementedError(f"{cls.__name__} is only a stand-in, see {__file__}")


def member(owner, name):
    if name.startswith("_"):
        raise AttributeError(name)
    return Missing(f"{owner}.{name}", (), {})


class Finder(importlib.abc.MetaPathFinder, importlib.abc.Loader):
    def find_spec(self, name, path, target=None):
        if name.partition(".")[0] == PACKAGE:
            return importlib.machinery.ModuleSpec(name, self, is_package=True)
        return None

    def exec_module(self, module):
        module.__getattr__ = lambda name: member(module.__name__, name)


sys.meta_path.append(Finder())
# The kernels of torchvision need torch for CUDA. Only this module fails without them.
sys.modules["torchvision._meta_registrations"] = types.ModuleType("empty")

if "GLM_LAB_SAVES_CPU" in os.environ:
    # A spawned child would import torch and SGLang again.
    multiprocessing.set_start_method("fork", force=True)
    multiprocessing.set_start_method = lambda *_, **__: None
