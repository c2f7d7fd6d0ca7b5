"""The commands of the pages. A test that follows a page reads it here. `page` is a path from the top folder."""

import re

from .commands import ROOT


def blocks(page):
    """The text of each indented block."""
    return re.findall(r"(?:^ {4}\S.*\n)+", (ROOT / page).read_text(), re.M)


def example(page, language):
    """The one fenced block of that language. A test must compare it with the program."""
    [text] = re.findall(rf"```{language}\n(.*?)```", (ROOT / page).read_text(), re.S)
    return text


def commands(page):
    """Every line of an indented block, and every call of the program in a sentence or a table."""
    text = re.sub(r"\\\n +", "", (ROOT / page).read_text())
    text = re.sub(r"```(?:yaml|console)\n.*?```", "", text, flags=re.S)
    assert "```" not in text, f"{page}: indent the block, so that its commands are run"
    return [block or inline for block, inline in re.findall(r"^ {4}(\S.*)|`(glm-agent [^`]+)`", text, re.M)]


def first_commands():
    """The three commands of the README that lead from the wheel to a service."""
    found = commands("README.md")
    return [next(command for command in found if command.startswith(start))
            for start in ("pip install", "glm-agent init", "glm-agent apply")]
