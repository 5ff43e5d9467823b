"""The rule that no Python file imports a test module."""

import unittest

from rules import check_test_imports


def found(text):
    return [number for number, _ in check_test_imports("a.py", ["", *text.split("\n")])]


class Imports(unittest.TestCase):
    def test_each_form_of_import_is_found(self):
        for text in ("import test_tls", "import os, test_tls as tls", "import security.test_tls",
                     "from test_tls import TlsTest", "    from .test_tls import TlsTest",
                     "from security.test_tls import TlsTest", "from security import test_tls",
                     "from security import (other,\n    test_tls)"):
            self.assertEqual(found(text), [2], text)

    def test_support_code_and_mentions_are_allowed(self):
        for text in ("from support.fixtures.tls import TlsTest", "import pytest_subtests",
                     "import os  # for test_tls", "# import test_tls",
                     "from os import (path,\n    sep)\ndef test_it(): pass"):
            self.assertEqual(found(text), [], text)
