"""Indexes on a node whose memory is full."""

import unittest

from support.fixtures.tools import ToolTest, url
from support.harness import need_quoris, start_quoris, wait_until
from support.resp import Refused

COUNT = ("FT.SEARCH", "notes", "common", "LIMIT", 0, 0, "TIMEOUT", 60000)


def setUpModule():
    need_quoris()


def notes(first, end):
    """Each has words of its own, so the index takes most of the memory."""
    return [("HSET", n, "text", "common " + " ".join(f"{n}x{word}" for word in range(30)))
            for n in range(first, end)]


def figure(client, section, name):
    return int(client.call("INFO", section).split(f"\n{name}:".encode())[1].split()[0])


class FullNode(unittest.TestCase):
    def setUp(self):
        server = start_quoris("--appendonly", "no")
        self.addCleanup(server.stop)
        self.client = self.enterContext(server.client())

    def create(self):
        self.client.call("FT.CREATE", "notes", "SCHEMA", "text", "TEXT")

    def limit_memory(self, policy, room):
        limit = figure(self.client, "memory", "used_memory") + room
        self.client.call("CONFIG", "SET", "maxmemory-policy", policy, "maxmemory", limit)

    def test_a_cache_keeps_its_size_and_finds_exactly_its_keys(self):
        self.create()
        self.client.pipeline(notes(0, 1500))
        self.limit_memory("allkeys-lru", 0)
        for first in range(1500, 2500, 100):
            self.client.pipeline(notes(first, first + 100))
            replies = self.client.pipeline([("MULTI",), ("DBSIZE",), COUNT, ("EXEC",)])
            keys, found = replies[-1].plain()
            self.assertEqual(found, [keys])
            self.assertAlmostEqual(keys, 1500, delta=400)

    def test_a_build_that_does_not_fit_returns_its_memory_and_is_retried(self):
        self.client.pipeline(notes(0, 3000))
        # The index takes 7.7 MB. FT.CREATE estimates 2 to 3 MB, from a random sample.
        self.limit_memory("noeviction", 500000)
        with self.assertRaisesRegex(Refused, "OOM the index"):
            self.create()
        self.limit_memory("noeviction", 5500000)
        self.create()
        self.assertIn(b"-OOM the index", self.client.raw(*COUNT))
        wait_until(lambda: figure(self.client, "search", "search_index_bytes") == 0, "it is freed")
        self.client.call("DEL", *range(200, 3000))
        wait_until(lambda: self.client.raw(*COUNT) == b"*1\r\n:200\r\n", "a new build", 30)


class Restore(ToolTest):
    def test_it_fails_if_the_build_fails_or_evicts_keys(self):
        server = start_quoris("--appendonly", "no")
        self.addCleanup(server.stop)
        client = self.enterContext(server.client())
        client.pipeline(notes(0, 3000))
        limit = figure(client, "memory", "used_memory") + 5500000
        client.call("FT.CREATE", "notes", "SCHEMA", "text", "TEXT")
        self.quoris("backup", "--from", url(server), self.backup)
        for policy, error in (("noeviction", "OOM the index"), ("allkeys-lru", "has evicted")):
            client.call("FLUSHALL")
            client.call("CONFIG", "SET", "maxmemory-policy", policy, "maxmemory", limit)
            self.quoris("restore", self.backup, "--to", url(server), status=1, says=error)
            if policy == "noeviction":
                self.quoris("verify", self.backup, url(server), status=1,
                            says='index "notes": out of memory')
