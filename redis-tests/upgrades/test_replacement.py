"""A node dies in the middle of a rolling upgrade, and an empty one replaces it unattended."""

from support.cluster import DOWN_S, JOIN_S, LEAVE_S, ClusterTest, holders
from support.harness import QUORIS
from support.releases import older_release, start_release

KEYS = [f"key:{number}" for number in range(40)]


class FromPreviousRelease(ClusterTest):
    def setUp(self):
        super().setUp()
        self.steps = []

    def write_and_check(self, cluster, step):
        """Adds the step to every key, and finds all steps so far through every running node."""
        def write():
            with cluster.up[0].client() as client:
                return all(not client.ask("SADD", key, step).is_error for key in KEYS)

        cluster.wait(write, f"it takes writes at the step '{step}'", JOIN_S)
        self.steps.append(step)
        for node in cluster.up:
            for key in KEYS:
                found = cluster.wait(lambda: node.ask("SMEMBERS", key), "it serves", JOIN_S)
                self.assertCountEqual(found, self.steps, f"{key} through {node.name}")

    def wait_whole(self, cluster):
        cluster.wait_agreed(3, DOWN_S + 2 * LEAVE_S)
        cluster.wait_settled(LEAVE_S)

    def upgrade(self, cluster, node):
        self.assertEqual(node.terminate(), 0)
        node.binary = QUORIS
        node.begin()
        self.wait_whole(cluster)
        self.write_and_check(cluster, f"{node.name} is upgraded")

    def kill(self, cluster, node):
        node.kill()
        cluster.wait(lambda: cluster.all_say(node.name, "DOWN"), "it is down", DOWN_S)
        self.write_and_check(cluster, f"{node.name} is dead")

    def half_upgraded(self, *arguments):
        """Returns a cluster of three nodes, the last of which is upgraded."""
        cluster = start_release(self.cluster(0, *arguments), older_release(), 3)
        self.write_and_check(cluster, "created")
        self.upgrade(cluster, cluster.nodes[-1])
        return cluster

    def check_replacement(self, cluster, new):
        new.begin()
        self.wait_whole(cluster)
        cluster.wait(lambda: b"newcomer-waiting" not in new.call("INFO", "conditions"),
                     "it is ready", JOIN_S)
        self.assertIn(new.name, holders(new, KEYS[0]))
        self.write_and_check(cluster, "replaced")
        for node in cluster.up:
            if node.binary != QUORIS:
                self.upgrade(cluster, node)
        self.kill(cluster, cluster.nodes[0])  # every majority now needs the new node
        for node in cluster.up:
            self.assertNotRegex(node.output(), "quarantine|may be lost|malformed message")

    def test_an_older_node_is_replaced_under_a_new_name(self):
        cluster = self.half_upgraded("--heal-after", "3", "--forget-after", "3")
        self.kill(cluster, cluster.nodes[1])
        self.check_replacement(cluster, cluster.add())

    def test_an_upgraded_node_of_a_sharded_cluster_returns_empty(self):
        cluster = self.half_upgraded("--partitions", "8")
        lost = cluster.nodes[-1]
        self.kill(cluster, lost)
        lost.wipe()
        self.check_replacement(cluster, lost)
