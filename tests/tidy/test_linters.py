"""Each linter finds a planted fault in a new file, and leaves good and exempt files alone."""

import linters
import pinned
from scratch_tree import ScratchTreeTest

UNUSED_IMPORT = "import os\n"
UNTYPED = "def one():\n    return 1\n"
WRONG_TYPE = "/** @type {number} */\nconst count = 'one';\nconsole.log(count);\n"
FILES = {
    "tests/unused.py": UNUSED_IMPORT,
    "tests/exempt.py": UNUSED_IMPORT,
    "tests/untyped.py": UNTYPED,
    "scripts/untyped": "#!/usr/bin/python3\n" + UNTYPED,
    "scripts/unquoted": "#!/usr/bin/env bash\ncat $1\n",
    "scripts/good.sh": '#!/bin/sh\ncat "$1"\n',
    "tests/unknown.cjs": "console.log(unknown);\n",
    "tests/wrong_type.js": WRONG_TYPE,
    "src/http/page/wrong_type.js": WRONG_TYPE,
    "src/http/page/exempt.js": "function shared(untyped) { return untyped?.a; }\n",
    "src/http/page/good.js": "function usedElsewhere() { return shared(1)?.b ?? 0; }\n",
    linters.EXEMPT: "tests/exempt.py\nsrc/http/page/exempt.js\ngone.py\n",
}


class Linters(ScratchTreeTest):
    def test_each_finds_its_fault_and_no_other(self):
        pinned.require(*linters.OPTIONS)
        for path, text in FILES.items():
            self.write(path, text)
        results = dict(linters.run_linters(sorted(FILES), self.root))
        places = {rule: sorted({finding[:2] for finding in found})
                  for rule, found in results.items()}
        self.assertEqual(places, {
            "flake8": [("tests/unused.py", 1)],
            "shellcheck": [("scripts/unquoted", 2)],
            "eslint": [("tests/unknown.cjs", 1)],
            "mypy": [("scripts/untyped", 2)],
            "tsc": [("src/http/page/wrong_type.js", 2)],
            "unlinted.txt is current": [(linters.EXEMPT, 1)],
        }, results)
        self.assertIn("F401", results["flake8"][0][2])
        self.assertIn("no-undef", results["eslint"][0][2])

    def test_a_test_source_must_be_in_the_build_or_exempt(self):
        files = ["tests/built.cc", "tests/exempt.cc", "tests/header.h", "tests/stray.cc"]
        (finding,) = linters.check_test_sources(files, {"tests/built.cc"}, {"tests/exempt.cc"})
        self.assertEqual(finding[0], "tests/stray.cc")

    def test_a_linter_that_cannot_run_fails(self):
        for command in (["/nonexistent/linter"], ["false"]):
            self.assertEqual(len(linters.run_linter(command, ["a.py"], self.root)), 1)
