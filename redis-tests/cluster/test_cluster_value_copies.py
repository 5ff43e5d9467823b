"""A value far above `replication-buffer-limit` needs no resync and few copies."""

import time
import unittest

from support.cluster import ClusterTest
from support.harness import wait_until
from support.process_memory import peak_bytes

MIB = 1 << 20
VALUE = b"v" * 48 * MIB


class Copies(ClusterTest):
    def test_a_value_has_two_copies_besides_the_stored_one(self):
        cluster = self.cluster(3, "--partitions", "1", "--replication-buffer-limit", "4mb",
                               "--repl-backlog-size", "1mb", "--save", "",
                               "--auto-aof-rewrite-percentage", "0")
        cluster.wait_settled()
        before = {pid: peak_bytes(pid) for pid in cluster.pids()}
        primary = cluster.primary_of("key")

        def are_buffers_free():
            return all(int(node.info("memory")["mem_not_counted_for_evict"]) < len(VALUE) // 2
                       for node in cluster.up)

        for node in (primary, cluster.others(primary)[0]):
            with node.client() as client:
                client.call("CONSISTENCY", "ALL")
                client.call("SET", "key", VALUE)
                wait_until(are_buffers_free, "the buffers are freed")
                self.assertTrue(client.call("GET", "key") == VALUE)
        # Other allocators, such as a sanitizer's, keep freed memory.
        if primary.info("memory")["mem_allocator"].startswith("jemalloc"):
            for pid, idle in before.items():
                self.assertLess((peak_bytes(pid) - idle) / len(VALUE), 3.5)

    def test_a_value_above_the_log_budget_causes_no_resync_near_the_memory_limit(self):
        # The higher maxmemory lets the primary admit the value.
        cluster = self.cluster(3, "--partitions", "16", "--memory-limit", "64mb",
                               "--maxmemory", "128mb",
                               "--replication-buffer-limit", "64mb", "--repl-backlog-size", "16kb")
        cluster.wait_settled()

        def resynced_keys():
            return sum(int(node.info("all")["resync_keys_sent"]) for node in cluster.up)

        primary = cluster.primary_of("key")
        with primary.client() as client, cluster.others(primary)[0].client() as other:
            client.call("CONSISTENCY", "ALL")
            for number in range(32):
                client.call("SET", f"filler{number}", VALUE[:MIB])
            before = resynced_keys()
            for _ in range(3):
                client.send("SET", "key", VALUE[:12 * MIB])
                for number in range(100):
                    other.send("SET", f"small{number}", VALUE[:20_000])
                    time.sleep(0.003)  # some must reach a replica during the large value's fsync
                self.assertEqual({other.read().raw for _ in range(100)}, {b"+OK\r\n"})
                self.assertEqual(client.read().raw, b"+OK\r\n")
        self.assertEqual(resynced_keys(), before)


if __name__ == "__main__":
    unittest.main()
