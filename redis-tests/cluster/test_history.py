"""What clients of a cluster are told while nodes are killed, held still, cut off, without power: an
order explains all of it, or somebody was told what is not so. Bank checks transactions.

HISTORY_FAULTS: how many faults, drawn from all kinds (one of each usual kind). HISTORY_NODES (3).
HISTORY_SEED: where the draws begin; the moments still differ. History and Books test the judges.
"""

import itertools
import os
import random
import time
import unittest

from support.cluster import (DOWN_S, FAILOVER_S, JOIN_S, RETURN_S, SHARDED, START_S, ClusterTest,
                             text)
from support.harness import quoris_is_oracle
from support.history import bank, faults
from support.history.clients import LEVELS, Clients
from support.history.linearizable import NEVER, Operation, unexplained

FAULTS = int(os.environ.get("HISTORY_FAULTS", "0"))
NODES = int(os.environ.get("HISTORY_NODES", "3"))
SEED = int(os.environ.get("HISTORY_SEED", "1"))

ANSWERS_S = 10.0
REPLICAS = 3
PROBES = [f"probe{number}" for number in range(300)]  # in nearly half of all partitions


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("a cluster of Redis is not built by flags")


class History(unittest.TestCase):
    """Made-up ones of a single key, each operation as (begin, end, words, reply)."""

    def judge(self, *operations):
        return unexplained([Operation("somebody", tuple(words.split()), begin, end, reply)
                            for begin, end, words, reply in operations])

    def test_what_a_single_redis_could_have_said_is_well(self):
        for what, operations in {
            "one after the other": (
                (0, 1, "GET k", None), (2, 3, "SET k a", "OK"), (4, 5, "GET k", "a"),
                (6, 7, "DEL k", 1), (8, 9, "DEL k", 0), (10, 11, "GET k", None)),
            "during a write, the old value or the new one": (
                (0, 9, "SET k a", "OK"), (1, 2, "GET k", None), (3, 4, "GET k", "a")),
            "of two writes at once, either is the last one": (
                (0, 9, "SET k a", "OK"), (1, 8, "SET k b", "OK"), (10, 11, "GET k", "a")),
            "a write without an answer takes effect late": (
                (0, NEVER, "SET k a", None), (1, 2, "GET k", None), (3, 4, "SET k b", "OK"),
                (5, 6, "GET k", "b"), (7, 8, "GET k", "a")),
            "or never": (
                (0, NEVER, "DEL k", None), (1, 2, "SET k a", "OK"), (3, 4, "GET k", "a")),
            "a push without an answer, then one with": (
                (0, NEVER, "RPUSH l a", None), (0, NEVER, "RPUSH l b", None),
                (2, 3, "RPUSH l c", 2), (4, 5, "LRANGE l 0 -1", ["a", "c"])),
        }.items():
            with self.subTest(what):
                self.assertIsNone(self.judge(*operations))

    def test_the_first_answer_that_cannot_be_is_found(self):
        for what, words, operations in (
            ("an answered write is lost", "GET k", (
                (0, 1, "SET k a", "OK"), (2, 3, "GET k", None))),
            ("an old value, after the new one was written", "GET k", (
                (0, 1, "SET k a", "OK"), (2, 3, "SET k b", "OK"), (4, 5, "GET k", "a"))),
            ("an old value, after the new one was read", "GET k", (
                (0, 1, "SET k a", "OK"), (2, NEVER, "SET k b", None), (3, 4, "GET k", "b"),
                (5, 6, "GET k", "a"))),
            ("a value that nobody wrote, or whose write was refused", "GET k", (
                (0, 1, "SET k a", "OK"), (2, 3, "GET k", "b"))),
            ("a deleted value is back", "GET k", (
                (0, 1, "SET k a", "OK"), (2, 3, "DEL k", 1), (4, 5, "GET k", "a"))),
            ("a DEL finds nothing where something is", "DEL k", (
                (0, 1, "SET k a", "OK"), (2, 3, "DEL k", 0))),
            ("two clients see two writes in different orders", "GET k", (
                (0, 9, "SET k a", "OK"), (0, 9, "SET k b", "OK"), (1, 2, "GET k", "a"),
                (3, 4, "GET k", "b"), (5, 6, "GET k", "a"))),
            ("a pushed element is lost", "LRANGE l 0 -1", (
                (0, 1, "RPUSH l a", 1), (2, 3, "RPUSH l b", 2), (4, 5, "LRANGE l 0 -1", ["b"]))),
            ("an element was pushed twice", "LRANGE l 0 -1", (
                (0, 1, "RPUSH l a", 1), (2, 3, "LRANGE l 0 -1", ["a", "a"]))),
            ("two pushes made the same length: there were two primaries", "RPUSH l b", (
                (0, 3, "RPUSH l a", 1), (1, 4, "RPUSH l b", 1), (5, 6, "LRANGE l 0 -1", ["a"]))),
        ):
            with self.subTest(what):
                found = self.judge(*operations)
                self.assertIsNotNone(found)
                self.assertEqual(" ".join(found.words), words)


