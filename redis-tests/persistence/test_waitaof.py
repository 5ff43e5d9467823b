"""WAITAOF with a log: the writes that it confirms survive a power cut, and a cluster counts only
replicas that have fsynced them. cases/redis_7_4.txt has its arguments and errors."""

import errno
import unittest

from support.cluster import RETURN_S, ClusterTest
from support.harness import quoris_is_oracle
from support.power_cut import DurableTest


@unittest.skipIf(quoris_is_oracle(), "Redis 7.0 has no WAITAOF")
class SingleNode(DurableTest):
    def check_survives_a_power_cut(self, client):
        replies = client.pipeline([("SET", "kept", "1"), ("WAITAOF", 1, 0, 0), ("PING",)])
        self.assertEqual([reply.plain() for reply in replies], [b"OK", [1, 0], b"PONG"])
        self.kill_server()
        self.restart_server()
        self.assertEqual(self.connect().call("GET", "kept"), b"1")

    def test_it_forces_an_fsync(self):
        self.start_server("--appendonly", "yes", "--appendfsync", "no")
        client = self.connect()
        client.call("SET", "other", "1")
        self.assertEqual(client.call("WAITAOF", 0, 0, 0), [0, 0])
        self.check_survives_a_power_cut(client)

    def test_it_waits_for_the_snapshot_that_a_new_log_needs(self):
        self.start_server("--appendfsync", "no")
        client = self.connect()
        client.call("SET", "earlier", "1")
        self.power.fail("sync", wait_ms=20)
        client.call("CONFIG", "SET", "appendonly", "yes")
        self.check_survives_a_power_cut(client)
        self.assertEqual(self.connect().call("GET", "earlier"), b"1")

    def test_a_failed_fsync_is_an_error(self):
        self.start_server("--appendonly", "yes", "--appendfsync", "no")
        client = self.connect()
        client.call("SET", "a", "1")
        self.power.fail("sync", errno.EIO)
        self.assertRegex(client.ask("WAITAOF", 1, 0, 0).raw, b"^-MISCONF")
        self.power.heal()


@unittest.skipIf(quoris_is_oracle(), "a cluster of Redis is not built by flags")
class InCluster(ClusterTest):
    def test_it_counts_replicas_that_have_fsynced(self):
        cluster = self.cluster(3, "--partitions", "1", "--appendfsync", "no")
        primary = cluster.primary_of("a")
        asked, other = cluster.others(primary)
        with asked.client() as client:
            client.call("SET", "a", "1")
            self.assertEqual(client.call("WAITAOF", 1, 2, 0), [1, 2])
            other.call("CLUSTER", "CONFIG", "LOCAL", "appendonly", "no")
            client.call("SET", "a", "2")
            self.assertEqual(client.call("WAIT", 2, 0), 2)
            self.assertEqual(client.call("WAITAOF", 1, 1, 0), [1, 1])
            self.assertLess(client.call("WAITAOF", 1, 2, 100)[1], 2)
            client.send("WAITAOF", 1, 2, 0)
            other.call("CLUSTER", "CONFIG", "LOCAL", "appendonly", "yes")
            self.assertEqual(client.read().plain(), [1, 2])
            primary.kill()
            cluster.wait(lambda: not client.ask("SET", "a", "3").is_error, "a failover", RETURN_S)
            self.assertEqual(client.call("WAITAOF", 1, 1, 0), [1, 1])

    def test_it_covers_all_partitions(self):
        cluster = self.cluster(4, "--partitions", "16")
        with cluster.nodes[0].client() as client:
            client.call("MSET", *[word for number in range(50) for word in (number, "v")])
            self.assertEqual(client.call("WAITAOF", 1, 2, 0), [1, 2])
            self.assertEqual(client.call("CONFIG", "GET", "cluster-enabled")[1], b"yes")
        shards = {node.ask("CLUSTER", "MYSHARDID") for node in cluster.nodes}
        self.assertEqual(len(shards), 1)
        self.assertRegex(shards.pop(), "^[0-9a-f]{40}$")


del DurableTest, ClusterTest
