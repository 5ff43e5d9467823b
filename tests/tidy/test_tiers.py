"""Each way of leaving a test out of every tier is reported."""

import tiers
from scratch_tree import ScratchTreeTest

PROGRAMS = "quoris_test(store LIBS a)\nquoris_test(raft DIR cluster/raft LIBS b)\n"
CATCH2 = '// TEST_CASE("old", "[.]")\nTEST_CASE("log: many "\n  "seeds",\n  "[raft]") {\n}\n'
RAFT = "tests/cluster/raft/log_test.cc"
BODY = "\n    def test_it(self):\n        pass\n"
PYTHON = "class Some(unittest.TestCase):" + BODY


class Tiers(ScratchTreeTest):
    def findings(self, files):
        files = {tiers.PROGRAMS: PROGRAMS, tiers.SOAK_TESTS: "# comment\n", **files}
        for path, text in files.items():
            self.write(path, text)
        return [f"{path}:{number}: {message}"
                for path, number, message in tiers.check_tiers(files, self.root)]

    def assert_finds(self, words, files):
        (finding,) = self.findings(files)
        self.assertIn(words, finding)

    def test_collected_tests_pass(self):
        self.assertEqual(self.findings({
            RAFT: CATCH2, "tests/store/write/a_test.cc": CATCH2,
            tiers.SOAK_TESTS: "log: many seeds\n",
            "redis-tests/cluster/test_a.py": PYTHON, "tests/tidy/test_b.py": PYTHON}), [])

    def test_a_hidden_test(self):
        for tags in ("[.]", "[raft][.long]", "[!hide]"):
            for macro in ("TEST_CASE(", "TEST_CASE_METHOD(World, "):
                test = CATCH2.replace("[raft]", tags).replace("TEST_CASE(", macro)
                self.assert_finds(f"{RAFT}:2: a hidden test", {RAFT: test})

    def test_a_test_outside_every_program(self):
        for path in ("tests/a_test.cc", "tests/storage/a_test.cc", "tests/raft/a_test.cc"):
            self.assert_finds("no quoris_test()", {path: CATCH2})

    def test_a_soak_pattern_without_a_test(self):
        self.assert_finds("txt:1: this pattern", {RAFT: CATCH2, tiers.SOAK_TESTS: "few seeds\n"})

    def test_a_python_file_that_is_not_collected(self):
        for path in ("redis-tests/cluster/a_test.py", "redis-tests/support/test_a.py",
                     "tests/bench/test_a.py"):
            self.assert_finds(f"{path}:1: Some never runs", {path: PYTHON})

    def test_a_python_test_outside_a_test_case(self):
        path = "redis-tests/cluster/test_a.py"
        self.assert_finds("Some never runs", {path: "class Some:" + BODY})
        self.assert_finds("test_it never runs", {path: "def test_it():\n    pass\n"})

    def test_a_mixin_needs_a_test_case_that_inherits_it(self):
        files = {"redis-tests/support/a.py": "class Mixin:" + BODY,
                 "redis-tests/support/b.py": "class Base(a.Mixin, unittest.TestCase): pass"}
        self.assert_finds("Mixin never runs", files)
        files["redis-tests/cluster/test_a.py"] = "class Some(Base): pass"
        self.assertEqual(self.findings(files), [])
