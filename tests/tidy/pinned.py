"""Decides whether a linter runs. Findings differ between versions, so each one is pinned."""

import os
import platform
import re
import subprocess
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
NODE_MODULES = os.path.normpath(f"{HERE}/../../build/eslint/node_modules")
PROGRAMS = {
    "clang-format": "/usr/bin/clang-format-22",
    "clang-tidy": "/usr/bin/clang-tidy-22",
    "flake8": "/usr/bin/flake8",
    "shellcheck": "/usr/bin/shellcheck",
    "eslint": f"{NODE_MODULES}/.bin/eslint",
    "mypy": "/usr/bin/mypy",
    "tsc": "/usr/bin/tsc",
}


class Skipped(str):
    """The reason why a rule was not checked; it takes the place of the rule's findings."""


def is_debian_12():
    try:
        system = platform.freedesktop_os_release()
    except OSError:
        return False
    return (system["ID"], system.get("VERSION_ID")) == ("debian", "12")


def unavailable(linter):
    """None if the linter can run. Otherwise its rule's result: Skipped, or a finding in CI."""
    if not is_debian_12():
        return Skipped("the linters are pinned to Debian 12, and this is another system")
    if os.path.exists(PROGRAMS[linter]):
        return None
    reason = f"{PROGRAMS[linter]} is not installed"
    return [("tests/tidy/run", 1, reason)] if os.environ.get("QUORIS_CI") else Skipped(reason)


def version(linter):
    """The linter's version, such as 22.1. A patch release adds no checks."""
    text = subprocess.check_output([PROGRAMS[linter], "--version"], text=True)
    return re.search(r"\d+\.\d+", text)[0]


def require(*linters):
    """Skips the calling test where the rule of one of these linters is skipped."""
    for result in map(unavailable, linters):
        if isinstance(result, Skipped):
            raise unittest.SkipTest(result)
