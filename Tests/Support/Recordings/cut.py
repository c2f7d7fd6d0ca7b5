#!/usr/bin/env python3
"""cut.py FILE SECONDS [TIME] prints a piece of a recording. It begins shortly before the first test after TIME that
does not pass."""

import json
import sys


def without_nulls(value):
    if isinstance(value, dict):
        return {name: without_nulls(member) for name, member in value.items() if member is not None}
    return [without_nulls(element) for element in value] if isinstance(value, list) else value


def passes(record):
    text = (record["answer"]["generator"]["reply"] or {}).get("answered", {}).get("_0")
    known = [answer for engine in record["engines"] for answer in engine["right_answers"] if answer]
    return not known or text is not None and text.split()[:3] in known


path, seconds, time = (*sys.argv[1:], "")[:3]
with open(path) as file:
    records = [json.loads(line) for line in file]
first = next(index for index, record in enumerate(records) if record["wall"][11:] >= time and not passes(record))
for record in records[max(first - 3, 0):]:
    if record["milliseconds"] <= records[first]["milliseconds"] + 1000 * int(seconds):
        print(json.dumps(without_nulls(record), separators=(",", ":")))
