"""A node with less memory than the others stays within its own limit, which the harness checks."""

from support.cluster import ClusterTest

MIB = 1 << 20
NO_MEMORY = b"more memory than this node has"


class UnequalNodes(ClusterTest):
    def start(self, *arguments, limits=("1gb", "64mb")):
        cluster = self.cluster(0, *arguments)
        for limit in limits:
            cluster.add("--memory-limit", limit).begin()
            cluster.wait_agreed(len(cluster.nodes))
        cluster.wait_settled()
        cluster.wait_formed()
        return cluster

    def unreplicated(self):
        """Returns a client and 120 keys for the large node, and the same for the small one."""
        cluster = self.start("--partitions", "16", "--replication-factor", "1")
        primaries = {f"key{number}": cluster.primary_of(f"key{number}") for number in range(400)}
        return [(self.enterContext(node.client()),
                 [key for key, primary in primaries.items() if primary is node][:120])
                for node in cluster.nodes]

    def test_a_reply_without_room_becomes_an_error(self):
        (large, keys), (small, own_keys) = self.unreplicated()
        large.pipeline([("SETRANGE", key, 250_000, "x") for key in keys])
        self.assertIn(NO_MEMORY, small.raw("MGET", own_keys[0], *keys))
        large.call("SETRANGE", keys[0], 60 * MIB, "x")
        self.assertIn(NO_MEMORY, small.raw("GET", keys[0]))
        self.assertIn(NO_MEMORY, small.pipeline([("MULTI",), ("GET", keys[0]), ("EXEC",)])[-1].raw)
        self.assertEqual(len(small.call("GET", keys[1])), 250_001)

    def test_a_replica_decodes_many_tiny_writes_once_and_frees_them(self):
        cluster = self.start("--busy-reply-threshold", "60000", limits=("1gb", "1gb", "64mb"))
        client = self.enterContext(cluster.nodes[0].client())
        client.call("EVAL", "for i = 1, 140000 do redis.call('SET', i % 10, 'v') end", 0)
        client.call("CONSISTENCY", "ALL")
        cluster.wait(lambda: client.call("SET", "last", 1), "all replicas have the writes", 30)
        cluster.wait(lambda: int(cluster.nodes[2].info("memory")["used_memory"]) < 16 * MIB,
                     "the memory returns", 30)

    def test_a_small_primary_refuses_watch_and_blocking_commands(self):
        (large, _), (_, keys) = self.unreplicated()
        key = f"{{{keys[0]}}}".encode() + bytes(50 * MIB)
        self.assertIn(NO_MEMORY, large.raw("BLPOP", key, 1))
        self.assertIn(NO_MEMORY, large.raw("WATCH", key))

    def test_a_range_is_removed_only_if_its_log_record_fits(self):
        client = self.enterContext(self.start(limits=["64mb"]).nodes[0].client())
        for number in range(500):
            client.call("ZADD", "set", number, b"%050000d" % number)
        self.assertIn(NO_MEMORY, client.raw("ZREMRANGEBYRANK", "set", 1, -1))
        self.assertEqual(client.call("ZREMRANGEBYRANK", "set", 0, 4), 5)
        self.assertEqual(client.call("ZREMRANGEBYRANK", "set", 0, -1), 495)

    def test_a_snapshot_copies_a_huge_element_only_once(self):
        cluster = self.start(limits=["128mb"])
        node, = cluster.nodes
        element = bytes(range(256)) * (14 * MIB // 256)
        node.call("RPUSH", "list", "first", element, "last")
        for number in range(55):
            node.call("SET", number, bytes(1_000_000))
        cluster.wait(lambda: node.call("SAVE"), "the snapshot is written", 30)
        node.kill()
        node.begin()
        cluster.wait_agreed(1, 30)
        cluster.wait(lambda: node.call("LLEN", "list") == 3, "the list is loaded", 30)
        self.assertEqual(node.call("LPOS", "list", "last"), 2)
        node.call("DEL", *range(55))
        self.assertEqual(node.call("LPOS", "list", element), 1)

    def test_a_value_above_the_log_budget_causes_no_resync_near_the_memory_limit(self):
        cluster = self.start("--replication-buffer-limit", "64mb", "--repl-backlog-size", "16kb",
                             limits=("1gb", "1gb", "64mb"))

        def resynced_keys():
            return sum(int(node.info("all")["resync_keys_sent"]) for node in cluster.up)

        client = self.enterContext(cluster.nodes[0].client())
        client.call("CONSISTENCY", "ALL")
        small_writes = [("SET", number, bytes(20_000)) for number in range(200)]
        before = resynced_keys()
        for _ in range(3):
            replies = client.pipeline([("SET", "key", bytes(10 * MIB)), *small_writes])
            self.assertEqual({reply.raw for reply in replies}, {b"+OK\r\n"})
        self.assertEqual(resynced_keys(), before)
