"""redis-tests/run itself, on sample tests: what it counts, selects and keeps apart."""

import glob
import importlib
import os
import shutil
import subprocess
import sys
import tempfile
import unittest

from marks import MARKS, matches

HERE = os.path.dirname(os.path.abspath(__file__))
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


class Runner(unittest.TestCase):
    def run_samples(self, *arguments):
        """Returns the exit status and the last line."""
        with tempfile.TemporaryDirectory(prefix="quoris-runner-") as root:
            folder = os.path.join(root, "redis-tests")
            os.mkdir(folder)
            for name in ("run", "pytest.ini", "conftest.py", "marks.py"):
                shutil.copy(os.path.join(HERE, name), folder)
            for name, text in (("marks.py", SAMPLE_MARKS), ("test_sample.py", SAMPLE),
                               ("test_broken.py", "import nothing_of_this_name\n")):
                with open(os.path.join(folder, name), "a", encoding="utf-8") as file:
                    file.write(text)
            environment = {name: value for name, value in os.environ.items()
                           if not name.startswith("PYTEST_")}
            done = subprocess.run([sys.executable, os.path.join(folder, "run"), *arguments],
                                  env=environment, capture_output=True, text=True, check=False)
        return done.returncode, done.stdout.splitlines()[-1]

    def test_every_kind_of_failure_counts_once(self):
        self.assertEqual(self.run_samples("--jobs", "2", "--quick"),
                         (1, "2 passed, 3 failed, 4 skipped"))

    def test_selection_by_name_and_file(self):
        self.assertEqual(self.run_samples("-k", "Sample.test_alone", "test_sample.py"),
                         (0, "1 passed, 0 failed"))

    def test_every_pattern_of_a_marker_names_a_test(self):
        names = []
        for path in glob.glob(os.path.join(HERE, "test_*.py")):
            module = importlib.import_module(os.path.basename(path).removesuffix(".py"))
            names += [test.id() for suite in unittest.TestLoader().loadTestsFromModule(module)
                      for test in suite]
        stale = [pattern for patterns in MARKS.values() for pattern in patterns
                 if not any(matches(name, [pattern]) for name in names)]
        self.assertEqual(stale, [])
