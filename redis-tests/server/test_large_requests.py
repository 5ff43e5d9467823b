"""A large request or MULTI runs within `memory-limit`, or is refused as a whole."""

import unittest

from support.cluster import ClusterTest
from support.harness import quoris_is_oracle, start_quoris
from support.process_memory import peak_bytes

MIB = 2**20
LIMIT = 96 * MIB
FLAGS = ("--memory-limit", str(LIMIT), "--appendonly", "yes", "--save", "",
         "--auto-aof-rewrite-percentage", "0", "--request-timeout", "20000")
REFUSED = rb"^-(EXECABORT .*: )?OOM the command needs more memory"


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis runs out of memory")


def value(megabytes):
    return b"v" * (megabytes * MIB - 9000)


def multi(megabytes):
    return [("MULTI",), *(("SET", n, value(1)) for n in range(megabytes)), ("EXEC",)]


def mset(keys):
    return [("MSET", *(word for key in range(keys) for word in (key, "")))]


class LargeRequests(ClusterTest):
    def check(self, node, refused, accepted):
        with node.client() as client:
            for commands in refused:
                self.assertRegex(client.pipeline(commands)[-1].raw[:120], REFUSED)
                self.assertEqual(client.call("DBSIZE"), 0)
            for commands in accepted:
                self.assertNotIn(b"OOM", client.pipeline(commands)[-1].raw)
                client.call("FLUSHALL", "SYNC")

    def check_peaks(self, *nodes):
        for node in nodes:
            self.assertLess(peak_bytes(node.pid), LIMIT)

    def start(self, *arguments):
        server = start_quoris(*FLAGS, *arguments)
        self.addCleanup(server.stop)
        return server

    def test_one_node(self):
        server = self.start()
        self.check(server,
                   refused=([("SET", "k", value(28))], [("HSET", "k", "f", value(24))],
                            mset(300_000), multi(30), multi(100)),
                   accepted=([("SET", "k", value(20))] * 3, multi(20), [("DEL", *range(300_000))]))
        self.check_peaks(server)

    def test_a_cache_evicts_before_a_large_transaction(self):
        server = self.start("--maxmemory", "72mb", "--maxmemory-policy", "allkeys-random")
        client = self.enterContext(server.client())
        client.pipeline([("SETRANGE", f"old{n}", MIB - 9000, "x") for n in range(45)])
        self.assertFalse(client.pipeline(multi(13))[-1].is_error)
        self.assertEqual(client.call("EXISTS", *range(13)), 13)
        self.assertLess(client.call("DBSIZE"), 45 + 13)
        self.check_peaks(server)

    def test_at_the_primary_and_through_a_replica(self):
        cluster = self.cluster(3, *FLAGS, "--partitions", "1")
        cluster.wait_settled()
        primary = cluster.primary_of("k")
        replica = cluster.others(primary)[0]
        for node in (primary, replica):
            self.check(node, refused=([("SET", "k", value(28))], multi(28), multi(50)),
                       accepted=([("SET", "k", value(14))], multi(14)))
        self.check_peaks(*cluster.nodes)
        # The primary can't even receive what a larger node forwards.
        replica.kill()
        replica.arguments += ["--memory-limit", "1gb"]
        replica.start()
        cluster.wait_settled()
        self.check(replica, refused=([("SET", "k", value(90))], multi(90)), accepted=())
        self.check_peaks(primary)

    def test_at_the_sequencer(self):
        cluster = self.cluster(3, *FLAGS, "--partitions", "8")
        cluster.wait_takes_transactions()
        self.check(cluster.others(cluster.sequencer())[0], refused=(multi(20), mset(230_000)),
                   accepted=(multi(8),))
        self.check_peaks(*cluster.nodes)
