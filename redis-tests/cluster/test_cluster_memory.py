"""A node of a cluster whose memory is at its maxmemory, while the others have room."""

import unittest

from support.cluster import SHARDED, Cluster, ClusterTest
from support.harness import quoris_is_oracle

VALUE = "v" * 1000
KEYS = 20_000
FULL = "OOM command not allowed when used memory > 'maxmemory'."


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("a cluster of Redis is not built by flags")


class FullNode(ClusterTest):
    def setUp(self):
        # What a node remembers of changes counts, too.
        self.cluster = Cluster(*self.SHAPE, "--repl-backlog-size", "16kb")
        self.addCleanup(self.cluster.remove)
        self.cluster.start(3)
        self.first, _, self.full = self.cluster.primary_first()
        self.write(0, KEYS)
        self.assertEqual(self.first.ask("WAITCONVERGED", "20000"), 1)

    def write(self, begin, end):
        """Returns the errors."""
        with self.first.client() as client:
            replies = client.pipeline([("SET", f"key{key}", VALUE) for key in range(begin, end)])
        return [reply.value.decode() for reply in replies if reply.is_error]

    def used(self):
        """As far as it counts towards maxmemory."""
        memory = self.full.info("memory")
        return int(memory["used_memory"]) - int(memory["mem_not_counted_for_evict"])

    def limit_by(self, share):
        """The full node may keep so much of its data."""
        dataset = int(self.full.info("memory")["used_memory_dataset"])
        limit = int(self.used() - (1 - share) * dataset)
        self.assertEqual(self.full.ask("CLUSTER", "CONFIG", "LOCAL", "maxmemory", str(limit)), "OK")

    def evicted(self):
        """By each node."""
        return [int(node.info("stats")["evicted_keys"]) for node in self.cluster.nodes]

    def keys(self):
        return self.first.ask("DBSIZE")

    def test_its_share_of_the_keys_goes_and_writes_go_on(self):
        for node in self.cluster.nodes:
            node.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        self.limit_by(0.7)
        self.cluster.wait(lambda: sum(self.evicted()) > 0.2 * KEYS, "keys are evicted", 10)
        self.assertEqual(self.write(KEYS, 2 * KEYS), [])
        self.assertEqual(self.first.ask("WAITCONVERGED", "20000"), 1)
        self.assertEqual(sum(map(bool, self.evicted())), 3 if self.SHAPE == SHARDED else 1,
                         "each primary evicts")
        self.assertGreater(self.keys(), 0.5 * KEYS)
        self.assertLess(self.keys(), 0.9 * KEYS)

    def test_where_no_key_may_go_writes_are_refused_until_there_is_room(self):
        self.limit_by(0.7)
        self.cluster.wait(lambda: len(self.write(0, 100)) == 100, "all partitions are full", 10)
        self.assertEqual(self.write(0, 100)[0], FULL)
        self.assertEqual(self.keys(), KEYS)
        self.assertEqual(self.full.ask("CLUSTER", "CONFIG", "LOCAL", "maxmemory", "0"), "OK")
        self.cluster.wait(lambda: not self.write(0, 100), "there is room", 10)


class Sharded(FullNode):
    SHAPE = SHARDED


if __name__ == "__main__":
    unittest.main()
