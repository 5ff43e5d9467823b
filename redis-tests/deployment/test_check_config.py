"""`quoris check-config` beside a running member says what its restart would say."""

import subprocess

from support.cluster import ClusterTest
from support.harness import QUORIS, clean_environment


def check_config(node, *flags):
    done = subprocess.run([QUORIS, "check-config", "--data-dir", node.data, *flags],
                          env=clean_environment(), capture_output=True, text=True, timeout=60)
    return done.returncode, done.stderr


class BesideAMember(ClusterTest):
    def test_it_foresees_the_refusals_of_a_start(self):
        cluster = self.networked_cluster(2)
        node = cluster.nodes[1]
        self.assertEqual(check_config(node), (0, ""), "the stored secret counts")
        no_secret = ("--cluster-secret", "")
        for flags in (("--cluster-secret", "none"),
                      (*no_secret, "--cluster-secret-alternate", "next")):
            self.assertEqual(check_config(node, *flags), (0, ""))
        refusals = {flags: check_config(node, *flags)
                    for flags in (no_secret, ("--node-id", "other"), ("--partitions", "2"))}
        self.assertIn("connect only over loopback", refusals[no_secret][1])
        node.kill()
        for flags, refusal in refusals.items():
            self.assertEqual(node.run_to_the_end(*flags), refusal)


del ClusterTest
