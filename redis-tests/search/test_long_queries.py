"""A query that takes many turns ends under steady writes, and answers for one moment."""

import concurrent.futures
import itertools
import unittest

from support.harness import need_quoris, start_quoris

DOCUMENTS = 2000
# Each infix walks the whole dictionary, and finds nothing.
SLOW = "|".join(f"*none{i}*" for i in range(100))


def setUpModule():
    need_quoris()


class SteadyWrites(unittest.TestCase):
    def test_a_prefix_finds_the_words_that_appear_during_the_query(self):
        server = start_quoris()
        self.addCleanup(server.stop)
        reader, writer = (self.enterContext(server.client()) for _ in range(2))
        writes = (["HSET", f"d:{i % DOCUMENTS}", "t", f"word{i}"] for i in itertools.count())
        writer.call("FT.CREATE", "i", "SCHEMA", "t", "TEXT")
        writer.pipeline(list(itertools.islice(writes, DOCUMENTS)))
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            query = pool.submit(reader.call, "FT.SEARCH", "i", f"word*|{SLOW}", "NOCONTENT",
                                "LIMIT", 0, 2 * DOCUMENTS, "TIMEOUT", 600_000)
            while not query.done():
                writer.pipeline(list(itertools.islice(writes, 50)))
        total, *keys = query.result()
        self.assertEqual(total, DOCUMENTS)
        self.assertCountEqual(keys, [b"d:%d" % i for i in range(DOCUMENTS)])
