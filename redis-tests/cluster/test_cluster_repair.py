"""Values that FAULT CORRUPT has damaged on one of three nodes, and their repair."""

import unittest

from support.cluster import SHARDED, ClusterTest
from support.harness import quoris_is_oracle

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
        self.assertIn("does not exist on this node", replica.reply("FAULT", "CORRUPT", "{a}absent"))
        self.assertIn("wrong number of arguments", replica.reply("FAULT", "CORRUPT"))
        self.assertEqual(stat(replica, "repairs"), 0)

        self.assertEqual(primary.ask("CONFIG", "SET", "repair-interval", "1"), "OK")
        cluster.wait(lambda: stat(replica, "resync_keys_received") >= len(writes)
                     and stat(replica, "repairs") > 0, "the scrub repairs them", REPAIR_S)
        self.assertEqual(primary.ask("GET", "{a}text"), "good")
        self.assertEqual([stat(node, "repairs") for node in cluster.others(replica)], [0, 0])

    def test_a_read_at_all_answers_the_majority_and_repairs_the_rest(self):
        cluster = self.settled_cluster()
        reads = [(("GET", "{%s}"), "good"), (("MGET", "{%s}other", "{%s}"), [None, "good"]),
                 (("EVAL_RO", "return redis.call('GET', KEYS[1])", "1", "{%s}"), "good")]
        cases = [(read, at_primary, asks_damaged) for read in reads
                 for at_primary, asks_damaged in ((False, True), (True, True), (True, False))]
        for number, ((words, expected), at_primary, asks_damaged) in enumerate(cases):
            with self.subTest(read=words[0], at_primary=at_primary, asks_damaged=asks_damaged):
                key = f"{{{number}}}"
                primary = cluster.primary_of(key)
                damaged = primary if at_primary else cluster.others(primary)[0]
                asked = damaged if asks_damaged else cluster.others(damaged)[0]
                before = stat(damaged, "read_repairs")
                self.assertEqual(primary.ask("CONSISTENCY", "ALL", "SET", key, "good"), "OK")
                self.assertEqual(damaged.ask("FAULT", "CORRUPT", key), "OK")
                self.assertEqual(primary.ask("GET", key), "hood" if at_primary else "good")

                read = [word.replace("%s", str(number)) for word in words]
                self.assertEqual(asked.ask("CONSISTENCY", "ALL", *read), expected)
                self.assertEqual(asked.ask("GET", key), "good")
                cluster.wait(lambda: stat(damaged, "read_repairs") == before + 1,
                             "the read has repaired it", REPAIR_S)
                self.assertEqual(asked.ask("GET", key), "good")
        self.assertEqual(sum(stat(node, "read_repairs") for node in cluster.nodes), len(cases))

    def test_a_write_after_the_read_builds_on_the_majority(self):
        cluster = self.settled_cluster()
        for key, asks_damaged in (("a", True), ("b", False)):
            primary = cluster.primary_of(key)
            asked = primary if asks_damaged else cluster.others(primary)[0]
            self.assertEqual(primary.ask("CONSISTENCY", "ALL", "SET", key, "100"), "OK")
            self.assertEqual(primary.ask("FAULT", "CORRUPT", key), "OK")
            self.assertEqual(asked.ask("CONSISTENCY", "ALL", "GET", key), "100")
            self.assertEqual(asked.ask("INCR", key), 101)


class Sharded(Repair):
    SHAPE = SHARDED
