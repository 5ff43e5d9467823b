"""Nodes of this program and of an earlier one (0.1.0 or later) in one cluster.

    redis-tests/run --older 8c73b3aa test_older_release.py    # 0.1.0
    redis-tests/run --older 2bf8f6b1 test_older_release.py    # 0.2.0
    redis-tests/run --older path/to/quoris test_older_release.py

The older one is a program, or a commit that is built for it. Without it there is nothing to test.
"""

import os
import subprocess
import unittest

from support.cluster import DOWN_S, JOIN_S, KNOWN_S
from support.datasets.contents import contents
from support.datasets.json_data import dump_payload, json_value
from support.datasets.stored_data import fill_with_types
from support.datasets.stream_data import STREAM_WRITES
from support.fixtures.counters import Ends
from support.fixtures.slots_ports import (add_with_slots_ports, check_direct_routing, listed_ports,
                                          wait_listed)
from support.harness import QUORIS, quoris_is_oracle, start_quoris

OLDER = os.environ.get("QUORIS_OLDER")
KEYS = 240


def setUpModule():
    if quoris_is_oracle() or not OLDER:
        raise unittest.SkipTest("no earlier program was named: redis-tests/run --older COMMIT")


def only_before(*release):
    """Skips the test unless the older program precedes this release."""
    version = subprocess.check_output([OLDER, "--version"], text=True).split()[1]
    if tuple(map(int, version.split(".")[:2])) >= release:
        raise unittest.SkipTest(f"release {version} has this feature")


