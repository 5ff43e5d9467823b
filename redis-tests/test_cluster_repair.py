"""Values that FAULT CORRUPT has damaged on one of three nodes, and their repair."""

import unittest

from cluster import ClusterTest
from harness import quoris_is_oracle

# A pass of the scrub, two seconds for an outvoted primary to step down, and a resync.
REPAIR_S = 8.0


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no FAULT")


def stat(node, name):
    return int(node.info("replication").get(name, -1))


class Repair(ClusterTest):
    def settled_cluster(self):
        """Three nodes whose scrub is off."""
        cluster = self.cluster(3, "--repair-interval", "0")
        cluster.wait_settled()
        return cluster

    def test_the_scrub_repairs_a_value_of_each_type(self):
        cluster = self.settled_cluster()
        cluster.wait_takes_streams()
        writes = [("SET", "{a}text", "good"), ("SET", "{a}empty", ""), ("SET", "{a}number", "9"),
                  ("RPUSH", "{a}list", "x", "y"), ("SADD", "{a}set", "1", "2"),
                  ("HSET", "{a}hash", "f", "v"), ("ZADD", "{a}zset", "1", "m"),
                  ("HSETEX", "{a}timed", "EX", "1000", "FIELDS", "1", "f", "v"),
                  ("SADD", "{a}large", *map(str, range(600))),
                  ("XADD", "{a}stream", "*", "f", "v")]
        primary = cluster.primary_of("{a}")
        replica = cluster.others(primary)[0]
        for write in writes:
            self.assertNotEqual(primary.reply("CONSISTENCY", "ALL", *write)[0], "-", write)
            self.assertEqual(replica.ask("FAULT", "CORRUPT", write[1]), "OK")
        self.assertIn("no replica of that key", replica.reply("FAULT", "CORRUPT", "{a}absent"))
        self.assertIn("wrong number of arguments", replica.reply("FAULT", "CORRUPT"))
        self.assertEqual(stat(replica, "repairs"), 0)

        self.assertEqual(primary.ask("CONFIG", "SET", "repair-interval", "1"), "OK")
        cluster.wait(lambda: stat(replica, "resync_keys_received") >= len(writes)
                     and stat(replica, "repairs") > 0, "the scrub repairs them", REPAIR_S)
        self.assertEqual(primary.ask("GET", "{a}text"), "good")
        self.assertEqual([stat(node, "repairs") for node in cluster.others(replica)], [0, 0])
