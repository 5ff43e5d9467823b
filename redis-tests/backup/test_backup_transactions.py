"""Backups of a cluster hold each transaction across partitions whole or not at all."""

import os
import subprocess
import tempfile
import unittest

from support.datasets.stored_data import save, unpack
from support.fixtures.bank import Bank, BankTest
from support.harness import QUORIS, quoris_is_oracle


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no transactions across partitions")


class WholeTransactions(BankTest):
    def setUp(self):
        self.target = self.server()
        self.to = ("--to", f"127.0.0.1:{self.target.port}")

    def copy_in_turn(self, bank, nodes, snapshots=0):
        """The last node writes so many snapshots just before it is copied."""
        copies = []
        for node in nodes:
            bank.wait_for_transfers()
            for _ in range(snapshots if node is nodes[-1] else 0):
                with node.client() as client:
                    save(client)
            copies += self.backups(node.data)
        return copies

    def test_nodes_that_are_copied_one_after_the_other(self):
        cluster = self.bank_cluster(3, factor=1)
        nodes = [cluster.sequencer(), *cluster.others(cluster.sequencer())]
        backups = []
        with Bank(nodes) as bank:
            for order, snapshots in ((nodes, 0), (nodes[::-1], 1), (nodes, 1), (nodes[::-1], 0)):
                bank.wait_for_transfers()
                nodes[0].call("SET", "single", len(backups))
                backups.append((list(bank.acknowledged), self.copy_in_turn(bank, order, snapshots)))
            too_far_apart = self.copy_in_turn(bank, nodes, snapshots=2)
        for number, (acknowledged, copies) in enumerate(backups):
            with self.subTest(backup=number):
                said = self.restore(*copies, *self.to, "--replace")
                with self.target.client() as client:
                    self.assertEqual(client.call("GET", "single"), b"%d" % number)
                self.check_books(self.target, acknowledged)
                self.assertIn("rolling back", said)
                self.assertNotIn("WARNING", said)
        self.refused("too far apart", *too_far_apart, *self.to)
        self.assertNotIn("rolling back", self.restore(*too_far_apart, *self.to, "--newest"))

    def test_a_sequencer_failover_between_the_copies(self):
        cluster = self.bank_cluster(5, factor=3)
        sequencer = cluster.sequencer()
        others = cluster.others(sequencer)
        with Bank(others) as bank:
            bank.wait_for_transfers()
            acknowledged = list(bank.acknowledged)
            copies = self.copy_in_turn(bank, others[:2])
            sequencer.kill()
            copies += self.copy_in_turn(bank, [sequencer, *others[2:]])
        self.restore(*copies, *self.to)
        self.check_books(self.target, acknowledged)

    def test_partitions_that_were_given_up_roll_nothing_back(self):
        cluster = self.bank_cluster(3, factor=1)
        sequencer = cluster.sequencer()
        lost, other = cluster.others(sequencer)
        for number in range(20):
            sequencer.call("MSETNX", f"left:{number}", 1, f"right:{number}", 1)
        lost.kill()
        cluster.wait(lambda: sequencer.reply("CLUSTER", "REMOVE", lost.name, "FORCE")[0] != "-",
                     "the node is given up", 30)
        cluster.wait(lambda: sequencer.reply("DBSIZE")[0] == ":", "all partitions are served", 30)
        for number in range(50):
            sequencer.call("SET", f"later:{number}", 1)
        wanted = sequencer.call("DBSIZE")
        for _ in range(3):  # until snapshots have replaced the log of the takeover
            said = self.restore(*self.backups(sequencer.data, other.data), *self.to, "--replace")
            self.assertIn(f"restored {wanted} keys", said)
            self.assertIn("had lost writes", said)
            with other.client() as client:
                save(client)

    def test_a_cluster_that_was_killed_in_the_middle_of_a_transaction(self):
        with tempfile.TemporaryDirectory(prefix="quoris-test-") as folder:
            wanted = unpack("format4-transaction", folder)
            self.restore(*[os.path.join(folder, name) for name in wanted], *self.to)
        self.check_same(self.target, wanted["n1"], range(16))

    def test_two_copies_of_one_member_are_no_quorum(self):
        with tempfile.TemporaryDirectory(prefix="quoris-test-") as folder:
            unpack("format4-transaction", folder)
            copies = self.backups(*[os.path.join(folder, "n1")] * 2)
        self.refused("come from 1 member,", *copies, *self.to, "--newest")
        self.assertIn("WARNING: these", self.restore(*copies, *self.to, "--newest", "--partial"))


