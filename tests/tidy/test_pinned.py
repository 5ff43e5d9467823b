"""A linter runs only on Debian 12, where CI fails if it is missing."""

import os
import sys
import unittest
from unittest import mock

import pinned

INSTALLED, MISSING = sys.executable, "/nonexistent/flake8"


def result_on(version, program, ci):
    system = {"ID": "debian", "VERSION_ID": version}
    with (mock.patch("platform.freedesktop_os_release", return_value=system),
          mock.patch.dict(pinned.PROGRAMS, flake8=program),
          mock.patch.dict(os.environ, QUORIS_CI=ci)):
        return pinned.unavailable("flake8")


class Pinned(unittest.TestCase):
    def test_an_installed_linter_runs_only_on_debian_12(self):
        for ci in ("", "ON"):
            self.assertIsNone(result_on("12", INSTALLED, ci))
            self.assertIsInstance(result_on("13", INSTALLED, ci), pinned.Skipped)

    def test_a_missing_linter_fails_only_in_ci_on_debian_12(self):
        self.assertEqual(result_on("12", MISSING, "ON"),
                         [("tests/tidy/run", 1, f"{MISSING} is not installed")])
        self.assertIsInstance(result_on("12", MISSING, ""), pinned.Skipped)
        self.assertIsInstance(result_on("13", MISSING, "ON"), pinned.Skipped)
