"""An export of a busy node or cluster holds each transaction whole or not at all."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest

from support.cluster import SHARDED
from support.fixtures.bank import DEADLINE_S, Bank, BankTest
from support.harness import (PEERS, QUORIS, need_oracle, quoris_is_oracle, start_oracle,
                             start_quoris, wait_until)

MARK_SIZE = 40
FILLERS = 5000
# More than the output buffer of an export and the sockets hold, so an unread export stops.
LARGE_VALUES = 96
LARGE_VALUE = "x" * (256 * 1024)


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no transactions across partitions")


def fill(node, count=FILLERS, value="x"):
    with node.client() as client:
        client.pipeline([("SET", f"filler:{number}", value) for number in range(count)])


def wait_for_loading(client):
    wait_until(lambda: b"\nloading:0" in client.call("INFO", "persistence"), "the file is loaded",
               DEADLINE_S)


class Exporting(BankTest):
    def setUp(self):
        need_oracle()
        self.folder = tempfile.mkdtemp(prefix="quoris-export-")
        self.addCleanup(shutil.rmtree, self.folder)
        self.path = os.path.join(self.folder, "dump.rdb")

    def export_command(self, node):
        return [QUORIS, "export", "--rdb", self.path, "--overwrite", "--from",
                f"127.0.0.1:{node.port}"]

    def check_file(self, acknowledged, fillers=FILLERS):
        redis = self.server(start_oracle, "--dir", self.folder)
        with redis.client() as client:
            wait_for_loading(client)
            self.assertEqual(len(client.call("KEYS", "filler:*")), fillers)
        self.check_books(redis, acknowledged)
        redis.kill()

    def check_exports(self, nodes):
        """Exports from each node, with both programs, while the bank works."""
        fill(nodes[0])
        with Bank(nodes) as bank:
            for node in nodes:
                cli = [os.path.join(PEERS, "redis-cli"), "-p", str(node.port), "--rdb", self.path]
                for command in (self.export_command(node), cli):
                    bank.wait_for_transfers()
                    acknowledged = list(bank.acknowledged)
                    subprocess.run(command, check=True, capture_output=True, timeout=DEADLINE_S)
                    self.check_file(acknowledged)

    def begin_unread_export(self, node):
        client = node.client()
        self.addCleanup(client.close)
        client.call("REPLCONF", "capa", "eof")
        client.send("SYNC")
        wait_until(lambda: not client.silent(), "the export begins", DEADLINE_S)
        return client

    def read_export(self, client):
        """Writes the file. Returns None if it is complete, or else its last bytes."""
        header, data = client.read_to_end(DEADLINE_S).split(b"\r\n", 1)
        if not data.endswith(header[-MARK_SIZE:]):
            return data[-200:]
        with open(self.path, "wb") as file:
            file.write(data[:-MARK_SIZE])
        return None

    def check_slow_reader(self, nodes):
        """Transactions, and even SWAPDB and FLUSHALL, go on while the export waits."""
        fill(nodes[0], LARGE_VALUES, LARGE_VALUE)
        with Bank(nodes) as bank:
            bank.wait_for_transfers()
            acknowledged = list(bank.acknowledged)
            export = self.begin_unread_export(nodes[-1])
            for _ in range(5):
                bank.wait_for_transfers()
        with nodes[0].client() as client:
            client.call("DEL", *[f"filler:{number}" for number in range(0, LARGE_VALUES, 3)])
            client.call("SET", "filler:later", "x")
            client.call("CONSISTENCY", "ORDER", "RELAXED")  # the database is large
            client.call("SWAPDB", 0, 1)
            client.call("FLUSHALL")
        self.assertIsNone(self.read_export(export))
        self.check_file(acknowledged, LARGE_VALUES)


class OneNode(Exporting):
    def test_a_busy_node(self):
        self.check_exports([self.server()] * 2)

    def test_a_slow_reader_gets_the_keys_as_they_were(self):
        self.check_slow_reader([self.server()])

    def test_new_keys_cost_an_export_nothing(self):
        node = self.server()
        fill(node, LARGE_VALUES, LARGE_VALUE)
        with node.client() as client:
            client.call("SELECT", 1)
            client.call("SET", "unread", "x")
            export = self.begin_unread_export(node)
            for number in range(120):
                client.call("SET", f"{number}:" + "k" * 2**20, "x")
        self.assertIsNone(self.read_export(export))
        self.check_file([], LARGE_VALUES)

    def test_a_full_node_keeps_old_values_on_disk(self):
        count, limit = 3750, 60 * 2**20
        for flushes in (False, True):
            with self.subTest(flushes=flushes):
                node = self.server(start_quoris, "--maxmemory", str(limit))
                with node.client() as client:
                    for number in range(count):
                        client.call("SET", number, "a" * 16000)
                    export = self.begin_unread_export(node)
                    if flushes:
                        client.call("FLUSHALL")
                    for number in range(count):
                        client.call("SET", number, "b" * 16000)
                    peak = re.search(rb"used_memory_peak:(\d+)", client.call("INFO", "memory"))
                self.assertLess(int(peak[1]), limit * 1.25)
                self.assertIsNone(self.read_export(export))
                with open(self.path, "rb") as file:
                    self.assertEqual(file.read().count(b"a" * 16000), count)

    def test_the_number_of_exports_is_limited(self):
        node = self.server()
        fill(node, LARGE_VALUES, LARGE_VALUE)
        exports = [self.begin_unread_export(node) for _ in range(8)]
        done = subprocess.run(self.export_command(node), capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertIn("too many exports", done.stderr)
        exports[0].close()
        wait_until(lambda: subprocess.run(self.export_command(node), capture_output=True)
                   .returncode == 0, "a closed connection frees its place")


class ThreeNodes(Exporting):
    def test_a_busy_cluster_that_has_not_split(self):
        self.check_exports(self.cluster(3).nodes)

    def test_a_busy_cluster(self):
        self.check_exports(self.bank_cluster(3, factor=3).nodes)

    def test_a_slow_reader_gets_the_keys_as_they_were(self):
        self.check_slow_reader(self.bank_cluster(3, factor=3).nodes)

    def test_transactions_change_large_values_beside_a_slow_reader(self):
        node = self.bank_cluster(3, factor=3).nodes[0]
        fill(node, LARGE_VALUES, LARGE_VALUE)
        items = [b"%0100d" % number for number in range(12000)]
        with node.client() as client:
            client.pipeline([("SELECT", 1), ("RPUSH", "list", *items), ("SADD", "set", *items),
                             ("RPUSH", "deleted", *items)])
            export = self.begin_unread_export(node)
            for item in items[1000::1000]:
                client.pipeline([("MULTI",), ("LREM", "list", 1, item), ("LPOP", "list"),
                                 ("SREM", "set", item), ("DEL", "deleted")])
                self.assertEqual(client.call("EXEC")[0], 1)
        self.assertIsNone(self.read_export(export))
        with self.server(start_oracle, "--dir", self.folder).client() as client:
            wait_for_loading(client)
            client.call("SELECT", 1)
            for words in (("LRANGE", "list", 0, -1), ("LRANGE", "deleted", 0, -1), ("SORT", "set")):
                self.assertTrue(client.call(*words) == items, words)

    def test_a_failover_ends_the_export_with_an_error(self):
        cluster = self.bank_cluster(3, factor=3)
        sequencer = cluster.sequencer()
        others = cluster.others(sequencer)
        fill(sequencer, LARGE_VALUES, LARGE_VALUE)
        # Database 1 is read last, so the sequencer's part of it is still unread.
        with sequencer.client() as client:
            client.pipeline([("SELECT", 1), ("SET", "", "in partition 0")])
        with Bank(others) as bank:
            bank.wait_for_transfers()
            export = self.begin_unread_export(others[0])
            sequencer.kill()
            self.assertIn(b"INTERRUPTED a partition has lost", self.read_export(export))
            acknowledged = list(bank.acknowledged)
            subprocess.run(self.export_command(others[1]), check=True, capture_output=True)
        self.check_file(acknowledged, LARGE_VALUES)

    def test_quoris_export_starts_again_after_a_failover(self):
        cluster = self.bank_cluster(3, factor=3)
        exporting, failing, _ = cluster.nodes
        fill(exporting, LARGE_VALUES, LARGE_VALUE)
        # Each large value is a page, so reading the failing node's share takes seconds.
        exporting.call("FAULT", "DELAY", 100, "TO", failing.name)
        part = self.path + ".part"
        with subprocess.Popen(self.export_command(exporting), stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True) as export:
            wait_until(lambda: os.path.exists(part) and os.path.getsize(part) > 0,
                       "the export begins", DEADLINE_S)
            failing.kill()
            said = export.communicate(timeout=DEADLINE_S)[0]
        self.assertEqual(export.returncode, 0, said)
        self.assertIn("starting again", said)
        self.assertIn(f"exported {LARGE_VALUES} keys", said)
        self.check_file([], LARGE_VALUES)


class FiveNodes(Exporting):
    def test_a_busy_cluster(self):
        cluster = self.cluster(5, *SHARDED)
        cluster.wait_settled()
        cluster.wait_takes_transactions()
        self.check_exports(cluster.nodes)

    def test_exports_while_a_node_joins_are_whole_or_fail(self):
        cluster = self.bank_cluster(4, factor=3)
        nodes = list(cluster.nodes)
        fill(nodes[0])
        with Bank(nodes) as bank:
            cluster.add().begin()
            whole = 0
            for _ in range(20):
                acknowledged = list(bank.acknowledged)
                done = subprocess.run(self.export_command(nodes[1]), capture_output=True, text=True)
                if done.returncode != 0:
                    self.assertIn("INTERRUPTED", done.stderr)
                    continue
                self.check_file(acknowledged)
                whole += 1
        self.assertGreater(whole, 0)


if __name__ == "__main__":
    unittest.main()
