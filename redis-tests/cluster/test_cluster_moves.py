"""Operators change a cluster by day: a leave that is taken back, moves that are paused, another
replication factor, while clients write. No client sees an error, and nothing is lost."""

import unittest

from support.cluster import JOIN_S, LEAVE_S, SHARDED, ClusterTest
from support.fixtures.counters import Writer

KEYS = 20_000
MOVE_S = 20.0


class Moves(ClusterTest):
    def plan(self, node, *wish):
        return node.ask("CLUSTER", "PLAN", *wish) or {}

    def fill(self, node):
        client = node.client(2)
        for first in range(0, KEYS, 100):
            words = [word for i in range(first, first + 100) for word in (f"key:{i}", "x" * 100)]
            self.assertEqual(client.call("MSET", *words), b"OK")
        client.close()

    def writers(self, nodes):
        writers = [Writer(node, number) for number, node in enumerate(nodes)]
        for writer in writers:
            writer.start()
        return writers

    def settle(self, cluster, what):
        cluster.wait(lambda: all(self.plan(node).get("state") == "settled" for node in cluster.up),
                     what, MOVE_S)

    def test_a_leave_is_cancelled_moves_are_paused_and_the_factor_changes(self):
        cluster = self.cluster(4, *SHARDED)
        first, second, third, fourth = cluster.nodes
        self.fill(first)
        writers = self.writers([first, second, third])

        # What a leave would do, and how long that takes; then a slow one, which is taken back.
        supposed = self.plan(second, "LEAVE", "n4")
        self.assertGreater(supposed["replicas-to-create"], 300)
        self.assertGreaterEqual(supposed["seconds-left"], 1)
        self.assertRegex(supposed["nodes"]["n4"], r"^\d+ -> 0 copies$")
        self.assertEqual(self.plan(second)["to-move"], 0)
        self.assertEqual(second.ask("CONFIG", "SET", "rebalance-rate", "50"), "OK")
        self.assertEqual(first.ask("CLUSTER", "LEAVE", "n4"), "OK")
        cluster.wait(lambda: self.plan(third).get("replicas-created", 0) > 20, "replicas move",
                     MOVE_S)
        self.assertIn("MOVES", third.ask("NODES")[0])

        # Paused, it stays so when the leader is another one.
        self.assertEqual(second.ask("CLUSTER", "REBALANCE", "PAUSE"), "OK")
        cluster.wait(lambda: all(self.plan(node).get("moving") == 0 for node in cluster.up),
                     "nothing moves", JOIN_S)
        left = self.plan(first)["to-move"]
        self.assertGreater(left, 0)
        leader = cluster.wait(cluster.leader, "a leader", JOIN_S)
        self.assertEqual(leader.ask("CLUSTER", "FAILOVER"), "OK")
        cluster.wait(lambda: cluster.leader() not in (None, leader), "another leader", JOIN_S)
        for node in cluster.up:
            self.assertEqual(node.info("cluster")["cluster_rebalancing"], "paused")
        self.assertEqual(self.plan(first)["to-move"], left)

        self.assertEqual(third.ask("CLUSTER", "CANCEL"), "OK")
        self.assertEqual(third.ask("CLUSTER", "REBALANCE", "RESUME"), "OK")
        self.assertEqual(first.ask("CONFIG", "SET", "rebalance-rate", "0"), "OK")
        self.settle(cluster, "the fourth node has its copies again")
        self.assertEqual(fourth.state_of("n4"), "ALIVE")
        with self.assertRaisesRegex(AssertionError, "nothing to cancel"):
            first.ask("CLUSTER", "CANCEL")

        for factor in ("2", "3", "2"):
            self.assertEqual(second.ask("CONFIG", "SET", "replication-factor", factor), "OK")
            cluster.wait(lambda: str(self.plan(first).get("replication-factor")) == factor,
                         f"{factor} copies of each", MOVE_S)
            self.settle(cluster, f"all have {factor} copies")
            for node in cluster.up:
                self.assertEqual(node.ask("CONFIG", "GET", "replication-factor"),
                                 {"replication-factor": factor})

        for writer in writers:
            writer.end()
            self.assertEqual(writer.errors, [])
            self.assertGreater(len(writer.written), 100)
        for writer in writers:
            keys = list(writer.written)
            self.assertEqual(fourth.ask("MGET", *keys), [writer.written[key] for key in keys])
        self.assertEqual(fourth.ask("DBSIZE"),
                         KEYS + sum(len(writer.written) for writer in writers))

    def test_what_the_map_has_wins_over_the_start_of_a_node(self):
        cluster = self.cluster(2)
        first, second = cluster.nodes
        self.assertEqual(first.ask("CONFIG", "SET", "consistency", "ONE"), "OK")
        self.assertEqual(second.ask("CONFIG", "SET", "weight", "2"), "OK")
        third = cluster.add("--consistency", "ALL", "--replication-factor", "2")
        third.begin()
        cluster.wait_agreed(3, JOIN_S)
        self.assertEqual(third.ask("CONFIG", "GET", "consistency"), {"consistency": "ONE"})
        self.assertEqual(third.ask("CONFIG", "GET", "replication-factor"),
                         {"replication-factor": "3"})
        self.assertIn("configured consistency ALL: the cluster-wide value is ONE", third.output())
        self.assertEqual(third.members()[2]["weight"], 2)
        second.terminate()
        second.begin("--weight", "1")
        cluster.wait_agreed(3, LEAVE_S)
        self.assertEqual(second.ask("CONFIG", "GET", "weight"), {"weight": "2"})


if __name__ == "__main__":
    unittest.main()
