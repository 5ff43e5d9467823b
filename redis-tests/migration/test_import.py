"""`quoris import`: the keys of redis-server's files, in a running Quoris."""

import base64
import gzip
import lzma
import os
import shutil
import subprocess
import tempfile
import unittest

from support.datasets.encodings import commands, removals, stream_commands, value_of
from support.harness import QUORIS, need_quoris, start_oracle, start_quoris, wait_until

SOME_LEFT_OUT = 3


def log_of(*requests):
    """An append-only file with these commands."""
    return b"".join(
        b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)
        for words in requests)


class ImportTest(unittest.TestCase):
    def setUp(self):
        need_quoris()
        self.directory = tempfile.mkdtemp(prefix="quoris-import-")
        self.addCleanup(shutil.rmtree, self.directory)
        self.target = start_quoris()
        self.addCleanup(self.target.stop)

    def redis(self, *arguments):
        server = start_oracle("--dir", self.directory, *arguments)
        self.addCleanup(server.stop)
        with server.client() as client:
            wait_until(lambda: not client.ask("PING").is_error, "its data is loaded")
        return server

    def imported(self, path, status=0, options=()):
        """What the program says."""
        done = subprocess.run(
            [QUORIS, "import", path, "--to", f"127.0.0.1:{self.target.port}", *options],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False, text=True)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def file(self, name, content):
        path = os.path.join(self.directory, name)
        with open(path, "wb") as file:
            file.write(content)
        return path

    def keys(self):
        with self.target.client() as client:
            return sorted(client.call("KEYS", "*"))

    def fill(self, client):
        """Keys of all types, in two databases, some with an end."""
        for words in commands():
            self.assertFalse(client.ask(*words).is_error)
        for _, *words in stream_commands():
            self.assertFalse(client.ask(*words).is_error, words)
        for words in removals():
            client.ask(*words)
        client.ask("SET", "soon", "x", "PX", 1)
        client.ask("SET", "late", "x", "EX", 5000)
        client.ask("SELECT", 3)
        client.ask("SET", "elsewhere", "x")
        client.ask("SELECT", 0)

    def check(self, source):
        """Both have the same keys, with the same values and times."""
        with source.client() as theirs, self.target.client() as ours:
            for database in (3, 0):
                theirs.ask("SELECT", database)
                ours.ask("SELECT", database)
                keys = sorted(theirs.call("KEYS", "*"))
                self.assertEqual(sorted(ours.call("KEYS", "*")), keys)
                self.assertTrue(keys)
                for key in keys:
                    self.assertEqual(value_of(ours, key), value_of(theirs, key), key)
                    self.assertEqual(ours.call("PEXPIRETIME", key), theirs.call("PEXPIRETIME", key))

    def test_a_dump(self):
        source = self.redis()
        with source.client() as client:
            self.fill(client)
            wait_until(lambda: not client.call("EXISTS", "soon"), "its time is over")
            client.ask("SAVE")
        said = self.imported(os.path.join(self.directory, "dump.rdb"))
        self.assertRegex(said, r"imported \d+ keys")
        self.check(source)
        self.assertIn("--replace", self.imported(self.directory, status=1))
        self.imported(self.directory, options=["--replace"])
        self.check(source)

    def test_a_log_of_commands(self):
        source = self.redis("--appendonly", "yes")
        with source.client() as client:
            self.fill(client)
            client.ask("BGREWRITEAOF")
            wait_until(lambda: b"aof_rewrite_in_progress:0" in client.call("INFO", "persistence")
                       and b"aof_rewrite_scheduled:0" in client.call("INFO", "persistence"),
                       "the log is written anew", 30)
            # What comes behind the dump that the log begins with.
            client.ask("MULTI")
            client.ask("RPUSH", "list:words:5", "later")
            client.ask("DEL", "string:1")
            client.ask("EXEC")
            client.ask("HINCRBY", "counted", "field", 5)
            client.ask("XREADGROUP", "GROUP", "12", "ann", "COUNT", 5, "STREAMS",
                       "stream:5000", ">")
            client.ask("XADD", "stream:5000", "MAXLEN", "~", 4000, "*", "a", "b")
            client.ask("EXPIRE", "counted", 1000)
            client.ask("SELECT", 3)
            client.ask("RENAME", "elsewhere", "renamed")
        source.stop()
        log = os.path.join(self.directory, "appendonlydir", "appendonly.aof.2.incr.aof")
        whole = os.path.getsize(log)
        with open(log, "ab") as file:  # a torn end
            file.write(b"*3\r\n$3\r\nSET\r\n$4\r\ntorn\r\n$10\r\nab")
        said = self.imported(self.directory, status=SOME_LEFT_OUT)
        self.assertIn(f"NOT TAKEN: the last 30 bytes of a file, from byte {whole} on", said)
        with open(log, "r+b") as file:
            file.truncate(whole)
        self.check(self.redis("--appendonly", "yes"))

    def test_a_dump_that_is_newer_than_the_log_makes_a_directory_ambiguous(self):
        with self.redis().client() as client:
            client.pipeline([("SET", "dumped", 1), ("SAVE",)])
        dump = os.path.join(self.directory, "dump.rdb")
        log = self.file("appendonly.aof", log_of((b"SET", b"logged", b"1")))
        os.utime(log, (2000, 2000))
        said = self.imported(self.directory, status=1)
        self.assertIn(dump, said)
        self.assertIn(log, said)
        os.utime(dump, (1000, 1000))
        self.assertIn("skipping " + dump, self.imported(self.directory))
        self.assertEqual(self.keys(), [b"logged"])

    def test_what_is_not_taken_is_named(self):
        self.file("appendonly.aof", log_of(
            (b"SET", b"string", b"x"), (b"MODULE.ADD", b"tree", b"leaf"),
            (b"SET", b"string:2", b"x")))
        said = self.imported(self.directory, status=SOME_LEFT_OUT)
        self.assertIn("MODULE.ADD, which is unknown here, 1 time: \"tree\"", said)
        with self.target.client() as client:
            self.assertEqual(client.call("DBSIZE"), 2)

    def test_a_module_whose_data_is_skipped_is_named(self):
        module = base64.urlsafe_b64decode("ft_index0AAA")[:8]
        record = b"\xf7\x81%s\x02\x01\x02\x01\x00" % module
        path = self.file("stack.rdb", b"REDIS0011%s\xff" % record + bytes(8))
        self.assertIn('data, 1 time: "ft_index0"', self.imported(path, status=SOME_LEFT_OUT))

    def test_damage_is_named_with_its_place(self):
        source = self.redis()
        with source.client() as client:
            self.fill(client)
            client.ask("SAVE")
        path = os.path.join(self.directory, "dump.rdb")
        with open(path, "r+b") as file:
            file.seek(os.path.getsize(path) // 2)
            file.write(b"\xff" * 50)
        self.assertRegex(self.imported(path, status=1), r"dump\.rdb: .*at byte \d+")
        with open(path, "wb") as file:
            file.write(b"REDIS0018\xf0")
        self.assertIn("the unknown type or opcode 240",
                      self.imported(path, status=1, options=["--replace"]))
        self.assertIn("cannot open", self.imported(path + ".missing", status=1))

    def test_files_of_redis_8_10_and_valkey_9_2(self):
        """No package has these releases, so the bytes follow the description of their formats."""
        end = b"\xff" + bytes(8)
        template = b"\xf2\x05\x02\x03age\x04name"
        compact = b"\x20\x03ann\x05\xc0\x2a\x03Ann" + b"\x1f\x03bob\x01\x01\x04name\x03Bob"
        self.imported(self.file("redis.rdb", b"REDIS0015" + template + compact + end))
        paths = b"\x17\x05paths\x01\x01p\x01\x01f\x01v" + b"\x00\x05plain\x01x"
        said = self.imported(self.file("valkey.rdb", b"VALKEY081" + paths + end),
                             status=SOME_LEFT_OUT, options=["--replace"])
        self.assertIn('NOT TAKEN: a path hash, 1 time: "paths"', said)
        self.assertEqual(self.keys(), [b"ann", b"bob", b"plain"])
        with self.target.client() as client:
            self.assertEqual(client.call("HMGET", "ann", "age", "name"), [b"42", b"Ann"])
            self.assertEqual(client.call("HGETALL", "bob"), [b"name", b"Bob"])

    def test_a_file_of_redis_8_12(self):
        time = (2**42).to_bytes(8, "little")
        listpack = b"\x0c\0\0\0\x02\0\x81a\x02\x00\x01\xff"
        keys = (b"\xf1\x00\x07blessed\x01x", b"\x21\x04bits\x09\x03abc",
                b"\x22\x05small" + time + b"\x0c" + listpack,
                b"\x23\x05large" + time + b"\x02\x01\x01a\x00\x01b",
                b"\x24\x04rate\x81" + time, b"\x00\x05plain\x01x")
        path = self.file("redis.rdb", b"REDIS0017" + b"".join(keys) + b"\xff" + bytes(8))
        said = self.imported(path, status=SOME_LEFT_OUT)
        for line in ('eviction (BLESS), 1 time: "blessed"', 'a compressed bitmap, 1 time: "bits"',
                     "a set with expiring members, 2 times", '(GCRA), 1 time: "rate"'):
            self.assertIn(line, said)
        self.assertEqual(self.keys(), [b"blessed", b"plain"])

    def test_files_of_other_kinds_are_refused(self):
        log = log_of((b"SET", b"a", b"x"))
        packed = gzip.compress(log)
        for content, said in (
                (bytes(5000), "neither an RDB file nor an append-only file"),
                (b"# only a comment\n", "neither an RDB file"),
                (b"", "the file is empty"),
                (lzma.compress(log), "is in xz format; unpack it first"),
                (packed[:-3], "the gzip data is truncated"),
                (packed[:-8] + bytes(4) + packed[-4:], "incorrect data check"),
                (packed + b"junk", "the gzip data is damaged")):
            self.assertIn(said, self.imported(self.file("backup", content), status=1))
        self.file("dump.rdb", log)
        os.mkdir(os.path.join(self.directory, "appendonlydir"))
        self.assertIn("no appendonly.aof.manifest", self.imported(self.directory, status=1))
        for content, said in ((b"", "names no file"), (b"file a seq 1 type x\n", "line 1")):
            self.assertIn(said, self.imported(self.file("my.manifest", content), status=1))
        self.assertEqual(self.keys(), [])

    def test_a_wrong_length_is_no_success(self):
        log = log_of(*((b"SET", b"key%d" % number, b"value") for number in range(3)))
        for length in (b"9999", b"%d" % (2**64 - 1)):
            path = self.file("log", log.replace(b"key1\r\n$5", b"key1\r\n$" + length))
            said = self.imported(path, status=SOME_LEFT_OUT, options=["--replace"])
            self.assertIn(f"from byte {len(log) // 3} on", said)
            self.assertEqual(self.keys(), [b"key0"])

    def test_gzipped_files_are_read(self):
        dump = b"REDIS0009\xfe\x00\x00\x01a\x01v\xff" + bytes(8)
        self.file("dump.rdb.gz", gzip.compress(dump))
        self.imported(self.directory)
        self.assertEqual(self.keys(), [b"a"])
        value = os.urandom(300_000) + bytes(700_000)
        log = log_of((b"SET", b"b", value))
        self.file("my.1.incr.aof.gz", gzip.compress(log[:9]) + gzip.compress(log[9:]) + bytes(9))
        manifest = self.file("my.manifest.gz", gzip.compress(b"file my.1.incr.aof seq 1 type i\n"))
        self.imported(manifest, options=["--replace"])
        with self.target.client() as client:
            self.assertEqual(client.call("GET", "b"), value)

    def test_keys_that_the_target_refuses_are_counted_and_the_rest_goes_on(self):
        large = bytes(1_100_000)
        path = self.file("log", log_of(
            (b"SET", b"ok:1", b"x"), (b"SET", b"secret", b"x"), (b"RPUSH", b"secrets", b"x"),
            (b"SET", b"ok:large", large), (b"RPUSH", b"ok:list", b"x", large),
            (b"SADD", b"ok:2", b"x"), (b"SELECT", b"20"), (b"SET", b"ok:3", b"x"),
            (b"SET", b"ok:4", b"x")))
        with self.target.client() as client:
            client.call("ACL", "SETUSER", "mover", "on", ">pw", "~ok:*", "+@all")
            client.call("CONFIG", "SET", "proto-max-bulk-len", "1mb")
        said = self.imported(path, SOME_LEFT_OUT, ["--user", "mover", "--password", "pw"])
        self.assertIn("imported 2 keys", said)
        for reason in ("NOPERM", "invalid bulk length", "database 20"):
            self.assertRegex(said, f"NOT TAKEN: .*{reason}.*, 2 times")
        self.assertEqual(self.keys(), [b"ok:1", b"ok:2"])

    def large_list(self, key):
        """Returns an AOF with a list of 12 MB, which is too large for a transaction."""
        items = [os.urandom(100_000) for _ in range(120)]
        return self.file("log", log_of((b"RPUSH", key, *items), (b"PEXPIREAT", key, b"9" * 13)))

    def test_a_collection_that_fails_midway_keeps_its_old_value(self):
        path = self.large_list(b"list")
        with self.target.client() as client:
            client.call("RPUSH", "list", "old")
            client.call("CONFIG", "SET", "maxmemory", "8mb")
            self.assertIn("OOM", self.imported(path, SOME_LEFT_OUT, ["--replace"]))
            self.assertEqual(client.call("LRANGE", "list", 0, -1), [b"old"])
            self.assertEqual(self.keys(), [b"list"])
            client.call("CONFIG", "SET", "maxmemory", 0)
            self.imported(path, options=["--replace"])
            self.assertEqual(client.call("LLEN", "list"), 120)
            self.assertEqual(client.call("PEXPIRETIME", "list"), int("9" * 13))
            self.assertEqual(self.keys(), [b"list"])

    def test_a_value_above_the_query_buffer_limit_is_named_and_skipped(self):
        large = os.urandom(3_000_000)
        path = self.file("log", log_of(
            (b"SET", b"string", large), (b"RPUSH", b"list", *[large] * 3), (b"SET", b"ok", b"x")))
        with self.target.client() as client:
            client.call("CONFIG", "SET", "client-query-buffer-limit", "1mb")
        said = self.imported(path, SOME_LEFT_OUT)
        for key in "string", "list":
            self.assertRegex(said, f'NOT TAKEN: .*client-query-buffer-limit.*"{key}"')
        self.assertEqual(self.keys(), [b"ok"])

    def test_a_json_filter_that_depends_on_the_version_is_reported(self):
        path = self.file("log", log_of(
            (b"JSON.SET", b"doc", b"$", b'[{"tags":["a","b"]},{"tags":[]}]'),
            (b"JSON.DEL", b"doc", b'$[?(@.tags[*]=="a")]')))
        self.assertRegex(self.imported(path, SOME_LEFT_OUT), 'NOT TAKEN: .*RedisJSON.*"doc"')

    def test_a_target_that_refuses_transactions_loses_no_key(self):
        path = self.file("log", log_of((b"RPUSH", b"list", b"new")))
        with self.target.client() as client:
            client.call("RPUSH", "list", "old")
            client.call("ACL", "SETUSER", "mover", "on", ">pw", "~*", "+@all", "-@transaction",
                        "-restore")
        said = self.imported(path, 1, ["--replace", "--user", "mover", "--password", "pw"])
        self.assertIn("'multi'", said)
        self.assertEqual(self.keys(), [b"list"])
