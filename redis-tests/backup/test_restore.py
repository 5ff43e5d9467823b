"""quoris restore: backups of a node and of a cluster under writes, into servers and clusters of
other sizes. Every key is compared."""

import glob
import os
import threading
import time
import unittest

from support.cluster import AUTO_SPLIT, SHARDED
from support.datasets.all_types import fill
from support.datasets.contents import contents
from support.datasets.stored_data import fill_with_types
from support.fixtures.restoring import Restoring
from support.harness import ROOT, quoris_is_oracle, start_oracle, start_quoris

KEYS = 600
ONE_MOVING = 40  # keys that are written all the time


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no such command")


class OfOneNode(Restoring):
    def test_all_types_and_databases(self):
        source = self.server(start_quoris, "--appendonly", "yes")
        with source.client() as client:
            fill(client)
            client.call("SELECT", 0)
            client.call("RPUSH", "very long", *["x" * 100] * 20_000)
            wanted = contents(client)
            client.call("SELECT", 0)
            client.call("SET", "short", "1", "PX", 1)
        copy, = self.backups(source.folder)
        before = sorted(os.listdir(copy))
        for start in (start_quoris, start_oracle):
            target = self.server(start)
            address = f"127.0.0.1:{target.port}"
            self.assertIn(f"restored {len(wanted)} keys", self.restore(copy, "--to", address))
            self.check_same(target, wanted, range(16))
            self.refused("already", copy, "--to", address)
            with target.client() as client:
                client.call("SET", "string", "another")
                client.call("SET", "of the target", "1")
            self.restore(copy, "--to", address, "--replace")
            self.check_same(target, {**wanted, (0, b"of the target"): (b"string", b"1", -1)},
                            range(16))
        self.assertEqual(set(os.listdir(copy)) - set(before), {"LOCK"})

    def test_what_can_not_be_restored_is_named(self):
        source = self.server(start_quoris, "--appendonly", "yes")
        with source.client() as client:
            client.call("SET", "first", "1")
            client.call("SELECT", 9)
            client.call("SET", "other", "1")
        target = self.server(start_quoris, "--requirepass", "secret")
        to = ("--to", f"127.0.0.1:{target.port}")
        copy, = self.backups(source.folder)
        self.refused("scripts/backup", source.folder, *to)  # the node runs
        self.refused("not a data directory", ROOT, *to)
        self.refused("NOAUTH", copy, *to)
        self.refused("WRONGPASS", copy, *to, "--password", "wrong")
        with target.client() as client:
            client.call("AUTH", "secret")
            client.call("ACL", "SETUSER", "alice", "on", ">word", "+@all", "~*", "&*")
        self.refused("WRONGPASS", copy, *to, "--user", "alice", "--password", "secret")
        self.refused("--to", copy)
        self.refused("name a backup or data directories", *to)
        member = self.cluster(1, "--cluster-client-mode", "slots").nodes[0]
        self.refused("database 9", copy, "--to", member.address)
        self.assertIn("restored 2 keys", self.run_restore(
            copy, *to, environment={"REDISCLI_AUTH": "secret"}).stdout)
        self.assertIn("restored 2 keys", self.run_restore(
            copy, *to, "--replace", "--user", "alice", "--password", "word").stdout)


class Writers:
    """Keys that grow while a backup is made: what each surely was before, and what it became."""

    def __init__(self, nodes):
        self.nodes = nodes
        self.answered = [0] * ONE_MOVING
        self.sent = [0] * ONE_MOVING
        self.stop = threading.Event()
        self.threads = [threading.Thread(target=self.write, args=(number,))
                        for number in range(len(nodes))]

    def write(self, number):
        with self.nodes[number].client() as client:
            while not self.stop.is_set():
                for key in range(number, ONE_MOVING, len(self.nodes)):
                    self.sent[key] += 1
                    client.call("SET", f"moving:{key}", self.sent[key])
                    client.call("SET", f"passing:{key}", 1)
                    client.call("DEL", f"passing:{key}")
                    self.answered[key] = self.sent[key]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        while min(self.answered) < 5:
            time.sleep(0.01)
        return self

    def __exit__(self, *_):
        self.stop.set()
        for thread in self.threads:
            thread.join()


