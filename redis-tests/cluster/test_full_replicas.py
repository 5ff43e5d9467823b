"""Replicas whose memory-limit is too low for the data of their primary."""

from support.cluster import DOWN_S, JOIN_S, KNOWN_S, ClusterTest

MB = 1 << 20
SMALL = 96 * MB
STOPPED = "replica-memory-full"


def conditions(node):
    return node.ask("INFO", "conditions") or ""


def peak_heap(node):
    return int(node.info("memory")["used_memory_peak"])


class FullReplicas(ClusterTest):
    def start(self, small, *arguments):
        """Returns the primary and its two replicas, the last `small` of which have little memory."""
        self.site = self.cluster(3, "--partitions", "1", "--memory-limit", "1gb", *arguments)
        self.site.wait_settled()
        nodes = self.site.primary_first()
        for node in nodes[-small:]:
            node.call("CONFIG", "SET", "memory-limit", SMALL)
        return nodes

    def wait_stopped(self, node):
        self.site.wait(lambda: STOPPED in conditions(node), "a replica has stopped", KNOWN_S)

    def wait_in_sync(self, node):
        self.site.wait(lambda: node.ask("WAITCONVERGED", 100) == 1
                       and not any(STOPPED in conditions(one) for one in self.site.up),
                       "all are in sync", JOIN_S)

    def test_a_replica_stops_until_the_data_fits(self):
        primary, _, small = self.start(1)
        primary.call("SETRANGE", "kept", 50 * MB, "x")
        for write in (("SETBIT", "large", 8 * 60 * MB, 1), ("SET", "large", bytes(45 * MB))):
            primary.call(*write)
            self.wait_stopped(primary)
            count = small.call("INCR", "count")
            self.assertEqual(small.call("GET", "count"), b"%d" % count)
            primary.call("DEL", "large")
            self.wait_in_sync(primary)
        self.assertLess(peak_heap(small), 64 * MB)

    def test_a_refill_waits_for_memory(self):
        primary, _, small = self.start(1)
        small.kill()
        small.wipe()
        for number in range(8):
            primary.call("SETRANGE", number, 5 * MB, "x")
        small.seeds = [primary.cluster_address]
        small.begin("--memory-limit", "56mb")
        self.wait_stopped(small)
        self.assertLess(peak_heap(small), 20 * MB)
        primary.call("DEL", *range(6))
        self.wait_in_sync(primary)

    def test_a_stopped_replica_does_not_stay_the_primary(self):
        primary, small, other = self.start(2)
        other.call("CONFIG", "SET", "memory-limit", "1gb")
        self.site.wait(lambda: primary.call("SETRANGE", "large", 100 * MB, "x"), "it fits", KNOWN_S)
        primary.call("SET", "key", "value")
        self.wait_stopped(small)
        primary.kill()
        self.site.wait(lambda: self.site.primary_of("key") is other, "a failover", 2 * DOWN_S)
        self.site.wait(lambda: small.call("DEL", "large") in (0, 1), "it deletes", JOIN_S)
        self.assertEqual(small.call("GET", "key"), b"value")
        self.assertLess(peak_heap(small), 20 * MB)

    def test_the_primary_refuses_what_no_majority_has_memory_for(self):
        primary, *_ = self.start(2)

        def is_refused():
            reply = primary.reply("SETRANGE", "large", 100 * MB, "x")
            primary.reply("DEL", "large")
            return reply.startswith("-OOM")

        self.site.wait(is_refused, "the limits are known", 2 * KNOWN_S)
        self.assertIn("Insufficient memory", primary.reply("BF.RESERVE", "filter", 0.01, 10 ** 8))
        self.wait_in_sync(primary)
        for _ in range(3):  # faster than gossip
            primary.call("SETRANGE", "large", 45 * MB, "x")
            self.assertRegex(primary.reply("SETRANGE", "other", 45 * MB, "x"), "^-OOM")
            primary.call("DEL", "large")

    def test_deletes_bring_a_stopped_majority_back(self):
        primary, *replicas = self.start(2)
        with primary.client() as client:
            client.call("CONSISTENCY", "ONE")
            client.call("EVAL", "for n = 1, 120 do redis.call('SETRANGE', n, 900000, 'x') end", 0)
        for node in replicas:
            self.site.wait(lambda one=node: "replicas have stopped" in one.output(), "stop", KNOWN_S)
        self.site.wait(lambda: replicas[0].call("DEL", *range(1, 120)) >= 0, "it deletes", JOIN_S)
        self.wait_in_sync(primary)
        self.assertEqual(primary.call("DBSIZE"), 1)
        self.assertLess(max(map(peak_heap, replicas)), 20 * MB)

    def test_nothing_is_evicted_for_a_replica_without_maxmemory(self):
        primary, *_ = self.start(1, "--maxmemory-policy", "allkeys-lru")
        primary.call("CONFIG", "SET", "maxmemory", "500mb")
        with primary.client() as client:
            client.call("CONSISTENCY", "ALL")
            keys = 0
            while not (reply := client.ask("SETRANGE", keys, 200_000, "x")).is_error:
                keys += 1
                self.assertLess(keys, 500)
        self.assertRegex(reply.raw, b"^-OOM")
        self.assertEqual(primary.call("DBSIZE"), keys)
        self.assertIn("memory-full", conditions(primary))
        primary.call("DEL", *range(100))
        self.site.wait(lambda: primary.call("SET", "key", 1), "it takes writes", KNOWN_S)
