"""Checks that the tests named for each guarantee exist, and that CI runs at least one of them."""

import ast
import collections
import re
import runpy
from pathlib import Path

from planted import find_tests, needs_full, read_rows
from tiers import ancestors_of, base_names, tests_in

PAGE = "docs/internals/guarantees.md"
MARKS = "redis-tests/runner/marks.py"
ROW = re.compile(r"\| (?!Guarantee |---).* \|(.*)\|")
LINK = re.compile(r"\[([^]]+)\]\(\.\./\.\./([^)]+)\)")


def python_tests(path, name):
    """`file.Class.method` of each test that begins with `name`, also where it is inherited."""
    classes = [node for node in ast.parse(path.read_bytes()).body if isinstance(node, ast.ClassDef)]
    bases = collections.defaultdict(set, {node.name: base_names(node) for node in classes})
    methods = {node.name: [test.name for test in tests_in(node)] for node in classes}
    for node in classes:
        ancestors = ancestors_of(node, bases)
        if ancestors <= methods.keys():
            continue  # a mixin: a TestCase has a base class from another file
        for owner in (node.name, *ancestors):
            yield from (f"{path.stem}.{node.name}.{method}"
                        for method in methods.get(owner, ()) if method.startswith(name))


def check_guarantees(root):
    """Yields (path, line number, message)."""
    root = Path(root)
    marks_of = runpy.run_path(str(root / MARKS))["marks_of"]

    def runs_in_ci(name, path):
        """One answer for each test of the file that begins with `name`."""
        if not (root / path).is_file():
            return []
        if path.endswith(".py"):
            return ["slow" not in marks_of(test) for test in python_tests(root / path, name)]
        return [not needs_full(module, test, root)
                for module, test in find_tests([path], root) if test.startswith(name)]

    rows = [(number, row[1]) for number, line in read_rows(root / PAGE)
            if (row := ROW.fullmatch(line))]
    if not rows:
        yield PAGE, 1, "no table of guarantees found"
    for number, cell in rows:
        answers = {link: runs_in_ci(*link) for link in LINK.findall(cell)}
        for (name, path), found in answers.items():
            if not found:
                yield PAGE, number, f"{path} has no test '{name}'"
        if not any(map(any, answers.values())):
            yield PAGE, number, "this guarantee needs a test that runs without --full"