class Books(unittest.TestCase):
    """Made-up outcomes of one transfer of 5 from account 0 to account 1."""

    def judge(self, outcome, payer_entries, payee_entries, moved):
        transfer = bank.Transfer(7, "somebody", payer=0, payee=1, amount=5, outcome=outcome)
        return bank.violations([transfer], [bank.OPENING - moved, bank.OPENING + moved],
                               [[7] * payer_entries, [7] * payee_entries])

    def test_a_transfer_is_whole_or_absent(self):
        for outcome, times in (("done", 1), ("refused", 0), ("unknown", 0), ("unknown", 1)):
            self.assertEqual(self.judge(outcome, times, times, 5 * times), [])

    def test_violations_are_found(self):
        for what, *books in (("lost", "done", 0, 0, 0), ("twice", "done", 2, 2, 10),
                             ("refused but done", "refused", 1, 1, 5),
                             ("half", "unknown", 1, 0, 5), ("balances", "done", 1, 1, 0)):
            with self.subTest(what):
                self.assertNotEqual(self.judge(*books), [])

    def test_wrong_audits_are_found(self):
        opening = [bank.OPENING] * bank.ACCOUNTS
        self.assertIsNone(bank.audit_problem(opening, counted=3, acknowledged=3))
        self.assertIn("sum", bank.audit_problem([0, *opening[1:]], 3, 3))
        overdrawn = [-1, 2 * bank.OPENING + 1, *opening[2:]]
        self.assertIn("overdrawn", bank.audit_problem(overdrawn, 3, 3))
        self.assertIn("stale", bank.audit_problem(opening, counted=2, acknowledged=3))


class UnderFaults(ClusterTest):
    KINDS = KINDS_DURING_A_FAULT = ()  # of the clients that must be answered
    ANSWERS = 100  # of each kind, before a fault begins or ends
    NEEDS_ALL_PARTITIONS = False

    def run_faults(self, cluster, clients):
        """Every other fault aims at the sequencer. Stops the clients at the end."""
        draw = random.Random(SEED)
        self.addCleanup(clients.stop)
        cluster.up[0].ask("MSET", *[word for key in PROBES for word in (key, key)])
        for fault, is_sequencer in zip(draw.choices(faults.ALL, k=FAULTS) or faults.USUAL,
                                       itertools.cycle((True, False))):
            self.wait_for_answers(cluster, clients, self.KINDS)
            node = cluster.sequencer() if is_sequencer else draw.choice(cluster.nodes)
            self.befall(cluster, clients, fault, node, draw)
        self.wait_for_answers(cluster, clients, self.KINDS)
        cluster.wait(lambda: has_all_replicas(cluster.up[0]), "all replicas exist", JOIN_S)
        clients.stop()

    def start_cluster(self):
        cluster = self.networked_cluster()
        cluster.arguments += ("--appendfsync", "always")
        for _ in range(NODES):
            faults.prepare_power_cuts(cluster.add())
        for node in cluster.nodes:
            node.begin()
        cluster.wait_agreed(NODES, START_S + JOIN_S)
        cluster.wait_settled()
        self.events = []
        return cluster

    def befall(self, cluster, clients, fault, node, draw):
        """Ends the fault when the others do all the work, and returns when all nodes agree."""
        tolerates_a_failure = has_all_replicas(node)
        self.note(f"{fault.__name__} begins{'' if tolerates_a_failure else ', replicas lacking'}")
        gone, heal = fault(cluster, node, draw)
        self.note(f"{fault.__name__} of {[each.name for each in gone]}")
        others = cluster.others(*gone)
        keeps_all_quorums = len(gone) <= (1 if tolerates_a_failure else 0)
        if gone and keeps_all_quorums:
            cluster.wait(lambda: all(map(has_probes, others)),
                         f"others serve each key: {fault.__name__}", DOWN_S + FAILOVER_S)
        if others and not keeps_all_quorums and (self.NEEDS_ALL_PARTITIONS
                                                 or not tolerates_a_failure):
            time.sleep(faults.OUTAGE_S)  # the clients need partitions that may have no quorum
        elif others:
            self.wait_for_answers(cluster, clients, self.KINDS_DURING_A_FAULT)
        heal()
        self.note(f"{fault.__name__} is over")
        cluster.wait_agreed(NODES, RETURN_S + FAILOVER_S)

    def wait_for_answers(self, cluster, clients, kinds):
        before = clients.answered.copy()
        cluster.wait(lambda: all(clients.answered[kind] >= before[kind] + self.ANSWERS
                                 for kind in kinds), "clients are answered", ANSWERS_S)

    def note(self, event):
        self.events.append((time.monotonic(), f"   {time.monotonic():.4f} -- {event}"))
        print(self.events[-1][1])  # pytest shows it after a failure


