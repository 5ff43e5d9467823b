"""Reads from a node's own replicas: where they run, and that they are never stale."""

import contextlib
import itertools
import socket
import threading
import unittest

from support.cluster import SHARDED, Cluster
from support.harness import quoris_is_oracle, wait_until
from support.resp import Closed, encode

NUMBERS = itertools.count()


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no linearizable reads from replicas")


class ThreeNodes(unittest.TestCase):
    """The client is at `replica`, and its keys have their primary at `primary`."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(*SHARDED)
        cls.addClassCleanup(cls.cluster.remove)
        cls.cluster.start(3)
        cls.cluster.wait_takes_streams()
        cls.primary, cls.replica = cls.cluster.up[:2]

    def setUp(self):
        self.client = self.replica.client()
        self.addCleanup(self.client.close)

    def key(self, node=None):
        return next(key for key in map("key:{}".format, NUMBERS)
                    if self.cluster.primary_of(key) is (node or self.primary))

    def counts(self):
        status = self.replica.info("replication")
        return int(status["local_replica_reads"]), int(status["primary_reads"])

    def ask(self, *words):
        """Returns the reply, and whether the read ran on the local replica."""
        local, remote = self.counts()
        reply = self.client.call(*words)
        counts = self.counts()
        self.assertIn(counts, [(local + 1, remote), (local, remote + 1)])
        return reply, counts[0] > local

    def local_reply(self, *words):
        """A loaded machine may make a barrier late, so the read is repeated until it is local."""
        replies = []

        def is_local():
            reply, ran_here = self.ask(*words)
            replies.append(reply)
            return ran_here

        wait_until(is_local, f"{words[0]} runs on the local replica")
        return replies[-1]

    def test_every_type_is_read_locally_with_the_reply_of_the_primary(self):
        cases = [
            (["SET", "v"], ["GET"]), (["SET", "v"], ["EXISTS"]), (["SET", "v"], ["TYPE"]),
            (["HSET", "a", 1, "b", 2], ["HGETALL"]), (["RPUSH", "a", "b"], ["LRANGE", 0, -1]),
            (["SADD", 1, 2], ["SMEMBERS"]), (["ZADD", 1, "a"], ["ZRANGE", 0, -1, "WITHSCORES"]),
            (["XADD", "1-1", "f", "v"], ["XRANGE", "-", "+"]), (["SETBIT", 7, 1], ["BITCOUNT"]),
        ]
        for database, (write, read) in zip(itertools.cycle([0, 3]), cases):
            with self.subTest(read[0]), self.primary.client() as writer:
                key = self.key()
                for client in (writer, self.client):
                    client.call("SELECT", database)
                writer.call(write[0], key, *write[1:])
                expected = writer.call(read[0], key, *read[1:])
                self.assertTrue(expected)
                self.assertEqual(self.local_reply(read[0], key, *read[1:]), expected)

    def test_an_mget_of_all_primaries_is_one_local_read(self):
        keys = [self.key(node) for node in self.cluster.up]
        self.primary.call("MSET", *itertools.chain(*zip(keys, "abc")))
        self.assertEqual(self.local_reply("MGET", *keys, "missing"), [b"a", b"b", b"c", None])

    def test_a_replica_behind_a_slow_link_is_never_stale(self):
        key = self.key()
        self.primary.call("FAULT", "DELAY", 20, "TO", self.replica.name)
        self.addCleanup(self.primary.call, "FAULT", "CLEAR")
        before = self.counts()[0]
        for level, _ in itertools.product(["ONE", "QUORUM", "STRONG"], range(3)):
            self.client.call("CONSISTENCY", level)
            written = self.primary.call("INCR", key)
            self.assertEqual(int(self.client.call("GET", key)), written)
        self.assertGreater(self.counts()[0], before)

    def test_a_pipeline_reads_its_own_writes(self):
        keys = [self.key(node) for node in self.cluster.up]
        self.client.call("MSET", *itertools.chain(*zip(keys, "000")))
        commands = [[name, key] for _ in range(50) for key in keys for name in ("GET", "INCR")]
        self.client.send_raw(b"".join(map(encode, commands)))
        values = [int(self.client.read().value) for _ in commands]
        self.assertEqual(values, [n + step for n in range(50) for _ in keys for step in (0, 1)])

    def test_a_client_that_has_ended_its_input_gets_its_replies(self):
        key = self.key()
        self.primary.call("SET", key, "v")
        self.client.send_raw(encode(["GET", key]) * 3)
        self.client.socket.shutdown(socket.SHUT_WR)
        self.assertEqual(self.client.read_to_end(), b"$1\r\nv\r\n" * 3)

    def test_reads_that_only_the_primary_can_answer_go_there(self):
        key, expiring = self.key(), self.key()
        self.primary.call("HSET", key, "f", "v")
        for words in (["PTTL", key], ["HSCAN", key, 0], ["HKEYS", key], ["DUMP", key]):
            self.assertFalse(self.ask(*words)[1], words)
        self.primary.call("SET", expiring, "v", "PX", 80)
        self.assertFalse(self.ask("GET", expiring) == (b"v", True))
        self.client.call("CONSISTENCY", "ALL")
        self.assertEqual(self.ask("HGET", key, "f"), (b"v", False))
        self.client.call("CONSISTENCY", "QUORUM")
        self.client.call("CLIENT", "TRACKING", "ON")
        self.assertEqual(self.ask("HGET", key, "f"), (b"v", False))

    def test_a_read_behind_subscribe_does_not_use_an_earlier_barrier(self):
        key = self.key()
        with self.replica.client(protocol=3) as client:
            remote = self.counts()[1]
            client.send_raw(b"".join(map(encode, [["GET", key], ["SUBSCRIBE", "c"], ["GET", key]])))
            self.assertEqual([client.read().plain() for _ in range(2)], [None, None])
            self.assertGreater(self.counts()[1], remote)

    def test_reads_stop_waiting_for_a_primary_that_is_much_slower_than_the_other_peer(self):
        key = self.key()
        self.primary.call("FAULT", "DELAY", 400, "TO", self.replica.name)
        self.addCleanup(self.primary.call, "FAULT", "CLEAR")
        self.assertEqual([self.ask("GET", key) for _ in range(6)][1:], [(None, False)] * 5)

    def test_the_setting_sends_all_reads_to_the_primary(self):
        key = self.key()
        self.assertIsNone(self.local_reply("GET", key))
        self.replica.call("CONFIG", "SET", "replica-reads", "no")
        self.addCleanup(self.replica.call, "CONFIG", "SET", "replica-reads", "yes")
        self.assertEqual(self.ask("GET", key), (None, False))

    def test_trace_shows_a_local_read(self):
        key = self.key()
        self.primary.call("SET", key, "v")
        value, lines = self.local_reply("TRACE", "GET", key)
        steps = [line.decode().split(maxsplit=2)[1:] for line in lines[1:]]
        self.assertEqual(value, b"v")
        self.assertEqual(steps, [[self.replica.name, what] for what in (
            "request received", "route: local replica", "read barrier confirmed",
            "answered from the local replica")])

    def test_the_primary_learns_that_a_key_is_read(self):
        for node in self.cluster.up:
            node.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu")
            self.addCleanup(node.call, "CONFIG", "SET", "maxmemory-policy", "noeviction")
        key = self.key()
        self.primary.call("SET", key, "v")

        def is_hot():
            self.client.pipeline([["GET", key]] * 200)
            return self.primary.call("OBJECT", "FREQ", key) > 12

        wait_until(is_hot, "the primary's counter follows the replica's")


class Stopping(unittest.TestCase):
    def test_a_client_that_always_has_reads_waiting_gets_the_replies_to_its_writes(self):
        # In strict order, a read behind an open write is never local.
        cluster = Cluster(*SHARDED, "--strict-order", "no")
        self.addCleanup(cluster.remove)
        cluster.start(3)
        cluster.wait_takes_streams()
        stopped, other = cluster.up[:2]
        for node in cluster.others(stopped):
            node.call("FAULT", "DELAY", 20, "TO", stopped.name)
        client, closed = stopped.client(), threading.Event()
        self.addCleanup(client.close)

        def send():
            with contextlib.suppress(OSError):
                while not closed.wait(0.002):
                    client.send_raw(encode(["MGET", "a", "b"]) + encode(["INCR", "counter"]))

        sender = threading.Thread(target=send)
        sender.start()
        self.addCleanup(sender.join)
        self.addCleanup(closed.set)
        wait_until(lambda: int(stopped.info("replication")["local_replica_reads"]) > 20, "reads")
        stopped.terminate()
        answered = 0
        with contextlib.suppress(Closed, OSError):
            while True:
                reply = client.read().plain()
                answered = reply if isinstance(reply, int) else answered
        self.assertEqual(int(other.call("GET", "counter")), answered)
