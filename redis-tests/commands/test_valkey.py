"""Commands from Valkey, in the cases that a transcript (cases/newer/valkey.txt) can't express."""

import random
import unittest

from support.cluster import RETURN_S, ClusterTest
from support.compare import Pair, compare
from support.fixtures.replicaof import MovingTest
from support.harness import ServerTest, quoris_is_oracle, start_quoris, wait_until
from support.peers import newest

LATITUDE_MAX = 85.05112878
TRIANGLE = ("BYPOLYGON", 3, 12, 37, 16, 37, 14, 40)
NOT_OF_REDIS = "redis-server lacks these commands"


def logged(entries):
    """The size and the arguments of each entry of COMMANDLOG GET, oldest first."""
    return [(entry[2], entry[3]) for entry in reversed(entries)]


@unittest.skipIf(quoris_is_oracle(), NOT_OF_REDIS)
class BesideValkey(unittest.TestCase):
    def setUp(self):
        self.servers = newest("valkey").start(), start_quoris()
        for server in self.servers:
            self.addCleanup(server.stop)

    def connect(self, server):
        client = server.client()
        self.addCleanup(client.close)
        return client

    def test_random_polygons_have_the_same_members_order_and_distances(self):
        rng = random.Random(1)
        pair = Pair(*reversed(self.servers), 2)
        self.addCleanup(pair.close)
        found = 0
        for size in (0.001, 0.1, 3, 20) * 3:
            middle = rng.uniform(-150, 150), rng.uniform(-55, 55)

            def place(middle=middle, size=size):
                return [f"{degrees + rng.uniform(-size, size):.7f}" for degrees in middle]

            pair.ask("DEL", "g")
            pair.ask("GEOADD", "g", *[word for name in range(100) for word in (*place(), name)])
            for count in range(3, 13):
                vertices = [word for _ in range(count) for word in place()]
                replies = pair.ask("GEOSEARCH", "g", "BYPOLYGON", count, *vertices, "WITHDIST")
                self.assertIsNone(compare(*replies), vertices)
                found += len(replies[0].value)
        self.assertGreater(found, 1000)

    def test_large_requests_and_replies_are_logged_with_the_same_sizes(self):
        def logs_of(server):
            client, waiter = self.connect(server), self.connect(server)
            client.call("CONFIG", "SET", "commandlog-request-larger-than", 1000,
                        "commandlog-reply-larger-than", 1000, "commandlog-large-reply-max-len", 5)
            for size in (971, 972, 991, 992, 100_000):  # on both sides of each threshold
                client.call("SET", "k", "v" * size)
                client.call("GET", "k")
            client.ask("AUTH", "secret" * 200)
            client.call("EVAL", "return #redis.call('SET', 'k', ARGV[1])", 0, "v" * 2000)
            client.call("EVAL", "return #redis.call('GET', 'k')", 0)
            waiter.send("BLPOP", "list", 0)
            wait_until(lambda: client.call("CLIENT", "LIST", "FLAGS", "b"), "BLPOP waits")
            client.call("RPUSH", "list", *["v" * 1000] * 40)
            waiter.read()
            return [logged(client.call("COMMANDLOG", "GET", -1, name))
                    for name in ("large-request", "large-reply")]

        theirs, ours = map(logs_of, self.servers)
        self.assertEqual(ours, theirs)
        self.assertEqual(ours[0][0][0], 1000)

    def test_client_list_selects_the_same_connections(self):
        filters = ("NAME a", "NOT-NAME a", "SKIPME yes", "SKIPME no", "CAPA r", "NOT-CAPA r",
                   "DB 3", "NOT-DB 3 TYPE normal", "TYPE pubsub", "FLAGS P", "NOT-FLAGS P",
                   "USER default LIB-NAME lib", "NOT-LIB-VER 1", "IP 127.0.0.1 NOT-TYPE pubsub",
                   "ID {a} {b} DB 3", "ID {a} ID {b}", "NOT-ID {a} {b}", "NAME a NAME b")

        def selections_of(server):
            clients = {name: self.connect(server) for name in ("a", "b", "c", "caller")}
            ids = {name: client.call("CLIENT", "ID") for name, client in clients.items()}
            for name, client in clients.items():
                client.call("CLIENT", "SETNAME", name)
            clients["a"].call("CLIENT", "CAPA", "redirect")
            clients["a"].call("CLIENT", "SETINFO", "LIB-NAME", "lib")
            clients["a"].call("CLIENT", "SETINFO", "LIB-VER", "1")
            clients["b"].call("SELECT", 3)
            clients["c"].call("SUBSCRIBE", "news")
            found = {}
            for words in filters:
                lines = clients["caller"].call("CLIENT", "LIST", *words.format(**ids).split())
                found[words] = [name for name in clients if f" name={name} ".encode() in lines]
            return found

        theirs, ours = map(selections_of, self.servers)
        self.assertEqual(ours, theirs)


