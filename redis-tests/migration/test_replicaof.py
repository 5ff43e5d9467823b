"""REPLICAOF of a live redis-server: all its keys and changes, in a Quoris or a cluster, while a
writer never stops.

MOVE_SOURCE names another server to move from (a Valkey, a newer Redis), MOVE_KEYS how many keys
there are of each kind.
"""

from support.cluster import SHARDED, ClusterTest
from support.fixtures.moving import Writer, change_across_slots, check_same
from support.fixtures.replicaof import KEYS, PATIENCE_S, MovingTest, info_of
from support.harness import start_quoris, wait_until


class ReplicaofTest(MovingTest):
    def test_nothing_is_evicted(self):
        target = start_quoris()
        self.addCleanup(target.stop)
        self.check_nothing_is_evicted([target])

    def move(self, *arguments):
        source = self.source(*arguments)
        target = start_quoris()
        self.addCleanup(target.stop)
        with target.client() as client:
            client.call("SET", "here before", "x")
        writer = Writer(source, KEYS, databases=3)
        writer.fill()
        writer.start()
        self.follow(target, source, "FORCE")
        seen = writer.written
        wait_until(lambda: writer.written > seen + 20_000, "it goes on writing", PATIENCE_S)
        with target.client() as client:
            self.assertTrue(client.ask("SET", "a", "b").value.startswith(b"READONLY"))
            self.assertEqual(client.call("ROLE")[:4],
                             [b"slave", b"127.0.0.1", source.port, b"connected"])
        writer.stop()
        self.wait_in_line(target, source)
        self.assertEqual(info_of(target)["master_not_taken"], "0")
        self.assertEqual(info_of(target)["master_full_syncs"], "1")
        self.assertEqual(info_of(target)["master_full_syncs"], "1")
        self.switch(target)
        self.assertGreater(check_same(self, source, target, databases=3), 6 * KEYS)

    def test_by_way_of_a_file(self):
        self.move("--repl-diskless-sync", "no")

    def test_without_a_file(self):
        self.move("--repl-diskless-sync", "yes")

    def test_a_lost_link_goes_on(self):
        source, target = self.source(), start_quoris()
        self.addCleanup(target.stop)
        writer = Writer(source, KEYS)
        writer.fill()
        writer.start()
        self.follow(target, source)
        with source.client() as client:
            for _ in range(3):
                seen = writer.written
                client.call("CLIENT", "KILL", "TYPE", "replica")
                wait_until(lambda: writer.written > seen + 1000, "it goes on writing")
                wait_until(lambda: info_of(target)["master_link_status"] == "up", "it is back")
        writer.stop()
        self.wait_in_line(target, source)
        self.assertEqual(info_of(target)["master_full_syncs"], "1")
        self.switch(target)
        check_same(self, source, target)

    def test_who_waits_takes_nothing(self):
        source, target = self.source(), start_quoris()
        self.addCleanup(target.stop)
        with source.client() as client, target.client() as waiting:
            client.call("RPUSH", "jobs", "one")
            waiting.send("BLPOP", "jobs", 0)
            wait_until(lambda: info_of(target, "clients")["blocked_clients"] == "1", "it waits")
            self.follow(target, source)
            self.assertTrue(waiting.read().value.startswith(b"UNBLOCKED"))
            client.call("RPUSH", "jobs", "two")
        self.wait_in_line(target, source)
        with target.client() as client:
            self.assertEqual(client.call("LRANGE", "jobs", 0, -1), [b"one", b"two"])

    def test_what_is_not_taken_is_named(self):
        source, target = self.source(), start_quoris("--databases", "2")
        self.addCleanup(target.stop)
        with source.client() as client:
            client.call("SET", "taken", "x")
            client.call("SELECT", 5)
            client.call("SET", "far", "x")
            client.call("SELECT", 0)
            self.follow(target, source)
            client.call("SELECT", 5)
            client.call("SET", "farther", "x")
            client.call("SELECT", 0)
        self.wait_in_line(target, source)
        said = info_of(target)
        self.assertEqual(said["master_not_taken"], "2")
        self.assertIn("something in database 5=2", said["master_not_taken_kinds"])
        self.assertIn('"farther"', target.output())
        with target.client() as client:
            self.assertEqual(client.call("DBSIZE"), 1)

    def test_functions(self):
        """Of the copy, and those that come and go later."""
        def library(name, value):
            return f"#!lua name={name}\nredis.register_function('{name}', function() " \
                f"return {value} end)"

        source, target = self.source(), start_quoris()
        self.addCleanup(target.stop)
        with source.client() as client, target.client() as ours:
            for name in ("first", "second"):
                client.call("FUNCTION", "LOAD", library(name, 1))
            ours.call("FUNCTION", "LOAD", library("second", 2))
            ours.call("FUNCTION", "LOAD", library("unknown_to_the_source", 2))
            self.follow(target, source)
            self.assertEqual([ours.call("FCALL", name, 0) for name in ("first", "second")], [1, 1])
            client.call("FUNCTION", "LOAD", "REPLACE", library("first", 3))
            client.call("FUNCTION", "LOAD", library("third", 4))
            client.call("FUNCTION", "DELETE", "second")
            self.wait_in_line(target, source)
            self.assertEqual([ours.call("FCALL", name, 0) for name in ("first", "third")], [3, 4])
            self.assertEqual(len(ours.call("FUNCTION", "LIST")), 2)
        self.assertEqual(info_of(target)["master_not_taken"], "0")

    def test_a_password(self):
        source, target = self.source("--requirepass", "secret"), start_quoris()
        self.addCleanup(target.stop)
        with target.client() as client:
            client.call("REPLICAOF", "127.0.0.1", source.port)
            wait_until(lambda: "masterauth" in info_of(target)["master_link_problem"],
                       "it says what is missing")
            client.call("CONFIG", "SET", "masterauth", "secret")
            wait_until(lambda: info_of(target)["master_link_status"] == "up", "the link is up")


