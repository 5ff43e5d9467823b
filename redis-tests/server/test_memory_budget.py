"""The memory budget: its derived defaults, its figures, and the resident memory that results."""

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


class MemoryBudget(ClusterTest):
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

    def test_the_allocators_padding_counts_against_maxmemory(self):
        server, client = self.start("--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru",
                                    "--appendonly", "no", "--save", "")
        empty = server.rss_bytes()
        for first in range(0, 8000, 50):
            client.pipeline([("SET", key, b"v" * 16_000) for key in range(first, first + 50)])
        wait_until(lambda: server.rss_bytes() - empty < 108 * MIB, "the keys fit into maxmemory")
        self.assertGreater(client.call("DBSIZE"), 4500)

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
