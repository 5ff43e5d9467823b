"""Members that can't use their files refill from their peers, without an operator or an exit."""

import os
import shutil
import unittest

from support.cluster import DOWN_S, JOIN_S, ClusterTest
from support.harness import quoris_is_oracle
from support.log_files import segments, used_size
from support.resp import Client

REJOIN_S = 20.0


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no rejoin")


class Rejoin(ClusterTest):
    def filled_cluster(self, *arguments):
        cluster = self.cluster(3, "--save", "", *arguments)
        cluster.wait_settled()
        for i in range(20):
            cluster.nodes[0].call("SET", f"key{i}", "x" * 1000)
        return cluster

    def wait_rejoined(self, cluster, node):
        members = len(cluster.nodes)
        cluster.wait(lambda: node.info("cluster").get("cluster_node_number") == str(members + 1),
                     "it has a new number", REJOIN_S)
        cluster.wait_agreed(members, REJOIN_S)
        cluster.wait_settled()
        self.assertEqual(node.call("DBSIZE"), 20)
        self.assertEqual(node.info("cluster")["cluster_split_state"], "unsplit")

    def assert_needs_login(self, node):
        with Client((node.host, node.port)) as stranger:
            self.assertIn(b"NOAUTH", stranger.ask("CONFIG", "GET", "cluster-secret").raw)

    def test_a_damaged_member_keeps_its_files_until_the_others_have_a_majority(self):
        cluster = self.filled_cluster()
        node, other, _ = cluster.nodes
        node.call("ACL", "SETUSER", "default", ">password")
        for each in cluster.nodes:
            each.login = ("default", "password")
        node.terminate()
        other.kill()
        log = max(segments(node.data), key=used_size)
        with open(log, "r+b") as file:
            file.seek(5000)
            file.write(b"damage")
        node.begin(bare=True)
        cluster.wait(lambda: "the other nodes have no majority" in node.output(), "it waits",
                     REJOIN_S)
        aside = os.path.join(node.data, "set-aside")
        self.assertFalse(os.path.exists(aside))
        self.assert_needs_login(node)
        other.begin()
        self.wait_rejoined(cluster, node)
        with open(os.path.join(aside, os.path.basename(log)), "rb") as file:
            self.assertIn(b"damage", file.read())

    def test_a_member_on_an_older_copy_of_its_directory_rejoins(self):
        cluster = self.filled_cluster()
        node = cluster.others(cluster.wait_leader())[0]
        node.kill()
        shutil.copytree(node.data, node.data + ".older")
        for _ in range(2):
            cluster.wait(lambda: cluster.all_say(node.name, "DOWN", cluster.others(node)),
                         "it is down", DOWN_S)
            node.begin()
            cluster.wait_agreed(3)
            node.kill()
        node.wipe()
        os.rename(node.data + ".older", node.data)
        node.begin()
        self.wait_rejoined(cluster, node)

    def quickly_healing_cluster(self):
        cluster = self.filled_cluster("--auto-split", "no", "--heal-after", "1",
                                      "--forget-after", "1")
        cluster.add().begin()
        cluster.wait_agreed(4, JOIN_S)
        return cluster

    def test_a_forgotten_member_returns_as_a_spare(self):
        cluster = self.quickly_healing_cluster()
        node = cluster.nodes[2]
        node.kill()
        cluster.wait_agreed(3, REJOIN_S, among=cluster.others(node))
        node.begin()
        self.wait_rejoined(cluster, node)

    def test_a_member_that_was_forgotten_while_it_ran_keeps_its_settings(self):
        cluster = self.quickly_healing_cluster()
        node = cluster.nodes[2]
        node.call("CLUSTER", "CONFIG", "LOCAL", "requirepass", "password")
        node.login = ("default", "password")
        node.hold()
        cluster.wait_agreed(3, REJOIN_S, among=cluster.others(node))
        node.release()
        self.wait_rejoined(cluster, node)
        self.assert_needs_login(node)
