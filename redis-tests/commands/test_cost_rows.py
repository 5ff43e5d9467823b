"""The rows and rules of `scripts/bench costs`. Nothing here is timed."""

import dataclasses
import os
import sys
import unittest

from support.harness import ROOT, quoris_is_oracle, start_quoris

sys.path.insert(0, os.path.join(ROOT, "tests/bench"))

from command_costs import rules, table  # noqa: E402
from command_costs.measurement import PIPELINE_OPERATIONS, Side, commands_that_write  # noqa: E402
from command_costs.requests import words_of  # noqa: E402
from command_costs.rules import Costs  # noqa: E402
from support.resp import Refused  # noqa: E402

TINY = 10
LENGTH_COMMANDS = {b"string": "STRLEN", b"list": "LLEN", b"set": "SCARD", b"hash": "HLEN",
                   b"zset": "ZCARD", b"stream": "XLEN"}


@unittest.skipIf(quoris_is_oracle(), "the rows follow Quoris's command table")
class Rows(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        server = start_quoris()
        cls.addClassCleanup(server.stop)
        cls.side, cls.client = Side([server]), server.client()
        cls.addClassCleanup(cls.side.close)
        cls.addClassCleanup(cls.client.close)
        cls.rows, cls.reasons = table.all_rows(), table.reasons()

    def reasons_needed(self):
        """Maps each command without a row to the names under which a reason may be given."""
        containers = {name.partition("|")[0] for name in self.side.commands if "|" in name}
        names = self.side.commands - containers - {row.command for row in self.rows}
        return {name: {name} if self.has_keys(name) else {name, name.partition("|")[0]}
                for name in names}

    def has_keys(self, name):
        return self.client.call("COMMAND", "INFO", name)[0][3] != 0

    def calls(self, command):
        text = self.client.call("INFO", "commandstats").decode()
        return int(text.partition(f"cmdstat_{command}:calls=")[2].partition(",")[0] or 0)

    def length_of_k(self):
        command = LENGTH_COMMANDS.get(self.client.call("TYPE", "k"), "EXISTS")
        return self.client.call(command, "k")

    def test_every_command_has_a_row_or_a_reason(self):
        missing = [name for name, names in self.reasons_needed().items()
                   if not names & self.reasons.keys()]
        self.assertEqual(sorted(missing), [], "see tests/bench/command_costs/README.md")

    def test_no_row_or_reason_is_stale(self):
        self.assertEqual({row.command for row in self.rows} - self.side.commands, set())
        self.assertEqual(self.reasons.keys() - set().union(*self.reasons_needed().values()), set())
        self.assertEqual(len(set(map(str, self.rows))), len(self.rows), "a row appears twice")

    def test_every_row_sends_its_command_and_can_be_repeated(self):
        for row in {(row.dataset.setup, row.text): row for row in self.rows}.values():
            with self.subTest(row=str(row)):
                self.side.load(row.dataset, TINY)
                length, calls = self.length_of_k(), self.calls(row.command)
                self.side.run_once(row)
                self.side.run_once(row)
                self.assertGreaterEqual(self.calls(row.command), calls + 2)
                self.assertGreaterEqual(self.length_of_k(), length, "later rows need the data")
                if "creates" in row.tags:
                    self.assertEqual(self.client.call("EXISTS", "d"), 1)

    def test_a_row_with_subscribers_runs_only_whole_pipelines(self):
        row, = table.parse_rows("== news: elements 2\n+ clients: SUBSCRIBE k\nPUBLISH k hello")
        self.side.load(row.dataset, row.dataset.size)
        calls = self.calls("publish")
        next(self.side.samples_us(row))
        self.assertEqual((self.calls("publish") - calls) % PIPELINE_OPERATIONS, 1, "the warm-up")

    def test_an_error_reply_is_noticed(self):
        for text in ("LLEN k", "GET k ; LLEN k", "MULTI ; LLEN k ; EXEC", "LLEN k => GET k"):
            row, = table.parse_rows(f"== string: bytes 10\n+ SET k @v\n{text}")
            self.side.load(row.dataset, TINY)
            with self.assertRaisesRegex(Refused, "WRONGTYPE"):
                self.side.run_once(row)

    def test_the_plain_write_stores_the_same_value(self):
        for create in ("SET d v", "RPUSH d b a", "SADD d 1 2", "HSET d f v", "ZADD d 1.5 a 2 b",
                       "XADD d 1-1 f v"):
            self.client.call("FLUSHALL")
            self.client.call(*create.split())
            value, commands = self.client.call("DUMP", "d"), commands_that_write(self.client, "d")
            self.client.call("DEL", "d")
            self.client.pipeline(commands * 2)
            self.assertEqual(self.client.call("DUMP", "d"), value, create)


class Notation(unittest.TestCase):
    def test_sizes_and_alternatives_make_rows(self):
        rows = table.parse_rows("== list: elements 10, 20 #linear\n+ RPUSH k a\n"
                                "DEL d => (LPUSH|RPUSH) k a ;\n  *(LPOP|RPOP) k #creates")
        self.assertEqual([(row.dataset.size, row.command) for row in rows],
                         [(10, "lpop"), (10, "rpop"), (20, "lpop"), (20, "rpop")])
        self.assertEqual((rows[1].preparation, rows[1].steps, rows[1].tags),
                         (("DEL d",), ("RPUSH k a", "RPOP k"), {"linear", "creates"}))

    def test_repeats_and_variables_follow_the_size(self):
        self.assertEqual(words_of("X @n '[<<@i,>>]' <<m:@r>>", 3),
                         ["X", "3", "[0, 1, 2,]", "m:2", "m:1", "m:0"])


def measured(**sides):
    return {name.replace("_", " "): Costs(*costs) for name, costs in sides.items()}


def row_with(*tags, ceilings="- - - - - -"):
    rows = table.parse_rows("== list: elements 10\nLLEN k")
    row, = table.with_ceilings(rows, f"== A reason.\n{ceilings} {rows[0]}")
    return dataclasses.replace(row, tags=frozenset(tags))


def faults(*tags, ceilings="- - - - - -", **sides):
    return rules.lasting_faults(row_with(*tags, ceilings=ceilings), [measured(**sides)])


class Rules(unittest.TestCase):
    def test_a_node_may_take_twice_and_a_cluster_four_times_the_cpu_of_redis(self):
        self.assertEqual(faults(redis=(1, 10), node=(2, 20), cluster=(4, 40)), set())
        self.assertEqual(faults(redis=(1, 10), node=(2.1, 20), cluster=(4, 41)),
                         {"node usual", "cluster large"})

    def test_fast_growth_fails_only_if_it_ends_above_redis(self):
        self.assertEqual(faults(redis=(10, 10), node=(4, 13)), {"node growth"})
        self.assertEqual(faults(redis=(10, 10), node=(5, 13)), set())
        self.assertEqual(faults(redis=(10, 10), node=(1, 9)), set())

    def test_without_redis_the_declared_growth_is_the_reference(self):
        self.assertEqual(faults(node=(1, 3), cluster=(1, 4)), {"cluster growth"})
        self.assertEqual(faults("linear", node=(1, 31), cluster=(1, 30)), {"node growth"})

    def test_a_regression_fails_even_below_redis(self):
        self.assertEqual(faults(redis=(9, 9), node=(3, 3.1), previous_node=(2, 2)),
                         {"node large regression"})

    def test_a_run_without_redis_finds_only_regressions(self):
        self.assertEqual(faults(rules.REGRESSIONS_ONLY, node=(1, 100), previous_node=(1, 50)),
                         {"node large regression"})

    def test_asking_all_nodes_excuses_only_the_cluster(self):
        self.assertEqual(faults("all-nodes", redis=(1, 1), node=(3, 1), cluster=(50, 50)),
                         {"node usual"})

    def test_a_created_value_may_add_the_cost_of_writing_it(self):
        for large, expected in ((102, set()), (103, {"node large", "node growth"})):
            measurements = [measured(redis=(1, 1), node=(1, large), write_node=(10, 100))]
            self.assertEqual(rules.lasting_faults(row_with("creates"), measurements), expected)
            self.assertEqual(rules.is_excused(row_with("creates"), measurements), not expected)

    def test_a_row_fails_only_by_the_same_limit_each_time(self):
        usual, large = (measured(redis=(1, 1), node=costs) for costs in ((3, 2), (2, 3)))
        self.assertEqual(rules.lasting_faults(row_with(), [usual, usual, usual]), {"node usual"})
        self.assertEqual(rules.lasting_faults(row_with(), [usual, large, usual]), set())


class Ceilings(unittest.TestCase):
    ROWS = table.parse_rows("== list: elements 10\n(LLEN|LPOP|RPOP) k")

    def test_an_accepted_row_fails_above_its_ceilings(self):
        row = {"ceilings": "2.5 10 4 5 30 6", "redis": (1, 1)}
        self.assertEqual(faults(**row, node=(2.5, 10), cluster=(5, 30)), set())
        self.assertEqual(faults(**row, node=(2.6, 10), cluster=(5, 31)),
                         {"node usual", "cluster large", "cluster growth"})
        self.assertEqual(faults(**row, node=(2.5, 11), cluster=(6, 30)),
                         {"node large", "node growth", "cluster usual"})

    def test_the_other_limits_of_an_accepted_row_stay(self):
        self.assertEqual(faults(ceilings="- - - - 9 -", redis=(1, 1), node=(2, 3), cluster=(5, 8),
                                previous_cluster=(5, 5)),
                         {"node large", "cluster usual", "cluster large regression"})

    def test_a_slowdown_is_accepted_only_under_a_ceiling_and_for_one_release(self):
        slower = [measured(redis=(1, 1), cluster=(8, 4), previous_cluster=(1, 1))]
        for tag, sizes in ((table.SLOWER, ["large"]), ("#slower-than-0.0.0", ["usual", "large"])):
            row = table.with_ceilings(self.ROWS, f"== Why. {tag}\n- - - 9 - - {self.ROWS[0]}")[0]
            self.assertEqual(rules.lasting_faults(row, slower),
                             {f"cluster {size} regression" for size in sizes})

    def test_growth_has_a_ceiling_without_redis_too(self):
        self.assertEqual(faults(ceilings="- - 5 - - 5", node=(1, 5), cluster=(1, 6)),
                         {"cluster growth"})

    def test_the_cost_of_a_write_is_not_added_to_a_ceiling(self):
        self.assertEqual(faults("creates", ceilings="9 9 - - - -", redis=(1, 1), node=(9, 10),
                                write_node=(5, 5)), {"node large"})

    def test_only_the_named_rows_get_a_ceiling(self):
        rows = table.with_ceilings(self.ROWS, "== Why.\n- 3 - - - - list, 10 elements: (L|R)POP k")
        self.assertEqual([row.ceilings for row in rows], [{}] + 2 * [{("node", "large"): 3}])

    def test_a_mistake_in_the_file_is_an_error(self):
        line = "- 3 - - - - list, 10 elements: LLEN k\n"
        for text, error in ((line.replace("10", "20"), "names no row"),
                            (line.replace("LLEN", "(LLEN|GET)"), "names no row"),
                            (line + line, "twice"), ("\n" + line, "no reason"),
                            (line[2:], "expected 6"), (line.replace("3", "inf"), "expected 6")):
            with self.subTest(text), self.assertRaisesRegex(ValueError, error):
                table.with_ceilings(self.ROWS, "== Why.\n" + text)

    def test_each_listed_ceiling_is_above_the_general_limit(self):
        accepted = [row for row in table.all_rows() if row.ceilings]
        self.assertTrue(accepted)
        for row in accepted:
            for (shape, name), ceiling in row.ceilings.items():
                self.assertGreater(ceiling, rules.general_limits(rules.LIMITS[shape])[name], row)