class OfACluster(Restoring):
    def fill(self, cluster):
        """What stays as it is."""
        with cluster.nodes[0].client() as client:
            fill_with_types(client, 0, KEYS, "a cluster")
            client.call("ZADD", "large zset", *[word for i in range(3000) for word in (i / 7, i)])
            for number in range(0, KEYS, 10):
                client.call("DEL", f"key:{number}")
            return contents(client, [0])

    def check(self, server, wanted, before, writers):
        with server.client() as client:
            found = contents(client, [0])
        for key in range(ONE_MOVING):
            kind, value, _ = found.pop((0, b"moving:%d" % key))
            self.assertEqual(kind, b"string")
            self.assertLessEqual(before[key], int(value))
            self.assertLessEqual(int(value), writers.sent[key])
            found.pop((0, b"passing:%d" % key), None)
        self.assertEqual(found.keys(), wanted.keys())
        for name, value in wanted.items():
            self.assertEqual(found[name], value, name)

    def test_three_nodes_under_writes_become_one_node_five_and_two_with_one_copy(self):
        cluster = self.cluster(3)
        wanted = self.fill(cluster)
        with Writers(cluster.nodes) as writers:
            before = list(writers.answered)
            copies = self.backups(*[node.data for node in cluster.nodes])
        for node in cluster.nodes:
            node.kill()
        alone = self.server()
        self.restore(*copies, "--to", f"127.0.0.1:{alone.port}")
        self.check(alone, wanted, before, writers)
        for nodes, arguments in ((5, SHARDED), (2, (*AUTO_SPLIT, "--replication-factor", "1"))):
            with self.subTest(nodes=nodes):
                target = self.cluster(nodes, *arguments)
                self.restore(*copies, "--to", target.nodes[-1].address)
                for node in target.nodes[:2]:
                    self.check(node, wanted, before, writers)
                target.remove()

    def test_a_node_of_the_target_falls_silent(self):
        source, target = self.cluster(1), self.cluster(3)
        wanted = self.fill(source)
        copy, = self.backups(source.nodes[0].data)
        primary, entrance, other = target.primary_first()
        primary.hold()
        self.restore(copy, "--to", entrance.address)
        self.check_same(other, wanted, [0])

    def test_a_target_that_sends_clients_to_the_primaries(self):
        source = self.cluster(1)
        target = self.cluster(2, *AUTO_SPLIT, "--cluster-client-mode", "slots")
        wanted = self.fill(source)
        copy, = self.backups(source.nodes[0].data)
        self.restore(copy, "--to", target.nodes[0].address)
        self.refused(f"{len(wanted)} keys", copy, "--to", target.nodes[1].address)
        for node in target.nodes:
            self.assertEqual(node.ask("CONFIG", "SET", "cluster-client-mode", "any"), "OK")
        self.check_same(target.nodes[1], wanted, [0])

    def test_damaged_directories_are_left_out(self):
        def damage(copy):
            with open(min(glob.glob(os.path.join(copy, "log-*.qlog"))), "r+b") as log:
                log.seek(200)
                log.write(b"not what was written")

        cluster = self.cluster(3)
        wanted = self.fill(cluster)
        copies = self.backups(*[node.data for node in cluster.nodes])
        target = self.server()
        to = ("--to", f"127.0.0.1:{target.port}")
        damage(copies[0])
        self.assertIn(f"leaving out {copies[0]}", self.restore(*copies, *to))
        self.check_same(target, wanted, [0])
        damage(copies[1])
        self.refused("may lack acknowledged writes", *copies, *to, "--replace")
        self.assertIn("fewer than half", self.restore(*copies, *to, "--replace", "--partial"))
        damage(copies[2])
        self.refused(copies[0], *copies, *to, "--replace", "--partial")

    def test_a_directory_that_is_missing_is_named(self):
        cluster = self.cluster(2, "--replication-factor", "1", "--partitions", "16")
        wanted = self.fill(cluster)
        copies = self.backups(*[node.data for node in cluster.nodes])
        target = self.server()
        to = ("--to", f"127.0.0.1:{target.port}")
        self.refused("hold no replica of 8", copies[0], *to)
        self.assertIn("NOT COMPLETE", self.restore(copies[0], *to, "--partial"))
        with target.client() as client:
            some = contents(client, [0])
        self.assertTrue(0 < len(some) < len(wanted))
        self.restore(*copies, *to, "--replace")
        self.check_same(target, wanted, [0])
        other = self.cluster(1)
        self.refused("don't belong to the same cluster", copies[0],
                     *self.backups(other.nodes[0].data), *to)


