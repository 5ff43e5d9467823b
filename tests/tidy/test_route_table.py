"""The table of routes follows its data file, and a stale one is found."""

import tempfile
import unittest
from pathlib import Path

import route_table

DATA = """# A comment.

route:
when: INFO
how: Here.

route: bundle
when: Two
  lines.
how: Together.
case: sharded relaxed | 2 x GET a | bundle 2
case: | GET a | primary
"""

ROWS = """| | INFO | Here. | |
| `bundle` | Two lines. | Together. | `2 x GET a` (sharded, relaxed): bundle 2 |
"""


class RouteTable(unittest.TestCase):
    def test_a_stale_table_is_found_and_rewritten(self):
        with tempfile.TemporaryDirectory() as root:
            page = Path(root) / route_table.PAGE
            stale = f"Before.\n\n{route_table.HEAD}| old |\n\nAfter.\n"
            for path, text in ((Path(root) / route_table.DATA, DATA), (page, stale)):
                path.parent.mkdir(parents=True)
                path.write_text(text, encoding="utf-8")
            self.assertEqual([number for _, number, _ in route_table.check_table(root)], [3])
            route_table.write_table(root)
            self.assertEqual(page.read_text(encoding="utf-8"), stale.replace("| old |\n", ROWS))
            self.assertEqual(list(route_table.check_table(root)), [])
