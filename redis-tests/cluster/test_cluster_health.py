"""A slow node hands its partitions over, and operators can see why."""

from support.cluster import ClusterTest

DEGRADED_S = 30.0


class SlowNode(ClusterTest):
    def test_it_is_degraded_until_the_operator_turns_that_off(self):
        cluster = self.cluster(3, "--partitions", "8")
        cluster.wait_settled()
        slow = cluster.sequencer()
        healthy = cluster.others(slow)[0]
        self.assertEqual(healthy.ask("INCR", ""), 1)

        def shown():
            return next(row for row in healthy.ask("NODES", "FULL") if row["name"] == slow.name)

        slow.call("FAULT", "DELAY", 120, "TO", "ALL")
        cluster.wait(lambda: shown()["partitions-primary"] == 0, "it is no primary", DEGRADED_S)
        self.assertEqual(shown()["degraded"], "slow")
        # Gossip suspects such a node now and then.
        self.assertIn(shown()["state"], ("ALIVE", "SUSPECT"))
        self.assertRegex(healthy.reply("METRICS"), r"quoris_node_degraded\{.*slow.*\} 1")
        self.assertRegex(healthy.reply("NODES"), rf"(?s)DEGRADED.*{slow.name} [^\n]*slow")
        self.assertIn(f"node '{slow.name}' is degraded (slow)",
                      healthy.ask("CLUSTER", "PLAN")["warnings"])
        self.assertRegex(healthy.output(), r"degraded \(slow\): round trips to it take \d{3,} ms")
        self.assertEqual(healthy.ask("INCR", ""), 2)

        self.assertEqual(healthy.ask("CONFIG", "SET", "degraded-latency", 0), "OK")
        cluster.wait(lambda: shown()["partitions-primary"] > 0, "it is a primary", DEGRADED_S)
        self.assertEqual(shown()["degraded"], "no")
