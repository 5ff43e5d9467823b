"""Connections to `sentinel-port`: their limits, CLIENT LIST and KILL, and failed logins."""

import contextlib
import unittest

from support.fixtures.sentinel_port import SentinelCluster
from support.harness import quoris_is_oracle, wait_until
from support.resp import Client, Closed

MEMORY_LIMIT = 128 << 20


@unittest.skipIf(quoris_is_oracle(), "Redis has no sentinel port")
class Connections(unittest.TestCase):
    def setUp(self):
        self.cluster = SentinelCluster("--bootstrap-expect", "1", "--memory-limit",
                                       str(MEMORY_LIMIT), password="own")
        self.addCleanup(self.cluster.remove)
        self.node = self.cluster.start(1)

    def connect(self):
        return self.enterContext(self.cluster.connect(self.node))

    def listed(self, *filters):
        return [dict(field.split("=", 1) for field in line.split())
                for line in self.node.ask("CLIENT", "LIST", *filters).splitlines()]

    def test_they_give_way_at_maxclients(self):
        wait_until(lambda: len(self.listed()) == 1, "the others have gone")
        self.node.ask("CONFIG", "SET", "maxclients", 4)
        leaked = [self.connect() for _ in range(5)]
        self.assertEqual(leaked[0].read_to_end(), b"")
        self.assertEqual(len(self.listed()), 4)
        for _ in range(3):
            self.enterContext(self.node.client()).call("PING")
        self.assertEqual(leaked[-1].read_to_end(), b"")
        for client in (Client(self.node.sentinel), self.node.client()):
            self.assertIn(b"max number of clients", self.enterContext(client).read_to_end())

    def test_subscribers_outlast_idle_connections(self):
        subscriber = self.connect()
        subscriber.call("SUBSCRIBE", "news")
        displaced, expired = self.connect(), self.connect()
        wait_until(lambda: len(self.listed("IDLE", 1)) == 3, "all are idle")
        self.node.ask("CONFIG", "SET", "maxclients", 4)
        self.connect()
        self.assertEqual(displaced.read_to_end(), b"")
        self.node.ask("CONFIG", "SET", "timeout", 1)
        self.assertEqual(expired.read_to_end(), b"")
        self.assertEqual(subscriber.call("PING"), [b"pong", b""])

    def test_the_largest_are_closed_before_memory_runs_out(self):
        modest = self.connect()
        for _ in range(400):
            with contextlib.suppress(Closed, ConnectionError):
                self.connect().pipeline([("CLIENT", *words.split(), "x" * 30_000) for words in (
                    "SETNAME", "SETINFO LIB-NAME", "SETINFO LIB-VER")])
        self.assertLess(int(self.node.info("memory")["used_memory"]), MEMORY_LIMIT / 4)
        wait_until(lambda: "of the sentinel port's" in self.node.output(), "it is logged")
        self.assertEqual(modest.call("PING"), b"PONG")

    def test_the_data_port_lists_and_kills_them(self):
        first, second = self.connect(), self.connect()
        first.call("CLIENT", "SETINFO", "LIB-NAME", "leaky")
        second.call("SUBSCRIBE", "news")
        shown, = self.listed("LIB-NAME", "leaky")
        self.assertEqual(list(shown), list(self.listed("USER", "default")[0]))
        self.assertEqual((shown["user"], shown["cmd"]), ("(sentinel)", "client|setinfo"))
        self.assertEqual(self.listed("ID", first.call("CLIENT", "ID"))[0]["addr"], shown["addr"])
        self.assertEqual(self.listed("TYPE", "pubsub", "FLAGS", "P")[0]["sub"], "1")
        self.node.ask("CLIENT", "KILL", "USER", "default")
        for client, field in ((first, "id"), (second, "laddr")):
            self.assertEqual(self.node.ask("CLIENT", "KILL", field, shown[field]), 1)
            self.assertEqual(client.read_to_end(), b"")

    def test_failed_logins_are_limited_and_logged(self):
        self.node.ask("CONFIG", "SET", "rate-limit-address", 1)
        client = [self.connect() for _ in range(3)][-1]
        replies = client.pipeline([("AUTH", "guess"), ("AUTH", "own"),
                                   ("HELLO", 2, "AUTH", "default", "guess"), ("PING",)])
        self.assertEqual([reply.raw.split()[0] for reply in replies],
                         [b"-WRONGPASS", b"-RATELIMITED", b"-RATELIMITED", b"+PONG"])
        self.assertEqual(self.node.ask("PING"), "PONG")
        entry, = self.node.ask("ACL", "LOG")
        self.assertEqual((entry["reason"], entry["context"]), ("auth", "sentinel"))
        self.assertIn(f"laddr=127.0.0.1:{self.node.sentinel[1]} ", entry["client-info"])
        wait_until(lambda: not client.ask("AUTH", "own").is_error, "it may log in again")
