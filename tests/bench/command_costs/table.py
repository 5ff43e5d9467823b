"""Reads the rows, their ceilings, and the reasons for commands without a row. See README.md."""

import dataclasses
import pathlib
import re

FOLDER = pathlib.Path(__file__).parent
GROWTH = 10  # the large size over the usual one
TAGS = {"linear", "creates", "all-nodes"}
PREVIOUS_RELEASE = "0.7.0"
# Ends the reason for rows whose slowdown is accepted. It lapses with the next release.
SLOWER = f"#slower-than-{PREVIOUS_RELEASE}"
CEILING_COLUMNS = [(shape, limit) for shape in ("node", "cluster")
                   for limit in ("usual", "large", "growth")]

HEADER = re.compile(r"== (.+): (elements|bytes|arguments) ([\d, ]+)")
TAG = re.compile(r" +#([a-z-]+)$")
CHOICE = re.compile(r"\(([^()]*\|[^()]*)\)")
PREFIX = re.compile(r"^(each|other|clients|blocked): ")
CEILINGS = re.compile(r"(-|\d+(?:\.\d+)?) +" * len(CEILING_COLUMNS) + "(.+)")
CONTAINERS = {"CLIENT", "FUNCTION", "JSON.DEBUG", "MEMORY", "OBJECT", "PUBSUB", "SCRIPT", "XGROUP",
              "XINFO"}


@dataclasses.dataclass(frozen=True)
class Dataset:
    name: str
    dimension: str
    size: int
    setup: tuple

    def __str__(self):
        return f"{self.name}, {self.size} {self.dimension}"


@dataclasses.dataclass(frozen=True)
class Row:
    dataset: Dataset
    text: str
    command: str  # as COMMAND LIST names it
    preparation: tuple
    steps: tuple
    tags: frozenset
    ceilings: dict = dataclasses.field(default_factory=dict, compare=False)  # by CEILING_COLUMNS
    may_be_slower: bool = False  # than the previous release, where it has a ceiling

    def __str__(self):
        return f"{self.dataset}: {self.text}"


def lines_of(text):
    """Drops comments, and joins each indented line to the line above."""
    lines = re.sub(r"\n +", " ", text).splitlines()
    return [line for line in lines if line and not line.startswith("#")]


def split_tags(line):
    tags = set()
    while found := TAG.search(line):
        tags.add(found[1])
        line = line[:found.start()]
    if tags - TAGS:
        raise ValueError(f"unknown tag: {line}")
    return line, frozenset(tags)


def alternatives(line):
    """One line for each position in its (a|b) groups, which advance together."""
    counts = {group.count("|") + 1 for group in CHOICE.findall(line)} or {1}
    if len(counts) > 1:
        raise ValueError(f"groups of different lengths: {line}")
    return [CHOICE.sub(lambda group, at=at: group[1].split("|")[at], line).strip()
            for at in range(counts.pop())]


def steps_of(text):
    return tuple(text.split(" ; ")) if text else ()


def command_of(step):
    words = PREFIX.sub("", step).split()
    return "|".join(words[:2 if words[0] in CONTAINERS else 1]).lower()


def commands_of(row):
    """The commands that a server needs for the row's data and operation."""
    return {command_of(step) for step in (*row.dataset.setup, *row.preparation, *row.steps)}


def make_row(dataset, text, tags):
    preparation, _, measured = text.rpartition(" => ")
    steps = steps_of(measured)
    subject = next((step[1:] for step in steps if step.startswith("*")), steps[0])
    return Row(dataset, text, command_of(subject), steps_of(preparation),
               tuple(step.removeprefix("*") for step in steps), tags)


def parse_section(header, lines):
    header, common_tags = split_tags(header)
    name, dimension, sizes = HEADER.fullmatch(header).groups()
    setup = tuple(step for line in lines if line.startswith("+ ") for step in steps_of(line[2:]))
    tagged = [split_tags(line) for line in lines if not line.startswith("+ ")]
    return [make_row(Dataset(name, dimension, int(size), setup), text, tags | common_tags)
            for size in sizes.split(",") for line, tags in tagged for text in alternatives(line)]


def parse_rows(text):
    sections = []
    for line in lines_of(text):
        if line.startswith("== "):
            sections.append((line, []))
        else:
            sections[-1][1].append(line)
    return [row for header, lines in sections for row in parse_section(header, lines)]


def parse_ceilings(text):
    """Yields the name of each accepted row with the fields that it gets."""
    for paragraph in filter(None, map(lines_of, text.split("\n\n"))):
        reason, *lines = paragraph
        if not reason.startswith("== "):
            raise ValueError(f"a ceiling has no reason: {reason}")
        for line in lines:
            if not (found := CEILINGS.fullmatch(line)):
                raise ValueError(f"expected {len(CEILING_COLUMNS)} ceilings and a row: {line}")
            *cells, names = found.groups()
            ceilings = {column: float(cell)
                        for column, cell in zip(CEILING_COLUMNS, cells) if cell != "-"}
            for name in alternatives(names):
                yield name, {"ceilings": ceilings, "may_be_slower": reason.endswith(SLOWER)}


def with_ceilings(rows, text):
    names, accepted = set(map(str, rows)), {}
    for name, fields in parse_ceilings(text):
        if name not in names:
            raise ValueError(f"a ceiling names no row: {name}")
        if name in accepted:
            raise ValueError(f"a row has ceilings twice: {name}")
        accepted[name] = fields
    return [dataclasses.replace(row, **accepted.get(str(row), {})) for row in rows]


def all_rows():
    rows = [row for path in sorted(FOLDER.glob("rows/*.txt"))
            for row in parse_rows(path.read_text())]
    return with_ceilings(rows, (FOLDER / "ceilings.txt").read_text())


def reasons():
    """Maps a command, or a container with all its subcommands, to the reason it has no row."""
    pairs = (line.split(": ") for line in lines_of((FOLDER / "unmeasured.txt").read_text()))
    return {name: reason for reason, names in pairs for name in names.split()}
