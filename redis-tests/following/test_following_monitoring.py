"""Followers and a standby's lag in METRICS, STATUS and `quoris status`."""

import json
import unittest

from support.fixtures.replicaof import info_of
from support.fixtures.tools import ToolTest, url
from support.following import PATIENCE_S, FollowingTest, call, catch_up, follow
from support.harness import wait_until
from support.metrics import read_metrics


def samples(server, name):
    return list(read_metrics(call(server, "METRICS")).get(name, {}).values())


class Monitoring(ToolTest, FollowingTest):
    NODES = 3

    def test_every_node_of_a_standby_shows_its_lag_and_differing_users(self):
        source, nodes = self.target, self.site()
        follow(nodes[0], source)
        for node in nodes:
            wait_until(lambda node=node: samples(node, "quoris_standby_lag_seconds"), "a lag",
                       PATIENCE_S)
            self.assertEqual(samples(node, "quoris_standby_needs_operator"), [0])
            link = json.loads(call(node, "STATUS"))["source"]
            self.assertEqual(link["address"], f"127.0.0.1:{source.port}")
            self.assertGreaterEqual(link["lag_ms"], 0)
        self.assertNotIn(b"users", self.await_status(nodes[1], " s behind"))
        call(source, "ACL", "SETUSER", "worker", "on")
        call(nodes[1], "ACL", "SETUSER", "app", "on", ">old")
        self.await_status(nodes[1], "users differ from the source's: app\n")
        source.kill()
        wait_until(lambda: samples(nodes[1], "quoris_standby_lag_seconds") > [1.5]
                   and samples(nodes[1], "redis_master_link_up") == [0], "the lag grows",
                   PATIENCE_S)
        self.quoris("status", url(nodes[1]), status=1, says="source is down")

    def test_sites_that_follow_each_other_are_degraded(self):
        nodes = self.site()
        follow(self.target, nodes[0])
        catch_up(self.target, nodes[0])
        follow(nodes[0], self.target)
        for node in self.target, nodes[1]:
            self.await_status(node, "no site takes writes (this site", status=1)

    def test_a_cluster_does_not_follow_itself(self):
        node, other, _ = self.site()
        with node.client() as client:
            self.assertIn(b"can't follow itself", client.raw("REPLICAOF", other.host, other.port))
        call(node, "SET", "key", "kept")
        call(node, "REPLCONF", "cluster-id", "another")
        call(node, "REPLICAOF", "localhost", other.port, "FORCE")
        wait_until(lambda: "can't follow itself" in info_of(node).get("master_link_problem", ""),
                   "the link is refused", PATIENCE_S)
        self.assertEqual(info_of(node)["master_link_status"], "down")
        self.assertEqual(call(node, "GET", "key"), b"kept")

    def test_a_source_shows_how_far_its_followers_are_behind(self):
        source = self.target
        for follower in self.raw_follower(source), self.raw_follower(source):
            follower.psync()
            follower.snapshot()
            follower.acknowledge()
        call(source, "SET", "key", "v" * 50_000)
        wait_until(lambda: samples(source, "quoris_disk_backlog_bytes") > [50_000], "the files")
        self.assertEqual(samples(source, "quoris_followers"), [2])
        self.assertEqual(samples(source, "quoris_follower_full_syncs_total"), [2])
        self.assertEqual(call(source, "METRICS").count(b"quoris_follower_lag_bytes{"), 1)
        self.assertGreater(samples(source, "quoris_follower_lag_bytes"), [50_000])
        self.assertGreater(json.loads(call(source, "STATUS"))["followers"][1]["lag_bytes"], 50_000)
        self.assertRegex(self.quoris("status", url(source)), rb"127.0.0.1: 5\d{4} bytes behind")


if __name__ == "__main__":
    unittest.main()
