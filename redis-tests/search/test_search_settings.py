"""FT.CONFIG SET changes the queries of all nodes."""

from support.cluster import SHARDED
from support.datasets.indexes import run_lines
from support.following import PATIENCE_S, FollowingTest, call
from support.harness import need_quoris, wait_until


def setUpModule():
    need_quoris()


class OneNode(FollowingTest):
    def configure(self, option, value, shown=None):
        call(self.nodes[0], "FT.CONFIG", "SET", option, value)
        wait_until(lambda: all(int(call(node, "FT.CONFIG", "GET", option)[0][1]) == (shown or value)
                               for node in self.nodes), "all nodes have it", PATIENCE_S)

    def test_defaults_and_limits(self):
        self.nodes = self.site()
        run_lines(self.nodes[0], "FT.CREATE i SCHEMA t TEXT",
                  *(f"HSET k{n} t {'red' if n < 3 else 'fox'}" for n in range(10)))
        client = self.enterContext(self.nodes[-1].client())
        count = ("FT.SEARCH", "i", "-red fox", "LIMIT", 0, 0)
        self.configure("DEFAULT_DIALECT", 2)
        self.assertEqual(client.call(*count), [7])
        self.assertEqual(client.call("EVAL", "return redis.call(unpack(ARGV))", 0, *count), [7])
        self.assertEqual(client.call(*count, "DIALECT", 1), [10])
        script = "return redis.call('FT.CONFIG', 'GET', '*DIALECT')[1][2]"
        self.assertEqual(client.call("EVAL", script, 0), b"2")
        self.assertIn(b"between 1 and 4", client.raw("FT.CONFIG", "SET", "DEFAULT_DIALECT", 5))

        for name in ("SEARCH", "AGGREGATE"):
            query = (f"FT.{name}", "i", "*", "LIMIT", 0)
            self.configure(f"MAX{name}RESULTS", 4)
            client.call(*query, 4)
            self.assertRegex(client.raw(*query, 5), b"^-.* 4")
            self.configure(f"MAX{name}RESULTS", -1, 1_000_000)
            client.call(*query, 5)

        statistics = client.call("INFO", "commandstats", "latencystats")
        self.assertIn(b"cmdstat_ft.config|set:", statistics)

        client.call("ACL", "SETUSER", "app", "on", "nopass", "~*", "+@search", "+@read")
        client.call("AUTH", "app", "any")
        self.assertIn(b"-NOPERM", client.raw("FT.CONFIG", "SET", "TIMEOUT", 1))
        self.assertEqual(client.call("FT.CONFIG", "GET", "TIMEOUT"), [[b"TIMEOUT", b"10000"]])


class Sharded(OneNode):
    NODES = 3
    SHAPE = SHARDED
