"""redis-tests/run itself, on sample tests: what it counts, selects and keeps apart."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest

from runner.marks import MARKS, matches, name_of
from support.harness import TESTS

SAMPLE = """
import os, unittest

class Sample(unittest.TestCase):
    def test_in_a_worker(self):
        self.assertIn("PYTEST_XDIST_WORKER", os.environ)
    def test_alone(self):
        self.assertNotIn("PYTEST_XDIST_WORKER", os.environ)
    def test_slow(self):
        self.fail()
    def test_a_subtest_fails(self):
        for word in (b"bad", b"good"):
            with self.subTest(word=word):
                self.assertEqual(word, b"good")
    def test_a_cleanup_fails(self):
        self.addCleanup(self.fail)

class Skipped(Sample):
    @classmethod
    def setUpClass(cls):
        raise unittest.SkipTest("not here")
"""
SAMPLE_MARKS = 'MARKS = {"serial": ["*.test_alone"], "slow": ["*.test_slow"]}\n'


def run_python(*arguments, cwd):
    environment = {name: value for name, value in os.environ.items()
                   if not name.startswith("PYTEST_")}
    return subprocess.run([sys.executable, *arguments], cwd=cwd, env=environment, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)


class Runner(unittest.TestCase):
    def run_samples(self, *arguments):
        """Returns the exit status and the last line."""
        with tempfile.TemporaryDirectory(prefix="quoris-runner-") as root:
            folder = os.path.join(root, "redis-tests")
            for name in ("runner", "good", "bad"):
                os.makedirs(os.path.join(folder, name))
            for name in ("run", "pytest.ini", "conftest.py", "runner/marks.py"):
                shutil.copy(os.path.join(TESTS, name), os.path.join(folder, name))
            for name, text in (("runner/marks.py", SAMPLE_MARKS), ("good/test_sample.py", SAMPLE),
                               ("bad/test_broken.py", "import nothing_of_this_name\n")):
                with open(os.path.join(folder, name), "a", encoding="utf-8") as file:
                    file.write(text)
            done = run_python(os.path.join(folder, "run"), *arguments, cwd=root)
        return done.returncode, done.stdout.splitlines()[-1]

    def test_every_kind_of_failure_counts_once(self):
        self.assertEqual(self.run_samples("--jobs", "2", "--quick"),
                         (1, "2 passed, 3 failed, 4 skipped"))

    def test_selection_by_name_and_file(self):
        for name in ("test_sample.py", "good", "redis-tests/good/test_sample.py"):
            self.assertEqual(self.run_samples("-k", "Sample.test_alone", name),
                             (0, "1 passed, 0 failed"), name)
        self.assertEqual(self.run_samples("test_typo.py"),
                         (1, "test_typo.py: there is no such test file or folder"))

    def test_every_pattern_of_a_marker_names_a_test(self):
        listed = run_python("-m", "pytest", "--collect-only", "-q", cwd=TESTS).stdout
        names = [name_of(line) for line in listed.splitlines() if "::" in line]
        stale = [pattern for patterns in MARKS.values() for pattern in patterns
                 if not any(matches(name, [pattern]) for name in names)]
        self.assertEqual(stale, [])