def library(name, answer):
    """Longer than a piece of a cluster's map."""
    return (f"#!lua name={name}\n--{'x' * 10_000}\n"
            f"redis.register_function('{name}', function() return {answer} end)")


class OfFunctions(Restoring):
    def answers(self, server):
        with server.client() as client:
            return [client.call("FCALL", name, 0) for name in ("one", "two")]

    def test_they_go_from_a_node_to_a_cluster_and_from_there_to_redis(self):
        source, cluster = self.server(), self.cluster(3)
        with source.client() as client:
            client.call("FUNCTION", "LOAD", library("one", 1))
            client.call("FUNCTION", "LOAD", library("two", 2))
        cluster.wait_takes_streams()
        said = self.restore(*self.backups(source.folder), "--to", cluster.nodes[0].address,
                            "--replace")
        self.assertIn("loaded 2 libraries of functions", said)
        self.assertEqual(self.answers(cluster.nodes[0]), [1, 2])

        older = self.backups(cluster.nodes[1].data)
        cluster.nodes[0].ask("FUNCTION", "LOAD", "REPLACE", library("two", 22))
        copies = older + self.backups(cluster.nodes[0].data)
        target = self.server(start_oracle)
        with target.client() as client:
            client.call("FUNCTION", "LOAD", library("one", 0))
        self.assertIn("Library 'one' already exists, and was not changed",
                      self.restore(*copies, "--to", f"127.0.0.1:{target.port}"))
        self.assertEqual(self.answers(target), [0, 22])
        self.restore(*copies, "--to", f"127.0.0.1:{target.port}", "--replace")
        self.assertEqual(self.answers(target), [1, 22])

    def test_a_function_that_has_moved_to_another_library_moves_back(self):
        source, target = self.server(), self.server()
        with source.client() as client:
            client.call("FUNCTION", "LOAD", library("one", 1))
            client.call("FUNCTION", "LOAD", library("two", 2))
        with target.client() as client:
            client.call("FUNCTION", "LOAD", library("one", 0).replace("name=one", "name=two"))
        self.restore(*self.backups(source.folder), "--to", f"127.0.0.1:{target.port}", "--replace")
        self.assertEqual(self.answers(target), [1, 2])

    def test_none_that_are_left_is_fine_and_one_that_is_lost_an_error(self):
        source, target = self.server(), self.server()
        to = ("--to", f"127.0.0.1:{target.port}")
        with source.client() as client:
            client.call("FUNCTION", "LOAD", library("one", 1))
            copy, = self.backups(source.folder)
            client.call("FUNCTION", "FLUSH")
        self.assertNotIn("functions", self.restore(*self.backups(source.folder), *to))
        with target.client() as client:
            client.call("FUNCTION", "LOAD", library("one", 0).replace("name=one", "name=other"))
        self.refused('"#!lua name=one": ERR Function one already exists', copy, *to)
        os.truncate(os.path.join(copy, "quoris.functions"), 100)
        self.refused("quoris.functions is damaged", copy, *to)


class OfWhatIsOwed(Restoring):
    def test_writes_that_their_primaries_never_had_are_in_the_backup(self):
        cluster = self.cluster(3)
        alone, other = cluster.nodes[2], cluster.nodes[0]
        for key in ("changed", "deleted", "newer", "kept"):
            self.assertEqual(other.ask("SET", key, "old"), "OK")
        cluster.cut_off(alone)
        with alone.client() as client:
            client.call("CONSISTENCY", "ANY")
            for words in (("SET", "changed", "alone"), ("DEL", "deleted"), ("SET", "newer", "lost"),
                          ("SET", "new", "1", "PXAT", 4_000_000_000_000)):
                client.call(*words)
        cluster.wait_later_than(alone)
        cluster.wait(lambda: other.reply("SET", "newer", "newer") == "+OK\r\n",
                     "the others go on", 5.0)
        copies = self.backups(*[node.data for node in cluster.nodes])
        target = self.server()
        self.restore(*copies, "--to", f"127.0.0.1:{target.port}")
        with target.client() as client:
            client.call("DEL", "asked")
        self.check_same(target, {(0, b"changed"): (b"string", b"alone", -1),
                                 (0, b"newer"): (b"string", b"newer", -1),
                                 (0, b"kept"): (b"string", b"old", -1),
                                 (0, b"new"): (b"string", b"1", 4_000_000_000_000)}, [0])


class OfWhatIsOwedSharded(OfWhatIsOwed):
    SHAPE = SHARDED


if __name__ == "__main__":
    unittest.main()
