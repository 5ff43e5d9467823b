"""clang-tidy is given every file that changed since it last passed, and no other."""

import os

import record
from scratch_tree import ScratchTreeTest

SOURCES = ["src/a.cc", "src/b.cc", "src/c.cc"]


class Record(ScratchTreeTest):
    def setUp(self):
        super().setUp()
        for path, text in {
                ".clang-tidy": "", record.COMMITTED: "", "src/b.h": "", "src/inline.h": "",
                "src/outer.h": '#include "inline.h"\n', "src/a.cc": '#include "b.h"\n',
                "src/b.cc": '#include "b.h"\n', "src/c.cc": '#include "outer.h"\n'}.items():
            self.write(path, text)
        self.assertEqual(self.due(), SOURCES)
        self.load().note(SOURCES, [])

    def load(self, version="22.1.0"):
        return record.Record(self.root, self.root, SOURCES, version)

    def due(self):
        return self.load().sources_to_check()

    def test_a_clean_clone_knows_what_was_committed(self):
        self.load().commit()
        os.remove(self.load().local)
        self.assertEqual(self.due(), [])
        self.write("src/a.cc", "int a;\n")
        self.load().commit()  # records nothing that has not passed
        self.assertEqual(self.due(), ["src/a.cc"])

    def test_a_header_is_read_with_its_own_source(self):
        self.write("src/b.h", "int b();\n")
        self.load().note(["src/a.cc"], [])
        self.assertEqual(self.due(), ["src/b.cc"])

    def test_a_header_without_a_source_is_read_with_one_that_includes_it(self):
        self.write("src/inline.h", "int i();\n")
        self.assertEqual(self.due(), ["src/c.cc"])

    def test_a_moved_header_is_read_again_but_not_all_its_includers(self):
        os.remove(os.path.join(self.root, "src/b.h"))
        self.write("src/moved/b.h", "")
        for source in ("src/a.cc", "src/b.cc"):
            self.write(source, '#include "moved/b.h"\n')
        self.assertEqual(self.due(), ["src/a.cc"])

    def test_an_exempt_source_is_read_only_for_a_header_that_is_not(self):
        self.write(".clang-tidy", "Checks: '*'\n")
        passed = record.Record(self.root, self.root, SOURCES, "22.1.0", {"src/a.cc", "src/c.cc"})
        self.assertEqual(passed.sources_to_check(), ["src/b.cc", "src/c.cc"])
        passed.note(["src/b.cc", "src/c.cc"], [])
        self.assertEqual(passed.sources_to_check(), [])
        self.assertEqual(passed.sources_to_check(is_all_changed=True), ["src/b.cc", "src/c.cc"])
        self.assertEqual(self.due(), ["src/a.cc", "src/c.cc"], "without the exemption")

    def test_other_checks_apply_to_every_source(self):
        self.write(".clang-tidy", "Checks: '*'\n")
        self.assertEqual(self.due(), SOURCES)

    def test_another_version_has_passed_nothing(self):
        self.load().commit()
        self.assertEqual(self.due(), [])
        self.assertEqual(self.load("23.1.0").sources_to_check(), SOURCES)

    def test_a_file_with_a_finding_stays_due(self):
        self.write(".clang-tidy", "Checks: '*'\n")
        self.load().note(SOURCES, [("src/inline.h", 1, "a bad name")])
        self.assertEqual(self.due(), SOURCES)
        self.load().note(SOURCES, [("src/a.cc", 1, "a bad name")])
        self.assertEqual(self.due(), ["src/a.cc"])
