#!/usr/bin/env python3
"""Prints words.txt: the words in the names of files, functions and classes that an engine's log may show.

    words.py DIRECTORY...    each has the package `sglang` of one release
"""
import ast
import builtins
import re
import sys
import sysconfig
import textwrap
from pathlib import Path

FAULTS = Path(__file__).resolve().parents[3] / "Sources/Ascend/Diagnosis/faults.yaml"
LIBRARY = ("asyncio", "concurrent", "importlib", "json", "multiprocessing", "argparse.py", "contextlib.py", "runpy.py",
           "socket.py", "subprocess.py", "threading.py")
# Each word is one that a client's name may have too. So code that no GLM engine runs stays out.
UNUSED = re.compile(r"/(models|configs)/(?!deepseek|glm|model_config)|/(multimodal|debug_utils|lora|function_call)/"
                    r"(?!glm|base|function)")


def names_in(file):
    yield file.parent.name
    yield file.name
    for node in ast.walk(ast.parse(file.read_bytes())):
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
            yield node.name
        elif isinstance(node, ast.ImportFrom) and node.module and not node.module.startswith("sglang"):
            yield node.module
        elif isinstance(node, ast.Attribute) and node.attr.startswith("npu_"):
            yield node.attr


def main():
    library = Path(sysconfig.get_path("stdlib"))
    files = [file for name in LIBRARY for file in [library / name, *(library / name).rglob("*.py")] if file.is_file()]
    for directory in sys.argv[1:]:
        files += [file for file in Path(directory, "sglang/srt").rglob("*.py") if not UNUSED.search(str(file))]
    names = [name for file in files for name in names_in(file)] + dir(builtins)
    names += re.findall(r"\w*(?:[a-z][A-Z]|\w_\w)\w*", FAULTS.read_text())
    words = {word.lower() for name in names for word in re.findall(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+", name)}
    print("# The words of names in SGLang, in Python's library and in faults.yaml. words.py writes this file.")
    print(textwrap.fill(" ".join(sorted(words)), 120))


if __name__ == "__main__":
    main()
