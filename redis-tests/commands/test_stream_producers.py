"""Idempotent producers and the active times of consumers are kept, replicated and moved.

Fixed replies are in newer/redis_8_producers.txt, import and REPLICAOF in test_redis_8.py.
"""

import os
import subprocess
import unittest

from support.cluster import KNOWN_S, RETURN_S, SHARDED, ClusterTest
from support.datasets.stream_data import ADDS, IDS, state_in, write_producers
from support.fixtures.redis_8 import Redis8Test
from support.harness import QUORIS, quoris_is_oracle, start_quoris, wait_until


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("the oracle lacks these commands")


def state_of(server):
    with server.client() as client:
        return state_in(client)


class ProducersTest(Redis8Test):
    def filled(self, server):
        with server.client() as client:
            write_producers(client)
            wanted = state_in(client)
        self.assertEqual(wanted[0], [500, 3, 2, 4, 4, 4])
        self.assertEqual(wanted[1][1][2], -1)
        return wanted

    def check_duplicates(self, server):
        with server.client() as client:
            self.assertEqual([client.call(*words) for words in ADDS], IDS)

    def check_expiry(self, server):
        with server.client() as client:
            add = "XADD", "short", "IDMP", "p", "i", "*", "f", "v"
            client.call(*add)
            client.call("XCFGSET", "short", "IDMP-DURATION", 1)
            first = client.call(*add)
            wait_until(lambda: state_in(client, "short")[0][2:4] == [0, 0], "the iid expires")
            later = client.call(*add)
        self.assertGreaterEqual(int(later.split(b"-")[0]), int(first.split(b"-")[0]) + 1000)


class OneNode(ProducersTest):
    def test_log_and_snapshot(self):
        server = self.stopped_later(start_quoris("--appendonly", "yes", "--appendfsync", "always"))
        wanted = self.filled(server)
        self.restart_from_log_and_snapshot(server, lambda: state_of(server) == wanted)
        self.check_duplicates(server)
        self.check_expiry(server)

    def test_dump_to_and_from_redis_8(self):
        ours, theirs = self.stopped_later(start_quoris()), self.redis_8()
        for source, target in ((ours, theirs), (theirs, ours)):
            with source.client() as sender, target.client() as receiver:
                sender.call("FLUSHALL")
                wanted = self.filled(source)
                receiver.call("RESTORE", "s", 0, sender.call("DUMP", "s"), "REPLACE")
            self.assertEqual(state_of(target), wanted)
            self.check_duplicates(target)

    def test_young_iids_beyond_the_size_limit_pass_through_redis_8(self):
        ours, theirs = self.stopped_later(start_quoris()), self.redis_8()
        adds = [("XADD", "s", "IDMP", producer, number, "*", "f", "v")
                for producer in ("(more iids 1) p", "p") for number in range(250)]
        with ours.client() as client, theirs.client() as redis:
            ids = [reply.plain() for reply in client.pipeline(adds)]
            redis.call("RESTORE", "s", 0, client.call("DUMP", "s"))
            self.assertEqual([redis.call(*words) for words in adds[-100:]], ids[-100:])
            client.call("RESTORE", "s", 0, redis.call("DUMP", "s"), "REPLACE")
            self.assertEqual([reply.plain() for reply in client.pipeline(adds)], ids)

    def test_redis_8_loads_an_export(self):
        ours, theirs = self.stopped_later(start_quoris()), self.redis_8()
        wanted = self.filled(ours)
        theirs.kill()
        output = subprocess.check_output(
            [QUORIS, "export", "--rdb", os.path.join(theirs.folder, "dump.rdb"), "--from",
             f"127.0.0.1:{ours.port}"], stderr=subprocess.STDOUT, text=True)
        self.assertIn("Redis 8.6 or later", output)
        theirs.start()
        wait_until(lambda: state_of(theirs) == wanted, "the file is loaded")
        self.check_duplicates(theirs)


class InCluster(ProducersTest, ClusterTest):
    def test_a_failover_and_a_transaction(self):
        cluster = self.cluster(3, *SHARDED)
        first = cluster.nodes[0]
        cluster.wait_takes_transactions()
        wanted = self.filled(first)
        primary_name = dict(first.ask("RING", "KEY", "s"))["primary"].split()[0]
        primary = next(node for node in cluster.nodes if node.name == primary_name)
        cluster.wait(lambda: first.ask("COPY", "s", "other slot", "REPLACE"), "it copies", KNOWN_S)
        primary.kill()
        survivor = cluster.others(primary)[0]
        cluster.wait(lambda: state_of(survivor) == wanted, "the next primary has it", RETURN_S)
        self.assertEqual(state_in(survivor.client(), "other slot"), wanted)
        self.check_duplicates(survivor)
        self.check_expiry(survivor)


del Redis8Test, ProducersTest, ClusterTest
