"""What concerns several of five nodes at once: WAIT, channels, keyspace events, SCAN, commands that
are split while a part can't be reached, and racks."""

import itertools
import unittest

from support.cluster import DOWN_S, JOIN_S, LEAVE_S, SHARDED, Cluster, ClusterTest, holders, text
from support.harness import quoris_is_oracle

KEYS = [f"key:{number}" for number in range(200)]
EXACT_IN_JAVASCRIPT = 2 ** 53


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("a cluster of Redis is not built by flags")


def set_all(value):
    return ["MSET", *[word for key in KEYS for word in (key, value)]]


class Well(unittest.TestCase):
    """One cluster for all tests. Each key is on three of its nodes."""

    @classmethod
    def setUpClass(cls):
        cls.five = Cluster(*SHARDED, "--notify-keyspace-events", "E$x")
        cls.addClassCleanup(cls.five.remove)
        cls.five.start(5)

    def setUp(self):
        self.five.nodes[0].ask("FLUSHALL")

    def listeners(self, *words):
        """A client at each node that has subscribed."""
        clients = [node.client() for node in self.five.nodes]
        for client in clients:
            self.addCleanup(client.close)
            client.call(*words)
        return clients

    def hear(self, listener, count):
        """The texts of the next messages."""
        return [text(listener.read().plain()[-1]) for _ in range(count)]

    def check_quiet(self, listeners):
        """Nothing more has come by the time that all copies have everything."""
        self.assertEqual(self.five.nodes[0].ask("WAITCONVERGED", "20000"), 1)
        for listener in listeners:
            self.assertEqual(listener.call("PING"), [b"pong", b""])

    def test_a_shard_channel_reaches_all_nodes_from_each(self):
        listeners = self.listeners("SSUBSCRIBE", "news")
        for node in self.five.nodes:
            self.assertEqual(node.ask("PUBSUB", "SHARDNUMSUB", "news"), ["news", 5])
            self.assertEqual(node.ask("SPUBLISH", "news", node.name), 5)
            self.assertEqual([self.hear(each, 1) for each in listeners], [[node.name]] * 5)
        self.check_quiet(listeners)

    def test_each_write_and_each_expiry_is_one_event_at_every_node(self):
        for event, more in (("set", ()), ("expired", ("PX", 1))):
            listeners = self.listeners("SUBSCRIBE", f"__keyevent@0__:{event}")
            for key, node in zip(KEYS, itertools.cycle(self.five.nodes)):
                self.assertEqual(node.ask("SET", key, "v", *more), "OK")
            for listener in listeners:
                self.assertCountEqual(self.hear(listener, len(KEYS)), KEYS)
            self.check_quiet(listeners)

    def test_a_scan_goes_on_at_any_node_with_cursors_that_javascript_can_hold(self):
        self.five.nodes[0].ask(*set_all("v"))
        cursor, found = "0", []
        for node in itertools.cycle(self.five.nodes):
            cursor, keys = node.ask("SCAN", cursor, "COUNT", 1)
            found += keys
            self.assertLess(int(cursor), EXACT_IN_JAVASCRIPT)
            if cursor == "0":
                break
        self.assertCountEqual(found, KEYS)


class Changed(ClusterTest):
    SHAPE = SHARDED

    def test_wait_counts_the_copies_that_have_a_write(self):
        cluster = self.cluster(5)
        asked = cluster.nodes[0]
        key = next(key for key in KEYS if asked.name not in holders(asked, key))
        copy = next(node for node in cluster.nodes if node.name == holders(asked, key)[2])
        with asked.client() as client:
            client.call("CONSISTENCY", "ONE")
            client.call("SET", key, "1")
            self.assertEqual(client.call("WAIT", 2, 0), 2)
            copy.hold()
            client.call("SET", key, "2")
            self.assertEqual(client.call("WAIT", 1, 0), 1)
            client.send("WAIT", 2, 0)
            self.assertEqual(asked.ask("WAITCONVERGED", 200), 0)
            self.assertTrue(client.silent())
            copy.release()
            self.assertEqual(client.read().value, 2)

    def test_a_split_command_says_so_if_a_part_is_out_of_reach(self):
        cluster = self.cluster(5)
        asked, gone = cluster.nodes[0], cluster.nodes[3:]
        asked.ask(*set_all("old"))
        asked.ask("CLUSTER", "CONFIG", "LOCAL", "atomic-multi-key-commands", "no")
        names = {node.name for node in gone}
        served = [key for key in KEYS if not names <= set(holders(asked, key))]
        self.assertLess(len(served), len(KEYS))
        for node in gone:
            node.kill()
        cluster.wait(lambda: all(cluster.all_say(name, "DOWN") for name in names), "down", DOWN_S)
        cluster.wait(lambda: asked.ask("DEL", *served) is not None, "the rest goes on", DOWN_S)

        reads = (["MGET", *KEYS], ["EXISTS", *KEYS], ["KEYS", "*"], ["DBSIZE"],
                 ["SCAN", 0, "COUNT", 100_000])
        clients = [asked.client() for _ in reads]
        for client, words in zip(clients, reads):
            self.addCleanup(client.close)
            client.send(*words)
        self.assertRegex(asked.reply(*set_all("new")),
                         "^-UNCERTAIN the command was applied to only some of the keys")
        for client, words in zip(clients, reads):
            self.assertRegex(client.read().raw, b"^-(NOPRIMARY|UNAVAILABLE) ", words[0])
        asked.ask("CLUSTER", "CONFIG", "LOCAL", "atomic-multi-key-commands", "writes")
        self.assertRegex(asked.reply(*set_all("whole or not at all")), "^-(NOPRIMARY|UNCERTAIN) ")
        self.assertEqual(asked.ask("MGET", *served), ["new"] * len(served))

    def test_copies_follow_racks_that_change(self):
        cluster = self.cluster(5)
        first = cluster.nodes[0]
        first.ask(*set_all("kept"))
        racks = dict(zip((node.name for node in cluster.nodes), "aabbc"))

        def is_spread():
            return all(len({racks[name] for name in holders(first, key)}) == 3 for key in KEYS)

        self.assertFalse(is_spread())
        for node in cluster.nodes:
            self.assertEqual(node.ask("CONFIG", "SET", "rack", racks[node.name]), "OK")
        cluster.wait(is_spread, "each rack has a copy of each key", JOIN_S + LEAVE_S)
        self.assertEqual(first.ask("MGET", *KEYS), ["kept"] * len(KEYS))


if __name__ == "__main__":
    unittest.main()