class TwoReleases(Ends):
    def older_cluster(self, count):
        cluster = self.cluster()
        for node in [cluster.add() for _ in range(count)]:
            node.binary = OLDER
            node.begin()
        cluster.wait_agreed(count, JOIN_S)
        cluster.wait_settled()
        return cluster

    def wait_in_service(self, cluster, node):
        cluster.wait_agreed(len(cluster.nodes))
        cluster.wait_settled()
        cluster.wait(lambda: self.leads(cluster, node), "it leads again", JOIN_S)

    def check_same(self, cluster, wanted):
        for node in cluster.nodes:
            with node.client() as client:
                found = {name: value for name, value in contents(client, [0]).items()
                         if name[1].startswith(b"key:")}
            self.assertEqual(found, wanted, node.name)

    def test_an_older_seed_is_joined_but_never_counts_as_empty(self):
        only_before(0, 3)
        cluster = self.cluster(0, "--bootstrap-expect", "2")
        new, old = sorted((cluster.add(), cluster.add()), key=lambda node: node.cluster_address)
        new.seeds = old.seeds = [new.cluster_address, old.cluster_address]
        old.binary, old.arguments = OLDER, []
        new.begin()
        old.begin()
        cluster.wait(lambda: "runs an older release" in new.output(), "the reason", 2 * JOIN_S)
        self.assertNotIn("cluster: created", new.output())
        old.kill()
        old.wipe()
        old.seeds = []
        old.begin()
        cluster.wait_agreed(2, 2 * JOIN_S)

    def test_an_older_member_is_reached_through_the_slots_ports_of_others(self):
        only_before(0, 3)
        cluster = self.older_cluster(1)
        new = [add_with_slots_ports(cluster) for _ in range(2)]
        for node in new:
            node.begin()
        self.wait_in_service(cluster, new[0])
        wait_listed(cluster, new)
        check_direct_routing(self, new)
        downgraded = new.pop()
        downgraded.terminate()
        downgraded.binary, downgraded.arguments = OLDER, []
        downgraded.begin()
        self.wait_in_service(cluster, downgraded)
        cluster.wait(lambda: listed_ports(new[0].slots_port) == ({new[0].slots_port}, set()),
                     "the downgraded member is no longer listed", JOIN_S)
        check_direct_routing(self, new)

    def test_an_upgrade_node_by_node_loses_no_request(self):
        cluster = self.older_cluster(3)
        counters = self.count(cluster)
        with cluster.nodes[0].client() as client:
            fill_with_types(client, 0, KEYS, "both", kinds=6)
            wanted = {name: value for name, value in contents(client, [0]).items()
                      if name[1].startswith(b"key:")}
        for node in cluster.nodes:
            self.assertEqual(node.terminate(), 0)
            node.binary = QUORIS
            node.begin(bare=True)
            self.wait_in_service(cluster, node)
            self.check_same(cluster, wanted)
        self.check_users(cluster)
        self.end_count(cluster, counters)

    def check_users(self, cluster):
        """All know them as soon as the last one has been replaced."""
        first, second, third = cluster.nodes
        rules = ("on", "nopass", "rate=1000000", "~key:*", "+@read", "+eval")
        cluster.wait(lambda: first.ask("ACL", "SETUSER", "bob", *rules) == "OK", "users are taken",
                     KNOWN_S)
        cluster.wait(lambda: all(node.ask("ACL", "GETUSER", "bob") for node in (second, third)),
                     "all know them", KNOWN_S)
        for node in cluster.nodes:
            with node.client() as client:
                client.call("AUTH", "bob", "")
                for number in range(6):
                    key = f"key:{number}"
                    self.assertEqual(client.call("EVAL", "return redis.call('EXISTS', KEYS[1])",
                                                 1, key), 1)
                    self.assertIn(b"can't run this command", client.ask(
                        "EVAL", "return redis.call('DEL', KEYS[1])", 1, key).value)
                    self.assertIn(b"no permissions", client.ask("DEL", key).value)

    def test_commands_for_all_nodes_name_the_older_ones(self):
        only_before(0, 2)
        cluster = self.older_cluster(3)
        older, _, newer = cluster.nodes
        self.assertEqual(newer.terminate(), 0)
        newer.binary = QUORIS
        newer.begin(bare=True)
        self.wait_in_service(cluster, newer)
        for words in (("MONITOR", "CLUSTER"), ("SLOWLOG", "LEN", "CLUSTER"),
                      ("CLUSTER", "CONFIG", "SET", "hz", 20)):
            self.assertRegex(newer.reply(*words), "^-ERR .*upgrade n1, n2")
        self.assertEqual(newer.ask("CLIENT", "PAUSE", 600_000, "WRITE"), "OK")
        for number in range(20):
            self.assertEqual(older.ask("SET", f"key:{number}", 1), "OK")
        self.assertEqual(newer.ask("CLIENT", "UNPAUSE"), "OK")

    def test_either_takes_over_from_the_other(self):
        cluster = self.older_cluster(3)
        newer = cluster.nodes[0]
        self.assertEqual(newer.terminate(), 0)
        newer.binary = QUORIS
        newer.begin(bare=True)
        self.wait_in_service(cluster, newer)
        with cluster.nodes[1].client() as client:
            fill_with_types(client, 0, KEYS, "both", kinds=6)
            wanted = contents(client, [0])
        for node in (newer, cluster.nodes[1]):
            node.kill()
            cluster.wait(lambda: cluster.all_say(node.name, "DOWN"), "it is down", DOWN_S)
            with cluster.nodes[2].client() as client:
                client.call("SET", "key:0", node.name)
                client.call("DEL", "key:1")
                wanted = contents(client, [0])
            node.begin(bare=True)
            self.wait_in_service(cluster, node)
            self.check_same(cluster, wanted)

    def test_an_older_replica_applies_the_stream_commands_of_redis_8(self):
        cluster = self.older_cluster(3)
        older, _, newer = cluster.nodes
        self.assertEqual(newer.terminate(), 0)
        newer.binary = QUORIS
        newer.begin()
        self.wait_in_service(cluster, newer)
        with newer.client() as client:
            def find_key():
                """Only a key whose primary is the newer node takes the commands."""
                return next((key for key in map(str, range(100))
                             if not client.ask("XDELEX", key, "IDS", 1, 1).is_error), None)

            cluster.wait(find_key, "it is the primary of a key", JOIN_S)
            key = find_key()
            for command in STREAM_WRITES:
                client.call(*[key if word == "s" else word for word in command])
        entries = newer.ask("XRANGE", key, "-", "+")
        newer.kill()
        cluster.wait(lambda: older.ask("XRANGE", key, "-", "+") == entries, "it takes over", JOIN_S)
        self.assertEqual(older.ask("XAUTOCLAIM", key, "g", "carl", 1_000_000, 0, "JUSTID")[1],
                         ["4-0", "6-0"])

    def test_waitaof_sends_older_nodes_nothing_that_they_cannot_read(self):
        only_before(0, 2)
        cluster = self.older_cluster(2)
        newer = cluster.add()
        newer.begin()
        self.wait_in_service(cluster, newer)
        newer.call("SET", "a", "1")
        self.assertLess(newer.call("WAITAOF", 1, 3, 500)[1], 3)
        for older in cluster.others(newer):
            self.assertNotIn("malformed message", older.output())

    def test_a_primary_of_either_release_runs_a_script_that_it_has_not_loaded(self):
        cluster = self.older_cluster(2)
        newer = cluster.add()
        newer.begin()
        self.wait_in_service(cluster, newer)
        for done, node in enumerate((newer, cluster.nodes[0])):
            with node.client() as client:
                sha1 = client.call("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])")
                for key in range(24):
                    for other in cluster.others(node):
                        other.call("SCRIPT", "FLUSH")
                    self.assertEqual(client.call("EVALSHA", sha1, 1, key), 2 * done + 1)
                    client.call("MULTI")
                    client.call("EVALSHA", sha1, 1, key)
                    self.assertEqual(client.call("EXEC"), [2 * done + 2])

    def restart_as(self, cluster, node, binary):
        self.assertEqual(node.terminate(), 0)
        node.binary = binary
        node.begin()
        self.wait_in_service(cluster, node)

    def test_numbered_databases_wait_for_the_last_upgrade_and_then_exclude_older_nodes(self):
        only_before(0, 2)
        cluster = self.older_cluster(2)
        first, last = cluster.nodes
        first.call("SET", "k", "0")
        self.restart_as(cluster, first, QUORIS)
        for words in (("SELECT", 1), ("SWAPDB", 0, 1), *(("MOVE", key, 1) for key in range(8)),
                      *(("COPY", key, key, "DB", 1) for key in range(8))):
            self.assertEqual(first.reply(*words), last.reply(*words), words)

        self.restart_as(cluster, last, QUORIS)
        with first.client() as client:  # reads and FLUSHALL leave the way back open
            cluster.wait(lambda: client.call("SELECT", 1), "it is accepted", KNOWN_S)
            self.assertEqual(client.call("DBSIZE"), 0)
            client.call("FLUSHALL")
            self.restart_as(cluster, last, OLDER)
            self.assertIn(b"TRYAGAIN", client.ask("SET", "k", "1").raw)
            self.restart_as(cluster, last, QUORIS)
            cluster.wait(lambda: client.call("SET", "k", "1"), "it is written", KNOWN_S)

        newcomer = cluster.add()
        newcomer.binary = OLDER
        newcomer.begin()
        cluster.wait(lambda: "numbered databases" in newcomer.output(), "it is refused", JOIN_S)
        self.assertEqual(len(first.members()), 2)
        self.assertEqual(last.terminate(), 0)
        last.binary = OLDER
        status, output = last.run_to_the_end()
        self.assertNotEqual(status, 0)
        self.assertIn("format 4", output)

    def test_idempotent_producers_wait_for_the_last_upgrade_but_consumers_do_not(self):
        only_before(0, 2)
        cluster = self.older_cluster(2)
        first, last = cluster.nodes
        self.restart_as(cluster, first, QUORIS)
        keys = [f"s{number}" for number in range(12)]
        for key in keys:
            first.call("XGROUP", "CREATE", key, "g", 0, "MKSTREAM")
            first.call("XADD", key, 1, "f", "v")
            first.call("XREADGROUP", "GROUP", "g", "ann", "NOACK", "STREAMS", key, ">")
        refusals = {first.reply("XADD", key, "IDMP", "p", "i", "*", "f", "v") for key in keys}
        self.assertTrue(all(reply.startswith("-ERR") for reply in refusals), refusals)
        self.assertIn("until all nodes are upgraded", "".join(refusals))
        wanted = contents(first.client(), [0])
        for node, binary in ((first, OLDER), (first, QUORIS), (last, QUORIS)):
            self.restart_as(cluster, node, binary)
            self.assertEqual(contents(node.client(), [0]), wanted)

        cluster.wait(lambda: first.ask("XADD", "s", "IDMPAUTO", "p", "*", 1, 2), "it is", KNOWN_S)
        newcomer = cluster.add()
        newcomer.binary = OLDER
        newcomer.begin()
        cluster.wait(lambda: "idempotent producers" in newcomer.output(), "it is refused", JOIN_S)
        self.assertEqual(last.terminate(), 0)
        last.binary = OLDER
        self.assertIn("format 5", last.run_to_the_end()[1])

    def test_transactions_across_partitions_wait_for_the_last_upgrade(self):
        only_before(0, 2)
        cluster = self.older_cluster(2)
        first, last = cluster.nodes
        first.call("SET", "a", "1")
        self.restart_as(cluster, first, QUORIS)
        for node in cluster.nodes:
            for words in (("RENAME", "a", "b"), ("BLPOP", "b", "c", 1),
                          ("EVAL", "return 1", 2, "a", "b")):
                self.assertRegex(node.reply(*words), "^-CROSSSLOT")
            self.assertIn("non local key", node.reply("EVAL", "redis.call('SET', 'b', 1)", 1, "a"))
            with node.client() as client:
                for words in (("MULTI",), ("INCR", "a"), ("INCR", "b")):
                    client.call(*words)
                self.assertRegex(client.ask("EXEC").raw, b"^-CROSSSLOT")

        self.restart_as(cluster, last, QUORIS)
        cluster.wait_takes_transactions()
        self.assertEqual(first.ask("RENAME", "a", "b"), "OK")
        self.assertEqual(last.ask("MGET", "a", "b"), [None, "1"])

    def test_an_upgrade_moves_no_replica_until_asked_and_can_be_undone(self):
        cluster = self.cluster(0, "--partitions", "16")
        for host in "1123":
            node = cluster.add()
            node.host, node.binary = f"127.0.0.{host}", OLDER
            node.begin()
        cluster.wait_agreed(4, JOIN_S)
        cluster.wait_settled()
        first = cluster.nodes[0]

        def placement():
            places = [first.ask("RING", "KEY", key) for key in range(100)]
            return [{place["primary"], *place["replicas"]} for place in places]

        before = placement()
        for node in cluster.nodes:
            self.restart_as(cluster, node, QUORIS)
        for binary in (OLDER, QUORIS):
            self.restart_as(cluster, first, binary)
        self.assertEqual(placement(), before)
        self.assertEqual(first.ask("CONFIG", "GET", "spread-replicas"), {"spread-replicas": "no"})
        first.call("CONFIG", "SET", "spread-replicas", "yes")
        cluster.wait(lambda: first.ask("CLUSTER", "PLAN")["survives-host-loss"] == "yes",
                     "replicas are spread over hosts", JOIN_S)

    def test_transactions_work_at_every_step_of_an_upgrade(self):
        cluster = self.older_cluster(5)
        if "CROSSSLOT" in cluster.nodes[0].reply("COPY", "a", "b"):
            self.skipTest("the older release has no transactions across partitions")
        for upgraded in cluster.nodes:
            self.restart_as(cluster, upgraded, QUORIS)
            cluster.wait_takes_transactions()
            for node in cluster.nodes:
                source, target = (f"{name}:{upgraded.name}:{node.name}" for name in "st")
                node.call("RPUSH", source, *range(2000))
                self.assertEqual(node.ask("MSETNX", source, 1, target, 1), 0)
                node.call("RENAME", source, f"{{{source}}}")
                node.call("RENAME", f"{{{source}}}", target)
                self.assertEqual(node.ask("BRPOP", source, target, 1), [target, "1999"])
                self.assertNotIn("malformed message", node.output())

    def test_rename_mutations_wait_for_the_last_upgrade_and_then_exclude_older_nodes(self):
        only_before(0, 3)
        cluster = self.older_cluster(2)
        first, last = cluster.nodes

        def rename_large_list(tag):
            first.call("RPUSH", f"{{{tag}}}old", *["x" * 1000] * 500)
            first.call("RENAME", f"{{{tag}}}old", tag)
            self.assertEqual(last.ask("LLEN", tag), 500)

        self.restart_as(cluster, first, QUORIS)
        rename_large_list(next(tag for tag in range(100) if cluster.primary_of(tag) is first))
        for node, binary in ((first, OLDER), (first, QUORIS), (last, QUORIS)):
            self.restart_as(cluster, node, binary)
        rename_large_list("upgraded")

        newcomer = cluster.add()
        newcomer.binary = OLDER
        newcomer.begin()
        cluster.wait(lambda: "data format 6" in newcomer.output(), "it is refused", JOIN_S)
        self.assertEqual(last.terminate(), 0)
        last.binary = OLDER
        self.assertIn("format 6", last.run_to_the_end()[1])

    def test_json_and_bloom_wait_for_the_last_upgrade_and_then_exclude_older_nodes(self):
        only_before(0, 3)
        cluster = self.older_cluster(2)
        first, last = cluster.nodes
        self.restart_as(cluster, first, QUORIS)
        payload = dump_payload(json_value(b"[]", 3))
        for key in range(8):
            for words in (("JSON.SET", key, "$", 1), ("JSON.MSET", key, "$", 1, "other", "$", 2),
                          ("BF.ADD", key, 1), ("RESTORE", key, 0, payload),
                          ("EVAL", "return redis.call('JSON.SET', KEYS[1], '$', 1)", 1, key)):
                for node in cluster.nodes:
                    self.assertRegex(node.reply(*words), "^-", words)
        own = next(key for key in range(100) if cluster.primary_of(key) is first)
        self.assertIn("until all nodes are upgraded", first.reply("JSON.SET", own, "$", 1))
        self.assertEqual(first.ask("DBSIZE"), 0)

        for node, binary in ((first, OLDER), (first, QUORIS), (last, QUORIS)):
            self.restart_as(cluster, node, binary)
        cluster.wait(lambda: first.ask("JSON.SET", "k", "$", 1), "it is accepted", KNOWN_S)
        newcomer = cluster.add()
        newcomer.binary = OLDER
        newcomer.begin()
        cluster.wait(lambda: "format 7" in newcomer.output(), "it is refused", JOIN_S)
        self.assertEqual(last.terminate(), 0)
        last.binary = OLDER
        self.assertIn("format 7", last.run_to_the_end()[1])

    def test_an_export_has_the_keys_of_older_primaries(self):
        cluster = self.older_cluster(2)
        upgraded = cluster.nodes[0]
        self.restart_as(cluster, upgraded, QUORIS)
        with upgraded.client() as client:
            client.pipeline([("SET", f"key:{number}", number) for number in range(KEYS)])
            count = client.call("DBSIZE")
        done = subprocess.run([QUORIS, "export", "--rdb", os.path.join(upgraded.folder, "dump.rdb"),
                               "--from", upgraded.address], capture_output=True, text=True)
        self.assertIn(f"exported {count} keys", done.stdout, done.stderr)

    def test_one_of_this_release_joins_and_leaves(self):
        cluster = self.older_cluster(3)
        joined = cluster.add()
        joined.begin()
        self.wait_in_service(cluster, joined)
        counters = self.count(cluster, cluster.nodes)
        self.leave(cluster, joined)
        self.end_count(cluster, counters)


