"""The way out: `quoris export --rdb` and `redis-cli --rdb` make files that redis-server loads, and
MIGRATE moves keys to one."""

import os
import shutil
import subprocess
import tempfile
import unittest

from support.cluster import SHARDED, ClusterTest
from support.compare import PairTest
from support.datasets.encodings import commands, value_of
from support.fixtures.moving import check_same
from support.harness import (PEERS, QUORIS, free_port, need_oracle, start_oracle, start_quoris,
                             wait_until)

LIBRARY = "#!lua name=shop\nredis.register_function('price', function() return 7 end)"


class ExportTest(ClusterTest):
    def setUp(self):
        need_oracle()
        self.directory = tempfile.mkdtemp(prefix="quoris-export-")
        self.addCleanup(shutil.rmtree, self.directory)
        self.path = os.path.join(self.directory, "dump.rdb")

    def fill(self, server, databases=1):
        with server.client() as client:
            client.call("FUNCTION", "LOAD", LIBRARY)
            for database in range(databases):
                if databases > 1:
                    client.call("SELECT", database)
                client.pipeline(list(commands()))
                client.pipeline([("SET", f"key {n}", n, "EX", 1000 + n) for n in range(3000)])

    def run_program(self, *words, status=0):
        done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
                              text=True)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def exported(self, port, status=0, options=()):
        return self.run_program(QUORIS, "export", "--rdb", self.path, "--from",
                                f"127.0.0.1:{port}", "--overwrite", *options, status=status)

    def check_file(self, source, databases=1):
        """redis-server loads it, and has the same."""
        redis = start_oracle("--dir", self.directory)
        self.addCleanup(redis.stop)
        with redis.client() as client:
            wait_until(lambda: not client.ask("DBSIZE").is_error, "the file is loaded", 30)
            self.assertEqual(client.call("FCALL", "price", 0), 7)
        check_same(self, source, redis, databases)

    def test_a_node(self):
        source = start_quoris("--requirepass", "secret")
        self.addCleanup(source.stop)
        self.assertIn("NOAUTH", self.exported(source.port, status=1))
        self.assertFalse(os.listdir(self.directory))
        with source.client() as client:
            client.call("AUTH", "secret")
            client.call("ACL", "SETUSER", "alice", "on", ">word", "+@all", "~*", "&*")
            self.exported(source.port, options=("--user", "alice", "--password", "word"))
            client.call("CONFIG", "SET", "requirepass", "")
        self.fill(source, databases=2)
        self.assertRegex(self.exported(source.port), r"exported \d+ keys")
        self.check_file(source, databases=2)

    def test_a_cluster(self):
        cluster = self.cluster(3)
        self.fill(cluster.nodes[0])
        self.exported(cluster.nodes[2].port)
        self.check_file(cluster.nodes[0])

    def test_every_primary_writes_for_the_named_server(self):
        node = self.cluster(3, *SHARDED).nodes[0]
        streams = 30
        with node.client() as client:
            for number in range(streams):
                client.call("XADD", f"stream:{number}", "1-1", "body", "x" * 16_378)
        for options, header, back_length in (((), b"REDIS0014", b"\x7f\xff"),
                                             (("--for", "redis-8.6"), b"REDIS0010", b"\0\xff\xff"),
                                             (("--for", "valkey-9.1"), b"VALKEY080", b"\x7f\xff")):
            self.exported(node.port, options=options)
            with open(self.path, "rb") as file:
                content = file.read()
            self.assertEqual(content[:9], header)
            self.assertEqual(content.count(b"x" * 100 + back_length), streams)

    def test_only_a_field_ttl_raises_the_version(self):
        node = self.cluster(3, *SHARDED).nodes[0]
        node.call("HSET", "hash", "field", "value")
        for words, header in ((("HEXPIRE", "hash", 1000), b"REDIS0012"),
                              (("HPERSIST", "hash"), b"REDIS0010")):
            self.assertEqual(node.call(*words, "FIELDS", 1, "field"), [1])
            self.exported(node.port)
            with open(self.path, "rb") as file:
                self.assertEqual(file.read(9), header)

    def test_as_redis_cli_does_it(self):
        source = start_quoris()
        self.addCleanup(source.stop)
        self.fill(source)
        self.run_program(os.path.join(PEERS, "redis-cli"), "-p", str(source.port), "--rdb",
                         self.path)
        self.check_file(source)

    def test_a_client_that_needs_the_length_first(self):
        cluster = self.cluster(3)
        source = cluster.nodes[1]
        self.fill(source)
        source.call("SET", "several pieces", os.urandom(3 << 20))
        self.run_program(os.path.join(PEERS, "redis-cli"), "--cluster", "backup", source.address,
                         self.directory)
        name, = (name for name in os.listdir(self.directory) if name.endswith(".rdb"))
        os.rename(os.path.join(self.directory, name), self.path)
        self.check_file(source)

    def test_such_a_client_is_disconnected_if_it_stops_reading(self):
        source = start_quoris("--repl-timeout", "1")
        self.addCleanup(source.stop)
        with source.client() as client, source.client() as stalled:
            client.call("SET", "large", os.urandom(20 << 20))
            stalled.send("SYNC")
            wait_until(lambda: "stopped reading" in source.output(), "the node gives up", 30)
            wait_until(lambda: b"cmd=sync" not in client.call("CLIENT", "LIST"), "it disconnects")
        wait_until(lambda: not any(name.startswith("spill-") for name in os.listdir(source.folder)),
                   "the file is gone")

    def test_who_has_no_snapshots_says_so(self):
        self.assertIn("refused", self.exported(free_port(), status=1))
        self.assertIn("needs a value", self.run_program(QUORIS, "export", "--rdb", status=1))


