"""A platform that sees only readiness restarts and replaces every node, and no query fails.

SEARCH_ROLLOUT=full uses 200 MB of text and 50,000 vectors.
"""

import concurrent.futures
import itertools
import os
import random
import struct
import tempfile
import threading
import time

from support.cluster import SHARDED, ClusterTest
from support.fixtures.platform import Platform

IS_FULL = os.environ.get("SEARCH_ROLLOUT") == "full"
PAGES, VECTORS, DIMENSIONS = (20_000, 50_000, 128) if IS_FULL else (200, 500, 8)
PAGE_BYTES = 10_000
INDEXING_S = 900 if IS_FULL else 120
UNLINKED_MAX = 4096
WORDS = ["".join(letters) for letters in itertools.product(*["bdfgkmprtv", "aiou"] * 3)]


def page(number):
    """Words with frequencies as in a natural language."""
    draw = random.Random(number).random
    words = (WORDS[int(len(WORDS) ** draw()) - 1] for _ in range(PAGE_BYTES // 7))
    return "common " + " ".join(words)


def vector(number):
    centre, own = random.Random(number % 50), random.Random(number)
    return struct.pack(f"<{DIMENSIONS}f",
                       *(centre.random() + own.random() / 2 for _ in range(DIMENSIONS)))


QUERIES = [
    (["FT.SEARCH", "pages", "common", "NOCONTENT"], PAGES),
    (["FT.SEARCH", "vectors", "*", "LIMIT", 0, 0], VECTORS),
    (["FT.SEARCH", "vectors", "*=>[KNN 10 @v $q]", "NOCONTENT", "PARAMS", 2, "q", vector(0),
      "DIALECT", 2], 10),
]


def is_indexed(node):
    info = node.info("search")
    return (int(info["search_documents"]) == PAGES + VECTORS
            and int(info["search_pending_vectors"]) <= UNLINKED_MAX)


class BalancedPlatform(Platform):
    """Also acts as the load balancer: it sends queries to the ready nodes."""

    def __init__(self, *arguments):
        self.balancer, self.ready, self.early = threading.Lock(), {}, []
        self.has_data = False
        super().__init__(*arguments)

    def wait_long(self, holds, what):
        """Indexing may outlast the limit of Cluster.wait."""
        end = time.monotonic() + INDEXING_S
        while not holds():
            assert time.monotonic() < end, f"{what}: timed out\n{self.cluster.describe()}"
            time.sleep(0.02)

    def wait_ready(self, nodes):
        self.wait_long(lambda: all(map(self.is_ready, nodes)), "the started nodes are ready")
        self.early += [node.name for node in nodes if self.has_data and not is_indexed(node)]
        with self.balancer:
            self.ready.update({node: node.client() for node in nodes})
        if self.has_data:
            self.query()

    def stop(self, node, is_clean=True):
        with self.balancer:
            self.ready.pop(node).close()
        super().stop(node, is_clean)

    def query(self):
        with self.balancer:
            for (node, client), (words, total) in itertools.product(self.ready.items(), QUERIES):
                reply = client.ask(*words)
                assert not reply.is_error and reply.plain()[0] == total, (
                    f"{words[2]} gets {reply.raw[:200]}\n{node.tail()}")


class OnePartition(ClusterTest):
    def load(self, platform):
        commands = itertools.chain(
            (["HSET", f"page:{i}", "text", page(i)] for i in range(PAGES)),
            (["HSET", f"vector:{i}", "v", vector(i)] for i in range(VECTORS)),
            ["FT.CREATE pages PREFIX 1 page: SCHEMA text TEXT".split(),
             f"FT.CREATE vectors PREFIX 1 vector: SCHEMA v VECTOR HNSW 6 TYPE FLOAT32 "
             f"DIM {DIMENSIONS} DISTANCE_METRIC L2".split()])
        with platform.machines[0].client() as client:
            while batch := list(itertools.islice(commands, 100)):
                self.assertEqual([one.raw for one in client.pipeline(batch) if one.is_error], [])
        platform.wait_long(lambda: all(map(is_indexed, platform.machines)), "the first build")
        platform.has_data = True

    def test_no_query_at_a_ready_node_fails(self):
        endpoints = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "endpoints")
        platform = BalancedPlatform(self.cluster(), endpoints, "secret")
        platform.cluster.wait_settled()
        self.load(platform)
        done = threading.Event()

        def keep_querying():
            while not done.wait(0.05):
                platform.query()

        with concurrent.futures.ThreadPoolExecutor() as pool:
            queries = pool.submit(keep_querying)
            try:
                platform.restart_machines()
                platform.replace_machines(killed=[])
            finally:
                done.set()
            queries.result()
        self.assertEqual(platform.early, [], "nodes were ready before their indexes")


class Sharded(OnePartition):
    SHAPE = SHARDED
