"""Rolling upgrades, downgrades and mixed clusters, with one class per supported earlier release.

    scripts/older-release 0.3.0 && redis-tests/run -k From030
"""

import hashlib
import itertools
import os
import subprocess
import unittest

from support.cluster import DOWN_S, JOIN_S, KNOWN_S, key_at
from support.datasets.contents import contents
from support.datasets.json_data import change_values, create_values, dump_payload, json_value
from support.datasets.stored_data import fill_with_types
from support.datasets.stream_data import STREAM_WRITES
from support.fixtures.counters import Ends
from support.fixtures.replicaof import PATIENCE_S, MovingTest, info_of
from support.fixtures.slots_ports import (add_with_slots_ports, check_direct_routing, listed_ports,
                                          wait_listed)
from support.fixtures.transactions import repeating, run_multi
from support.harness import QUORIS, ROOT, quoris_is_oracle, start_quoris

KEYS = 240
DATABASES = (0, 9)


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis cannot join a cluster of Quoris")


def data_of(server, pattern="key:*"):
    with server.client() as client:
        return contents(client, DATABASES, pattern)


class AnyRelease:
    """The tests for every release. `older` is the server of release VERSION."""

    @classmethod
    def setUpClass(cls):
        cls.older = os.path.join(ROOT, f"build/older/quoris-{cls.VERSION}")
        if not os.path.exists(cls.older):
            raise unittest.SkipTest(f"release {cls.VERSION} is not built: run scripts/older-release"
                                    f" {cls.VERSION} in a clone with the full git history")

    def fill(self, client):
        """Creates keys of every type that the release has."""
        for database in DATABASES:
            client.call("SELECT", database)
            fill_with_types(client, 0, KEYS // len(DATABASES), "both")

    def writes(self, number):
        """One command per type, without its key. Each number leaves its own trace in the value."""
        return [("APPEND", f"{number},"), ("RPUSH", number), ("HINCRBY", number, 1),
                ("SADD", number), ("ZINCRBY", 1, number), ("XADD", number, "field", "value")]

    def older_cluster(self, count, *arguments):
        cluster = self.cluster(0, *arguments)
        for node in [cluster.add() for _ in range(count)]:
            node.binary = self.older
            node.begin()
        cluster.wait_agreed(count, JOIN_S)
        cluster.wait_settled()
        cluster.wait_formed()
        cluster.wait_takes_transactions()
        return cluster

    def wait_in_service(self, cluster, node):
        cluster.wait_agreed(len(cluster.nodes))
        cluster.wait_settled()
        cluster.wait(lambda: self.leads(cluster, node), "it leads again", JOIN_S)

    def check_same(self, nodes, wanted, pattern="key:*"):
        for node in nodes:
            found = data_of(node, pattern)
            differing = [key for key in found | wanted if found.get(key) != wanted.get(key)]
            self.assertEqual(differing, [], node.name)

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

    def restart_as(self, cluster, node, binary, bare=False):
        self.assertEqual(node.terminate(), 0)
        node.binary = binary
        node.begin(bare=bare)
        self.wait_in_service(cluster, node)

    def restart_standalone(self, program):
        self.server.kill()
        self.server.binary = program
        return self.server._start_on_port()

    def test_an_upgrade_node_by_node_loses_no_request(self):
        """Counters use all nodes, and reconnect. Another client writes every type through a node
        that stays up, and repeats each acknowledged write on a standalone server, the model."""
        cluster = self.older_cluster(3)
        counters = self.count(cluster)
        with cluster.nodes[0].client() as client:
            self.fill(client)
        wanted = data_of(cluster.nodes[0])
        model = start_quoris()
        self.addCleanup(model.stop)
        mirror = self.enterContext(model.client())
        numbers = itertools.count(1)

        def write_every_type():
            number = next(numbers)
            for command, *arguments in self.writes(number):
                words = (command, f"live:{command}:{number % 16}", *arguments)
                self.assertEqual(writer.call(*words), mirror.call(*words), words)

        for node in cluster.nodes:
            written, counted = data_of(model, "live:*"), [each.answers() for each in counters]
            with cluster.others(node)[0].client() as writer, repeating(write_every_type):
                self.restart_as(cluster, node, QUORIS, bare=True)
            self.assertTrue(data_of(model, "live:*") != written, "nothing was written meanwhile")
            self.check_same([node], data_of(model, "live:*"), "live:*")
            self.check_same([node], wanted)
            for counter, before in zip(counters, counted):
                self.assertGreater(counter.answers(), before)
        self.check_users(cluster)
        self.end_count(cluster, counters)
        self.check_same(cluster.nodes, wanted)

    def test_either_takes_over_from_the_other(self):
        cluster = self.older_cluster(3)
        newer = cluster.nodes[0]
        self.restart_as(cluster, newer, QUORIS, bare=True)
        with cluster.nodes[1].client() as client:
            self.fill(client)
        for node in (newer, cluster.nodes[1]):
            node.kill()
            cluster.wait(lambda: cluster.all_say(node.name, "DOWN"), "it is down", DOWN_S)
            with cluster.nodes[2].client() as client:
                client.call("SET", "key:0", node.name)
                client.call("DEL", "key:1")
            wanted = data_of(cluster.nodes[2])
            node.begin(bare=True)
            self.wait_in_service(cluster, node)
            self.check_same(cluster.nodes, wanted)

    def test_an_older_replica_applies_the_stream_commands_of_redis_8(self):
        cluster = self.older_cluster(3)
        older, _, newer = cluster.nodes
        self.restart_as(cluster, newer, QUORIS)
        with newer.client() as client:
            key = key_at(cluster, newer)
            for command in STREAM_WRITES:
                client.call(*[key if word == "s" else word for word in command])
        entries = newer.ask("XRANGE", key, "-", "+")
        newer.kill()
        cluster.wait(lambda: older.ask("XRANGE", key, "-", "+") == entries, "it takes over", JOIN_S)
        self.assertEqual(older.ask("XAUTOCLAIM", key, "g", "carl", 1_000_000, 0, "JUSTID")[1],
                         ["4-0", "6-0"])

    def test_a_primary_of_either_release_runs_a_script_that_it_has_not_loaded(self):
        cluster = self.older_cluster(2)
        newer = cluster.add()
        newer.begin()
        self.wait_in_service(cluster, newer)
        for node, primary in itertools.permutations((newer, cluster.nodes[0])):
            key = key_at(cluster, primary)
            for count, in_multi in ((1, False), (2, True)):
                # Unlike SCRIPT LOAD, EVAL on a node's own key caches the script on that node only.
                script = f"return redis.call('INCR', KEYS[1]) -- {node.name} {count}"
                node.call("EVAL", script, 1, key_at(cluster, node, "own"))
                sha1 = hashlib.sha1(script.encode()).hexdigest()
                self.assertEqual(primary.call("SCRIPT", "EXISTS", sha1), [0])
                command = ("EVALSHA", sha1, 1, key)
                with node.client() as client:
                    if in_multi:
                        self.assertEqual(run_multi(client, command).plain(), [count])
                    else:
                        self.assertEqual(client.call(*command), count)

    def test_an_upgrade_moves_no_replica_until_asked_and_can_be_undone(self):
        cluster = self.cluster(0, "--partitions", "16")
        for host in "1123":
            node = cluster.add()
            node.host, node.binary = f"127.0.0.{host}", self.older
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
        for binary in (self.older, QUORIS):
            self.restart_as(cluster, first, binary)
        self.assertEqual(placement(), before)
        for node in cluster.nodes:
            node.environment["QUORIS_HOST_ID"] = f"host-{node.host}"
            self.restart_as(cluster, node, QUORIS)
        self.assertEqual(placement(), before)
        self.check_spreading(cluster, first)

    def test_transactions_work_at_every_step_of_an_upgrade(self):
        cluster = self.older_cluster(5)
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

    def test_a_follower_of_redis_is_upgraded_without_a_full_sync(self):
        source, cluster = self.source(), self.older_cluster(3, "--partitions", "8")
        self.follow(cluster.nodes[0], source)
        keys = [f"key:{number}" for number in range(20)]
        with source.client() as client:
            for node in cluster.nodes:
                client.pipeline([("INCR", key) for key in keys * 100])
                self.restart_as(cluster, node, QUORIS)
            client.pipeline([("INCR", key) for key in keys * 100])
        for node in cluster.nodes:
            self.wait_in_line(node, source)
            cluster.wait(lambda: info_of(node)["master_link_status"] == "up", "a link", PATIENCE_S)
        self.assertEqual(info_of(source, "stats")["sync_full"], "1")
        self.switch(cluster.nodes[2])
        with cluster.nodes[2].client() as client:
            self.assertEqual(client.call("MGET", *keys), [b"400"] * len(keys))

    def test_an_older_log_that_may_show_a_swap_is_not_trusted(self):
        cluster = self.older_cluster(1, "--partitions", "1")
        node = cluster.nodes[0]
        both = [("MULTI",), ("FLUSHDB",), ("SELECT", 1), ("FLUSHDB",), ("EXEC",)]
        for commands, status, text in (([("FLUSHDB",)], 0, "flush of database 0"),
                                       (both, 0, "may have been a SWAPDB"),
                                       ([("SWAPDB", 0, 1)], 1, "flushed or swapped")):
            with node.client() as client:
                client.pipeline([("SET", "key", 1), *commands])
            node.terminate()
            done = subprocess.run([QUORIS, "restore", node.data, "--before-flush", "--dry-run"],
                                  capture_output=True, text=True)
            self.assertIn(text, done.stdout + done.stderr)
            self.assertEqual(done.returncode, status)
            node.begin()
            cluster.wait_takes_transactions()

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

    def test_the_earlier_one_opens_what_this_one_wrote(self):
        self.server = start_quoris("--appendonly", "yes")
        self.addCleanup(self.server.stop)
        with self.server.client() as client:
            self.fill(client)
            wanted = contents(client)
        for program in (self.older, QUORIS):
            self.assertTrue(self.restart_standalone(program), self.server.output())
            with self.server.client() as client:
                self.assertEqual(contents(client), wanted)


class From030(AnyRelease, MovingTest, Ends):
    VERSION = "0.3.0"

    def check_spreading(self, cluster, first):
        def wait_for(answer):
            cluster.wait(lambda: first.ask("CLUSTER", "PLAN")["survives-host-loss"] == answer,
                         f"the answer is {answer}", JOIN_S)

        wait_for("yes")
        del cluster.nodes[-1].environment["QUORIS_HOST_ID"]
        self.restart_as(cluster, cluster.nodes[-1], self.older)
        wait_for("unknown")

    def fill(self, client):
        super().fill(client)
        create_values(client, "key:")
        change_values(client, "key:")

    def writes(self, number):
        return [*super().writes(number), ("JSON.MERGE", "$", f'{{"{number}":1}}'),
                ("BF.ADD", number)]


class From020(AnyRelease, MovingTest, Ends):
    VERSION = "0.2.0"

    def check_spreading(self, cluster, first):
        self.assertEqual(first.ask("CONFIG", "GET", "spread-replicas"), {"spread-replicas": "no"})
        first.call("CONFIG", "SET", "spread-replicas", "yes")
        cluster.wait(lambda: first.ask("CLUSTER", "PLAN")["survives-host-loss"] == "yes",
                     "replicas are spread over hosts", JOIN_S)

    def test_an_older_seed_is_joined_but_never_counts_as_empty(self):
        cluster = self.cluster(0, "--bootstrap-expect", "2")
        new, old = sorted((cluster.add(), cluster.add()), key=lambda node: node.cluster_address)
        new.seeds = old.seeds = [new.cluster_address, old.cluster_address]
        old.binary, old.arguments = self.older, []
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
        cluster = self.older_cluster(1)
        new = [add_with_slots_ports(cluster) for _ in range(2)]
        for node in new:
            node.begin()
        self.wait_in_service(cluster, new[0])
        wait_listed(cluster, new)
        check_direct_routing(self, new)
        downgraded = new.pop()
        downgraded.terminate()
        downgraded.binary, downgraded.arguments = self.older, []
        downgraded.begin()
        self.wait_in_service(cluster, downgraded)
        cluster.wait(lambda: listed_ports(new[0].slots_port) == ({new[0].slots_port}, set()),
                     "the downgraded member is no longer listed", JOIN_S)
        check_direct_routing(self, new)

    def test_rename_mutations_wait_for_the_last_upgrade_and_then_exclude_older_nodes(self):
        cluster = self.older_cluster(2)
        first, last = cluster.nodes

        def rename_large_list(tag):
            first.call("RPUSH", f"{{{tag}}}old", *["x" * 1000] * 500)
            first.call("RENAME", f"{{{tag}}}old", tag)
            self.assertEqual(last.ask("LLEN", tag), 500)

        self.restart_as(cluster, first, QUORIS)
        rename_large_list(next(tag for tag in range(100) if cluster.primary_of(tag) is first))
        for node, binary in ((first, self.older), (first, QUORIS), (last, QUORIS)):
            self.restart_as(cluster, node, binary)
        rename_large_list("upgraded")

        newcomer = cluster.add()
        newcomer.binary = self.older
        newcomer.begin()
        cluster.wait(lambda: "data format 6" in newcomer.output(), "it is refused", JOIN_S)
        self.assertEqual(last.terminate(), 0)
        last.binary = self.older
        self.assertIn("format 6", last.run_to_the_end()[1])

    def test_json_and_bloom_wait_for_the_last_upgrade_and_then_exclude_older_nodes(self):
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

        for node, binary in ((first, self.older), (first, QUORIS), (last, QUORIS)):
            self.restart_as(cluster, node, binary)
        cluster.wait(lambda: first.ask("JSON.SET", "k", "$", 1), "it is accepted", KNOWN_S)
        newcomer = cluster.add()
        newcomer.binary = self.older
        newcomer.begin()
        cluster.wait(lambda: "format 7" in newcomer.output(), "it is refused", JOIN_S)
        self.assertEqual(last.terminate(), 0)
        last.binary = self.older
        self.assertIn("format 7", last.run_to_the_end()[1])

    def test_only_the_first_document_or_filter_closes_the_way_back(self):
        for write in (("JSON.SET", "k", "$", 1), ("BF.ADD", "k", 1)):
            self.server = start_quoris("--appendonly", "yes", "--appendfsync", "always")
            self.addCleanup(self.server.stop)
            with self.server.client() as client:
                for line in ("SET a 1", "JSON.GET k", "JSON.SET k $ {", "JSON.SET k $ 1 XX",
                             "JSON.DEL k", "BF.EXISTS k 1", "BF.INSERT k NOCREATE ITEMS 1"):
                    client.ask(*line.split())
            for program in (self.older, QUORIS):
                self.assertTrue(self.restart_standalone(program), self.server.output())
            with self.server.client() as client:
                client.call(*write)
            self.assertFalse(self.restart_standalone(self.older))
            self.assertIn("format 7", self.server.output())
