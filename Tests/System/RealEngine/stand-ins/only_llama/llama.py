"""SGLANG_EXTERNAL_MODEL_PACKAGE names this package, so SGLang does not import all its other models."""

from sglang.srt.models.llama import EntryClass
