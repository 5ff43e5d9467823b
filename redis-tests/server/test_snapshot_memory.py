"""A full node saves huge keys and elements without copying them."""

import unittest

from support.harness import start_quoris
from support.process_memory import anonymous_bytes, peak_bytes, reset_peak

MIB = 1 << 20
# Resident during a SAVE. Before it there may be none, because a full node releases its code.
CODE_BYTES = 9 * MIB
HUGE = b"0123456789abcdefg" * (12 * MIB // 17)
SHORT_FIELDS = [word for n in range(40_000) for word in (b"%0150d" % n, b"v" * 150)]
WRITES = {
    "keys": [("SET", HUGE, 1), ("RPUSH", HUGE + b"list", *range(5000))],
    "collections": [("RPUSH", "list", 1, HUGE, 2), ("HSET", "hash", HUGE, 1, "b", 2),
                    ("ZADD", "zset", 1, HUGE, 2, "b")],
    "entries": [("XADD", "s", "1-1", "a", 1), ("XADD", "s", "1-2", HUGE, 1),
                ("XADD", "s", "1-3", *SHORT_FIELDS), ("XADD", "s", "1-4", "a", 1)],
    "names": [("XGROUP", "CREATE", "s", HUGE, 0, "MKSTREAM"), ("XGROUP", "CREATE", "s", "g", 0),
              ("XGROUP", "CREATECONSUMER", "s", "g", HUGE),
              ("XGROUP", "CREATECONSUMER", "s", "g", "z")],
    "json": [("JSON.SET", "root", "$", b'"%s"' % HUGE),
             ("JSON.SET", "leaf", "$", b'{"a":[1,"%s",2]}' % HUGE)],
}


def contents(client):
    readers = {b"hash": lambda: sorted(client.call("HKEYS", "hash")),
               b"s": lambda: client.call("XINFO", "STREAM", "s", "FULL")}
    return {key: readers[key]() if key in readers else client.call("DUMP", key)
            for key in client.call("KEYS", "*")}


class SnapshotMemory(unittest.TestCase):
    def check(self, writes):
        server = start_quoris("--appendonly", "no", "--save", "", "--memory-limit", "128mb")
        self.addCleanup(server.stop)
        with server.client() as client:
            for write in writes:
                client.call(*write)
            saved = contents(client)
        with server.client() as client:
            client.call("SELECT", 1)
            client.pipeline([("SETRANGE", n, 100_000, "x") for n in range(1000)])
            client.call("MEMORY", "PURGE")
            reset_peak(server.pid)
            before = anonymous_bytes(server.pid) + CODE_BYTES
            client.call("SAVE")
            self.assertLess(peak_bytes(server.pid) - before, 10 * MIB)
        server.kill()
        server.arguments += ["--memory-limit", "256mb"]  # for the replies
        server.start()
        with server.client() as client:
            self.assertTrue(contents(client) == saved)

    def test_every_type(self):
        for name, writes in WRITES.items():
            with self.subTest(name):
                self.check(writes)
