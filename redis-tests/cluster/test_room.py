"""Joins and the split wait until the nodes have the memory for them."""

from support.cluster import JOIN_S, KNOWN_S, ClusterTest


def conditions(node):
    return node.ask("INFO", "conditions") or ""


class Room(ClusterTest):
    def test_keys_without_expiry_must_fit_into_a_new_node(self):
        cluster = self.cluster(1, "--maxmemory-policy", "volatile-lru")
        first, = cluster.nodes
        first.call("CLUSTER", "CONFIG", "LOCAL", "maxmemory", "100mb")
        for key in range(100):
            first.call("SET", key, bytes(120_000))
        first.call("EXPIRE", 0, 3600)
        small = cluster.add("--maxmemory", "12mb")
        small.begin()
        cluster.wait_agreed(2, JOIN_S)
        cluster.wait(lambda: f"{small.name} lacks" in conditions(first), "it waits", JOIN_S)
        first.call("SET", "small", 1)
        for key in range(80):
            first.call("EXPIRE", key, 3600)
        cluster.wait(lambda: "in_sync=1" in small.info("replication")["replicas_here"],
                     "it has the replica", JOIN_S)

    def too_full_to_split(self):
        cluster = self.cluster(1, "--appendonly", "no", "--memory-limit", "64mb",
                               "--maxmemory", "39mb")
        node, = cluster.nodes
        for start in range(0, 200_000, 5_000):
            node.call("MSET", *(word for key in range(start, start + 5_000) for word in (key, 1)))
        fillers = []
        while not node.reply("SET", f"filler{len(fillers)}", bytes(60_000)).startswith("-OOM"):
            fillers.append(f"filler{len(fillers)}")
        self.assertRegex(node.reply("CLUSTER", "SPLIT"), r"lacks \d+ bytes of memory")
        return cluster, node, fillers

    def test_a_full_cache_evicts_for_its_split(self):
        _, node, _ = self.too_full_to_split()
        node.call("CONFIG", "SET", "maxmemory-policy", "allkeys-random")
        self.assertEqual(node.ask("CLUSTER", "SPLIT"), "OK")
        self.assertGreater(node.call("DBSIZE"), 100_000)

    def test_a_split_needs_memory_for_its_tables(self):
        cluster, node, fillers = self.too_full_to_split()
        node.call("DEL", *fillers)
        cluster.wait(lambda: node.call("CLUSTER", "SPLIT"), "it splits", KNOWN_S)
