"""Checks the registry of planted bugs against the sources and the unit tests.

This reads only text: a test plants a bug if its body has the bug's name as a string literal. The
test itself shows that the bug is found.
"""

import re
from pathlib import Path

from rules import LITERAL

REGISTRY = "tests/planted_bugs.txt"
SOAK_TESTS = "tests/soak_tests.txt"

# Every run must test the commit and read rules.
ALWAYS_TESTED = ("transactions:", "reads:")

STRING = r'"((?:\\.|[^"\\\n])*)"'
PLANT = re.compile(rf"\bQUORIS_PLANTED\(\s*{STRING}")
TEST_HEAD = re.compile(rf"^TEST_CASE(?:\(|_METHOD\([^,]+,)\s*{STRING}\s*(?:,\s*{STRING})?", re.M)
LABEL = re.compile(rf"\b(?:INFO|CAPTURE|SECTION|WARN)\(\s*{STRING}")


def read_code(path):
    """Returns C++ text without comments, and with adjacent literals joined. Keeps line numbers."""

    def drop_comment(match):
        return "\n" * match[0].count("\n") if match[0].startswith("/") else match[0]

    def join(match):
        return '"' + "".join(re.findall(STRING, match[0])) + '"' + "\n" * match[0].count("\n")

    code = LITERAL.sub(drop_comment, path.read_text(encoding="utf-8"))
    return re.sub(rf"{STRING}(?:\s*{STRING})*", join, code)


def read_rows(path):
    """Returns (line number, text) of the lines that are neither empty nor comments."""
    lines = path.read_text(encoding="utf-8").splitlines()
    return [(number, line) for number, line in enumerate(lines, 1) if line and line[0] != "#"]


def find_bugs(files, root):
    """Maps each bug in the sources to its path and line."""
    bugs = {}
    for path in files:
        if path.endswith((".cc", ".h")) and b"QUORIS_PLANTED" in (root / path).read_bytes():
            code = read_code(root / path)
            for match in PLANT.finditer(code):
                bugs[match[1]] = (path, code.count("\n", 0, match.start()) + 1)
    bugs.pop("", None)  # QUORIS_PLANTED("") asks whether no bug is planted
    return bugs


def find_tests(files, root):
    """Maps (module, name) of each test that ctest runs to the string literals of its body."""
    tests = {}
    for path in files:
        module = re.fullmatch(r"tests/(?:cluster/)?(\w+)/.*\.cc", path)
        if not module:
            continue
        code = read_code(root / path)
        for head in TEST_HEAD.finditer(code):
            if "[." not in (head[2] or ""):
                body = re.split(r"\n(?:}|TEST_CASE)", code[head.end():], maxsplit=1)[0]
                tests[module[1], head[1]] = set(re.findall(STRING, LABEL.sub("", body)))
    return tests


def needs_full(module, test, root):
    return any(re.search(row, f"{module}: {test}") for _, row in read_rows(root / SOAK_TESTS))


def problem_of_test(bug, columns, tests, root):
    """Returns what is wrong with the columns behind a bug's name, or None."""
    if len(columns) < 2 or not all(columns):
        return "names no test: write 'bug | module | test'"
    module, test, *flags = columns
    if flags not in ([], ["no search"]):
        return "has a fourth column other than 'no search'"
    if (module, test) not in tests:
        return f"names a test that is missing or hidden in the module {module}"
    if bug not in tests[module, test]:
        return "is not planted in the body of its test"
    if bug.startswith(ALWAYS_TESTED) and needs_full(module, test, root):
        return "is a commit or read rule, so its test must run without --full"
    return None


def check_registry(files, root):
    """Yields (path, line number, message)."""
    root = Path(root)
    bugs, tests = find_bugs(files, root), find_tests(files, root)
    listed = set()
    for number, row in read_rows(root / REGISTRY):
        bug, *columns = (column.strip() for column in row.split("|"))
        if bug in listed:
            problem = "is listed twice"
        elif bug not in bugs:
            problem = "is in no source file"
        else:
            problem = problem_of_test(bug, columns, tests, root)
        listed.add(bug)
        if problem:
            yield REGISTRY, number, f"'{bug}' {problem}"
    for bug in sorted(bugs.keys() - listed):
        yield *bugs[bug], f"'{bug}' has no entry in {REGISTRY}"
