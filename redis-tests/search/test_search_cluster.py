"""Queries through any node of a cluster are complete and current."""

import concurrent.futures
import itertools
import threading
import unittest

from support.cluster import SHARDED, Cluster, ClusterTest
from support.harness import quoris_is_oracle, wait_until

NUMBERS = itertools.count()
OUTAGES = (b"UNAVAILABLE", b"NOPRIMARY", b"LOADING")


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("the oracle has no search")


def create(index):
    return ["FT.CREATE", index, "PREFIX", 1, f"{index}:", "SCHEMA", "n", "NUMERIC", "t", "TEXT"]


def documents(index, number):
    return [["HSET", f"{index}:{i}", "n", i, "t", "oak " * (i % 4) + "elm " * (i % 7) + "ash"]
            for i in range(number)]


def count(index, query="*"):
    return ["FT.SEARCH", index, query, "LIMIT", 0, 0]


def run_all(client, commands):
    replies = client.pipeline(commands)
    assert not any(reply.is_error for reply in replies), replies[-5:]
    return [reply.plain() for reply in replies]


class AnyNode:
    """The tests for both shapes. `nodes` begins with the primary of partition 0."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(*cls.SHAPE)
        cls.addClassCleanup(cls.cluster.remove)
        cls.cluster.start(cls.NODES)
        cls.nodes = cls.cluster.primary_first()

    def setUp(self):
        self.clients = [self.enterContext(node.client()) for node in self.nodes]
        self.index = f"index{next(NUMBERS)}"
        run_all(self.clients[-1], [create(self.index), *documents(self.index, 40)])

    def test_each_node_sees_the_writes_and_definitions_of_the_others(self):
        for writer, reader in itertools.permutations(self.clients, 2):
            writer.call(*create("new"))
            writer.call("HSET", "new:a", "n", 1)
            self.assertEqual(reader.call(*count("new")), [1])
            self.assertIn(b"new", reader.call("FT._LIST"))
            writer.call("FT.DROPINDEX", "new", "DD")
            self.assertEqual(reader.raw(*count("new")), b"-new: no such index\r\n")

    def test_a_query_keeps_its_place_in_a_pipeline_at_each_level(self):
        key, query = f"{self.index}:extra", count(self.index)
        for client, level in itertools.product(self.clients, ["ONE", "QUORUM", "STRONG", "ALL"]):
            replies = run_all(client, [["HSET", key, "n", 1], query, ["DEL", key],
                                       ["CONSISTENCY", level, *query]] * 2)
            self.assertEqual(replies[1::2], [[41], [40]] * 2, level)

    def test_a_query_follows_its_connections_hint(self):
        for i, client in enumerate(self.clients):
            client.call("CONSISTENCY", "ANY", "SET", f"{self.index}:{i}", "no hash")
            self.assertEqual(client.call(*count(self.index)), [39 - i])

    def test_no_node_counts_a_key_that_has_expired(self):
        run_all(self.clients[0], [["PEXPIRE", f"{self.index}:{i}", 30] for i in range(30)])
        keys = [f"{self.index}:{i}" for i in range(30)]
        wait_until(lambda: self.clients[0].call("EXISTS", *keys) == 0, "the keys expire")
        for client in self.clients:
            self.assertEqual(client.call(*count(self.index)), [10])

    def test_info_names_a_key_that_is_rejected_now(self):
        info = ["FT.INFO", self.index]
        rejected = {f"{self.index}:{i}".encode() for i in range(len(self.clients))}
        for key in rejected:
            run_all(self.clients[0], [["HSET", key, "n", "many"], ["EXPIRE", key, 1000]])
        for client in self.clients:
            failures, reason, key = client.call(*info)[-3][1:6:2]
            self.assertEqual((failures, reason), (len(rejected), b"Field `n` is not a number"))
            rejected.remove(key)
            _, after = run_all(client, [["MULTI"], ["HSET", key, "n", 1], info, ["EXEC"]])[-1]
            self.assertIn(after[-3][5], rejected or {b"N/A"})

    def test_a_cursor_is_read_at_the_clients_node(self):
        for client in self.clients:
            first, cursor = client.call("FT.AGGREGATE", self.index, "*", "LOAD", 1, "@n",
                                        "WITHCURSOR", "COUNT", 25)
            second, _ = client.call("FT.CURSOR", "READ", self.index, cursor)
            self.assertEqual(sorted(int(row[1]) for row in first[1:] + second[1:]), [*range(40)])

    def test_key_patterns_apply_at_each_node(self):
        self.clients[0].call(*create("secret"))
        for client in self.clients:
            client.call("ACL", "SETUSER", "reader", "on", "nopass", "+@all", f"~{self.index}:*")
            client.call("AUTH", "reader", "any")
            self.assertEqual(client.call(*count(self.index)), [40])
            self.assertEqual(client.call("FT._LIST"), [self.index.encode()])
            for words in [count("secret"), ["FT.INFO", "secret"], ["FT.DROPINDEX", "secret"]]:
                self.assertRegex(client.raw(*words), b"^-NOPERM")

    def test_a_query_is_counted_once_at_the_clients_node(self):
        for client in self.clients:
            client.call("CONFIG", "RESETSTAT")
        self.clients[-1].call("FT.SEARCH", self.index, "oak")
        *others, own = [node.info("commandstats").get("cmdstat_ft.search") for node in self.nodes]
        self.assertRegex(own, "^calls=1,")
        self.assertEqual(set(others), {None})

    def test_an_error_in_a_transaction_of_queries_stays_in_its_place(self):
        for client in self.clients:
            reply = client.pipeline([["MULTI"], count(self.index, "oak"), count("absent"),
                                     count(self.index), ["EXEC"]])[-1]
            self.assertEqual(reply.raw,
                             b"*3\r\n*1\r\n:30\r\n-absent: no such index\r\n*1\r\n:40\r\n")

    def test_no_query_shows_half_of_a_transaction(self):
        stop = threading.Event()

        def transfer():
            while not stop.is_set():
                changes = [["HINCRBY", f"{self.index}:{i}", "n", 2 * i - 7] for i in range(8)]
                run_all(self.clients[0], [["MULTI"], *changes, ["EXEC"]])

        total = ["FT.AGGREGATE", self.index, "*", "GROUPBY", 0, "REDUCE", "SUM", 1, "@n", "AS", "s"]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(transfer)
            try:
                for client in self.clients[1:] * 4:
                    replies = [client.call(*total), client.call(*total, "WITHCURSOR")[0],
                               *run_all(client, [["MULTI"], total, total, ["EXEC"]])[-1]]
                    self.assertEqual([reply[1] for reply in replies], [[b"s", b"780"]] * 4)
            finally:
                stop.set()
            writer.result()


class OnePartition(AnyNode, unittest.TestCase):
    """One of the four nodes has no data."""

    SHAPE, NODES = ("--partitions", "1"), 4

    def test_the_two_replicas_answer_queries_themselves(self):
        def answers_itself(node, client):
            before = node.info("replication")["local_replica_reads"]
            self.assertEqual(client.call(*count(self.index)), [40])
            return node.info("replication")["local_replica_reads"] != before

        wait_until(lambda: sum(map(answers_itself, self.nodes[1:], self.clients[1:])) == 2,
                   "both replicas answer")


class Sharded(AnyNode, unittest.TestCase):
    """One of the four nodes lacks partition 0, which has the definitions."""

    SHAPE, NODES = SHARDED, 4


class Changes(ClusterTest):
    def test_a_failover_rebuilds_no_index(self):
        cluster = self.cluster(3)
        primary, *replicas = cluster.primary_first()
        with primary.client() as client:
            run_all(client, [create("trees"), *documents("trees", 200)])
            cluster.wait(lambda: all(node.info("search")["search_documents"] == "200"
                                     for node in replicas), "the replicas have the index", 30)
            # This takes id 201. A new index would end at 200, and reloaded keys far above.
            client.call("CONSISTENCY", "ALL", "HSET", "trees:0", "n", -1)
        primary.kill()
        for node in replicas:
            cluster.wait(lambda node=node: node.ask("SET", "probe", 1) == "OK", "a new primary", 30)
            info = node.ask("FT.INFO", "trees")
            self.assertEqual((info["num_docs"], info["max_doc_id"]), (200, 201))
            self.assertEqual(node.info("search")["search_builds_total"], "1")

    def test_scores_stay_equal_through_the_split_a_join_and_a_failover(self):
        cluster = self.cluster(3)
        clients = {node: self.enterContext(node.client()) for node in cluster.up}
        first = clients[cluster.up[0]]
        run_all(first, [create("trees"), *documents("trees", 200)])
        query = ["FT.SEARCH", "trees", "oak|elm", "WITHSCORES", "NOCONTENT", "LIMIT", 20, 100]
        expected = first.call(*query)

        def all_answer():
            replies = [client.ask(*query) for client in clients.values()]
            for reply in replies:
                if not (reply.is_error and reply.value.startswith(OUTAGES)):
                    self.assertEqual(reply.plain(), expected)
            return not any(reply.is_error for reply in replies)

        def all_lead():
            return all(int(node.info("replication").get("partitions_led", 0)) > 100
                       for node in cluster.up)

        first.call("CLUSTER", "SPLIT")
        cluster.wait(lambda: all_answer() and all_lead(), "the split has ended", 30)
        newcomer, = cluster.begin(1)
        cluster.wait(lambda: all_answer() and all_lead(), "the newcomer has its share", 30)
        cluster.wait_settled()
        clients[newcomer] = self.enterContext(newcomer.client())
        victim = cluster.sequencer()
        victim.kill()
        del clients[victim]
        cluster.wait(all_answer, "the others answer", 10)
