"""`quoris status` at a node whose cluster-secret differs from its peers'."""

import subprocess

from support.cluster import JOIN_S, ClusterTest
from support.harness import QUORIS


def status(node):
    return subprocess.run([QUORIS, "status", node.address], capture_output=True, text=True,
                          timeout=60, check=False).stdout


class WrongSecret(ClusterTest):
    def test_status_names_it_at_a_new_node_and_at_a_member(self):
        cluster = self.cluster(3, "--cluster-secret", "right")
        member = cluster.nodes[2]
        member.terminate()
        for node, cause in ((cluster.add(), "a cluster yet"), (member, "majority of the cluster")):
            node.begin("--cluster-secret", "wrong")
            text = f"{cause}: its cluster-secret differs"
            cluster.wait(lambda: text in status(node), f"{node.name} says why", JOIN_S)
            self.assertNotIn("CLUSTER JOIN", status(node))
            node.kill()
