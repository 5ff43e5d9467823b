"""What goes on without a primary: writes at ANY, on both sides of a cut, and reads that copies
answer. And without a link with it: requests by way of a third node."""

import unittest

from support.cluster import RETURN_S, SHARDED, TAKES_OWED_S, ClusterTest
from support.harness import quoris_is_oracle

GIVEN_S = RETURN_S + 2.0
# Two nodes that have lost their link: until it counts as lost, and another one leads if one of them
# did.
ROUTE_S = 9.0


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("a cluster of Redis is not built by flags")


def owed(node):
    return int(node.info("replication").get("hints_pending", -1))


class Owing(ClusterTest):
    def test_a_node_that_is_cut_off_takes_writes_and_gives_them_away(self):
        cluster = self.cluster(3)
        alone, other = cluster.nodes[2], cluster.nodes[0]
        names = [f"key{number}" for number in range(60)]
        for name in names:
            self.assertEqual(other.ask("SET", name, "old"), "OK")
        cluster.cut_off(alone)

        with alone.client() as client:
            self.assertEqual(client.call("CONSISTENCY", "ANY"), b"OK")
            for name in names[:20]:
                self.assertEqual(client.call("SET", name, "alone"), b"OK")
            self.assertEqual(client.call("MSET", "one", "1", "two", "2"), b"OK")
            self.assertEqual(client.call("SETEX", "short", "100", "x"), b"OK")
            self.assertEqual(client.call("DEL", *names[20:40]), 20)
            self.assertEqual(client.call("MGET", names[0], names[20], names[40], "two"),
                             [b"alone", None, b"old", b"2"])
            self.assertGreater(client.call("TTL", "short"), 90)
            # What depends on what is there waits for the primary.
            self.assertIn(b"UNAVAILABLE", client.ask("INCR", "one").raw)
            self.assertIn(b"UNAVAILABLE", client.ask("SET", "three", "3", "NX").raw)
            # What is owed is on no majority.
            for level in ("QUORUM", "STRONG", "ALL"):
                self.assertIn(b"UNAVAILABLE",
                              client.ask("CONSISTENCY", level, "SET", "one", "3").raw)
        self.assertEqual(owed(alone), 43)
        cluster.wait_later_than(alone)
        cluster.wait(lambda: all(other.reply("SET", names[number], "newer") == "+OK\r\n"
                                 for number in (0, 20)), "the others go on", 5.0)

        self.assertEqual(alone.ask("FAULT", "CLEAR"), "OK")
        cluster.wait(lambda: owed(alone) == 0, "nothing is owed any more", GIVEN_S)
        cluster.wait(lambda: alone.reply("GET", "one") == "$1\r\n1\r\n", "it serves again",
                     RETURN_S)
        for node in cluster.nodes:
            self.assertEqual(node.ask("MGET", *names), ["newer"] + ["alone"] * 19 + ["newer"] +
                             [None] * 19 + ["old"] * 20)
            self.assertEqual(node.ask("MGET", "one", "two", "short"), ["1", "2", "x"])
        by_key = {conflict["key"]: conflict for node in cluster.nodes
                  for conflict in node.ask("CONFLICTS", "GET", "100")}
        self.assertEqual(by_key[names[0]]["kept"]["value"], "newer")
        self.assertEqual(by_key[names[0]]["lost"]["value"], "alone")
        self.assertEqual(by_key[names[0]]["lost"]["node"], "n3")
        self.assertIsNone(by_key[names[20]]["lost"]["value"])
        self.assertEqual(other.ask("WAITCONVERGED", "20000"), 1)
        for node in cluster.nodes:
            self.assertEqual(node.ask("CONFLICTS", "LEN"), len(node.ask("CONFLICTS", "GET", "128")))
            self.assertEqual(node.ask("CONFLICTS", "RESET"), "OK")
            self.assertEqual((node.ask("CONFLICTS", "LEN"), node.ask("CONFLICTS", "GET")), (0, []))

    def test_a_restart_keeps_what_is_owed(self):
        cluster = self.cluster(3)
        alone = cluster.nodes[2]
        cluster.cut_off(alone)
        with alone.client() as client:
            self.assertEqual(client.call("CONSISTENCY", "ANY", "SET", "a", "1"), b"OK")
            self.assertEqual(client.call("CONSISTENCY", "ANY", "DEL", "b"), 0)
        self.assertEqual(owed(alone), 2)
        alone.kill()
        alone.begin()
        cluster.wait_agreed(3)
        cluster.wait(lambda: owed(alone) == 0, "nothing is owed any more", GIVEN_S)
        self.assertEqual([node.ask("GET", "a") for node in cluster.nodes], ["1"] * 3)

    def test_what_was_deleted_stays_deleted_if_an_older_write_comes_later(self):
        cluster = self.cluster(3)
        alone, other = cluster.nodes[2], cluster.nodes[0]
        cluster.cut_off(alone)
        levels = ("ANY", "ONE", "QUORUM", "STRONG")
        for level in (*levels, "expired", "kept"):
            self.assertEqual(alone.ask("CONSISTENCY", "ANY", "SET", level, "late"), "OK")
        cluster.wait_later_than(alone)
        for level in levels:
            cluster.wait(lambda level=level: other.reply("CONSISTENCY", level, "DEL", level) ==
                         ":0\r\n", "the others go on", 5.0)
        cluster.wait(lambda: other.reply("SET", "expired", "x", "PXAT", "1") == "+OK\r\n",
                     "the others go on", 5.0)
        self.assertEqual(alone.ask("FAULT", "CLEAR"), "OK")
        cluster.wait(lambda: owed(alone) == 0, "nothing is owed any more", GIVEN_S)
        cluster.wait(lambda: other.reply("GET", "kept") == "$4\r\nlate\r\n", "it has come",
                     RETURN_S)
        for level in (*levels, "expired"):
            cluster.wait(lambda level=level: other.reply("GET", level) == "$-1\r\n",
                         f"{level} stays deleted", RETURN_S)

    def test_two_nodes_without_a_link_serve_all_keys_by_way_of_a_third(self):
        cluster = self.cluster(3, *SHARDED)
        leader = cluster.wait_leader()
        followers = cluster.others(leader)
        names = [f"key{number}" for number in range(40)]
        for pair in (followers, [leader, followers[0]]):
            for node, other in (pair, pair[::-1]):
                self.assertEqual(node.ask("FAULT", "PARTITION", other.name), "OK")
            for node in pair:
                cluster.wait(lambda node=node: all(node.reply("SET", name, "0") == "+OK\r\n"
                                                   for name in names),
                             f"{node.name} serves all keys", ROUTE_S)
            for node, other in (pair, pair[::-1]):
                third, = (one for one in cluster.nodes if one not in pair)
                self.assertEqual(node.info("replication")["relay_routes"],
                                 f"{other.name}={third.name}")
            with pair[0].client() as one, pair[1].client() as another:
                for name in names:
                    for client in (one, another):
                        client.send("INCR", name)
                        client.send("INCR", name)
                ends = [[client.read().value for _ in range(2 * len(names))]
                        for client in (one, another)]
            for mine, others in zip(*ends):
                self.assertNotEqual(mine, others)
            self.assertEqual(leader.ask("MGET", *names), ["4"] * len(names))
            for node in pair:
                self.assertEqual(node.ask("FAULT", "CLEAR"), "OK")
            cluster.wait_agreed(3)

    def test_commands_of_a_connection_keep_their_order(self):
        cluster = self.cluster(3)
        asked = cluster.nodes[0]
        cluster.wait(lambda: asked.info("replication").get("may_store_hints") == "1",
                     "it knows that all know of such writes", TAKES_OWED_S)
        with asked.client() as client:
            self.assertEqual(client.call("CONSISTENCY", "READ", "QUORUM", "WRITE", "ANY"), b"OK")
            for number in range(100):
                name = f"key{number}"
                client.send("INCR", name)
                client.send("DEL", name)
                client.send("SET", name + "?", "5")
                client.send("INCR", name + "?")
                client.send("EXISTS", name)
                client.send("GET", name + "?")
                self.assertEqual([client.read().value for _ in range(6)],
                                 [1, 1, b"OK", 6, 0, b"6"], name)

    def test_a_write_that_was_given_up_does_not_come_when_the_cut_heals(self):
        cluster = self.cluster(3)
        alone, other = cluster.nodes[2], cluster.nodes[0]
        names = [f"key{number}" for number in range(12)]
        self.assertEqual(alone.ask("FAULT", "PARTITION", "ALL"), "OK")
        with alone.client() as client:
            for name in names:
                client.send("SET", name, "given up")
            ends = [client.read().is_error for _ in names]
        self.assertIn(True, ends)
        for name in names:
            cluster.wait(lambda name=name: other.reply("SET", name, "newer") == "+OK\r\n",
                         "the others go on", 5.0)
        self.assertEqual(alone.ask("FAULT", "CLEAR"), "OK")
        cluster.wait(lambda: alone.reply("GET", names[0]) == "$5\r\nnewer\r\n",
                     "it serves again", RETURN_S)
        self.assertEqual(alone.ask("WAITCONVERGED", "3000"), 1)
        self.assertEqual(other.ask("MGET", *names), ["newer"] * len(names))

    def test_copies_answer_reads_of_a_primary_that_is_held_still(self):
        cluster = self.cluster(3)
        still, asked, _ = cluster.primary_first()
        names = [f"key{number}" for number in range(60)]
        for name in names:
            self.assertEqual(asked.ask("SET", name, "kept"), "OK")
        still.hold()
        try:
            with asked.client() as client:
                self.assertEqual(client.call("MGET", *names), [b"kept"] * len(names))
                self.assertEqual(client.call("EXISTS", *names, "none"), len(names))
                self.assertGreater(int(asked.info("replication")["replica_quorum_reads"]), 0)
                for name in names:
                    self.assertEqual(client.call("GET", name), b"kept")
                    self.assertIsNone(client.call("GET", name + "?"))
        finally:
            still.release()
        self.assertGreater(int(asked.info("replication")["replica_quorum_reads"]), 0)


