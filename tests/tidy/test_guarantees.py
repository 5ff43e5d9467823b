"""A guarantee is reported if a test of it is missing, or if CI runs none."""

import guarantees
from planted import SOAK_TESTS
from scratch_tree import ScratchTreeTest

UNIT = "[log: it survives](../../tests/sim/log_test.cc)"
BLACK_BOX = "[test_it](../../redis-tests/cluster/test_log.py)"
PYTHON = """
class Mixin:
    def test_it(self): pass
class One(Mixin, ClusterTest): pass
class Sharded(One): pass
class Other(ClusterTest): pass
"""
ONLY_FULL = "this guarantee needs a test that runs without --full"


class Guarantees(ScratchTreeTest):
    def findings(self, *links, soak="", slow=()):
        self.write("tests/sim/log_test.cc", 'TEST_CASE("log: it survives", "[sim]") {\n}\n')
        self.write("redis-tests/cluster/test_log.py", PYTHON)
        self.write(SOAK_TESTS, soak)
        names = [f"test_log.{name}.test_it" for name in slow]
        self.write(guarantees.MARKS, f"def marks_of(name): return ['slow'] * (name in {names})")
        self.write(guarantees.PAGE,
                   f"| Guarantee | Tests |\n| --- | --- |\n| No loss | {'; '.join(links)} |\n")
        return [message for *_, message in guarantees.check_guarantees(self.root)]

    def test_one_test_in_ci_is_enough(self):
        self.assertEqual(self.findings(UNIT, BLACK_BOX, slow=["One", "Sharded"]), [])
        self.assertEqual(self.findings(UNIT, BLACK_BOX, soak="log: it", slow=["One"]), [])

    def test_no_test_in_ci(self):
        self.assertEqual(self.findings(), [ONLY_FULL])
        self.assertEqual(self.findings(UNIT, soak="log: it"), [ONLY_FULL])
        self.assertEqual(self.findings(BLACK_BOX, slow=["One", "Sharded"]), [ONLY_FULL])

    def test_a_missing_test_or_file(self):
        for link in (UNIT.replace("survives", "ends"), UNIT.replace("sim/", "gone/"),
                     BLACK_BOX.replace("test_it", "test_gone")):
            (finding,) = self.findings(UNIT, link)
            self.assertIn("has no test", finding)
