"""Gives the tests their markers, and adds pytest's option --name."""

import pytest

from runner.marks import marks_of, matches, name_of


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
