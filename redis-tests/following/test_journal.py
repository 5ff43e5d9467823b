"""The journal is hidden from clients, bounded, and never gives an offset two meanings."""

import re
import shutil
import subprocess

from support.cluster import JOIN_S
from support.fixtures.replicaof import info_of
from support.following import PATIENCE_S, FollowingTest, call
from support.harness import QUORIS, start_quoris, wait_until

MB = 1 << 20


def wait_for_data(node):
    with node.client() as client:
        wait_until(lambda: not client.ask("DBSIZE").is_error, "it serves", PATIENCE_S)


class JournalTest(FollowingTest):
    def attach(self, node):
        follower = self.raw_follower(node)
        self.assertEqual(follower.psync(), "+FULLRESYNC")
        follower.snapshot()
        return follower


class Standalone(JournalTest):
    def test_clients_and_tools_see_no_journal(self):
        node = self.site("--appendonly", "yes")[0]
        follower = self.attach(node)
        call(node, "FLUSHALL")
        call(node, "SET", "j", "1")
        call(node, "SAVE")
        call(node, "APPEND", "j", "2")
        self.assertEqual([follower.next_write()[0] for _ in range(3)],
                         [b"FLUSHALL", b"SET", b"APPEND"])
        self.assertEqual(call(node, "DBSIZE"), 1)
        self.assertEqual(list(info_of(node, "keyspace")), ["db0"])
        node.kill()
        folder = getattr(node, "data", node.folder)
        target = start_quoris()
        self.addCleanup(target.stop)
        for words in (["check", folder],
                      ["restore", folder, "--partial", "--to", f"127.0.0.1:{target.port}"]):
            subprocess.run([QUORIS, *words], check=True, stdout=subprocess.DEVNULL)
        self.assertEqual((call(target, "KEYS", "*"), call(target, "GET", "j")), ([b"j"], b"12"))

    def test_the_journal_is_bounded_and_evicts_no_key(self):
        nodes = self.site("--maxmemory", "12mb", "--maxmemory-policy", "allkeys-random",
                          "--repl-backlog-size", "16mb", "--repl-backlog-disk-size", "0")
        self.attach(nodes[0]).close()
        with nodes[0].client() as client:
            for number in range(240):
                client.call("SET", number % 5, b"v" * 100_000)
            client.call("WAIT", len(nodes) - 1, 0)  # a quorum may leave one replica behind
        for node in nodes:
            self.assertEqual(int(info_of(node, "stats")["evicted_keys"]), 0)
            self.assertIn(int(info_of(node)["repl_backlog_histlen"]) // MB, (16, 17, 18))
            used, limit = re.findall(r"\d+", info_of(node, "memory")["mem_budget_journal"])
            self.assertEqual(int(limit), 18 * MB)
            self.assertIn(int(used) // MB, range(16, 20))  # rounded up to size classes

    def test_writes_larger_than_the_backlog_reach_a_follower(self):
        nodes = self.site("--repl-backlog-size", "16kb", "--repl-backlog-disk-size", "0",
                          "--maxmemory", "100mb")
        follower = self.attach(nodes[-1])
        for letter in (b"a", b"b"):
            call(nodes[0], "SET", "large", letter * 8 * MB)
            self.assertTrue(follower.next_write() == [b"SET", b"large", letter * 8 * MB])


class OnePartition(Standalone):
    NODES = 3


class FullMemory(JournalTest):
    def test_a_write_is_not_refused_for_its_text(self):
        node, = self.site("--memory-limit", "160mb")
        call(node, "SETRANGE", "bits", 14 * MB, "1")
        self.attach(node).close()
        self.assertEqual(call(node, "BITOP", "NOT", "bits", "bits"), 14 * MB + 1)

    def test_a_full_cache_evicts_nothing_for_the_text_of_a_large_write(self):
        node, = self.site("--memory-limit", "160mb", "--maxmemory", "100mb",
                          "--maxmemory-policy", "allkeys-lru")
        self.attach(node).close()
        with node.client() as client:
            client.pipeline([("SETRANGE", n, 100_000, "x") for n in range(1000)])
            keys = client.call("DBSIZE")
            client.call("SET", "large", bytes(10 * MB))
            self.assertGreater(client.call("DBSIZE"), keys * 0.78)


class NewHistories(JournalTest):
    def assert_needs_a_full_copy(self, node, follower):
        wait_for_data(node)
        call(node, "SET", "other", "o" * 10_000)
        self.assertEqual(self.raw_follower(node).psync(like=follower), "+FULLRESYNC")

    def test_an_old_copy_of_a_directory(self):
        node, = self.site("--appendonly", "yes")
        follower = self.attach(node)
        copy = start_quoris("--appendonly", "yes", started=False)
        self.addCleanup(copy.stop)
        node.kill()
        shutil.copytree(node.folder, copy.folder, dirs_exist_ok=True)
        node.start()
        wait_for_data(node)
        later = self.raw_follower(node)
        later.ask("REPLCONF", "capa", "psync2")
        _, later.id = later.ask("PSYNC", follower.id, follower.offset + 1).split()
        later.offset = follower.offset
        call(node, "SET", "k", "v")
        later.next_write()
        copy.start()
        self.assert_needs_a_full_copy(copy, later)
        self.assertEqual(self.raw_follower(copy).psync(like=follower), "+CONTINUE")

    def test_a_standalone_node_founds_a_cluster(self):
        alone, = self.site("--appendonly", "yes")
        follower = self.attach(alone)
        call(alone, "SET", "k", "v")
        alone.kill()
        cluster = self.cluster()
        node = cluster.add()
        shutil.copytree(alone.folder, node.data)
        for _ in range(2):
            node.begin()
            cluster.wait(lambda: node.ask("GET", "k"), "it serves", JOIN_S)
            self.assert_needs_a_full_copy(node, follower)
            self.assertEqual(node.call("DBSIZE"), 2)
            node.kill()

    def test_a_survivor_is_recovered_as_a_new_cluster(self):
        cluster = self.cluster(3)
        survivor = cluster.nodes[0]
        follower = self.attach(survivor)
        survivor.call("CONSISTENCY", "ALL", "SET", "k", "v")
        for node in cluster.nodes:
            node.kill()
        subprocess.run([QUORIS, "recover", "--new-cluster", survivor.data], check=True,
                       stdout=subprocess.DEVNULL)
        survivor.begin()
        cluster.wait(lambda: survivor.ask("GET", "k"), "it serves", JOIN_S)
        self.assert_needs_a_full_copy(survivor, follower)
