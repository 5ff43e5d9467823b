"""A large value of every type goes every way that copies data, under one memory limit."""

import os
import unittest

from support.fixtures.bank import DEADLINE_S
from support.fixtures.replicaof import MovingTest, info_of
from support.fixtures.tools import ToolTest, call, url
from support.harness import quoris_is_oracle, start_quoris, wait_until
from support.process_memory import peak_bytes

LIMIT_BYTES = 160 << 20
LIMITS = ("--memory-limit", str(LIMIT_BYTES), "--maxmemory", "75%")
CLIENT_LIMITS = ("--proto-max-bulk-len", "1mb", "--client-query-buffer-limit", "1mb")
KEYS = ("list", "string", "set", "zset", "hash", "stream", "json", "bloom")


def element():
    return os.urandom(5_000).hex()


def fill(client):
    """The list doesn't fit into the limit if a node holds three more copies of it."""
    for _ in range(64):
        client.call("RPUSH", "list", *(element() for _ in range(50)))
    client.call("JSON.SET", "json", "$", "[]")
    client.call("BF.RESERVE", "bloom", 0.001, 1_500_000)
    client.call("BF.MADD", "bloom", *range(1_000))
    for number in range(300):
        client.pipeline([("APPEND", "string", element()), ("SADD", "set", element()),
                         ("ZADD", "zset", number / 7, element()),
                         ("HSET", "hash", number, element()),
                         ("JSON.ARRAPPEND", "json", "$", f'"{element()}"'),
                         ("XADD", "stream", number + 1, "field", 3 * element())])
    client.call("HEXPIRE", "hash", 9_000, "FIELDS", 2, 0, 299)
    client.call("XGROUP", "CREATE", "stream", "workers", 0)
    client.call("XREADGROUP", "GROUP", "workers", "ann", "COUNT", 5, "STREAMS", "stream", ">")
    client.call("XDEL", "stream", 3)
    for key in KEYS:
        assert client.call("EXPIRE", key, 9_000) == 1, key


@unittest.skipIf(quoris_is_oracle(), "Redis has neither these tools nor memory-limit")
class LargeValues(ToolTest, MovingTest):
    def check_peak(self, way, *nodes):
        for node in nodes:
            self.assertLess(peak_bytes(node.pid), LIMIT_BYTES, way)

    def test_every_type_goes_every_way(self):
        """Each step copies the result of the one before, so one comparison covers all."""
        origin = self.server(start_quoris, *LIMITS, "--appendonly", "yes")
        with origin.client() as client:
            fill(client)

        standby = self.server(start_quoris, *LIMITS, *CLIENT_LIMITS, "--appendonly", "yes")
        call(standby, "SET", "old", "so the snapshot is staged")
        self.follow(standby, origin, "FORCE")
        self.switch(standby)
        self.check_peak("REPLICAOF", origin, standby)

        with standby.client() as client:
            wait_until(lambda: not client.ask("SAVE").is_error, "a snapshot", DEADLINE_S)
        self.check_peak("snapshot", standby)
        standby.kill()
        standby.start()

        restored = self.server(start_quoris, *LIMITS)
        self.quoris("backup", "--from", url(standby), self.backup)
        self.quoris("restore", self.backup, "--to", url(restored))
        self.check_peak("backup", standby, restored)

        imported = self.server(start_quoris, *LIMITS, "--appendonly", "yes")
        self.quoris("export", "--from", url(restored), "--rdb", self.folder / "dump.rdb")
        self.quoris("import", self.folder / "dump.rdb", "--to", url(imported))
        self.check_peak("import", restored, imported)

        cluster = self.cluster(1, *LIMITS, *CLIENT_LIMITS)
        first = cluster.nodes[0]
        self.follow(first, imported)
        self.assertEqual(info_of(first)["master_full_syncs"], "1")
        self.switch(first)
        self.check_peak("a cluster's REPLICAOF", imported, first)

        second = cluster.add()
        second.begin()
        cluster.wait_agreed(2)
        cluster.wait_settled()
        self.check_peak("resync", first, second)
        self.quoris("leave", first.name, "--from", url(second))
        self.quoris("verify", url(origin), url(second))
        self.assertEqual(call(second, "DBSIZE"), len(KEYS))


if __name__ == "__main__":
    unittest.main()
