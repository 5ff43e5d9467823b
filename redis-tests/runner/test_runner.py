"""redis-tests/run itself, on sample tests: what it counts, selects and keeps apart."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest

from runner.marks import MARKS, marks_of, matches, name_of
from runner.skips import ALLOWED_SKIPS, is_allowed_skip
from support.harness import TESTS
from support.oracles import FALLBACK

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
SKIPS = """
import unittest

class Skips(unittest.TestCase):
    def test_passes(self):
        pass
    def test_listed(self):
        self.skipTest("no netem")
    def test_listed_for_another_reason(self):
        self.skipTest("too slow")
    @unittest.skip("no netem")
    def test_unlisted(self):
        pass
    def test_in_a_subtest(self):
        with self.subTest():
            self.skipTest("no netem")
"""
# Appended to the runner's files, or new.
FILES = {
    "runner/marks.py": """MARKS = {"serial": ["*.test_alone"], "slow": ["*.test_slow"],
        "smoke": ["test_sample.Sample.test_alone", "test_sample.Sample.test_in_a_worker"]}""",
    "runner/skips.py": 'ALLOWED_SKIPS = {"no net*": ["test_skips.Skips.test_listed*"]}',
    "good/test_sample.py": SAMPLE,
    "bad/test_broken.py": "import nothing_of_this_name",
    "skipping/test_skips.py": SKIPS,
    "skipping/test_whole_file.py": "import unittest; raise unittest.SkipTest('no netem')",
}


def run_python(*arguments, cwd, ci=""):
    environment = {name: value for name, value in os.environ.items()
                   if not name.startswith("PYTEST_")} | {"QUORIS_CI": ci}
    return subprocess.run([sys.executable, *arguments], cwd=cwd, env=environment, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)


class Runner(unittest.TestCase):
    def run_samples(self, *arguments, ci=""):
        """Returns the exit status and the last line."""
        with tempfile.TemporaryDirectory(prefix="quoris-runner-") as root:
            folder = os.path.join(root, "redis-tests")
            for name in ("runner", "good", "bad", "skipping"):
                os.makedirs(os.path.join(folder, name))
            for name in ("run", "pytest.ini", "conftest.py", "runner/marks.py", "runner/skips.py"):
                shutil.copy(os.path.join(TESTS, name), os.path.join(folder, name))
            for name, text in FILES.items():
                with open(os.path.join(folder, name), "a", encoding="utf-8") as file:
                    file.write(text)
            done = run_python(os.path.join(folder, "run"), *arguments, cwd=root, ci=ci)
        return done.returncode, done.stdout.splitlines()[-1]

    def test_every_kind_of_failure_counts_once(self):
        self.assertEqual(self.run_samples("--jobs", "2", "--quick", "good", "bad"),
                         (1, "2 passed, 3 failed, 4 skipped"))

    def test_smoke_runs_only_its_tests_and_imports_only_their_files(self):
        self.assertEqual(self.run_samples("--jobs", "2", "--smoke"), (0, "2 passed, 0 failed"))

    def test_durations_cover_parallel_and_serial_tests(self):
        with tempfile.NamedTemporaryFile("r") as file:
            self.run_samples("--jobs", "2", "--smoke", "--durations", file.name)
            rows = [line.split() for line in file]
        self.assertCountEqual([row[1] for row in rows], ["test_sample.Sample.test_alone",
                                                         "test_sample.Sample.test_in_a_worker"])
        self.assertGreaterEqual(float(rows[0][0]), float(rows[1][0]))

    def test_selection_by_name_and_file(self):
        for name in ("test_sample.py", "good", "redis-tests/good/test_sample.py"):
            self.assertEqual(self.run_samples("-k", "Sample.test_alone", name),
                             (0, "1 passed, 0 failed"), name)
        self.assertEqual(self.run_samples("test_typo.py"),
                         (1, "test_typo.py: there is no such test file or folder"))

    def test_in_ci_a_skip_fails_unless_its_test_and_reason_are_listed(self):
        self.assertEqual(self.run_samples("skipping"), (0, "1 passed, 0 failed, 5 skipped"))
        for jobs in "12":
            self.assertEqual(self.run_samples("--jobs", jobs, "skipping", ci="ON"),
                             (1, "1 passed, 4 failed, 1 skipped"))

    def test_in_ci_a_missing_oracle_fails(self):
        self.assertFalse(is_allowed_skip("test_cases.Cases_redis_7_4.test_00_RESP2", FALLBACK))

    def test_every_pattern_of_a_marker_or_skip_names_a_test(self):
        listed = run_python("-m", "pytest", "--collect-only", "-q", cwd=TESTS).stdout
        names = [name_of(line) for line in listed.splitlines() if "::" in line]
        stale = [pattern for patterns in (*MARKS.values(), *ALLOWED_SKIPS.values())
                 for pattern in patterns if not any(matches(name, [pattern]) for name in names)]
        self.assertEqual(stale, [])
        self.assertEqual([name for name in names if {"smoke", "slow"} <= set(marks_of(name))], [],
                         "--all must include the smoke tests")
