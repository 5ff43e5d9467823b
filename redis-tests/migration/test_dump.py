"""DUMP and RESTORE, both ways with redis-server: a value that was copied is the same value."""

import unittest

from support.compare import PairTest
from support.datasets.encodings import (commands, removals, stream_commands, stream_without_lag,
                                        value_of)
from support.harness import quoris_is_oracle
from support.resp import as_bytes


class DumpTest(PairTest):
    def copied(self, source, target):
        """All keys from one server to the other by DUMP and RESTORE."""
        source.ask("FLUSHALL")
        target.ask("FLUSHALL")
        keys = []
        for words in commands():
            self.assertFalse(source.ask(*words).is_error)
            keys.append(words[1])
        for key in keys:
            with self.subTest(key=key):
                payload = source.call("DUMP", key)
                self.assertEqual(target.ask("RESTORE", key, 0, payload).value, b"OK")
                self.assertEqual(value_of(source, key), value_of(target, key))
                encodings = {one.call("OBJECT", "ENCODING", key) for one in (source, target)}
                if source.call("TYPE", key) in (b"list", b"set") and b"intset" not in encodings:
                    continue  # Redis 7.0 has no listpacks for them
                self.assertEqual(len(encodings), 1, encodings)

    def test_what_redis_dumps_is_restored(self):
        self.copied(self.pairs[2].theirs, self.pairs[2].ours)

    def test_what_quoris_dumps_redis_restores(self):
        self.copied(self.pairs[2].ours, self.pairs[2].theirs)

    def streams_of(self, client):
        client.ask("FLUSHALL")
        keys = {}
        for key, *words in stream_commands():
            reply = client.ask(*words)
            self.assertFalse(reply.is_error, (words, reply.value))
            keys[key] = None
        return list(keys)

    def test_streams_both_ways(self):
        pair = self.pairs[2]
        for source, target in ((pair.theirs, pair.ours), (pair.ours, pair.theirs)):
            keys = self.streams_of(source)
            for round_of in ("whole", "with gaps"):
                for key in keys:
                    with self.subTest(key=key, round=round_of):
                        payload = source.call("DUMP", key)
                        self.assertEqual(
                            target.ask("RESTORE", key, 0, payload, "REPLACE").value, b"OK")
                        self.assertEqual(stream_without_lag(source, key),
                                         stream_without_lag(target, key))
                for words in removals():
                    source.ask(*words)

    @unittest.skipIf(quoris_is_oracle(), "it is compared with itself")
    def test_a_stream_is_dumped_to_the_byte(self):
        """Redis compresses as its memory happens to be; without that the bytes are defined."""
        pair = self.pairs[2]
        pair.theirs.ask("CONFIG", "SET", "rdbcompression", "no")
        self.addCleanup(pair.theirs.ask, "CONFIG", "SET", "rdbcompression", "yes")
        for key in self.streams_of(pair.theirs):
            if key == "stream:end":  # a block here doesn't span all of time
                continue
            with self.subTest(key=key):
                payload = pair.theirs.call("DUMP", key)
                pair.ours.ask("RESTORE", key, 0, payload, "REPLACE")
                self.assertEqual(pair.ours.call("DUMP", key), payload)
        # And as it is made here: no times are in it.
        for client in (pair.ours, pair.theirs):
            client.ask("FLUSHALL")
            for number in range(1000):
                client.ask("XADD", "made", f"{number}-1", "a", number, "b", "x" * (number % 70))
            client.ask("XGROUP", "CREATE", "made", "g", "5")
        self.same("DUMP", "made")

    def test_options_of_restore(self):
        oracle = self.pairs[2].theirs
        oracle.ask("SET", "from", "value")
        payload = oracle.call("DUMP", "from")
        for words in ((0, payload), (0, payload), (0, payload, "REPLACE"),
                      (50_000, payload, "replace"), (1, payload, "REPLACE", "ABSTTL"),
                      (33177117420000, payload, "REPLACE", "ABSTTL"), (-1, payload, "REPLACE"),
                      ("x", payload, "REPLACE"), (0, payload, "REPLACE", "IDLETIME", 500),
                      (0, payload, "REPLACE", "IDLETIME", -1), (0, payload, "REPLACE", "IDLETIME"),
                      (0, payload, "REPLACE", "FREQ", 256), (0, payload, "REPLACE", "FREQ", "x"),
                      (0, payload, "REPLACE", "FREQ", 5, "IDLETIME", 5), (0, payload, "NOSUCH"),
                      (0, payload[:-1], "REPLACE"), (0, b"\x00" + payload, "REPLACE"),
                      (0, b"", "REPLACE"), (0, as_bytes("x" * 30), "REPLACE")):
            with self.subTest(words=words):
                self.same("RESTORE", "key", *words)
                self.same("GET", "key")
                self.same("TTL", "key", how="approx", distance=2)
        self.same("RESTORE", "key", 0, payload, "REPLACE", "IDLETIME", 500)
        self.same("OBJECT", "IDLETIME", "key", how="approx", distance=2)
        self.same("DUMP", "nothing")