class ReplicaofClusterTest(MovingTest, ClusterTest):
    def test_nothing_is_evicted(self):
        cluster = self.cluster(3)
        cluster.wait_settled()
        self.check_nothing_is_evicted(cluster.nodes)

    def test_into_a_cluster(self):
        source = self.source()
        cluster = self.cluster(3)
        cluster.wait_settled()
        writer = Writer(source, KEYS)
        writer.fill()
        writer.start()
        keeper = cluster.nodes[1]
        self.follow(keeper, source)
        seen = writer.written
        wait_until(lambda: writer.written > seen + 5_000, "it goes on writing", PATIENCE_S)
        for node in cluster.nodes:
            wait_until(lambda node=node: info_of(node)["role"] == "slave", "all nodes know")
            self.assertIn("READONLY", node.reply("SET", "a", "b"))
        writer.stop()
        self.wait_in_line(keeper, source)
        self.assertEqual(info_of(keeper)["master_not_taken"], "0")
        self.switch(keeper)
        check_same(self, source, cluster.nodes[0])

    def check_all_is_taken(self, source, keeper, databases=1):
        self.wait_in_line(keeper, source)
        self.assertEqual(info_of(keeper)["master_not_taken"], "0")
        self.assertEqual(info_of(keeper)["master_full_syncs"], "1")
        self.switch(keeper)
        check_same(self, source, keeper, databases)

    def test_commands_across_slots_survive_the_loss_of_the_sequencer(self):
        source = self.source()
        cluster = self.cluster(3, "--partitions", "16")
        cluster.wait_settled()
        with cluster.nodes[0].client() as client:
            port = min(client.call("CLUSTER", "SLOTS"))[2][1]
        sequencer = next(node for node in cluster.nodes if node.port == port)
        keeper = next(node for node in cluster.nodes if node is not sequencer)
        self.follow(keeper, source)
        writer = Writer(source, 20, databases=2, changes=change_across_slots)
        writer.start()
        self.addCleanup(writer.stop)
        wait_until(lambda: int(info_of(keeper)["slave_repl_offset"]) > 100_000, "it follows")
        sequencer.kill()
        seen = writer.written
        wait_until(lambda: writer.written > seen + 2000, "it goes on writing")
        writer.stop()
        self.check_all_is_taken(source, keeper, databases=2)

    def test_messages_of_transactions_keep_their_order(self):
        source = self.source()
        cluster = self.cluster(3, "--partitions", "16")
        cluster.wait_settled()
        keeper = cluster.nodes[1]
        self.follow(keeper, source)
        with keeper.client() as subscriber, source.client() as client:
            subscriber.call("SUBSCRIBE", "news")
            for n in range(0, 60, 3):
                client.pipeline([("MULTI",), ("INCR", "a"), ("INCR", "b"), ("PUBLISH", "news", n),
                                 ("EXEC",), ("MULTI",), ("INCR", f"n:{n}"),
                                 ("PUBLISH", "news", n + 1), ("EXEC",), ("PUBLISH", "news", n + 2)])
            messages = [int(subscriber.read_push().plain()[2]) for _ in range(60)]
        self.assertEqual(messages, list(range(60)))

    def test_transactions_that_the_sequencer_cannot_run(self):
        """A MULTI is split. A single command waits until the limit is raised."""
        source = self.source()
        cluster = self.cluster(3, "--partitions", "16", "--transaction-size-limit", "1mb")
        cluster.wait_settled()
        keeper = cluster.nodes[1]
        self.follow(keeper, source)
        with source.client() as client:
            client.pipeline([("MULTI",), *(("APPEND", key, "x" * 700_000) for key in "aab"),
                             ("EXEC",), ("MULTI",), ("INCR", "n"), ("SWAPDB", 0, 1), ("INCR", "m"),
                             ("SWAPDB", 0, 1), ("EXEC",)])
            self.wait_in_line(keeper, source)
            client.pipeline([("RENAME", "a", "c"), ("APPEND", "c", "y")])
        wait_until(lambda: "transaction-size-limit" in info_of(keeper)["master_link_problem"],
                   "the link pauses")
        for node in cluster.nodes:
            with node.client() as client:
                client.call("CONFIG", "SET", "transaction-size-limit", "8mb")
        self.check_all_is_taken(source, keeper, databases=2)

    def test_it_goes_on_when_nodes_are_killed(self):
        """First one that leads a part of the keys, then the one that keeps the link."""
        source = self.source()
        cluster = self.cluster(3, *SHARDED)
        writer = Writer(source, KEYS)
        writer.fill()
        writer.start()
        keeper, other = cluster.nodes[1:]
        self.follow(keeper, source)
        for node in (other, keeper):
            node.kill()
            seen = writer.written
            wait_until(lambda seen=seen: writer.written > seen + 2000, "it goes on writing")
            node.begin()
            wait_until(lambda: keeper.info("replication").get("master_link_status") == "up",
                       "the link is up", PATIENCE_S)
        writer.stop()
        self.wait_in_line(keeper, source)
        self.switch(cluster.nodes[0])
        check_same(self, source, cluster.nodes[0])
