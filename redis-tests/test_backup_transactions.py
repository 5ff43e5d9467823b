"""Backups and exports of a cluster hold each transaction across partitions whole or not at all."""

import os
import random
import subprocess
import tempfile
import threading
import unittest

from harness import QUORIS, quoris_is_oracle, wait_until
from resp import Closed
from stored_data import save, unpack
from test_restore import Restoring

ACCOUNTS = [f"account:{number}" for number in range(24)]
DEADLINE_S = 30


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no transactions across partitions")


class Bank:
    """One teller per node moves money between accounts, and logs each transfer in its ledger."""

    def __init__(self, nodes):
        self.acknowledged = [0] * len(nodes)
        self.errors = []
        self.stop = threading.Event()
        self.threads = [threading.Thread(target=self.work, args=teller)
                        for teller in enumerate(nodes)]

    def work(self, teller, node):
        draw = random.Random(teller)
        with node.client() as client:
            while not self.stop.is_set():
                source, target = draw.sample(ACCOUNTS, 2)
                amount = draw.randint(1, 1000)
                client.call("MULTI")
                client.call("DECRBY", source, amount)
                client.call("INCRBY", target, amount)
                client.call("RPUSH", f"ledger:{teller}", f"{source} {target} {amount}")
                try:
                    client.call("EXEC")
                except (AssertionError, Closed) as error:
                    self.errors.append(error)
                    return
                self.acknowledged[teller] += 1

    def wait_for_transfers(self):
        wanted = sum(self.acknowledged) + 20
        wait_until(lambda: self.errors or sum(self.acknowledged) >= wanted, "transfers go on",
                   DEADLINE_S)

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stop.set()
        for thread in self.threads:
            thread.join()
        assert not self.errors, self.errors


class WholeTransactions(Restoring):
    def setUp(self):
        self.target = self.server()
        self.to = ("--to", f"127.0.0.1:{self.target.port}")

    def bank_cluster(self, size, factor):
        cluster = self.cluster(size, "--partitions", "16", "--replication-factor", str(factor))
        cluster.wait_settled()
        cluster.wait_takes_transactions()
        return cluster

    def check_books(self, acknowledged):
        """The target's balances match its ledgers. Empties the target."""
        balances = dict.fromkeys(ACCOUNTS, 0)
        with self.target.client() as client:
            for teller, count in enumerate(acknowledged):
                ledger = client.call("LRANGE", f"ledger:{teller}", 0, -1)
                self.assertGreaterEqual(len(ledger), count)
                for entry in ledger:
                    source, target, amount = entry.decode().split()
                    balances[source] -= int(amount)
                    balances[target] += int(amount)
            found = [int(value or 0) for value in client.call("MGET", *ACCOUNTS)]
            self.assertEqual(sum(found), 0)
            self.assertEqual(found, list(balances.values()))
            client.call("FLUSHALL")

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
                self.check_books(acknowledged)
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
        self.check_books(acknowledged)

    def test_a_cluster_that_was_killed_in_the_middle_of_a_transaction(self):
        with tempfile.TemporaryDirectory(prefix="quoris-test-") as folder:
            wanted = unpack("format4-transaction", folder)
            self.restore(*[os.path.join(folder, name) for name in wanted], *self.to)
        self.check_same(self.target, wanted["n1"], range(16))

    def test_an_export_while_writes_are_paused(self):
        nodes = self.bank_cluster(3, factor=3).nodes
        path = os.path.join(self.target.folder, "exported.rdb")
        with Bank(nodes) as bank:
            bank.wait_for_transfers()
            nodes[0].call("CLIENT", "PAUSE", DEADLINE_S * 1000, "WRITE")
            acknowledged = list(bank.acknowledged)
            subprocess.run([QUORIS, "export", "--rdb", path, "--from", nodes[1].address],
                           check=True, capture_output=True)
            nodes[0].call("CLIENT", "UNPAUSE")
        subprocess.run([QUORIS, "import", path, *self.to], check=True, capture_output=True)
        self.check_books(acknowledged)


if __name__ == "__main__":
    unittest.main()
