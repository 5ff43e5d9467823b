"""The names that release 0.7.0 removed are gone, and their successors have their positions."""

import re
import subprocess
import unittest

from support.cluster import Cluster
from support.harness import QUORIS, clean_environment, quoris_is_oracle, start_quoris

OLD_WORDS = re.compile(r'((?<!full_)copies|in_line|owed?_writes|cluster_moves|remembered_removals)'
                       r'\w*[:=" {]|"figures"|"moves"')


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has none of these names")


class RemovedNames(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = Cluster()
        cls.addClassCleanup(cluster.remove)
        cluster.start(3)
        cls.node = cluster.sequencer()

    def test_reports_have_no_old_name(self):
        for words in (("INFO", "everything"), ("METRICS",), ("STATUS",)):
            lines = [line for line in self.node.ask(*words).splitlines() if line[:1] != "#"]
            self.assertEqual(OLD_WORDS.findall("\n".join(lines)), [], words)

    def test_successors_have_the_positions_of_the_old_fields(self):
        with self.node.client() as client:
            explained = client.call("EXPLAIN", "key")
            replies = (
                (client.call("NODES", "FULL")[0],
                 {21: b"version", 24: b"replicas-moved", 25: b"replicas-to-move"}),
                (client.call("CLUSTER", "PLAN"),
                 {2: b"replication-factor", 9: b"replicas-down", 10: b"rebalancing",
                  11: b"replicas-created", 12: b"replicas-to-create"}),
                (explained, {5: b"hint-pending", 6: b"replicas"}),
                (explained[13][0], {2: b"role", 4: b"in-sync"}))
        for reply, wanted in replies:
            names = reply[::2]
            self.assertEqual({index: names[index] for index in wanted}, wanted)
            self.assertEqual(len(set(names)), len(names))

    def test_cluster_moves_is_unknown(self):
        self.assertIn("unknown subcommand", self.node.reply("CLUSTER", "MOVES", "PAUSE"))

    def test_a_stored_acl_rule_for_cluster_moves_is_ignored(self):
        server = start_quoris("--user", "ops", "on", "nopass", "-@all", "+cluster|moves", "+ping")
        self.addCleanup(server.stop)
        with server.client() as client:
            self.assertIn(b"-@all +ping", client.call("ACL", "GETUSER", "ops"))

    def test_the_old_setting_gets_an_error_that_names_its_successor(self):
        for prefix in ((), ("CLUSTER",)):
            self.assertRegex(self.node.reply(*prefix, "CONFIG", "SET", "moves-per-second", 5),
                             "^-ERR .* renamed to 'rebalance-rate'")
        self.assertEqual(self.node.ask("CONFIG", "GET", "moves-per-second"), {})
        for text, flags, variables, successor in (
                ("moves-per-second 5\n", (), {}, "'rebalance-rate'"),
                ("", ("--moves-per-second", "5"), {}, "--rebalance-rate"),
                ("", (), {"QUORIS_MOVES_PER_SECOND": "5"}, "QUORIS_REBALANCE_RATE")):
            done = subprocess.run([QUORIS, "check-config", "-", *flags], input=text, text=True,
                                  env=clean_environment() | variables, capture_output=True)
            self.assertEqual(done.returncode, 1)
            self.assertIn(f"renamed to {successor}", done.stdout + done.stderr)
