"""HOTKEYS, and redis-cli's --hotkeys, --bigkeys and --memkeys: on one node, and by any of three."""

import re
import subprocess
import unittest
from functools import partial

from support.cluster import SHARDED, Cluster, ClusterTest
from support.harness import PEERS, ServerTest, need_oracle, quoris_is_oracle, wait_until


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("redis-server 7.0.15 has no HOTKEYS")


def use(client, times, *words):
    """The same command many times, in one pipeline."""
    for _ in range(times):
        client.send(*words)
    for _ in range(times):
        client.read()


def keys_of(lines):
    return [line.split()[-1].strip('"') for line in lines[1:]]


class HotKeysOfANode(ServerTest):
    def test_the_most_used_key_comes_first_with_its_reads_and_writes(self):
        use(self.client, 3000, "GET", "popular")
        use(self.client, 600, "SET", "written", "x")
        for number in range(200):
            self.client.call("SET", f"seldom:{number}", "x")
        found = self.connect(3).call("HOTKEYS", "2", "FULL")
        self.assertEqual([row[b"key"] for row in found[b"keys"]], [b"popular", b"written"])
        popular, written = found[b"keys"]
        self.assertEqual(popular[b"writes-per-minute"], 0)
        self.assertEqual(written[b"reads-per-minute"], 0)
        # Five times as much, and at this rate hardly anything is left out.
        ratio = popular[b"reads-per-minute"] / written[b"writes-per-minute"]
        self.assertTrue(3 < ratio < 8, ratio)
        lines = [line.decode() for line in self.client.call("HOTKEYS")]
        self.assertEqual(lines[0].split(), ["REQUESTS/S", "READS/S", "WRITES/S", "KEY"])
        self.assertEqual(len(lines), 11)
        self.assertEqual(keys_of(lines)[:2], ["popular", "written"])


class HotKeysOfACluster(ClusterTest):
    """One cluster for all tests."""

    @classmethod
    def setUpClass(cls):
        cls.shared = Cluster(*cls.SHAPE)
        cls.addClassCleanup(cls.shared.remove)
        cls.shared.start(3)

    def redis_cli(self, node, *flags):
        need_oracle()
        done = subprocess.run([f"{PEERS}/redis-cli", "-h", node.host, "-p", str(node.port), *flags],
                              capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def test_any_node_tells_of_all_keys(self):
        keys = [f"hot:{number}" for number in range(12)]
        with self.shared.nodes[0].client() as client:
            for key in keys:
                use(client, 200, "INCR", key)
        for node in self.shared.nodes:
            self.assertEqual(sorted(keys_of(node.ask("HOTKEYS", "12"))), sorted(keys))
            self.assertEqual(node.ask("HOTKEYS", "FULL")["silent-nodes"], [])

    def test_redis_cli_finds_keys_by_any_node(self):
        first = self.shared.nodes[0]
        # The policy comes first: as in Redis, an older key's LRU clock reads as any frequency.
        for node in self.shared.nodes:
            self.assertEqual(node.ask("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu"), "OK")
        self.addCleanup(first.ask, "CONFIG", "SET", "maxmemory-policy", "noeviction")
        first.ask("SET", "large", "x" * 5000)
        for number in range(100):
            first.ask("SET", f"small:{number}", "x")

        # OBJECT FREQ runs at the primary, which may change, and learns of other nodes' reads late.
        def finds_the_busy_key(node):
            with self.shared.primary_of("small:7").client() as client:
                use(client, 2000, "GET", "small:7")
            return re.search(r'hot key found with counter: \d\d+\tkeyname: "small:7"',
                             self.redis_cli(node, "--hotkeys"))

        for node in self.shared.nodes:
            self.assertIn("Biggest string found '\"large\"' has 5000 bytes",
                          self.redis_cli(node, "--bigkeys"))
            self.assertIn("Biggest string found '\"large\"' has", self.redis_cli(node, "--memkeys"))
            wait_until(partial(finds_the_busy_key, node), "redis-cli finds the busy key", 30)


class Sharded(HotKeysOfACluster):
    SHAPE = SHARDED


if __name__ == "__main__":
    unittest.main()
