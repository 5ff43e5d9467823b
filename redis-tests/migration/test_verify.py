"""`quoris verify`, the verification that ends a restore, and values that are streamed in parts."""

import os
import re
import subprocess
import sys
import unittest

from support.datasets.all_types import fill
from support.fixtures.bank import DEADLINE_S
from support.fixtures.tools import ToolTest, call, url
from support.harness import QUORIS, clean_environment, quoris_is_oracle, start_oracle, wait_until
from support.ports import free_port

LATER_MS = 4_000_000_000_000
# Each command changes the key that it names, and keeps its length where it can.
PLANTED = {
    "string": "SETRANGE string 700 !",
    "list": "LSET list -2 other",
    "set": "SADD set other",
    "zset": "ZINCRBY zset 0.5 small",
    "hash": "HSET hash small other",
    "field-ttl": f"HPEXPIREAT field-ttl {LATER_MS + 5000} FIELDS 1 small",
    "field-value": "HINCRBY field-value small 1",
    "field-extra": f"HSETEX field-extra PXAT {LATER_MS} FIELDS 1 other 1",
    "stream": "XDEL stream 3-1",
    "pending": "XACK pending group 1-1",
    "json": "JSON.SET json $.a[1] 3",
    "bloom": "BF.ADD bloom other",
    "ttl": f"PEXPIREAT ttl {LATER_MS + 5000}",
    "no-ttl": "PERSIST no-ttl",
    "type": "SUNIONSTORE type set",
    "missing": "DEL missing",
    "extra": "SET extra 1",
}


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no such commands")


def every_type(count):
    """Commands for values of `count` kilobytes."""
    words = [f"{number:x<1000}" for number in range(count)]
    pairs = [word for pair in enumerate(words) for word in pair]
    yield "SET", "string", "".join(words)
    yield "RPUSH", "list", *words
    yield "SADD", "set", *words
    yield "ZADD", "zset", 0.1, "small", "-inf", "lowest", *pairs
    for key in ("hash", "field-ttl", "field-value", "field-extra"):
        yield "HSET", key, "small", 1, *pairs
        if key != "hash":
            yield "HPEXPIREAT", key, LATER_MS, "FIELDS", 1, "small"
    for key, size in (("stream", 8), ("pending", 1)):
        for number, word in enumerate(words, 1):
            yield "XADD", key, f"{number}-1", "field", word * size
        yield "XGROUP", "CREATE", key, "group", 0
        yield "XREADGROUP", "GROUP", "group", "ann", "COUNT", 3, "STREAMS", key, ">"
        yield "XDEL", key, "2-1"
    yield "JSON.SET", "json", "$", '{"a":[1,2,{}],"b\\",":"%s"}' % "".join(words)
    yield "BF.RESERVE", "bloom", 0.01, 1000 * count
    yield "BF.MADD", "bloom", *range(count)
    for key in ("ttl", "no-ttl", "type", "missing"):
        yield "SET", key, 1, "PXAT", LATER_MS


class VerifyTest(ToolTest):
    def run_all(self, server, commands):
        with server.client() as client:
            self.assertEqual([r for r in client.pipeline(list(commands)) if r.is_error], [])

    def differing(self, source, target, *flags):
        said = self.quoris("verify", source, url(target), "--rechecks=0", *flags, status=1)
        return sorted(re.findall(r'^database \d+, key "(.*?)"', said.decode(), re.MULTILINE))


