"""Finds tests that no tier of scripts/test runs.

Whatever ctest and the Python runners collect belongs to --all, unless tests/soak_tests.txt or the
marker `slow` moves it to --full. So a test is in no tier if it is hidden, or is never collected.
"""

import ast
import collections
import re
from pathlib import Path

from planted import SOAK_TESTS, STRING, read_code, read_rows

PROGRAMS = "tests/CMakeLists.txt"
PROGRAM = re.compile(r"^quoris_test\((\w+)(?: DIR (\S+))?", re.M)
CATCH_HEAD = re.compile(
    rf'^[ \t]*\w*(?:TEST_CASE|SCENARIO)\w*\([^"]*{STRING}\s*(?:,\s*{STRING})?', re.M)
HIDING_TAGS = ("[.", "[!hide]", "[!benchmark]")
COLLECTED = re.compile(r"(?:tests/tidy|redis-tests(?!/support/)(?:/\w+)*)/test_\w+\.py")


def check_catch2(files, root):
    folders = {f"tests/{folder or module}/": module
               for module, folder in PROGRAM.findall((root / PROGRAMS).read_text())}
    names = []
    for path in files:
        if not (path.startswith("tests/") and path.endswith(".cc")):
            continue
        module = next((name for folder, name in folders.items() if path.startswith(folder)), None)
        code = read_code(root / path)
        for head in CATCH_HEAD.finditer(code):
            number = code.count("\n", 0, head.start()) + 1
            if module is None:
                yield path, number, f"no quoris_test() in {PROGRAMS} compiles this test"
            elif any(tag in (head[2] or "") for tag in HIDING_TAGS):
                yield path, number, f"a hidden test never runs: list it in {SOAK_TESTS} instead"
            names.append(head[1])
    for number, row in read_rows(root / SOAK_TESTS):
        if not any(re.search(row, name) for name in names):
            yield SOAK_TESTS, number, "this pattern matches no test"


def tests_in(node):
    return [child for child in node.body
            if isinstance(child, ast.FunctionDef) and child.name.startswith("test_")]


def base_names(definition):
    return {ast.unparse(base).rpartition(".")[2] for base in definition.bases}


def ancestors_of(definition, bases):
    """The names of all classes that it inherits from. Classes of the same name count as one."""
    found, pending = set(), base_names(definition)
    while pending:
        found |= pending
        pending = set().union(*(bases[name] for name in pending)) - found
    return found


def check_python(files, root):
    modules = {path: ast.parse((root / path).read_bytes(), path)
               for path in files if path.endswith(".py")}
    classes = [(path, node) for path, module in modules.items() for node in module.body
               if isinstance(node, ast.ClassDef)]
    bases = collections.defaultdict(set)
    for _, node in classes:
        bases[node.name] |= base_names(node)
    collected = {node for path, node in classes
                 if COLLECTED.fullmatch(path) and "TestCase" in ancestors_of(node, bases)}
    inherited = set().union(*(ancestors_of(node, bases) for node in collected))
    for path, node in classes:
        if tests_in(node) and node not in collected and node.name not in inherited:
            yield path, node.lineno, (f"{node.name} never runs: it must be or be inherited by a "
                                      "TestCase in a test_*.py of redis-tests or tests/tidy")
    for path, module in modules.items():
        if Path(path).name.startswith("test_"):
            for function in tests_in(module):
                yield path, function.lineno, f"{function.name} never runs: move it into a TestCase"


def check_tiers(files, root):
    """Yields (path, line number, message)."""
    yield from check_catch2(files, Path(root))
    yield from check_python(files, Path(root))