class Recover(BankTest):
    """The survivor misses the end of a transaction, because the sequencer can't reach it."""

    def setUp(self):
        self.nodes = self.cluster(3, "--partitions", "16")
        self.nodes.wait_settled()
        self.nodes.wait_takes_transactions()
        self.sequencer = self.nodes.sequencer()
        self.other, self.survivor = self.nodes.others(self.sequencer)
        self.keys = [next(key for key in map(str, range(999)) if self.nodes.primary_of(key) is node)
                     for node in (self.sequencer, self.other)]
        self.client = self.sequencer.client()
        self.addCleanup(self.client.close)
        self.begin_transaction("old")
        self.client.read()
        self.nodes.wait(lambda: not self.nodes.transaction_leftovers(), "it is applied", 5)
        for key in self.keys:
            self.other.call("CONSISTENCY", "ALL", "GET", key)

    def begin_transaction(self, value):
        self.client.pipeline([("MULTI",), *[("SET", key, value) for key in self.keys]])
        self.client.send("EXEC")

    def cut_survivor_off(self):
        self.sequencer.call("FAULT", "DROP", "100%", "TO", self.survivor.name)

    def end_transaction(self):
        self.assertEqual(self.client.read().plain(), [b"OK", b"OK"])
        self.assertEqual(self.other.call("CONSISTENCY", "ALL", "GET", self.keys[1]), b"new")

    def recover(self):
        for node in (self.survivor, self.other, self.sequencer):
            node.kill()
        return subprocess.run([QUORIS, "recover", "--new-cluster", self.survivor.data], check=True,
                              capture_output=True, text=True).stdout

    def test_it_says_when_all_transactions_are_whole(self):
        said = self.recover()
        self.assertIn("is whole or absent", said)
        self.assertNotIn("TORN", said)

    def test_it_names_a_torn_transaction_and_a_restore_rolls_that_back(self):
        self.cut_survivor_off()
        self.begin_transaction("new")
        self.end_transaction()
        said = self.recover()
        self.assertIn("TRANSACTIONS MAY BE TORN", said)
        self.assertIn(f"quoris restore {self.survivor.data}", said)
        target = self.server()
        self.restore(self.survivor.data, "--partial", "--to", f"127.0.0.1:{target.port}")
        with target.client() as client:
            self.assertEqual(client.call("MGET", *self.keys), [b"old", b"old"])

    def cut_between_prepare_and_commit(self):
        """Returns False if the batch timed out: its retry was then prepared after the cut."""
        aborts = self.sequencer.info("transactions")["transaction_aborts"]
        # The other node's vote is late, which leaves time for a cut between prepare and commit.
        self.sequencer.call("FAULT", "DELAY", 80, "TO", self.other.name)
        self.begin_transaction("new")
        while (self.sequencer.info("transactions")["transaction_prepare_records"] == "0"
               and self.client.silent()):
            pass
        self.cut_survivor_off()
        self.end_transaction()
        return self.sequencer.info("transactions")["transaction_aborts"] == aborts

    def test_a_prepared_part_is_applied_although_the_commit_record_is_missing(self):
        attempts = 1
        while not self.cut_between_prepare_and_commit():
            self.assertLess(attempts, 3, "the transaction was aborted in every attempt")
            attempts += 1
            self.nodes.remove()
            self.setUp()
        self.recover()
        self.survivor.begin("--bind", "127.0.0.1", bare=True)
        self.nodes.wait(lambda: [self.survivor.ask("GET", key) for key in self.keys] == ["new"] * 2,
                        "the transaction is whole", 10)


if __name__ == "__main__":
    unittest.main()
