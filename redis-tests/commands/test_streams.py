"""Streams in a cluster: groups outlive a primary that is killed, and readers at any node are woken.

What the commands answer: cases/streams.txt, on a node alone and on three."""

import re
import time
import unittest

from support.cluster import RETURN_S, SHARDED, ClusterTest
from support.datasets.contents import stream_contents
from support.harness import quoris_is_oracle, start_quoris, wait_until

JOBS = 300
WORKERS = 5  # at each node
CLAIM_POLLS_PER_TICK = 256
TICKS_PER_S = 10
HOUR_MS = 3_600_000


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("a cluster of Redis is not built by flags")


class Streams(ClusterTest):
    def started(self):
        cluster = self.cluster(3)
        cluster.wait_takes_streams()
        return cluster

    def test_groups_outlive_a_primary_and_restarts(self):
        cluster = self.started()
        with cluster.nodes[0].client() as client:
            for number in range(1, JOBS + 1):
                client.call("XADD", "jobs", f"{number}-1", "number", number)
            client.call("XGROUP", "CREATE", "jobs", "workers", "0")
            for consumer in ("ann", "bob", "ann"):
                client.call("XREADGROUP", "GROUP", "workers", consumer, "COUNT", 50, "STREAMS",
                            "jobs", ">")
            client.call("XACK", "jobs", "workers", *[f"{number}-1" for number in range(1, 60)])
            client.call("XDEL", "jobs", "70-1")
            wanted = stream_contents(client, "jobs")
        primary = cluster.primary_of("jobs")
        primary.kill()
        for node in cluster.others(primary):
            cluster.wait(lambda node=node: node.reply("XLEN", "jobs").startswith(":"),
                         "the next primary answers", RETURN_S)
            with node.client() as client:
                self.assertEqual(stream_contents(client, "jobs"), wanted)
        survivor = cluster.others(primary)[0]
        with survivor.client() as client:
            _, taken, gone = client.call("XAUTOCLAIM", "jobs", "workers", "carl", 0, 0, "COUNT", 20)
            self.assertEqual((taken[0][0], len(taken), gone), (b"60-1", 19, [b"70-1"]))
            (_, entries), = client.call("XREADGROUP", "GROUP", "workers", "carl", "COUNT", 5,
                                        "STREAMS", "jobs", ">")
            self.assertEqual([entry[0] for entry in entries],
                             [f"{number}-1".encode() for number in range(151, 156)])
            wanted = stream_contents(client, "jobs")
        primary.begin()
        cluster.wait_agreed(3)
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.begin()
        cluster.wait_agreed(3)
        for node in cluster.nodes:
            cluster.wait(lambda node=node: node.reply("XLEN", "jobs").startswith(":"),
                         "it answers again", RETURN_S)
            with node.client() as client:
                self.assertEqual(stream_contents(client, "jobs"), wanted)

    def test_readers_at_all_nodes_are_woken(self):
        cluster = self.started()
        readers = [node.client() for node in cluster.nodes for _ in range(2)]
        for reader in readers:
            self.addCleanup(reader.close)
            reader.send("XREAD", "BLOCK", 0, "STREAMS", "news", "{news}2", "0", "5-0")
        far = cluster.nodes[1].client()
        self.addCleanup(far.close)
        far.send("XREAD", "BLOCK", 0, "STREAMS", "news", "9-9")
        with cluster.nodes[2].client() as writer:
            writer.call("XADD", "{news}2", "5-0", "too", "old")
            writer.call("XADD", "{news}2", "6-0", "it", "is")
            for reader in readers:
                self.assertEqual(reader.read().plain(),
                                 [[b"{news}2", [[b"6-0", [b"it", b"is"]]]]])
            writer.call("XADD", "news", "10-0", "a", "b")
        self.assertEqual(far.read().plain(), [[b"news", [[b"10-0", [b"a", b"b"]]]]])

    def share_jobs(self, servers):
        """Each entry is one worker's, and nobody who waits is forgotten."""
        with servers[0].client() as client:
            client.call("XGROUP", "CREATE", "work", "group", "$", "MKSTREAM")
            workers = [server.client() for server in servers for _ in range(WORKERS)]
            for number, worker in enumerate(workers):
                self.addCleanup(worker.close)
                worker.send("XREADGROUP", "GROUP", "group", f"worker {number}", "COUNT", 1, "BLOCK",
                            0, "STREAMS", "work", ">")
            client.call("XADD", "work", "1-0", "job", "first")
            client.call("MULTI")
            for number in range(2, len(workers) + 1):
                client.call("XADD", "work", f"{number}-0", "job", number)
            client.call("EXEC")
            got = [worker.read().plain()[0][1][0][0] for worker in workers]
            self.assertEqual(len(set(got)), len(workers))
            last = workers[0]
            last.send("XREADGROUP", "GROUP", "group", "last", "BLOCK", 0, "STREAMS", "work", ">")
            client.call("DEL", "work")
            self.assertTrue(last.read().is_error)

    def test_workers_of_a_group_share_its_entries(self):
        alone = start_quoris()
        self.addCleanup(alone.stop)
        self.share_jobs([alone])
        self.share_jobs(self.started().nodes)

    def block_with_claim(self, node):
        """Returns a client, a blocked worker and its streams. The last has a pending entry."""
        keys = [f"{{claimed}}{node.port}:{number}" for number in range(4 * CLAIM_POLLS_PER_TICK)]
        client, worker = self.enterContext(node.client()), self.enterContext(node.client())
        client.pipeline([("XGROUP", "CREATE", key, "g", 0, "MKSTREAM") for key in keys])
        client.call("XADD", keys[-1], "1-1", "a", "b")
        client.call("XREADGROUP", "GROUP", "g", "gone", "STREAMS", keys[-1], ">")
        worker.send("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "CLAIM", HOUR_MS, "STREAMS", *keys,
                    *[">"] * len(keys))
        wait_until(lambda: b"blocked_clients:1" in client.call("INFO", "clients"), "it blocks", 30)
        return client, worker, keys

    def test_a_worker_claims_from_any_of_its_many_streams(self):
        alone = start_quoris()
        self.addCleanup(alone.stop)
        for node in (alone, *self.started().primary_first("claimed")[:2]):
            client, worker, keys = self.block_with_claim(node)
            client.call("XCLAIM", keys[-1], "g", "gone", 0, "1-1", "IDLE", HOUR_MS - 200)
            self.assertEqual(worker.read().plain()[0][0], keys[-1].encode())

    def test_a_tick_polls_only_some_streams_of_a_worker_with_claim(self):
        alone = start_quoris()
        self.addCleanup(alone.stop)
        client, _, _ = self.block_with_claim(alone)

        def polls():  # each looks its stream up twice
            return int(re.search(rb"keyspace_hits:(\d+)", client.call("INFO", "stats"))[1]) // 2

        began, before = time.monotonic(), polls()
        wait_until(lambda: polls() >= before + 8 * CLAIM_POLLS_PER_TICK, "they are polled", 30)
        polled = polls() - before
        ticks_max = (time.monotonic() - began) * TICKS_PER_S + 2
        self.assertLessEqual(polled, ticks_max * CLAIM_POLLS_PER_TICK)

    def test_counts_at_their_limit(self):
        alone = start_quoris()
        self.addCleanup(alone.stop)
        with alone.client() as client:
            client.call("XADD", "s", "1-1", "a", "b")
            client.call("XGROUP", "CREATE", "s", "g", 0, "ENTRIESREAD", 2 ** 63 - 1)
            client.call("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")
            client.call("XSETID", "s", "1-1", "ENTRIESADDED", 2 ** 63 - 1)
            client.call("XGROUP", "SETID", "s", "g", "1-1", "ENTRIESREAD", 2 ** 63 - 1)
            client.call("XADD", "s", "2-1", "a", "b")
            client.call("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")
            self.assertEqual(client.call("XLEN", "s"), 2)


class Sharded(Streams):
    SHAPE = SHARDED


if __name__ == "__main__":
    unittest.main()
