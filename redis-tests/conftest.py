"""Gives the tests their markers, adds pytest's option --name, and checks the servers' memory."""

import pytest

from runner.marks import ABOVE_MEMORY_LIMIT, marks_of, matches, name_of
from support.harness import take_memory_excesses


def pytest_addoption(parser):
    parser.addoption("--name", action="append", default=[], metavar="PART",
                     help="only tests with PART in `file.Class.method`; may be repeated")


@pytest.hookimpl(tryfirst=True)  # before -m selects by marker
def pytest_collection_modifyitems(config, items):
    wanted = [f"*{part}*" for part in config.getoption("name")] or ["*"]
    selected = []
    for item in items:
        name = name_of(item.nodeid)
        for mark in marks_of(name):
            item.add_marker(mark)
        if matches(name, wanted):
            selected.append(item)
    items[:] = selected


@pytest.fixture(autouse=True)
def servers_stay_within_memory_limit(request):
    yield
    excesses = take_memory_excesses()
    if excesses and not matches(name_of(request.node.nodeid), ABOVE_MEMORY_LIMIT):
        pytest.fail("a node has passed its memory-limit:\n" + "\n".join(excesses), pytrace=False)
