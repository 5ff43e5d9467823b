#!/usr/bin/python3
"""Writes the table of routes in architecture.md from the planner's test data, or checks it."""

import re
from pathlib import Path

DATA = "tests/server/cluster/pipelines.txt"
PAGE = "docs/internals/architecture.md"
HEAD = "| Route | When | How it runs | Example |\n| --- | --- | --- | --- |\n"
TABLE = re.compile(re.escape(HEAD) + r"(?:\|.*\n)*")


def example_of(case):
    circumstances, commands, steps = (part.strip() for part in case.split("|"))
    where = f" ({', '.join(circumstances.split())})" if circumstances else ""
    return f"`{commands}`{where}: {steps}"


def table_of(data):
    """One row for each block of the data file."""
    rows = []
    text = re.sub(r"\n +", " ", re.sub(r"(?m)^#.*\n", "", data))
    for block in text.strip().split("\n\n"):
        fields = {}
        for line in block.split("\n"):
            name, _, value = line.partition(":")
            fields.setdefault(name, value.strip())
        route = f"`{fields['route']}`" if fields["route"] else ""
        example = example_of(fields["case"]) if "case" in fields else ""
        cells = (route, fields["when"], fields["how"], example)
        rows.append("|" + "".join(f" {cell} |" if cell else " |" for cell in cells) + "\n")
    return HEAD + "".join(rows)


def check_table(root):
    """Yields (path, line number, message)."""
    page = (Path(root) / PAGE).read_text(encoding="utf-8")
    found = TABLE.search(page)
    if not found or found[0] != table_of((Path(root) / DATA).read_text(encoding="utf-8")):
        number = page.count("\n", 0, found.start()) + 1 if found else 1
        yield PAGE, number, f"the table differs from {DATA}: run tests/tidy/route_table.py"


def write_table(root):
    page = Path(root) / PAGE
    table = table_of((Path(root) / DATA).read_text(encoding="utf-8"))
    page.write_text(TABLE.sub(lambda _: table, page.read_text(encoding="utf-8")), encoding="utf-8")


if __name__ == "__main__":
    write_table(Path(__file__).resolve().parents[2])
