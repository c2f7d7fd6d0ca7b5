#!/usr/bin/env python3
"""Checks that code, comments and the prose of pages fit 120 columns."""

import re
import subprocess
import sys
import unicodedata
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COLUMNS = 120
# Data and recorded files keep the lines that their format or their source gives them.
DATA = re.compile(r"\.(json|jsonl|svg|txt)$|^Tests/Support/(Golden|Releases)/|/Fixtures/")
# A line break changes the meaning of tables and command blocks in a page, and of literal blocks in YAML.
VERBATIM = {
    ".md": re.compile(r"^ *```(?s:.*?)^ *```|^ *\|.*|^    .*", re.M),
    ".yaml": re.compile(r"^( *)\S.*: \|-?$(\n+\1 .*)+", re.M),
}


def width(line):
    """A Chinese character takes two columns."""
    if line.isascii():
        return len(line)
    return sum(2 if unicodedata.east_asian_width(character) in "WF" else 1 for character in line)


def wide_lines(name):
    file = ROOT / name
    if DATA.search(name) or file.is_symlink() or b"\0" in file.read_bytes():
        return
    text = file.read_text(errors="replace")
    if file.suffix in VERBATIM:
        text = VERBATIM[file.suffix].sub(lambda block: "\n" * block[0].count("\n"), text)
    for number, line in enumerate(text.split("\n"), 1):
        if width(line) > COLUMNS:
            yield f"{name}:{number}: the line has {width(line)} columns; break it to fit {COLUMNS}"


def main():
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard"]
    names = subprocess.check_output(command, cwd=ROOT, text=True)
    wide = [text for name in names.splitlines() if (ROOT / name).is_file() for text in wide_lines(name)]
    sys.exit("\n".join(wide) or None)


if __name__ == "__main__":
    main()
