"""`quoris leave`."""

import subprocess
import unittest

from support import cluster as clusters
from support.harness import QUORIS, quoris_is_oracle


def leave(through, *names):
    return subprocess.run([QUORIS, "leave", *names, "--from", through.address, "--timeout", "60"],
                          capture_output=True, text=True)


@unittest.skipIf(quoris_is_oracle(), "the tool is about Quoris's clusters")
class Leave(clusters.ClusterTest):
    def test_live_and_dead_nodes_leave_with_no_key_lost(self):
        cluster = self.cluster(5, "--partitions", "8")
        cluster.wait_settled()
        first, *_, live, dead = cluster.nodes
        keys = [f"key:{number}" for number in range(50)]
        for key in keys:
            first.call("SET", key, key)
        mistyped = leave(first, live.name, "nobody")
        self.assertEqual((mistyped.returncode, first.state_of(live.name)), (1, "ALIVE"))
        self.assertIn("no member named nobody", mistyped.stderr)
        dead.kill()
        done = leave(first, dead.name, live.name)
        self.assertEqual((done.returncode, done.stdout),
                         (0, f"{dead.name} has left\n{live.name} has left\n"), done.stderr)
        self.assertEqual(len(first.members()), 3)
        self.assertEqual(first.ask("MGET", *keys), keys)
        again = leave(first, "--ignore-missing", live.name)
        self.assertEqual((again.returncode, again.stdout), (0, f"{live.name} is not a member\n"))

    def test_a_refusal_is_reported(self):
        node = self.cluster(1).nodes[0]
        done = leave(node, node.name)
        self.assertEqual(done.returncode, 1)
        self.assertIn("CLUSTER", done.stderr)
        self.assertEqual(node.state_of(node.name), "ALIVE")
