"""When a cluster splits, and what CLUSTER SPLIT and CLUSTER PLAN say about it."""

from support.cluster import LEAVE_S, ClusterTest


def plan(node, *change):
    return node.ask("CLUSTER", "PLAN", *change)


class SplitPolicy(ClusterTest):
    def wait_state(self, cluster, state):
        cluster.wait(lambda: all(node.info("cluster").get("cluster_split_state") == state
                                 for node in cluster.up), f"the split's state is {state}", LEAVE_S)

    def test_a_spare_gets_data_only_after_the_command(self):
        cluster = self.cluster(3)
        first = cluster.nodes[0]
        first.call("MSET", "a", 1, "b", 2)
        self.assertEqual(plan(first, "JOIN", "n4")["split"], "unsplit")
        first.call("CONFIG", "SET", "auto-split", "yes")
        preview = plan(first, "JOIN", "n4")
        self.assertEqual((preview["split"], preview["partitions"]), ("due", 512))
        self.assertGreater(preview["to-move"], 300)
        self.assertEqual(plan(first, "REMOVE", "n3", "JOIN", "n4")["split"], "unsplit")
        first.call("CONFIG", "SET", "auto-split", "no")
        cluster.start(1)
        spare = cluster.nodes[-1]
        self.assertIn("auto-split is off", plan(spare)["split-detail"])
        self.assertGreater(plan(spare, "SPLIT")["to-move"], 300)
        self.assertIn("quoris_cluster_partition_capacity 512", spare.ask("METRICS"))

        def split():
            """A node that stalls for a second, as in a slow fsync, ends the attempt."""
            reply = spare.reply("CLUSTER", "SPLIT")
            return "the split was abandoned" not in reply and reply

        self.assertEqual(cluster.wait(split, "an attempt is completed", LEAVE_S), "+OK\r\n")
        self.assertEqual(spare.reply("CLUSTER", "SPLIT"), "+OK\r\n")
        self.wait_state(cluster, "split")
        self.assertEqual(spare.ask("MGET", "a", "b"), ["1", "2"])
        self.assertEqual(spare.ask("CONFIG", "GET", "partitions"), {"partitions": "0"})

    def test_by_default_a_fourth_node_is_a_spare_that_says_how_to_shard(self):
        cluster = self.cluster(3)
        cluster.start(1)
        spare = cluster.nodes[-1]
        advice = "spares hold no data until CLUSTER SPLIT spreads it"
        cluster.wait(lambda: advice in spare.output(), "the spare logs its advice", LEAVE_S)
        self.assertIn(advice, plan(spare)["split-detail"])
        self.assertEqual((plan(spare)["split"], plan(spare)["partitions"]), ("unsplit", 1))

    def test_by_default_neither_a_lower_factor_nor_slots_split(self):
        cluster = self.cluster(2, "--replication-factor", "1", "--cluster-client-mode", "slots")
        self.assertEqual([plan(node)["split"] for node in cluster.nodes], ["unsplit"] * 2)

    def test_an_explicit_layout_stays(self):
        first = self.cluster(4, "--partitions", "1").nodes[0]
        self.assertEqual((plan(first)["split"], plan(first)["partitions"]), ("fixed", 1))
        self.assertRegex(first.reply("CLUSTER", "SPLIT"), "^-ERR .*was fixed")