class Back(unittest.TestCase):
    """A node that runs alone goes back to the earlier program."""

    def start(self, program):
        self.server.kill()
        self.server.binary = program
        return self.server._start_on_port()

    def test_the_earlier_one_opens_what_this_one_wrote(self):
        self.server = start_quoris("--appendonly", "yes")
        self.addCleanup(self.server.stop)
        with self.server.client() as client:
            fill_with_types(client, 0, KEYS, "this release", kinds=6)
            wanted = contents(client)
        for program in (OLDER, QUORIS):
            self.assertTrue(self.start(program), self.server.output())
            with self.server.client() as client:
                self.assertEqual(contents(client), wanted)

    def test_only_the_first_document_or_filter_closes_the_way_back(self):
        only_before(0, 3)
        for write in (("JSON.SET", "k", "$", 1), ("BF.ADD", "k", 1)):
            self.server = start_quoris("--appendonly", "yes", "--appendfsync", "always")
            self.addCleanup(self.server.stop)
            with self.server.client() as client:
                for line in ("SET a 1", "JSON.GET k", "JSON.SET k $ {", "JSON.SET k $ 1 XX",
                             "JSON.DEL k", "BF.EXISTS k 1", "BF.INSERT k NOCREATE ITEMS 1"):
                    client.ask(*line.split())
            for program in (OLDER, QUORIS):
                self.assertTrue(self.start(program), self.server.output())
            with self.server.client() as client:
                client.call(*write)
            self.assertFalse(self.start(OLDER))
            self.assertIn("format 7", self.server.output())


if __name__ == "__main__":
    unittest.main()
