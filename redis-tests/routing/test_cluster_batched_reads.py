"""MGET, EXISTS, TOUCH and DBSIZE as one request per primary, and their order among writes."""

import socket
import unittest

from support.cluster import DOWN_S, JOIN_S, Cluster
from support.harness import quoris_is_oracle
from support.resp import encode

KEYS = [f"key:{number}" for number in range(100)]


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no such cluster")


def start_cluster(add_cleanup):
    cluster = Cluster("--partitions", "16", "--replica-reads", "no")
    add_cleanup(cluster.remove)
    cluster.start(3)
    cluster.wait_settled(2 * JOIN_S)
    return cluster


def mset(value, keys=KEYS):
    return ("MSET", *[word for key in keys for word in (key, value)])


def reads_and_writes(value):
    """Commands and their replies. Before and after, all keys exist; before, they hold value - 1."""
    old, new = b"%d" % (value - 1), b"%d" % value
    count = len(KEYS)
    return [(("MGET", *KEYS), [old] * count), (("EXISTS", *KEYS, "absent"), count),
            (("DBSIZE",), count), (("MGET", KEYS[0], "absent"), [old, None]),
            (("DEL", *KEYS[:10]), 10), (("DBSIZE",), count - 10), (("TOUCH", *KEYS), count - 10),
            (mset(value), b"OK"), (("MGET", *KEYS), [new] * count)]


class BatchedReadsTest(unittest.TestCase):
    def check_pipeline(self, client, value, meanwhile=lambda: None):
        steps = reads_and_writes(value)
        client.send_raw(b"".join(encode(command) for command, _ in steps))
        meanwhile()
        self.assertEqual([client.read().plain() for _ in steps], [reply for _, reply in steps])


class Healthy(BatchedReadsTest):
    @classmethod
    def setUpClass(cls):
        cls.cluster = start_cluster(cls.addClassCleanup)

    def setUp(self):
        self.client = self.cluster.nodes[0].client()
        self.addCleanup(self.client.close)
        self.client.call("FLUSHALL")
        self.client.call(*mset(0))

    def requests_of(self, level, *words):
        """The requests that one call takes. A batched read counts as one, and its parts don't."""
        for node in self.cluster.nodes:
            node.call("CONFIG", "RESETSTAT")
        self.client.call("CONSISTENCY", level)
        self.client.call(*words)
        counts = self.cluster.nodes[0].info("consistency")["consistency_reads_" + level]
        return int(counts.split(",")[0].removeprefix("answered="))

    def test_a_read_runs_once_per_node(self):
        # A slow machine may make a node repeat a read for each partition.
        for words in (("DBSIZE",), ("EXISTS", *KEYS), ("TOUCH", *KEYS), ("MGET", *KEYS)):
            self.cluster.wait(lambda: self.requests_of("quorum", *words) == 1,
                              f"{words[0]} is batched", JOIN_S)
        hits = [int(node.info("stats")["keyspace_hits"]) for node in self.cluster.nodes]
        self.assertNotIn(0, hits)
        self.assertEqual(sum(hits), len(KEYS))
        self.assertEqual(self.requests_of("all", "DBSIZE"), 16)

    def test_order_at_each_level(self):
        for value, level in enumerate(("QUORUM", "STRONG", "ALL"), 1):
            self.client.call("CONSISTENCY", level)
            self.check_pipeline(self.client, value)

    def test_commands_that_change_the_connection_wait(self):
        zeros, nothing = [b"0"] * len(KEYS), [None] * len(KEYS)
        steps = [(("MGET", *KEYS), zeros), (("SELECT", 1), b"OK"), (("MGET", *KEYS), nothing),
                 (("DBSIZE",), 0), (("SELECT", 0), b"OK"),
                 (("CONSISTENCY", "STRONG", "MGET", *KEYS), zeros),
                 (("CONSISTENCY", "ANY", "SET", KEYS[-1], 1), b"OK"),
                 (("MGET", *KEYS), [*zeros[1:], b"1"])]
        replies = self.client.pipeline([command for command, _ in steps])
        self.assertEqual([reply.plain() for reply in replies], [reply for _, reply in steps])

    def test_writes_behind_a_read_run_although_nobody_reads_the_replies(self):
        def send_and_leave(value, prefix, leave):
            with self.cluster.nodes[1].client() as other:
                other.send_raw(b"".join(map(encode, [*prefix, ("MGET", *KEYS), mset(value)])))
                leave(other)
            self.cluster.wait(lambda: set(self.client.call("MGET", *KEYS)) == {b"%d" % value},
                              f"write {value} has run", JOIN_S)

        def close_and_read(other):
            other.socket.shutdown(socket.SHUT_WR)
            self.assertTrue(other.read_to_end().endswith(b"+OK\r\n"))

        send_and_leave(1, [], lambda other: None)
        send_and_leave(2, [("CLIENT", "REPLY", "OFF")], lambda other: None)
        send_and_leave(3, [], close_and_read)


class Failover(BatchedReadsTest):
    def test_no_error_and_the_same_order_while_a_node_dies(self):
        cluster = start_cluster(self.addCleanup)
        leader = cluster.wait_leader()
        victim = cluster.others(leader)[0]
        with leader.client() as client:
            client.call(*mset(0))
            self.check_pipeline(client, 1)
            victim.hold()  # so the first reads are open when it dies
            self.check_pipeline(client, 2, victim.kill)
            cluster.wait(lambda: cluster.all_say(victim.name, "DOWN"), "it is down", DOWN_S)
            self.check_pipeline(client, 3)


if __name__ == "__main__":
    unittest.main()