class MigrateTest(PairTest):
    def setUp(self):
        super().setUp()
        self.target = start_oracle()
        self.addCleanup(self.target.stop)

    def test_replies_are_the_same(self):
        closed = free_port()
        port = self.target.port
        self.same("SET", "a", "1")
        with self.target.client() as theirs:
            theirs.call("SET", "a", "2")
        for words in ((port, "none", 0, 1000), (port, "a", 0, 1000),
                      (port, "a", 0, 1000, "COPY", "REPLACE"),
                      (port, "a", 99, 1000), (port, "a", "x", 1000), (port, "a", 0, "x"),
                      (port, "a", 0, 1000, "WHAT"), (port, "a", 0, 1000, "AUTH"),
                      (port, "a", 0, 1000, "KEYS", "b"), (port, "", 0, 1000, "KEYS", "x", "y"),
                      (port, "a", 0, 1000, "COPY", "AUTH", "wrong"), (closed, "a", 0, 1000)):
            with self.subTest(words=words):
                self.same("MIGRATE", "127.0.0.1", *words)

    def test_keys_go_there_and_are_gone_here(self):
        ours = self.pairs[2].ours
        ours.ask("FLUSHALL")
        ours.call("SELECT", 5)
        self.addCleanup(ours.call, "SELECT", 0)
        ours.pipeline(list(commands()))
        keys = sorted(ours.call("KEYS", "*"))
        wanted = {key: value_of(ours, key) for key in keys}
        ours.call("PEXPIREAT", keys[0], 9_999_999_999_999)
        self.assertEqual(ours.call("MIGRATE", "127.0.0.1", self.target.port, "", 3, 5000, "KEYS",
                                   *keys), b"OK")
        self.assertEqual(ours.call("DBSIZE"), 0)
        with self.target.client() as theirs:
            theirs.call("SELECT", 3)
            self.assertEqual({key: value_of(theirs, key) for key in keys}, wanted)
            self.assertGreater(theirs.call("PTTL", keys[0]), 1_000_000)


if __name__ == "__main__":
    unittest.main()
