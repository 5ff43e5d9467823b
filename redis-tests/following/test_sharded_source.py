"""A Redis follows a cluster that has many partitions, or that splits."""

import contextlib
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

from support.cluster import SHARDED
from support.following import PATIENCE_S, FollowingTest, call, catch_up, follow, full_syncs
from support.harness import wait_until

MOVE = "redis.call('DECR', KEYS[1]) return redis.call('INCR', KEYS[2])"


@contextlib.contextmanager
def counting(node):
    """Runs writes that show if one is lost or repeated. None of them may fail."""
    stop = threading.Event()

    def write():
        with node.client() as client:
            for n in itertools.takewhile(lambda _: not stop.wait(0.002), itertools.count()):
                client.call("SELECT", n % 2)
                client.call("INCR", f"counter{n % 31}")
                client.call("EVAL", MOVE, 2, f"account{n % 7}", f"account{n % 11}")

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            stop.set()
        writer.result()


class FollowedSplit(FollowingTest):
    NODES = 3

    def test_a_follower_continues_across_the_split(self):
        nodes, early, late = self.site(), self.redis(), self.redis()
        follow(early, nodes[1])
        with counting(nodes[2]):
            catch_up(early, nodes[0])
            wait_until(lambda: nodes[0].reply("CLUSTER", "SPLIT").startswith("+"), "the split",
                       PATIENCE_S)
            wait_until(lambda: all("divided this node's keys" in node.output() for node in nodes),
                       "all nodes fork", PATIENCE_S)
            catch_up(early, nodes[0])
            follow(late, nodes[2])
        self.assert_same(early, nodes[0])
        self.assert_same(late, nodes[0])
        self.assertEqual(full_syncs([nodes[1]]), 1)


class FollowedShards(FollowingTest):
    NODES = 3
    SHAPE = SHARDED

    def test_flushes_and_swaps(self):
        nodes, redis = self.site(), self.redis()
        follow(redis, nodes[1])
        copies = full_syncs(nodes)
        for command in (["SWAPDB", 0, 1], ["FLUSHDB"], ["FLUSHALL"]):
            with counting(nodes[2]):
                catch_up(redis, nodes[0])
                call(nodes[1], *command)
            self.assert_same(redis, nodes[0])
        self.assertEqual(full_syncs(nodes), copies)

        # With relaxed order, a swap that is too large for a transaction still works.
        call(nodes[1], "CONFIG", "SET", "strict-order", "no")
        for node in nodes:
            call(node, "CONFIG", "SET", "transaction-size-limit", "1mb")
        for key in "abc":
            call(nodes[0], "SET", key, key * 500_000)
        call(nodes[1], "SWAPDB", 0, 1)
        self.assertIsNone(call(nodes[0], "GET", "a"))
        self.assert_same(redis, nodes[0])
        self.assertGreater(full_syncs(nodes), copies)
