"""Nodes with the same seeds form one cluster, and the cluster secret changes node by node."""

import os
import unittest

from support.cluster import DOWN_S, FORM_S, JOIN_S, START_S, ClusterTest
from support.fixtures.counters import Writer
from support.harness import quoris_is_oracle


@unittest.skipIf(quoris_is_oracle(), "Redis has no seeds")
class SameSeeds(ClusterTest):
    def make(self, count, seeds, expect=("--bootstrap-expect", "3"), host="127.0.0.1"):
        """Returns the nodes, not started. The first is the seed that bootstraps."""
        self.nodes = self.cluster(0, "--partitions", "4", "--cluster-secret", "s", *expect)
        nodes = sorted((self.nodes.add() for _ in range(count)),
                       key=lambda node: node.cluster_address)
        for number, node in enumerate(nodes):
            addresses = [f"{host}:{seed.cluster_port}" for seed in nodes[:seeds]]
            node.seeds = addresses[number:] + addresses[:number]
        return nodes

    def wait_for_log(self, node, text):
        self.nodes.wait(lambda: text in node.output(), f"{node.name} logs {text!r}", FORM_S)

    def assert_no_cluster(self, *nodes):
        for node in nodes:
            self.assertIn("LOADING", node.reply("GET", "key"))
            self.assertNotIn("cluster: created", node.output())

    def test_a_subscriber_from_before_the_join_is_disconnected(self):
        self.nodes = self.cluster(1)
        seed, joiner = self.nodes.nodes[0], self.nodes.add()
        seed.hold()
        joiner.begin()
        self.wait_for_log(joiner, "listening on")
        with joiner.client() as subscriber:
            subscriber.call("SUBSCRIBE", "news")
            seed.release()
            self.assertEqual(subscriber.read_to_end(), b"")

    def test_a_cluster_needs_every_seed_and_a_wiped_node_waits_for_it(self):
        first, second, third = self.make(3, seeds=3, host="localhost")
        first.begin()
        second.begin()
        self.wait_for_log(first, f"no answer from localhost:{third.cluster_port}. A new cluster")
        self.assert_no_cluster(first, second)
        third.begin()
        self.nodes.wait_agreed(3, FORM_S)
        self.nodes.wait_formed()
        self.assertEqual(second.ask("SET", "key", "value"), "OK")
        self.assertNotRegex(third.output(), "Refus|cannot join the cluster")

        for node in (second, third, first):
            self.assertEqual(node.terminate(), 0)
        first.wipe()
        first.begin()
        self.wait_for_log(first, "no answer from")
        self.assert_no_cluster(first)
        second.begin()
        third.begin()
        self.nodes.wait(lambda: first.ask("GET", "key") == "value", "it rejoins",
                        DOWN_S + 2 * JOIN_S)

    def test_wiped_seeds_do_not_replace_a_cluster_that_still_calls_them(self):
        *seeds, other = self.make(3, seeds=2)
        for node in self.nodes.nodes:
            node.begin()
        self.nodes.wait_agreed(3, FORM_S)
        for seed in seeds:
            seed.kill()
            seed.wipe()
        for seed in seeds:
            seed.begin()
        self.wait_for_log(seeds[0], f'"{other.name} at 127.0.0.1" belongs to an existing cluster')
        self.assert_no_cluster(*seeds)

    def test_the_log_explains_unusable_lists(self):
        first, second, twice, alone = self.make(4, seeds=2)
        second.seeds = second.seeds[:1]
        twice.seeds = [twice.cluster_address, f"localhost:{twice.cluster_port}"]
        alone.seeds = [alone.cluster_address]
        for node in self.nodes.nodes:
            node.begin()
        self.wait_for_log(first, "Give all nodes the same list")
        self.wait_for_log(twice, "are the same node")
        self.wait_for_log(alone, "List at least two nodes")
        self.assert_no_cluster(*self.nodes.nodes)

    def test_without_bootstrap_expect_the_log_says_what_to_set(self):
        for node in self.make(2, seeds=2, expect=()):
            node.begin()
        self.wait_for_log(node, "set bootstrap-expect and the same seeds on all nodes")


@unittest.skipIf(quoris_is_oracle(), "Redis has no founder")
class LateClaim(ClusterTest):
    def test_it_stops_the_nodes_that_joined_until_the_operator_chooses(self):
        cluster = self.cluster(3)
        founder, *older = cluster.nodes
        for node in cluster.nodes:
            node.kill()
        founder.wipe()
        newer = [founder, cluster.add(), cluster.add()]
        for node in newer:
            node.begin()
        cluster.wait_agreed(3, FORM_S, among=newer)
        cluster.wait(lambda: newer[1].ask("SET", "key", "new") == "OK", "it serves", FORM_S)
        older[0].begin()
        cluster.wait(lambda: all("history-diverged" in (node.ask("INFO", "conditions") or "")
                                 and "is in quarantine" in node.output() for node in newer),
                     "all are in quarantine", FORM_S)
        for node in newer:
            self.assertIn("LOADING", node.reply("GET", "key"))
        for node in (older[0], *newer):
            node.kill()
        for node in newer:
            os.remove(os.path.join(node.data, "quoris.claimed"))
            node.begin()
        cluster.wait(lambda: newer[2].ask("GET", "key") == "new", "it serves again", FORM_S)


@unittest.skipIf(quoris_is_oracle(), "Redis has no cluster secret")
class SecretRotation(ClusterTest):
    def restart_each(self, nodes, *flags):
        """A rolling restart, during which clients of the other nodes get no error."""
        for node in nodes.nodes:
            writers = [Writer(other, other.name) for other in nodes.others(node)]
            for writer in writers:
                writer.start()
                self.addCleanup(writer.end)
            self.assertEqual(node.terminate(), 0)
            node.begin(*flags)
            nodes.wait_agreed(3, JOIN_S)
            nodes.wait_settled()
            for writer in writers:
                writer.end()
                self.assertEqual(writer.errors, [])
                self.assertTrue(writer.written)
                self.assertEqual(node.ask("MGET", *writer.written), list(writer.written.values()))
            self.assertNotRegex(node.output(), "Refus.*secret mismatch")

    def rotate(self, old):
        """The steps of docs/security.md."""
        nodes = self.cluster(0, "--partitions", "4")
        for _ in range(3):
            nodes.add().begin("--cluster-secret", old)
        nodes.wait_agreed(3, START_S + JOIN_S)
        nodes.wait_formed()
        self.restart_each(nodes, "--cluster-secret-alternate", "new")
        self.restart_each(nodes, "--cluster-secret", "new",
                          "--cluster-secret-alternate", old or "none")
        self.restart_each(nodes)  # the new secret is in the data directory
        outsider = nodes.add()
        outsider.begin("--cluster-secret", old)
        nodes.wait(lambda: "secret mismatch" in outsider.output(), "it is refused", JOIN_S)
        self.assertEqual(len(nodes.nodes[0].members()), 3)

    def test_from_one_secret_to_another(self):
        self.rotate("old")

    def test_from_no_secret_to_one(self):
        self.rotate("")


del ClusterTest

if __name__ == "__main__":
    unittest.main()