@unittest.skipIf(quoris_is_oracle(), NOT_OF_REDIS)
class Polygons(ServerTest):
    def test_huge_and_polar_rectangles_find_all_their_members(self):
        grid = {f"{x} {y}".encode(): (x + 0.5, y + 0.5)
                for x in range(-180, 180, 7) for y in (*range(-85, 85, 13), 82, 84)}
        self.client.call("GEOADD", "g", *[word for name, at in grid.items()
                                          for word in (*at, name)])
        for west, south, east, north in (
                (-180, -LATITUDE_MAX, 180, LATITUDE_MAX), (-179, -10, 179, 10), (-170, 5, 170, 7),
                (-100, 82, 100, 85), (-60, 84, 60, 85), (150, -85, 180, -70)):
            found = self.client.call("GEOSEARCH", "g", "BYPOLYGON", 4, west, south, east, south,
                                     east, north, west, north)
            wanted = [name for name, (x, y) in grid.items()
                      if west < x < east and south < y < north]
            self.assertTrue(wanted)
            self.assertEqual(sorted(found), sorted(wanted), (west, south, east, north))


@unittest.skipIf(quoris_is_oracle(), NOT_OF_REDIS)
class Redirects(MovingTest):
    def test_a_replica_redirects_the_writes_of_clients_that_ask_for_it(self):
        source, target = self.source(), start_quoris()
        self.addCleanup(target.stop)
        self.follow(target, source)
        with target.client() as client:
            self.assertNotIn(b"capa=", client.call("CLIENT", "INFO"))
            self.assertTrue(client.ask("SET", "k", "v").raw.startswith(b"-READONLY "))
            client.call("CLIENT", "CAPA", "redirect")
            self.assertIn(b" capa=r", client.call("CLIENT", "INFO"))
            self.assertEqual(client.ask("SET", "k", "v").raw,
                             f"-REDIRECT 127.0.0.1:{source.port}\r\n".encode())
            self.assertEqual(client.call("EXISTS", "k"), 0)
            self.switch(target)
            self.assertEqual(client.call("SET", "k", "v"), b"OK")


@unittest.skipIf(quoris_is_oracle(), NOT_OF_REDIS)
class InCluster(ClusterTest):
    def test_any_node_takes_the_commands_and_their_writes_outlive_the_primary(self):
        cluster = self.cluster(3)
        primary, asked, other = cluster.primary_first()
        places, stored, fields, large = "gshl"
        asked.ask("GEOADD", places, 13.4, 38.1, "inside", 17.2, 38.8, "outside")
        self.assertEqual(other.ask("GEOSEARCH", places, *TRIANGLE), ["inside"])
        self.assertEqual(asked.ask("GEOSEARCHSTORE", stored, places, *TRIANGLE), 1)
        self.assertEqual([node.ask("HSETEX", fields, "NX", "FIELDS", 1, "by", node.name)
                          for node in (asked, primary, other)], [1, 0, 0])

        primary.ask("CONFIG", "SET", "commandlog-request-larger-than", 1000,
                    "commandlog-reply-larger-than", 1000)
        asked.ask("SET", large, "v" * 1000)
        other.ask("CONSISTENCY", "ALL", "GET", large)
        for name, command in (("large-request", "SET"), ("large-reply", "GET")):
            entries = logged(primary.ask("COMMANDLOG", "GET", -1, name))
            self.assertEqual([words[:2] for _, words in entries], [[command, large]])

        primary.kill()
        script = "return server.call('HGET', KEYS[1], 'by')"
        cluster.wait(lambda: not other.reply("EVAL", script, 1, fields).startswith("-"),
                     "a replica has taken over", RETURN_S)
        self.assertEqual(other.ask("EVAL", script, 1, fields), asked.name)
        self.assertEqual(other.ask("ZSCAN", stored, 0, "NOSCORES"), ["0", ["inside"]])


del MovingTest

if __name__ == "__main__":
    unittest.main()