class Faults(UnderFaults):
    KINDS = LEVELS
    KINDS_DURING_A_FAULT = ("QUORUM", "STRONG")

    def test_an_order_explains_all_answers_whatever_fails(self):
        cluster = self.start_cluster()
        clients = Clients(cluster.nodes, SEED)
        self.run_faults(cluster, clients)
        for node in cluster.nodes:
            clients.read_everything(node)
        self.assertEqual(clients.strange, [])
        for key, operations in clients.histories().items():
            found = unexplained(operations)
            if found:
                self.fail(f"no order explains what was said of {key}:\n"
                          f"{self.story(operations, found)}")

    def story(self, operations, found):
        """What clients were told of a key, and the faults, by time."""
        lines = [(each.begin, f"{'>>' if each is found else '  '} {each}") for each in operations]
        return "\n".join(line for _, line in sorted(lines + self.events))


class ShardedFaults(Faults):
    SHAPE = SHARDED


class Bank(UnderFaults):
    """Transfers and audits across slots (history/bank.py)."""

    KINDS = KINDS_DURING_A_FAULT = bank.KINDS
    ANSWERS = 20
    NEEDS_ALL_PARTITIONS = True

    def test_no_money_is_lost_or_made_whatever_fails(self):
        cluster = self.start_cluster()
        cluster.wait_takes_transactions()
        clients = bank.Customers(cluster.nodes, SEED)
        self.run_faults(cluster, clients)
        self.wait_for_rest(cluster)
        print(f"answered: {dict(clients.answered)}")
        self.assertEqual(clients.strange, [])
        self.assertEqual(clients.wrong_audits[:5], [])
        for node in cluster.nodes:
            self.assertEqual(bank.violations(clients.transfers, *bank.read_books(node))[:5], [])

    def wait_for_rest(self, cluster):
        try:
            cluster.wait(lambda: not cluster.transaction_leftovers(), "no lock or record is left",
                         RETURN_S)
        except AssertionError as error:
            raise AssertionError(f"{cluster.transaction_leftovers()}: {error}") from None


class ShardedBank(Bank):
    SHAPE = SHARDED


def has_all_replicas(node):
    """False for a while after one of three nodes was replaced: some partitions then still have two
    replicas, and need both. Replicas are created in waves, so none may be moving at that moment."""
    return node.ask("CLUSTER", "PLAN")["replication-factor"] == REPLICAS


def has_probes(node):
    with node.client() as client:
        reply = client.ask("MGET", *PROBES)
        return not reply.is_error and text(reply.plain()) == PROBES


del ClusterTest

if __name__ == "__main__":
    unittest.main()
