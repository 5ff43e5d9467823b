"""A value far above `replication-buffer-limit` needs no resync and few copies."""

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


if __name__ == "__main__":
    unittest.main()
