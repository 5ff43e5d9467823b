"""RING, NODES and `quoris status` before and after the split."""

import subprocess

from support.cluster import JOIN_S, LEAVE_S, ClusterTest
from support.harness import QUORIS


def data_roles(node, command):
    """The column DATA by node name, or None if the table lacks it."""
    head, *rows = map(str.split, node.ask(command))
    return {row[0]: row[-1] for row in rows} if head[-1] == "DATA" else None


class Shape(ClusterTest):
    def wait_for_status(self, cluster, beginning):
        def status():
            said = subprocess.run([QUORIS, "status", cluster.up[0].address], capture_output=True,
                                  text=True).stdout
            return said.startswith(beginning) and said

        return cluster.wait(status, f"the status is {beginning}", LEAVE_S, between_s=0.1)

    def test_a_spare_a_due_split_and_the_result(self):
        cluster = self.cluster(3)
        node, second, third = cluster.primary_first()
        self.assertEqual(data_roles(node, "RING"),
                         {node.name: "primary", second.name: "replica", third.name: "replica"})
        self.assertIsNone(data_roles(node, "NODES"))
        self.assertIn(f"primary of all keys: {node.name}", self.wait_for_status(cluster, "healthy"))

        cluster.begin(1)
        cluster.wait_agreed(4, JOIN_S)
        self.assertIn("not split: auto-split is off", self.wait_for_status(cluster, "healthy"))
        for command in ("RING", "NODES"):
            self.assertCountEqual(data_roles(node, command).values(),
                                  ["primary", "replica", "replica", "spare"])

        node.call("CLUSTER", "REBALANCE", "PAUSE")
        node.call("CONFIG", "SET", "auto-split", "yes")
        self.wait_for_status(cluster, "degraded: a split is due (rebalancing is paused")
        node.call("CLUSTER", "REBALANCE", "RESUME")
        said = self.wait_for_status(cluster, "healthy")
        self.assertIn("partitions: 512", said)
        self.assertNotIn("all keys", said)
        self.assertEqual([data_roles(node, "RING"), data_roles(node, "NODES")], [None, None])


del ClusterTest
