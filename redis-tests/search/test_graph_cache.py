"""The links of a vector index survive a restart, and nothing depends on their file."""

import pathlib
import random
import struct
import unittest

from support.harness import STOP_DEADLINE_S, start_quoris, wait_until

DIMENSIONS = 64


def vector(number):
    rng = random.Random(number)
    return struct.pack(f"<{DIMENSIONS}f", *(rng.random() for _ in range(DIMENSIONS)))


class GraphCache(unittest.TestCase):
    def setUp(self):
        self.server = start_quoris("--appendonly", "yes")
        self.addCleanup(self.server.stop)
        self.file = pathlib.Path(self.server.folder, "graphs.cache")
        self.idle_cpu_s = self.server.cpu_s()

    def call(self, *words):
        with self.server.client() as client:
            return client.call(*words)

    def build(self, count, width=20):
        self.call(*f"FT.CREATE points SCHEMA v VECTOR HNSW 8 TYPE FLOAT32 DIM {DIMENSIONS} "
                   f"DISTANCE_METRIC L2 EF_CONSTRUCTION {width}".split())
        with self.server.client() as client:
            client.pipeline([("HSET", number, "v", vector(number)) for number in range(count)])
        return self.wait_linked()

    def wait_linked(self):
        """Returns the CPU time of the process beyond that of an empty start."""
        def is_linked():
            fields = self.call("FT.INFO", "points")
            return int(fields[fields.index(b"indexing") + 1]) == 0

        wait_until(is_linked, "all vectors are linked", 120, 0.05)
        return self.server.cpu_s() - self.idle_cpu_s

    def restart(self):
        self.server.kill()
        self.server.start()
        return self.wait_linked()

    def nearest(self, number):
        return self.call("FT.SEARCH", "points", "*=>[KNN 1 @v $q EF_RUNTIME 35]", "NOCONTENT",
                         "PARAMS", 2, "q", vector(number), "DIALECT", 2)[1]

    def test_a_start_after_a_clean_stop_does_not_link_again(self):
        build_s = self.build(2000, width=1000)
        self.server.process.terminate()
        self.assertTrue(self.server.ends_within(STOP_DEADLINE_S))
        self.assertLess(self.restart(), build_s / 2)
        self.assertEqual(self.nearest(1234), b"1234")

    def test_a_stale_or_damaged_file_changes_no_answer(self):
        self.build(400)
        self.call("SAVE")
        saved = self.file.read_bytes()
        self.call("RENAME", 10, "renamed")
        self.call("HSET", 11, "v", vector(1000))
        for content in (saved, saved[:-100], b"", saved[:100] + b"damage" + saved[106:]):
            self.file.write_bytes(content)
            self.restart()
            self.assertEqual([self.nearest(number) for number in (10, 1000, 399)],
                             [b"renamed", b"11", b"399"])
        self.assertIn("graphs.cache is damaged", self.server.output())

    def test_a_snapshot_succeeds_if_the_file_cannot_be_written(self):
        self.build(10)
        self.file.mkdir()
        self.assertEqual(self.call("SAVE"), b"OK")
        wait_until(lambda: "cannot save the cache" in self.server.output(), "it is logged")
        self.restart()
        self.assertEqual(self.nearest(3), b"3")

    def test_the_file_goes_with_the_last_graph(self):
        self.build(10)
        self.call("SAVE")
        self.assertTrue(self.file.exists())
        self.call("FT.DROPINDEX", "points")
        self.call("SAVE")
        self.assertFalse(self.file.exists())
