"""A cluster as one server to an application whose connections reach different nodes."""

import re
import subprocess
import unittest

from support.cluster import DOWN_S, JOIN_S, RETURN_S, Cluster, ClusterTest, key_at, values_of
from support.fixtures.connections import Clients
from support.harness import quoris_is_oracle, wait_until
from support.node_packages import RUN_DEADLINE_S, install, script_command, script_environment
from support.resp import encode

ARGUMENTS = ("--partitions", "16", "--enable-fault-command", "yes")
EVENTS = "notify-keyspace-events"
PUBLISH = "return redis.call('PUBLISH', 'news', ARGV[1])"


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has one node")


def heard(subscriber, count):
    return [subscriber.read().plain()[-1].decode() for _ in range(count)]


def in_multi(client, *commands):
    return client.pipeline([("MULTI",), *commands, ("EXEC",)])[-1].plain()


def subscribers(node, channel):
    return node.call("PUBSUB", "NUMSUB", channel)[1]


def has_script(node, sha1):
    return node.ask("SCRIPT", "EXISTS", sha1) == [1]


class Pools(Clients):
    def subscriber(self, node, *names, command="SUBSCRIBE"):
        client = self.connect(node)
        client.send(command, *names)
        for _ in names:
            client.read()
        return client


class ThreeNodes(Pools):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(*ARGUMENTS)
        cls.addClassCleanup(cls.cluster.remove)
        cls.cluster.start(3)
        cls.cluster.wait_takes_transactions()
        cls.nodes = cls.cluster.nodes
        # A delayed link must not move partitions.
        cls.nodes[0].call("CONFIG", "SET", "degraded-latency", 0)

    def setUp(self):
        self.first, self.second, self.third = self.nodes
        self.first.call("FLUSHALL")

    def configure(self, name, value):
        self.first.call("CLUSTER", "CONFIG", "SET", name, value)
        self.addCleanup(self.first.call, "CLUSTER", "CONFIG", "UNSET", name)

    def delay(self, sender, receiver):
        sender.call("FAULT", "DELAY", 30, "TO", receiver.name)
        self.addCleanup(sender.call, "FAULT", "CLEAR")

    # --- subscriber counts ----------------------------------------------------------------------

    def test_counts_cover_all_nodes_at_once(self):
        self.delay(self.third, self.second)
        for node in self.nodes:
            self.subscriber(node, "all", f"own:{node.name}")
            self.subscriber(node, "a*", f"{node.name}*", command="PSUBSCRIBE")
            last = self.subscriber(node, "all", command="SSUBSCRIBE")
        ask = self.second.ask
        self.assertEqual(ask("PUBSUB", "SHARDNUMSUB", "all", "none"), ["all", 3, "none", 0])
        self.assertEqual(ask("PUBSUB", "NUMSUB", "all", "own:n3"), ["all", 3, "own:n3", 1])
        self.assertEqual(ask("PUBSUB", "CHANNELS", "own:*"), ["own:n1", "own:n2", "own:n3"])
        self.assertEqual(ask("PUBSUB", "SHARDCHANNELS"), ["all"])
        self.assertEqual(ask("PUBSUB", "NUMPAT"), 4)
        self.assertEqual((ask("PUBLISH", "all", 1), ask("SPUBLISH", "all", 1)), (6, 3))
        self.assertEqual(in_multi(self.connect(self.second), ("SET", "a", 1), ("PUBLISH", "all", 1),
                                  ("PUBSUB", "NUMPAT")), [b"OK", 6, 4])
        last.close()
        wait_until(lambda: ask("SPUBLISH", "all", 1) == 2, "the subscriber has gone")

    def test_the_counts_of_a_cluster_client_add_up(self):
        clients = [self.connect(node) for node in self.nodes]
        for node, client in zip(self.nodes, clients):
            self.subscriber(node, "summed")
            client.call("READONLY")

        def counts():
            return sorted(client.call("PUBSUB", "NUMSUB", "summed")[1] for client in clients)
        self.assertEqual(counts(), [0, 0, 3])
        for client in clients:
            client.call("READWRITE")
            client.call("CLIENT", "SETINFO", "LIB-NAME", "GlidePy")
        self.assertEqual(counts(), [3, 3, 3])
        for node in self.nodes:
            self.connect(node).call("CLIENT", "SETNAME", "glide_management_connection")
        self.assertEqual(counts(), [0, 0, 3])
        self.configure("pubsub-counts-cluster", "no")
        self.assertEqual(counts(), [1, 1, 1])
        self.configure("pubsub-counts-cluster", "yes")
        self.configure("cluster-client-mode", "slots")
        self.assertEqual(counts(), [1, 1, 1])

    def test_counts_of_more_channels_than_one_message_holds(self):
        names = [f"many:{number:04}".ljust(1000, "x") for number in range(2000)]
        client = self.subscriber(self.first, *names)
        wait_until(lambda: self.third.ask("PUBSUB", "CHANNELS", "many:*") == names, "all channels")
        client.close()
        wait_until(lambda: self.third.ask("PUBSUB", "CHANNELS", "many:*") == [], "no channels")

    def test_socket_io_finds_all_its_servers(self):
        if reason := install():
            self.skipTest(reason)
        done = subprocess.run(
            script_command("socket_io.cjs", *(node.port for node in self.nodes)),
            env=script_environment(), capture_output=True, text=True, timeout=RUN_DEADLINE_S,
            check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    # --- messages -------------------------------------------------------------------------------

    def test_messages_of_transactions_come_in_commit_order(self):
        subscriber = self.subscriber(self.first, "price")
        writers = [self.connect(node) for node in self.nodes]
        self.delay(self.second, self.first)
        for other in ("{price}other", "elsewhere"):
            for _ in range(5):
                for number, writer in enumerate(writers):
                    commands = [("MULTI",), ("RPUSH", "price", number),
                                ("SET", other if number else "{price}other", 1),
                                ("PUBLISH", "price", number), ("EXEC",)]
                    writer.send_raw(b"".join(map(encode, commands)))
                for writer in writers * 5:
                    self.assertFalse(writer.read().is_error)
        self.assertEqual(heard(subscriber, 30), self.first.ask("LRANGE", "price", 0, -1))

    def test_messages_of_one_client_keep_their_order_beside_a_slow_link(self):
        listeners = [self.subscriber(node, "news") for node in self.nodes]
        keys = [key_at(self.cluster, node) for node in self.nodes]
        self.delay(self.second, self.third)
        for node in self.nodes[:2]:
            client, sent = self.connect(node), [str(number) for number in range(18)]
            for number in range(0, len(sent), 3):
                key = keys[number // 3 % 3]
                client.call("EVAL", PUBLISH, 1, key, number)
                client.call("PUBLISH", "news", number + 1)
                in_multi(client, ("SET", key, 1), ("PUBLISH", "news", number + 2))
            for listener in listeners:
                self.assertEqual(heard(listener, len(sent)), sent)

    def test_an_aborted_transaction_publishes_nothing(self):
        subscriber, client = self.subscriber(self.first, "news"), self.connect(self.second)
        client.call("WATCH", "watched")
        self.third.call("SET", "watched", 1)
        self.assertIsNone(in_multi(client, ("SET", "watched", 2), ("PUBLISH", "news", "aborted")))
        client.call("PUBLISH", "news", "later")
        self.assertEqual(heard(subscriber, 1), ["later"])

    def test_a_large_message_reaches_other_nodes(self):
        subscriber, text = self.subscriber(self.first, "news"), "0123456" * 400_000
        self.second.call("PUBLISH", "news", text)
        self.assertTrue(heard(subscriber, 1) == [text])

    # --- scripts, users and settings ------------------------------------------------------------

    def test_scripts_functions_and_users_are_on_all_nodes_at_the_reply(self):
        self.delay(self.first, self.third)
        self.delay(self.second, self.third)
        sha1 = self.first.call("SCRIPT", "LOAD", "return 'loaded'")
        self.assertEqual(self.third.ask("EVALSHA", sha1, 1, "key"), "loaded")
        self.second.call("SCRIPT", "FLUSH")
        self.assertEqual([has_script(node, sha1) for node in self.nodes[::-1]], [False] * 3)
        self.first.call("FUNCTION", "LOAD",
                        "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
        self.assertEqual(len(self.third.call("FUNCTION", "LIST")), 1)
        self.first.call("ACL", "SETUSER", "app", "on", ">secret", "+@set", "+@hash", "-@geo")
        self.assertEqual(self.third.ask("ACL", "GETUSER", "app")["commands"],
                         "-@all +@set +@hash -@geo")

    def test_keyspace_events_are_set_on_all_nodes(self):
        self.addCleanup(self.first.call, "CONFIG", "SET", EVENTS, "")
        self.first.call("CONFIG", "SET", EVENTS, "Ex")
        self.assertEqual(values_of(self.nodes, EVENTS), ["xE"] * 3)
        self.second.call("CONFIG", "SET", "slowlog-max-len", 7, EVENTS, "Kg")
        self.assertEqual(values_of(self.nodes, EVENTS), ["gK"] * 3)
        self.assertEqual(values_of(self.nodes, "slowlog-max-len"), ["128", "7", "128"])
        self.assertIn("Invalid event class", self.first.reply("CONFIG", "SET", EVENTS, "?"))
        replies = in_multi(self.connect(self.third), ("CONFIG", "SET", EVENTS, "Kl"))
        self.assertEqual(replies, [b"OK"])
        wait_until(lambda: values_of(self.nodes, EVENTS) == ["lK"] * 3, "all nodes have it")

    def test_info_keyspace_is_that_of_the_cluster_in_mode_single(self):
        client = self.connect(self.first)
        client.pipeline([("SET", number, 1) for number in range(60)] +
                        [("SELECT", 3), ("SET", "only", 1, "EX", 1000)])
        self.assertLess(int(re.match(r"keys=(\d+)", self.first.info("keyspace")["db0"])[1]), 60)
        self.configure("cluster-client-mode", "single")
        for node in self.nodes:
            for section in ("keyspace", "default"):
                self.assertEqual(node.info(section)["db0"], "keys=60,expires=0,avg_ttl=0")
                self.assertRegex(node.info(section)["db3"], r"^keys=1,expires=1,avg_ttl=\d{6,7}$")
        self.assertIn(b"db0:keys=60,", in_multi(client, ("INFO", "keyspace"))[0])

    # --- connections ----------------------------------------------------------------------------

    def test_a_client_id_names_one_connection_of_the_cluster(self):
        for node in self.nodes:
            node.call("CONFIG", "RESETSTAT")
        client = self.connect(self.first)
        number = client.call("CLIENT", "ID")
        self.assertIn("does not exist",
                      self.second.reply("CLIENT", "TRACKING", "ON", "REDIRECT", number))
        self.assertEqual(self.second.call("CLIENT", "UNBLOCK", number), 0)
        self.held(self.first, "BLPOP", "queue", 0, client=client)
        self.assertEqual(self.second.call("CLIENT", "UNBLOCK", number), 1)
        self.assertIsNone(client.read().plain())
        self.held(self.first, "BLPOP", "queue", 0, client=client)
        self.second.call("LPUSH", "queue", "job")
        self.assertEqual(client.read().plain(), [b"queue", b"job"])
        stats = self.cluster.primary_of("queue").info("commandstats")["cmdstat_blpop"]
        self.assertRegex(stats, r"^calls=2,.*failed_calls=0$")
        self.assertEqual(self.third.call("CLIENT", "KILL", "ID", number), 1)
        self.assertEqual(client.read_to_end(), b"")
        self.assertEqual(self.third.call("CLIENT", "KILL", "ID", number), 0)

    def test_kill_by_id_applies_further_filters_on_each_clients_node(self):
        clients = [self.connect(node) for node in (self.first, self.first, self.second, self.third)]
        ids = [client.call("CLIENT", "ID") for client in clients]
        for words, killed in (((*ids, "TYPE", "pubsub"), 0), ((ids[0], "SKIPME", "yes"), 1),
                              ((*ids, "USER", "default", "SKIPME", "no"), 3)):
            self.assertEqual(clients[-1].call("CLIENT", "KILL", "ID", *words), killed)
        self.assertEqual([client.read_to_end() for client in clients], [b""] * 4)

    def test_a_wait_ends_with_its_client(self):
        client = self.connect(self.first)
        number = client.call("CLIENT", "ID")
        client.send_raw(encode(("WAIT", 9, 0)) + encode(("SET", "behind", 1)))
        wait_until(lambda: "cmd=wait" in self.first.ask("CLIENT", "LIST", "ID", number), "it waits")
        client.close()
        wait_until(lambda: not self.first.ask("CLIENT", "LIST", "ID", number), "it has gone")
        self.assertEqual(self.first.call("EXISTS", "behind"), 0)

    # --- transactions ---------------------------------------------------------------------------

    def test_a_scan_may_enter_and_leave_transactions(self):
        client, keys = self.connect(self.first), {b"key%d" % number for number in range(500)}
        client.pipeline([("SET", key, 1) for key in keys])
        for pattern in ("pm" * 50, "mp" * 50, "p" + "m" * 99, "m" + "p" * 99):
            cursor, seen = b"0", set()
            for way in pattern:
                scan = ("SCAN", cursor, "COUNT", 50)
                cursor, page = in_multi(client, scan)[0] if way == "m" else client.call(*scan)
                seen.update(page)
                if cursor == b"0":
                    break
            self.assertEqual((cursor, len(seen)), (b"0", len(keys)), pattern)

    def test_a_stream_is_trimmed_alike_inside_and_outside_transactions(self):
        client = self.connect(self.first)
        for value in ("short", "x" * 100):
            lengths = {"alone": [], "together": []}
            for number in range(1, 131):
                add = ("MAXLEN", "~", 5, number, "field", value)
                client.call("XADD", "alone", *add)
                in_multi(client, ("INCR", "other"), ("XADD", "together", *add))
                for key, seen in lengths.items():
                    seen.append(client.call("XLEN", key))
            self.assertEqual(lengths["together"], lengths["alone"])
            client.call("DEL", *lengths)

    def test_node_commands_in_scripts(self):
        keys = [key_at(self.cluster, node) for node in self.nodes]
        script = "redis.call('SLOWLOG', 'LEN') return redis.call('INCR', ARGV[1])"
        self.assertEqual(self.first.call("EVAL", script, 1, keys[1], keys[2]), 1)
        self.assertIn("not allowed from script",
                      self.first.reply("EVAL", "return redis.call('EXPLAIN', 'key')", 0))


class Failures(Pools, ClusterTest):
    def test_nodes_that_return_or_join_catch_up(self):
        cluster = self.cluster(3, *ARGUMENTS, "--pubsub-disconnect-on-loss", "no")
        first, second, third = cluster.nodes
        flushed = first.call("SCRIPT", "LOAD", "return 'flushed'")
        self.subscriber(first, "news")
        self.subscriber(third, "news")
        self.assertEqual(subscribers(second, "news"), 2)

        # It misses a flush, a load and a subscription.
        third.call("FAULT", "PARTITION", first.name, second.name)
        first.call("SCRIPT", "FLUSH")
        kept = first.call("SCRIPT", "LOAD", "return 'kept'")
        self.subscriber(second, "later")
        third.call("FAULT", "CLEAR")
        cluster.wait(lambda: has_script(third, kept) and subscribers(third, "later") == 1,
                     "it has caught up", RETURN_S)
        self.assertFalse(has_script(third, flushed))

        self.subscriber(third, "news")
        third.kill()
        cluster.wait(lambda: subscribers(second, "news") == 1, "its subscribers have gone", DOWN_S)
        second.call("CONFIG", "SET", EVENTS, "Ex")
        third.begin()
        for node in (third, *cluster.begin(1)):
            cluster.wait(lambda node=node: node.info("persistence").get("loading") == "0" and
                         has_script(node, kept) and
                         subscribers(node, "news") == 1 and values_of([node], EVENTS) == ["xE"],
                         f"{node.name} has caught up", JOIN_S + RETURN_S)

    def test_wait_tells_a_lost_write_at_one_from_one_that_survived(self):
        cluster = self.cluster(3, *ARGUMENTS)
        first, second, third = cluster.nodes
        key = key_at(cluster, third)
        survivors = [self.connect(node) for node in (first, third)]
        loser = self.connect(third)
        for client in [*survivors, loser]:
            client.call("CONSISTENCY", "ONE")
        for client in survivors:
            client.call("RPUSH", key, "kept")
        self.assertEqual(first.call("WAITCONVERGED", 20_000), 1)

        replies = loser.pipeline([("FAULT", "PARTITION", first.name, second.name),
                                  ("RPUSH", key, "lost")])
        self.assertEqual(replies[1].plain(), 3)
        cluster.wait(lambda: cluster.primary_of(key) is not third and
                     first.reply("LLEN", key) == ":2\r\n", "a new primary serves", DOWN_S)
        third.call("FAULT", "CLEAR")
        cluster.wait_agreed(3)
        self.assertEqual(first.call("WAITCONVERGED", 20_000), 1)
        self.assertRegex(loser.raw("WAIT", 2, 20_000), rb"^-UNCERTAIN .* ONE")
        for client in [*survivors, loser]:
            self.assertEqual(client.call("WAIT", 2, 20_000), 2)

    def test_wait_notices_the_loss_of_a_forwarded_write(self):
        cluster = self.cluster(3, *ARGUMENTS, "--replication-factor", "1")
        first, _, third = cluster.nodes
        client = self.connect(first)
        client.call("CONSISTENCY", "ONE")
        key = key_at(cluster, third)
        client.call("RPUSH", key, "lost")
        third.kill()
        cluster.wait(lambda: first.reply("CLUSTER", "REMOVE", third.name, "FORCE") == "+OK\r\n",
                     "it is removed", DOWN_S)
        cluster.wait(lambda: first.reply("LLEN", key) == ":0\r\n", "a new primary serves", JOIN_S)
        self.assertRegex(client.raw("WAIT", 1, 20_000), rb"^-UNCERTAIN .* ONE")


class LargeScript(ClusterTest):
    def test_a_message_behind_70_mb_of_others_is_delivered(self):
        nodes = self.cluster(3, "--partitions", "1", "--request-timeout", "30000",
                             "--degraded-latency", "0")
        nodes.wait_settled()
        nodes.wait_takes_streams()
        primary = nodes.primary_of("edition")
        pages = ("redis.call('INCR', KEYS[1]) "
                 "for i = 1, 700 do redis.call('PUBLISH', 'page', ARGV[2]) end ")
        with primary.client() as subscriber, primary.client() as client:
            subscriber.call("SUBSCRIBE", "news")
            client.send("EVAL", pages + PUBLISH, 1, "edition", "done", "x" * 100_000)
            self.assertEqual(client.read(60).plain(), 1)
            self.assertEqual(heard(subscriber, 1), ["done"])
