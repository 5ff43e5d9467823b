"""Quoris as the standby of Quoris."""

from pathlib import Path

from support.cluster import AUTO_SPLIT, LEAVE_S, SHARDED
from support.fixtures.replicaof import info_of
from support.following import PATIENCE_S, FollowingTest, call, catch_up, follow, full_syncs
from support.harness import need_quoris, start_quoris, wait_until

LIBRARY = "#!lua name=lib\nredis.register_function('f', function() return 7 end)"


def setUpModule():
    need_quoris()


def write(server):
    with server.client() as client:
        client.pipeline([("INCR", f"n{number % 20}") for number in range(100)] + [
            ("MULTI",), ("RPUSH", "a", 1), ("RPUSH", "b", 2), ("EXEC",), ("SWAPDB", 1, 2),
            ("FUNCTION", "LOAD", "REPLACE", LIBRARY), ("SELECT", 1), ("INCR", "elsewhere")])


class StandaloneStandby(FollowingTest):
    def node(self):
        node = start_quoris()
        self.addCleanup(node.stop)
        return node

    def test_it_announces_the_configured_address(self):
        source = self.node()
        standby = self.site("--replica-announce-ip", "localhost", "--slave-announce-port", "7")
        follow(standby[0], source)
        self.assertIn("ip=localhost,port=7,", info_of(source)["slave0"])

    def test_its_follower_continues_after_the_promotion(self):
        source, standby, follower = self.node(), self.site(), self.redis()
        follow(standby[0], source)
        write(source)
        follow(follower, standby[-1])
        write(source)
        self.assert_same(follower, source)
        wait_until(lambda: int(info_of(standby[-1])["master_lag_ms"]) >= 0, "a lag", PATIENCE_S)
        call(standby[-1], "REPLICAOF", "NO", "ONE")
        self.assertEqual(call(standby[0], "FCALL", "f", 0), 7)
        write(standby[0])
        self.assert_same(follower, standby[0])
        self.assertEqual(full_syncs(standby), 1)


class LinkOfOneNode(FollowingTest):
    def test_a_library_that_cannot_be_stored_pauses_the_link(self):
        (source,), (standby,) = self.site(), self.site()
        follow(standby, source)
        catch_up(standby, source)
        file = Path(standby.folder, "quoris.functions")
        file.unlink(missing_ok=True)
        file.mkdir()
        call(source, "FUNCTION", "LOAD", LIBRARY)
        wait_until(lambda: info_of(standby)["master_link_problem"], "a problem", PATIENCE_S)
        self.assertEqual(info_of(standby)["master_link_needs_operator"], "0")
        file.rmdir()
        catch_up(standby, source)
        self.assertIn(b"lib", call(standby, "FUNCTION", "LIST")[0])

    def test_the_source_lists_the_announced_address(self):
        source = self.redis()
        standby, = self.site("--announce-host", "localhost", "--cluster-announce-port", "7")
        follow(standby, source)
        self.assertIn("ip=localhost,port=7,", info_of(source)["slave0"])


class ShardedStandby(StandaloneStandby):
    NODES = 3
    SHAPE = SHARDED


class ClusterStandby(StandaloneStandby):
    NODES = 3

    def test_it_grows_and_splits_without_a_full_sync(self):
        source, cluster = self.node(), self.cluster(3, *AUTO_SPLIT)
        follow(cluster.nodes[0], source)
        write(source)
        cluster.start(1)
        cluster.wait(lambda: cluster.nodes[-1].info("cluster")["cluster_split_state"] == "split",
                     "the split", LEAVE_S)
        write(source)
        self.assert_same(cluster.nodes[-1], source)
        self.assertEqual(full_syncs([source]), 1)

    def test_another_node_of_the_source_replaces_a_dead_one(self):
        source, standby = self.site(), self.node()
        follow(standby, source[-1])
        catch_up(standby, source[0])
        source[-1].kill()
        write(source[0])
        self.assert_same(standby, source[0])
        self.assertEqual(full_syncs(source[:-1]), 0)
