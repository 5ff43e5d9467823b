"""Users of a cluster: their rules hold at every node, whichever one was told of them, and wherever
a request runs. While nodes are of two releases: test_older_release.py."""

import threading
import unittest

from support.cluster import JOIN_S, SHARDED, Cluster, ClusterTest
from support.fixtures.rights import EachWay
from support.harness import BETWEEN_LOOKS_S, quoris_is_oracle
from support.resp import Client, Closed

KNOWN_S = 2.0  # another node takes a map over
BOSS = ("boss", "secret")


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("a cluster of Redis is not built by flags")


def elsewhere(cluster, *keys):
    """A node that has to ask others for these keys, two at most."""
    primaries = [cluster.primary_of(key) for key in keys]
    return next(node for node in cluster.nodes if node not in primaries)


class ByEachWay(EachWay, unittest.TestCase):
    """By way of a node that passes each request on."""

    SHAPE = ()

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(*cls.SHAPE)
        cls.addClassCleanup(cls.cluster.remove)
        cls.cluster.start(3)
        cls.cluster.wait_takes_transactions()
        cls.node = elsewhere(cls.cluster, "1", "mine")

    def address(self):
        return self.node.host, self.node.port

    def connect(self):
        client = self.node.client()
        self.addCleanup(client.close)
        return client


class ByEachWaySharded(ByEachWay):
    SHAPE = SHARDED


class Stranger(threading.Thread):
    """Asks a node for a key over and over, from before it listens, and has never logged in."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.node, self.replies, self.is_over = node, set(), threading.Event()

    def run(self):
        while not self.is_over.wait(BETWEEN_LOOKS_S):
            try:
                with Client((self.node.host, self.node.port)) as client:
                    self.replies.add(client.ask("GET", "kept").raw)
            except (OSError, Closed):
                pass


class Rules(ClusterTest):
    def log_in(self, node, name="bob", password="x"):
        client = node.client()
        self.addCleanup(client.close)
        client.call("AUTH", name, password)
        return client

    def set_user(self, node, *rules):
        """Told to one node; the others know when this ends."""
        node.call("ACL", "SETUSER", "bob", *rules)
        wanted = node.call("ACL", "GETUSER", "bob")
        self.all.wait(lambda: all(each.call("ACL", "GETUSER", "bob") == wanted
                                  for each in self.all.nodes), "all know the rules", KNOWN_S)

    def test_a_door_that_is_shut_stays_so_when_all_nodes_start_again(self):
        cluster = self.cluster(3)
        cluster.nodes[0].call("SET", "kept", "1")
        self.assertIn("none is needed", cluster.nodes[0].reply("ACL", "SAVE"))
        cluster.nodes[1].call("ACL", "SETUSER", BOSS[0], "on", ">" + BOSS[1], "~*", "&*", "+@all")
        cluster.nodes[1].call("ACL", "SETUSER", "default", "off")
        for node in cluster.nodes:
            node.login = BOSS
        cluster.wait(lambda: all("NOAUTH" in Client((node.host, node.port)).ask("PING").raw.decode()
                                 for node in cluster.nodes), "all doors are shut", KNOWN_S)
        strangers = [Stranger(node) for node in cluster.nodes]
        for node in cluster.nodes:
            node.kill()
        for stranger in strangers:
            stranger.start()
        for node in cluster.nodes:
            node.begin()
        cluster.wait_agreed(3, 2 * JOIN_S)
        cluster.wait(lambda: all(node.ask("GET", "kept") == "1" for node in cluster.nodes),
                     "the key is there", JOIN_S)
        for stranger in strangers:
            cluster.wait(lambda stranger=stranger: stranger.replies, "it was asked", JOIN_S)
            stranger.is_over.set()
            stranger.join()
            self.assertEqual(stranger.replies, {b"-NOAUTH Authentication required.\r\n"})

    def test_what_another_node_is_told_holds_for_clients_at_work(self):
        self.all = cluster = self.cluster(3)
        here, there, _ = cluster.nodes
        self.set_user(there, "on", "nopass", "~*", "&news", "+@all")
        bob, reader = self.log_in(here), self.log_in(here)
        self.assertEqual(bob.call("INCR", "n"), 1)
        self.assertEqual(reader.call("SUBSCRIBE", "news")[2], 1)
        bob.call("MULTI")
        bob.call("INCR", "n")
        self.set_user(there, "-incr", "resetchannels")
        self.assertEqual(reader.read_to_end(), b"")
        self.assertIn(b"ACLs rules changed", bob.call("EXEC")[0].value)
        self.assertIn(b"no permissions to run the 'incr'", bob.ask("INCR", "n").value)
        self.assertEqual(here.ask("GET", "n"), "1")

    def test_who_waits_gets_nothing_that_he_may_not_have_any_more(self):
        self.all = cluster = self.cluster(3, *SHARDED)
        here, there, _ = cluster.nodes
        keys = {cluster.primary_of(f"q{number}"): f"q{number}" for number in range(100)}
        self.assertEqual(len(keys), 3)
        for primary, key in keys.items():
            with self.subTest(primary=primary.name, here=here.name):
                self.set_user(there, "reset", "on", "nopass", "~*", "+@all")
                waiting = [self.log_in(here) for _ in range(3)]
                for client in waiting:
                    client.send("BLPOP", key, 0)
                cluster.wait(lambda: here.info("clients")["blocked_clients"] == "3", "they wait",
                             KNOWN_S)
                self.set_user(there, "resetkeys", "~other")
                there.call("RPUSH", key, "a")
                for client in waiting:
                    self.assertIn(b"-NOPERM this user has no permissions to access",
                                  client.read().raw)
                self.assertEqual(there.call("LRANGE", key, 0, -1), [b"a"])

    def test_a_script_in_a_transaction_has_the_rights_of_its_user(self):
        self.all = cluster = self.cluster(3, *SHARDED)
        here, there, _ = cluster.nodes
        scripts = ["return redis.call('GET', KEYS[1])", "return redis.call('SET', KEYS[1], 'b')",
                   "return redis.call('GET', 'b{' .. KEYS[1] .. '}')"]
        hashes = [here.call("SCRIPT", "LOAD", script) for script in scripts]
        self.set_user(there, "on", "nopass", "~a*", "+multi", "+exec", "+evalsha", "+get")
        bob = self.log_in(here)
        for number in range(12):
            key = f"a{number}"
            there.call("SET", key, "a")
            there.call("SET", "b{" + key + "}", "b")
            self.assertEqual(bob.call("MULTI"), b"OK")
            for each in hashes:
                self.assertEqual(bob.call("EVALSHA", each, 1, key), b"QUEUED")
            got, is_set, other = bob.call("EXEC")
            self.assertEqual(got, b"a")
            self.assertIn(b"can't run this command or subcommand", is_set.value)
            self.assertIn(b"can't access at least one of the keys", other.value)
            self.assertEqual(there.call("GET", key), b"a")
            self.assertIn(b"no permissions to access", bob.ask("EVALSHA", hashes[0], 1, "b").value)


del EachWay

if __name__ == "__main__":
    unittest.main()