class Sharded(Owing):
    SHAPE = SHARDED


class OnePartition(ClusterTest):
    def test_deletes_of_other_keys_lose_no_hint_under_a_small_maxmemory(self):
        cluster = self.cluster(3, "--partitions", "1", "--maxmemory", "64mb")
        cluster.wait_settled()
        primary = cluster.primary_of("key")
        alone = cluster.others(primary)[0]

        def store_hint(key, deletes):
            cluster.wait(lambda: alone.reply("CONSISTENCY", "ANY", "SET", key, "1") == "+OK\r\n",
                         "the hint is stored", TAKES_OWED_S)
            for first in range(0, deletes, 1000):
                primary.ask("DEL", *(f"{{other}}{first + i}" for i in range(1000)))
            self.assertEqual(alone.ask("FAULT", "CLEAR"), "OK")
            cluster.wait(lambda: owed(alone) == 0, "the hint is delivered", GIVEN_S)
            self.assertEqual(primary.ask("GET", key), "1", key)

        cluster.wait(lambda: alone.info("replication")["may_store_hints"] == "1",
                     "it stores hints", TAKES_OWED_S)
        store_hint("first", deletes=0)
        cluster.cut_off(alone)
        store_hint("second", deletes=30_000)


if __name__ == "__main__":
    unittest.main()
