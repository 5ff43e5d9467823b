"""Nodes that end, or whose disk fails, while clients are at work on all of them.

The clients count: each key's value is compared with the answers that its client got. A request that
a node took is answered, and one that it didn't take has no effect, so both are equal to the last.
"""

import errno
import os
import signal
import time
import unittest

from support.cluster import JOIN_S, SHARDED
from support.deadline import Stolen
from support.fixtures.counters import KEYS, Ends
from support.harness import quoris_is_oracle, wait_until
from support.power_cut import PowerCut

# A request that waits for a partition to change hands; a failover takes 0.55 s at least.
LONGEST_S = 0.4
# A stop, when other nodes are silent or gone.
STOP_S = 5.0
GIVEN_UP_S = 3.0
# A disk has to be well for five seconds before the node leads partitions again.
TAKEN_BACK_S = 15.0


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("a cluster of Redis is not built by flags")


class RollingRestart(Ends):
    def test_nodes_restart_one_after_the_other_and_no_request_is_lost(self):
        cluster = self.cluster(3)
        counters = self.count(cluster)
        stolen = Stolen(cluster.pids())
        for node in cluster.nodes:
            self.assertEqual(node.terminate(), 0)
            node.begin(bare=True)
            cluster.wait_agreed(3)
            cluster.wait_settled()
            if self.SHAPE == SHARDED:
                cluster.wait(lambda: self.leads(cluster, node), "it leads again", JOIN_S)
        longest_s = max(counter.longest_s for counter in counters)
        self.end_count(cluster, counters)
        self.assertGreater(sum(counter.moves for counter in counters), 0)
        self.assertLess(longest_s - stolen.so_far_s(cluster.pids()), LONGEST_S)


class ShardedRollingRestart(RollingRestart):
    SHAPE = SHARDED


class Stops(Ends):
    def test_a_node_leaves_and_no_request_is_lost(self):
        cluster = self.cluster(4, *SHARDED)
        counters = self.count(cluster)
        self.leave(cluster, cluster.nodes[3])
        self.end_count(cluster, counters)
        self.assertGreater(sum(counter.moves for counter in counters), 0)

    def stop_in_time(self, node):
        begin = time.monotonic()
        self.assertEqual(node.terminate(), 0)
        self.assertLess(time.monotonic() - begin, STOP_S)

    def test_a_stop_is_quick_where_nobody_can_take_over(self):
        cluster = self.cluster(1)
        self.stop_in_time(cluster.nodes[0])
        pair = self.cluster(2)
        self.stop_in_time(pair.nodes[0])
        self.stop_in_time(pair.nodes[1])

    def test_a_stop_is_quick_where_the_leader_is_silent(self):
        cluster = self.cluster(3)
        leader = cluster.wait_leader()
        leader.hold()
        self.stop_in_time(cluster.others(leader)[0])
        self.stop_in_time(cluster.others(leader)[0])

    def test_a_second_interrupt_ends_it_at_once(self):
        cluster = self.cluster(3)
        node = cluster.nodes[2]
        for other in cluster.nodes[:2]:
            other.hold()
        node.process.send_signal(signal.SIGINT)
        wait_until(lambda: "stopping" in node.output(), "it stops")
        node.process.send_signal(signal.SIGINT)
        node.is_wanted = False
        self.assertEqual(node.wait_for_the_end(1.0), 1)


class Sentinels(Ends):
    def subscribe(self, node):
        client = node.client()
        self.addCleanup(client.close)
        client.call("SUBSCRIBE", "+switch-master")
        return client

    def master_first(self, cluster):
        _, port = cluster.up[0].ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
        return sorted(cluster.up, key=lambda node: node.port != int(port))

    def test_subscribers_hear_that_their_master_is_gone(self):
        cluster = self.cluster(3, "--pubsub-disconnect-on-loss", "no")
        killed, *others = self.master_first(cluster)
        subscribers = [self.subscribe(node) for node in others]
        killed.kill()
        heard = [subscriber.read().plain() for subscriber in subscribers]
        host, port = others[0].ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
        switch = f"mymaster {killed.host} {killed.port} {host} {port}"
        self.assertEqual(heard, [[b"message", b"+switch-master", switch.encode()]] * 2)
        killed.begin(bare=True)
        cluster.wait_agreed(3)
        cluster.wait_settled()
        stopped, *others = self.master_first(cluster)
        subscriber = self.subscribe(stopped)
        self.assertEqual(stopped.terminate(), 0)
        told = subscriber.read().plain()[2].decode().split()
        self.assertEqual(told[:3], ["mymaster", stopped.host, str(stopped.port)])
        self.assertIn(int(told[4]), [node.port for node in others])


class ShardedSentinels(Sentinels):
    SHAPE = SHARDED


class FailingDisk(Ends):
    def start(self, *arguments):
        """Three nodes, each with a disk that fails on demand."""
        cluster = self.cluster(0, *arguments)
        for node in [cluster.add() for _ in range(3)]:
            os.mkdir(node.data)
            node.power = PowerCut(node.data, os.path.join(node.folder, "side"))
            node.environment.update(node.power.environment())
            node.begin()
        cluster.wait_agreed(3, JOIN_S)
        cluster.wait_settled()
        return cluster

    def start_sharded(self):
        cluster = self.start(*SHARDED)
        cluster.wait(lambda: all(self.leads(cluster, node) for node in cluster.nodes),
                     "each leads something", JOIN_S)
        return cluster

    def fill_disk(self, cluster, node, counters):
        node.power.fail("write", errno.ENOSPC)
        cluster.wait(lambda: self.leads(cluster, node) == 0, "others lead all", GIVEN_UP_S)
        goals = [counter.answers() + KEYS for counter in counters]
        cluster.wait(lambda: all(counter.answers() > goal
                                 for counter, goal in zip(counters, goals)),
                     "all clients are served, its own too", GIVEN_UP_S)
        self.assertEqual(self.leads(cluster, node), 0)

    def test_a_replica_takes_over_from_the_only_primary(self):
        cluster = self.start()
        primary, counters = cluster.sequencer(), self.count(cluster)
        self.fill_disk(cluster, primary, counters)
        self.end_count(cluster, counters)

    def test_others_take_over_until_it_is_well(self):
        cluster = self.start_sharded()
        leader = cluster.wait_leader()
        for node in (cluster.others(leader)[0], leader):
            counters = self.count(cluster)
            self.fill_disk(cluster, node, counters)
            node.power.heal()
            cluster.wait(lambda: self.leads(cluster, node), "it leads again", TAKEN_BACK_S)
            self.end_count(cluster, counters)
            cluster.wait_agreed(3)

    def test_one_that_is_cut_off_as_well_refuses_its_clients(self):
        cluster = self.start_sharded()
        node = cluster.others(cluster.wait_leader())[0]
        node.power.fail("write", errno.ENOSPC)
        cluster.wait_leader().reply("SET", "noticed", "1")  # all nodes have a copy to write
        cluster.wait(lambda: self.leads(cluster, node) == 0, "others lead all", GIVEN_UP_S)
        cluster.cut_off(node)
        node.power.heal()
        self.assertEqual(node.ask("FAULT", "CLEAR"), "OK")
        cluster.wait(lambda: node.reply("SET", "asked", "1") == "+OK\r\n", "it serves again",
                     TAKEN_BACK_S)
        cluster.wait_agreed(3)


if __name__ == "__main__":
    unittest.main()
