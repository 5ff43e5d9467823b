"""The memory budget: its derived defaults, its figures, and the resident memory that results."""

import re

from support.cluster import ClusterTest
from support.fixtures.config_file import use_config
from support.harness import start_quoris, wait_until
from support.process_memory import peak_bytes

MIB = 1 << 20


def setting(client, name):
    return int(client.call("CONFIG", "GET", name)[1])


def budget_part(node, name):
    """Returns the part's bytes in use, and its limit."""
    fields = node.info("memory")[f"mem_budget_{name}"].split(",")
    return [int(field.partition("=")[2]) for field in fields]


class BufferLimits(ClusterTest):
    def start(self, *arguments):
        server = start_quoris(*arguments)
        self.addCleanup(server.stop)
        return server, self.enterContext(server.client())

    def test_defaults_follow_maxmemory_and_the_limit_unless_they_are_set(self):
        _, client = self.start("--memory-limit", "16gb", "--replication-buffer-limit", "64mb")
        self.assertEqual(setting(client, "repl-backlog-size"), 64 * MIB)
        for maxmemory, backlog in (("768mb", 16), ("1mb", 4), ("15872mb", 32), ("0", 64)):
            client.call("CONFIG", "SET", "maxmemory", maxmemory)
            self.assertEqual(setting(client, "repl-backlog-size"), backlog * MIB)
            self.assertEqual(setting(client, "replication-buffer-limit"), 64 * MIB)
        client.call("CONFIG", "SET", "repl-backlog-size", "100mb", "maxmemory", "192mb")
        client.call("CONFIG", "SET", "maxmemory", "300mb")
        self.assertEqual(setting(client, "repl-backlog-size"), 100 * MIB)

    def test_a_very_small_limit_lowers_the_peer_buffers(self):
        for limit, buffer in ((48, 3), (128, 8)):
            _, client = self.start("--memory-limit", f"{limit}mb")
            self.assertEqual(setting(client, "replication-buffer-limit"), buffer * MIB)

    def test_a_small_limit_bounds_wait_registrations(self):
        cluster = self.cluster(1, "--memory-limit", "256mb", "--partitions", "16")
        node, = cluster.nodes
        waiter = self.enterContext(node.client())
        waiter.send("BLPOP", *(f"{{queue}}{number:010000}" for number in range(200)), 0)
        wait_until(lambda: budget_part(node, "waits")[0] > MIB / 2, "the keys are registered")
        self.assertLessEqual(budget_part(node, "waits")[0], MIB)

    def test_the_reserve_refuses_no_write_and_leaves_room_for_keys_with_a_ttl(self):
        _, client = self.start("--memory-limit", "128mb", "--maxmemory", "96mb", "--save", "",
                               "--maxmemory-policy", "volatile-lru", "--appendonly", "no")

        def has_reserve_below(limit):
            used = re.search(rb"mem_budget_reserve:used=(\d+)", client.call("INFO", "memory"))[1]
            return 0 < int(used) < limit

        wait_until(lambda: has_reserve_below(17 * MIB), "the node keeps a reserve")
        replies = {client.raw("SET", key, b"v" * (MIB - 300)) for key in range(86)}
        self.assertEqual(replies, {b"+OK\r\n"})
        wait_until(lambda: has_reserve_below(4 * MIB), "the reserve shrinks")
        client.pipeline([("SET", f"session:{key}", b"v" * 1000, "EX", 999) for key in range(1000)])
        self.assertEqual(client.call("DBSIZE"), 1086)

    def test_config_rewrite_writes_no_derived_value(self):
        server = start_quoris(started=False)
        self.addCleanup(server.stop)
        config = use_config(server, "maxmemory 192mb\n")
        server.start()
        client = self.enterContext(server.client())
        client.call("CONFIG", "SET", "replication-buffer-limit", "64mb")
        client.call("CONFIG", "REWRITE")
        text = config.read_text(encoding="ascii")
        self.assertIn("replication-buffer-limit 64mb", text)
        self.assertNotRegex(text, "(?m)^(repl-backlog-size|memory-limit)")

    def test_values_of_16_kb_take_no_extra_page(self):
        server, client = self.start("--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru",
                                    "--appendonly", "no", "--save", "")
        empty = server.rss_bytes()
        for first in range(0, 8000, 50):
            client.pipeline([("SET", key, b"v" * 16_000) for key in range(first, first + 50)])
        wait_until(lambda: server.rss_bytes() - empty < 108 * MIB, "the keys fit into maxmemory")
        self.assertGreater(client.call("DBSIZE"), 6000)

    def test_a_full_volatile_cache_has_room_for_its_first_large_value(self):
        cluster = self.cluster(3, "--memory-limit", "256mb", "--maxmemory", "75%",
                               "--maxmemory-policy", "volatile-lru", "--partitions", "1")
        client = self.enterContext(cluster.nodes[0].client())
        for first in range(0, 12_500, 50):
            client.pipeline([("SET", key, b"v" * 16_000, "EX", 999)
                             for key in range(first, first + 50)])
        self.assertTrue(10_000 < client.call("DBSIZE") < 12_500)
        for node in cluster.nodes:
            self.assertGreater(budget_part(node, "reserve")[0], 10 * MIB)
        cluster.nodes[1].call("SET", "large", b"v" * (256 * MIB // 20))
        self.assertEqual(client.call("WAITCONVERGED", 20_000), 1)
        for node in cluster.nodes:
            self.assertLess(peak_bytes(node.pid), 256 * MIB)

    def test_a_full_cache_fits_its_limit_while_a_node_is_down(self):
        cluster = self.cluster(3, "--memory-limit", "256mb", "--maxmemory", "75%",
                               "--maxmemory-policy", "allkeys-lru")
        cluster.nodes[2].terminate()
        client = self.enterContext(cluster.nodes[0].client())
        for size, count in ((10, 40_000), (16_000, 15_000)):
            for first in range(0, count, 200):
                replies = client.pipeline([("SET", f"{size}:{key}", b"v" * size)
                                           for key in range(first, first + 200)])
                self.assertEqual({reply.raw for reply in replies}, {b"+OK\r\n"})
        for node in cluster.up:
            self.assertLess(peak_bytes(node.pid), 256 * MIB)
            used, limit = budget_part(node, "backlog")
            self.assertTrue(limit / 2 < used <= limit, (used, limit))
        self.assertIn(f'quoris_memory_budget_limit_bytes{{part="backlog"}} {4 * MIB}',
                      client.call("METRICS").decode())
