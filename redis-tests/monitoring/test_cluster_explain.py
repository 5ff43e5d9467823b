"""What real nodes tell of their copies: EXPLAIN, WAITCONVERGED, REPAIR, lag, levels, the log."""

import unittest

from support.cluster import DOWN_S, JOIN_S, RETURN_S, SHARDED, Cluster, ClusterTest
from support.harness import quoris_is_oracle

SILENT_S = 1.0  # a node that doesn't answer holds EXPLAIN up for half of this


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("a cluster of Redis is not built by flags")


class Explained(ClusterTest):
    """One cluster for all tests. They leave it well."""

    @classmethod
    def setUpClass(cls):
        cls.shared = Cluster(*cls.SHAPE)
        cls.addClassCleanup(cls.shared.remove)
        cls.shared.start(3)
        cls.shared.wait(lambda: all(replica["answered"] for node in cls.shared.nodes
                                    for replica in node.ask("EXPLAIN", "key")["replicas"]),
                        "the replicas reach each other", JOIN_S)

    def number_of(self, node):
        return next(number for number, member in self.shared.nodes[0].members().items()
                    if member["name"] == node.name)

    def test_every_node_explains_a_key_alike(self):
        first = self.shared.nodes[0]
        self.assertEqual(first.ask("SET", "greeting", "hello"), "OK")
        self.assertEqual(first.ask("WAITCONVERGED", "5000"), 1)
        place = first.ask("RING", "KEY", "greeting")
        for node in self.shared.nodes:
            told = node.ask("EXPLAIN", "greeting")
            for same in ("slot", "partition", "epoch", "primary"):
                self.assertEqual(told[same], place[same])
            self.assertEqual(told["serving"], 1)
            self.assertEqual(told["partitions"], 512 if self.SHAPE == SHARDED else 1)
            copies = told["replicas"]
            self.assertEqual(sorted(copy["name"] for copy in copies), ["n1", "n2", "n3"])
            self.assertEqual([copy["role"] for copy in copies], ["primary", "replica", "replica"])
            self.assertEqual({(copy["answered"], copy["in-sync"], copy["lag"]) for copy in copies},
                             {(1, 1, 0)})
            self.assertEqual(len({copy["version"] for copy in copies}), 1)
            self.assertGreater(copies[0]["version"], 0)
        with first.client() as client:
            flat = client.call("EXPLAIN", "greeting")
        self.assertEqual(flat[::2], [b"slot", b"partition", b"epoch", b"primary", b"serving",
                                     b"hint-pending", b"replicas", b"partitions"])

    def test_a_node_that_is_held_still_is_shown_and_lags(self):
        key = "key"
        node, other, held = self.shared.primary_first(key)
        held.hold()
        try:
            self.assertEqual(node.ask("SET", key, "v"), "OK")
            told = self.shared.wait(lambda: node.ask("EXPLAIN", key), "it is explained", SILENT_S)
            self.assertEqual({copy["name"]: copy["answered"] for copy in told["replicas"]},
                             {node.name: 1, other.name: 1, held.name: 0})
            self.assertEqual(node.ask("WAITCONVERGED", "50"), 0)
        finally:
            held.release()
        self.shared.wait_agreed(3)
        self.assertEqual(node.ask("WAITCONVERGED", "20000"), 1)
        lag = node.info("replication")[f"replicas_at{self.number_of(held)}"]
        self.assertRegex(lag, r"lag=0,lag_bytes=0,lag_ms=0$")
        self.shared.wait_settled()

    def test_requests_are_counted_by_level(self):
        node = self.shared.nodes[1]
        node.ask("CONFIG", "RESETSTAT")
        for key in range(30):
            self.assertEqual(node.ask("SET", f"counted{key}", "v"), "OK")
            self.assertEqual(node.ask("CONSISTENCY", "STRONG", "GET", f"counted{key}"), "v")
        told = node.info("consistency")
        self.assertEqual(told["consistency_writes_quorum"], "answered=30,refused=0,uncertain=0")
        self.assertEqual(told["consistency_reads_strong"], "answered=30,refused=0,uncertain=0")
        self.assertEqual(told["consistency_writes_all"], "answered=0,refused=0,uncertain=0")

    def test_the_log_tells_a_write_s_way(self):
        key = "key"
        node = self.shared.primary_of(key)
        partition = node.ask("RING", "KEY", key)["partition"]
        before = len(node.output())
        node.ask("SET", key, "1")
        self.assertNotIn(f"partition {partition}: ", node.output()[before:])
        node.ask("CONFIG", "SET", "log-debug", "replication")
        node.ask("SET", key, "2")
        self.assertEqual(node.ask("WAITCONVERGED", "5000"), 1)
        node.ask("CONFIG", "SET", "log-debug", "")
        told = node.output()[before:]
        others = [self.number_of(other) for other in self.shared.others(node)]
        for step in (r"replicating the write at offset [0-9]+ \([0-9]+ bytes",
                     *[f"the replica on node {other} acknowledged offset" for other in others],
                     "a write waited for replicas to acknowledge offset [0-9]+, and has succeeded"):
            self.assertRegex(told, f"partition {partition}: {step}")


class Sharded(Explained):
    SHAPE = SHARDED


class Watched(ClusterTest):
    def test_comparisons_pause_happen_at_a_word_and_go_on(self):
        cluster = self.cluster(3, "--partitions", "1")
        primary = cluster.primary_of("any")
        one, other = cluster.others(primary)

        def compared():
            return [node.ask("REPAIR", "STATUS")["compared"] for node in (one, other)]

        self.assertEqual(primary.ask("REPAIR", "PAUSE"), "OK")
        self.assertEqual(primary.ask("WAITCONVERGED", "5000"), 1)
        before = compared()
        self.assertEqual(primary.ask("CONFIG", "SET", "repair-interval", "1"), "OK")
        unpaused = self.cluster(2, "--partitions", "1", "--repair-interval", "1")
        unpaused.wait(lambda: sum(node.ask("REPAIR", "STATUS")["compared"]
                                  for node in unpaused.nodes) > 2, "another compares", RETURN_S)
        self.assertEqual(compared(), before)
        self.assertEqual([node.ask("REPAIR", "NOW") for node in (primary, one)], [2, 0])
        cluster.wait(lambda: compared() == [count + 1 for count in before], "once", RETURN_S)
        self.assertEqual(primary.ask("REPAIR", "RESUME"), "OK")
        cluster.wait(lambda: min(compared()) > max(before) + 2, "again and again", RETURN_S)

    def test_the_log_tells_of_a_node_that_fails_and_returns(self):
        cluster = self.cluster(3, "--partitions", "1", "--log-debug", "gossip repair")
        primary = cluster.primary_of("any")
        away = cluster.others(primary)[0]
        before = len(primary.output())
        away.kill()
        cluster.wait(lambda: cluster.all_say(away.name, "DOWN"), "it is down", DOWN_S)
        self.assertEqual(primary.ask("SET", "missed", "1"), "OK")
        away.begin()
        cluster.wait_agreed(3)
        self.assertEqual(primary.ask("WAITCONVERGED", "20000"), 1)
        self.assertRegex("".join(node.output() for node in cluster.others(away)),
                         f"{away.name} is suspected of being down by node [0-9]")
        self.assertRegex(primary.output()[before:], "partition 0: resyncing the replica on node")
        self.assertIn("partition 0: this replica is in sync at offset", away.output())


if __name__ == "__main__":
    unittest.main()
