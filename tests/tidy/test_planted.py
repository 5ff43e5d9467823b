"""The check of the planted bugs' registry reports each kind of mistake."""

import planted
from scratch_tree import ScratchTreeTest

ENTRY = "reads: stale | data | barrier: it waits"
SOURCE = '// QUORIS_PLANTED("an: example")\nif (QUORIS_PLANTED(\n"reads: stale")) return;\n'
TEST = 'TEST_CASE("barrier: it waits", "[data]") {\n  fails_with("reads: stale");\n}\n'


class Registry(ScratchTreeTest):
    def findings(self, entry=ENTRY, source=SOURCE, test=TEST, soak=""):
        files = {planted.REGISTRY: f"# comment\n\n{entry}\n", planted.SOAK_TESTS: soak,
                 "src/a.cc": source, "tests/cluster/data/a_test.cc": test}
        for path, text in files.items():
            self.write(path, text)
        return [f"{path}:{number}: {message}"
                for path, number, message in planted.check_registry(files, self.root)]

    def assert_finds(self, words, **changes):
        (finding,) = self.findings(**changes)
        self.assertIn(words, finding)

    def test_a_complete_registry_passes(self):
        self.assertEqual(self.findings(), [])
        self.assertEqual(self.findings(entry=ENTRY + " | no search"), [])
        self.assertEqual(self.findings(test=TEST.replace("CASE(", "CASE_METHOD(World, ")), [])

    def test_names_may_span_lines(self):
        test = TEST.replace(": ", ': "\n    "').replace(', "[', ',\n    "[')
        self.assertEqual(self.findings(test=test), [])

    def test_a_bug_without_an_entry(self):
        self.assert_finds("src/a.cc:2: 'reads: stale' has no entry", entry="")

    def test_an_entry_without_a_bug(self):
        self.assert_finds("txt:3: 'reads: stale' is in no source", source="")

    def test_an_entry_without_a_test(self):
        for entry in ("reads: stale", "reads: stale | data", "reads: stale | data |"):
            self.assert_finds("names no test", entry=entry)

    def test_a_duplicate_or_an_unknown_column(self):
        self.assert_finds("twice", entry=f"{ENTRY}\n{ENTRY}")
        self.assert_finds("fourth column", entry=ENTRY + " | slow")

    def test_a_test_that_never_runs(self):
        self.assert_finds("missing or hidden", entry=ENTRY.replace("data", "sim"))
        for test in ("", f"/*\n{TEST}*/", TEST.replace("[data]", "[.long]")):
            self.assert_finds("missing or hidden", test=test)

    def test_a_test_that_does_not_plant_the_bug(self):
        for test in (TEST.replace("fails_with", "// fails_with"),
                     TEST.replace("fails_with", "INFO"),
                     TEST.replace("stale", "staler") + TEST.replace("waits", "ends")):
            self.assert_finds("not planted", test=test)

    def test_only_other_rules_than_commits_and_reads_may_need_full(self):
        def files(prefix):
            texts = {"entry": ENTRY, "source": SOURCE, "test": TEST, "soak": "^data: barrier.*\n"}
            return {name: text.replace("reads", prefix) for name, text in texts.items()}

        self.assert_finds("--full", **files("reads"))
        self.assert_finds("--full", **files("transactions"))
        self.assertEqual(self.findings(**files("health")), [])