class Differences(VerifyTest):
    def check_every_type(self, count, target):
        source = self.server()
        self.run_all(source, [("SELECT", 5), *every_type(count)])
        self.quoris("backup", "--from", url(source), self.backup)
        self.quoris("restore", self.backup, "--to", url(target), says="verified 16 keys")
        self.quoris("verify", url(target), url(source), says="16 keys: no differences")
        self.run_all(target, [("SELECT", 5), *map(str.split, PLANTED.values())])
        for origin in (url(source), self.backup):
            self.assertEqual(self.differing(origin, target), sorted(PLANTED))
            self.assertEqual(
                self.differing(origin, target, "--tolerance=5000", "--match=*ttl", "--match=extra",
                               "--allow-extra"), ["no-ttl"])
        self.quoris("verify", self.backup, url(target), "--db", "0", says="no key was compared")
        self.quoris("verify", url(source), url(source), "--match=ttl", says="the same server")

    def test_small_values_in_a_cluster(self):
        self.check_every_type(5, self.bank_cluster(3, factor=2).nodes[0])

    def test_large_values(self):
        self.check_every_type(1200, self.target)

    def test_a_migration_from_redis(self):
        redis = self.server(start_oracle)
        with redis.client() as client:
            fill(client)
        large = [words for words in every_type(1200) if not re.match("JSON|BF|HPEX", words[0])]
        self.run_all(redis, [("SELECT", 11), *large, ("SAVE",)])
        dump = os.path.join(redis.folder, "dump.rdb")
        self.quoris("import", dump, *self.to, says="verified")
        self.quoris("verify", dump, url(redis), says="no differences")
        call(redis, "CONFIG", "SET", "requirepass", "word")
        self.quoris("verify", url(redis), url(self.target), status=2, says="source: INFO: NOAUTH")
        self.run_all(self.target, [("SELECT", 11), PLANTED["list"].split()])
        self.assertEqual(self.differing(url(redis, ":word@"), self.target), ["list"])

    def test_a_redis_cluster(self):
        ports = [free_port(), free_port()]
        shards = [self.server(start_oracle, "--cluster-enabled", "yes", "--cluster-port", str(port))
                  for port in ports]
        call(shards[0], "CLUSTER", "ADDSLOTSRANGE", 0, 8191)
        call(shards[1], "CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
        call(shards[0], "CLUSTER", "MEET", "127.0.0.1", shards[1].port, ports[1])
        wait_until(lambda: all(b"state:ok" in call(shard, "CLUSTER", "INFO") for shard in shards),
                   "the cluster is up", DEADLINE_S)
        self.run_all(shards[0], [("SET", "b", 1)])
        self.run_all(shards[1], [("SET", "a", 1), ("SET", "d", 1)])
        self.run_all(self.target, [("MSET", "a", 1, "b", 1), ("SELECT", 1), ("SET", "c", 1)])
        self.assertEqual(self.differing(url(shards[0]), self.target), ["c", "d"])
        self.assertEqual(self.differing(url(self.target), shards[0]), ["c", "d"])

    def test_a_key_that_arrives_late_or_expires_soon_is_no_difference(self):
        source = self.server()
        self.run_all(source, [("JSON.SET", "late", "$", '{"a":1,"b":2}'),
                              ("SET", "soon", 1, "EX", 500)])
        with subprocess.Popen([QUORIS, "verify", url(source), url(self.target), "--rechecks=100",
                               "--tolerance=600000"], stdout=subprocess.DEVNULL) as process:
            wait_until(lambda: b"cmdstat_pexpiretime" in call(self.target, "INFO", "commandstats"),
                       "the key was missed", DEADLINE_S)
            call(self.target, "JSON.SET", "late", "$", '{"b":2,"a":1}')
        self.assertEqual(process.returncode, 0)


class Restores(VerifyTest):
    def setUp(self):
        super().setUp()
        self.source = self.server()

    def back_up(self, commands):
        self.run_all(self.source, commands)
        self.quoris("backup", "--from", url(self.source), self.backup)

    def test_a_small_value_of_any_type_is_one_command(self):
        self.back_up(every_type(5))
        self.restore(self.backup, *self.to, "--no-verify")
        calls = call(self.target, "INFO", "commandstats").decode()
        self.assertIn("cmdstat_restore:calls=11,", calls)
        self.assertNotRegex(calls, "multi|dump")

    def test_a_large_stream_with_a_pending_entry_above_its_last_id(self):
        lines = ("XADD s 999 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >",
                 "XTRIM s MAXLEN 0", "XSETID s 1")
        entries = [("XADD", "s", number, "f", os.urandom(40_000)) for number in range(2, 302)]
        self.back_up([line.split() for line in lines] + entries)
        self.quoris("restore", self.backup, *self.to, says="verified 1 key")
        self.assertEqual(call(self.target, "XACK", "s", "g", 999), 1)

    def test_users_without_restore_or_reads(self):
        self.back_up(words for words in every_type(5) if words[1] != "json")
        restore = ("restore", self.backup, "--replace", "--to", url(self.target, "ann:word@"))
        call(self.target, "ACL", "SETUSER", "ann", "on", ">word", "~*", "+@all", "-@dangerous")
        self.quoris(*restore, says="verified 15 keys")
        call(self.target, "ACL", "SETUSER", "ann", "resetkeys", "%W~*", "+@all")
        self.quoris(*restore, says="WARNING: the keys were not verified")

    def test_memory_does_not_grow_with_the_values(self):
        def peak_mb(*words):
            # A child's peak starts at its parent's size, so a small process starts the tool.
            script = ("import os, resource, sys; status = os.spawnv(os.P_WAIT, sys.argv[1], "
                      "sys.argv[1:]); print(resource.getrusage(-1).ru_maxrss); sys.exit(status)")
            environment = clean_environment()
            environment["ASAN_OPTIONS"] = "quarantine_size_mb=0"
            said = subprocess.check_output([sys.executable, "-Sc", script, QUORIS, *words],
                                           env=environment, timeout=2 * DEADLINE_S)
            return int(said.split()[-1]) // 1024

        with self.source.client() as client:
            for _ in range(384):  # 96 MiB each
                piece = os.urandom(2**18)
                client.pipeline([("APPEND", "string", piece), ("RPUSH", "list", piece),
                                 ("XADD", "stream", "*", "field", piece)])
            client.call("BF.RESERVE", "bloom", 0.01, 80_000_000)
        dump, source = self.folder / "dump.rdb", url(self.source)
        limit = peak_mb("status", source) + 85
        for words in (("backup", "--from", source, self.backup), ("check", self.backup),
                      ("export", "--from", source, "--rdb", dump),
                      ("restore", self.backup, *self.to, "--no-verify"),
                      ("import", dump, *self.to, "--replace", "--no-verify"),
                      ("verify", self.backup, url(self.target))):
            self.assertLess(peak_mb(*words), limit, words[0])


if __name__ == "__main__":
    unittest.main()
