"""The start script of docs/kubernetes.yaml, run as a local process on a volume that outlives pods.

test_package.py starts the whole StatefulSet in network namespaces.
"""

import glob
import os
import unittest

from support import kubernetes_example
from support.cluster import DOWN_S, JOIN_S, LEAVE_S, ClusterTest, Node
from support.harness import QUORIS, quoris_is_oracle


class Pod(Node):
    """quoris-3 with the example's script and variables, but with loopback addresses."""

    def __init__(self, seed):
        self.example = kubernetes_example.Example()
        super().__init__("quoris-3", [seed])
        os.mkdir(self.data)
        os.symlink(QUORIS, os.path.join(self.folder, "quoris"))
        self.environment["PATH"] = f"{self.folder}:{os.environ['PATH']}"

    def create(self, uid):
        """Starts a new pod on the same volume. begin() restarts the container of the same pod."""
        variables = self.example.environment(self.name, uid)
        self.environment.update(
            {name: variables[name] for name in ("QUORIS_NODE_ID", "POD_UID")},
            QUORIS_DATA_DIR=self.data, QUORIS_BIND=self.host, QUORIS_PORT=str(self.port),
            QUORIS_CLUSTER_PORT=str(self.cluster_port), QUORIS_SEED=self.seeds[0])
        self.begin()

    def _command(self):
        return ["bash", "-c", self.example.start_script]

    def former_members(self):
        return glob.glob(os.path.join(self.data, "former", "*", "quoris.identity"))


@unittest.skipIf(quoris_is_oracle(), "the example is about Quoris")
class Scaling(ClusterTest):
    def setUp(self):
        self.nodes = self.cluster(0, "--partitions", "4")
        self.first = self.nodes.begin(3)[0]
        self.pod = Pod(self.first.cluster_address)
        self.nodes.nodes.append(self.pod)
        self.pod.create("first")
        self.wait_joined()
        self.assertEqual(self.first.ask("SET", "key", "value"), "OK")

    def wait_joined(self):
        self.nodes.wait_agreed(4, 2 * JOIN_S)
        self.nodes.wait_settled()
        self.nodes.wait_formed()

    def test_a_pod_that_left_stays_out_and_the_next_pod_joins(self):
        self.assertEqual(self.first.ask("CLUSTER", "LEAVE", self.pod.name), "OK")
        self.assertEqual(self.pod.wait_for_the_end(LEAVE_S), 0)
        status, output = self.pod.run_to_the_end()
        self.assertEqual(status, 0)
        self.assertIn("Scale down", output)
        self.assertEqual(self.pod.former_members(), [])

        self.pod.create("second")
        self.wait_joined()
        self.assertEqual(self.pod.ask("GET", "key"), "value")
        self.assertEqual(len(self.pod.former_members()), 1)

    def test_a_new_pod_keeps_the_data_of_a_member_but_not_of_a_removed_node(self):
        self.pod.kill()
        self.pod.create("second")
        self.wait_joined()
        self.assertEqual(self.pod.former_members(), [])

        self.pod.kill()
        self.nodes.wait(lambda: self.first.ask("CLUSTER", "REMOVE", self.pod.name) == "OK",
                        "the removal is accepted", DOWN_S + JOIN_S)
        self.nodes.wait_agreed(3, LEAVE_S)
        self.pod.create("third")
        self.assertEqual(self.pod.wait_for_the_end(), 1)
        self.pod.begin()
        self.wait_joined()
        self.assertEqual(self.pod.ask("GET", "key"), "value")
        self.assertEqual(len(self.pod.former_members()), 1)


class Names(unittest.TestCase):
    def test_the_announced_name_includes_the_namespace(self):
        variables = kubernetes_example.Example().environment("quoris-1", "uid")
        self.assertEqual(variables["QUORIS_ANNOUNCE_HOST"],
                         f"quoris-1.quoris-nodes.{kubernetes_example.NAMESPACE}.svc")


if __name__ == "__main__":
    unittest.main()
