"""TRACE: a command's reply, and where its time went, on one node and by any of three."""

import unittest

from support.cluster import SHARDED, Cluster, ClusterTest
from support.harness import ServerTest, quoris_is_oracle


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("redis-server has no TRACE")


def steps_of(lines):
    """(microseconds, the rest) of each line below the head."""
    return [(int(line.split()[0]), line.split(maxsplit=1)[1]) for line in lines[1:]]


class TraceOfANode(ServerTest):
    ARGUMENTS = ("--appendonly", "yes", "--appendfsync", "always")

    def trace(self, *words):
        reply, lines = self.client.call("TRACE", *words)
        return reply, steps_of([line.decode() for line in lines])

    def test_a_write_tells_of_the_log(self):
        reply, steps = self.trace("SET", "k", "v")
        self.assertEqual(reply, b"OK")
        self.assertEqual([what for _, what in steps],
                         ["request received", "execution started", "execution finished",
                          "change written to the log", "log fsynced",
                          "reply sent"])
        times = [time for time, _ in steps]
        self.assertEqual(times, sorted(times))
        self.assertEqual(times[0], 0)

    def test_a_read_takes_few_lines(self):
        self.client.call("SET", "k", "v")
        reply, steps = self.trace("GET", "k")
        self.assertEqual(reply, b"v")
        self.assertEqual(len(steps), 4)

    def test_commands_behind_it_are_answered_in_order(self):
        for words in (("SET", "k", "1"), ("TRACE", "INCR", "k"), ("GET", "k"),
                      ("TRACE", "GET", "k"), ("PING",)):
            self.client.send(*words)
        replies = [self.client.read() for _ in range(5)]
        self.assertEqual(replies[1].value[0].value, 2)
        self.assertEqual(replies[2].value, b"2")
        self.assertEqual(replies[3].value[0].value, b"2")
        self.assertEqual(replies[4].value, b"PONG")

    def test_exec_is_traced(self):
        self.client.pipeline([("MULTI",), ("SET", "k", "1"), ("INCR", "k")])
        reply, steps = self.trace("EXEC")
        self.assertEqual(reply, [b"OK", 2])
        self.assertIn("log fsynced", [what for _, what in steps])
        self.assertRegex(self.client.raw("TRACE", "EXEC"), b"^-ERR TRACE needs a command")

    def test_no_other_command_is_traced_inside_multi(self):
        self.client.call("MULTI")
        self.assertRegex(self.client.raw("TRACE", "GET", "k"), b"^-ERR Command not allowed")
        self.assertRegex(self.client.raw("TRACE", "EXEC"), rb"^\*2\r\n-EXECABORT")
        self.assertEqual(self.client.call("PING"), b"PONG")

    def test_it_needs_the_rights_of_the_command(self):
        self.client.call("ACL", "SETUSER", "reader", "on", "nopass", "~mine:*", "+trace", "+get")
        self.addCleanup(self.client.ask, "ACL", "DELUSER", "reader")
        reader = self.connect()
        reader.call("AUTH", "reader", "any")
        self.assertEqual(reader.call("TRACE", "GET", "mine:1")[0], None)
        for words in (("SET", "mine:1", "x"), ("GET", "other")):
            self.assertIn(b"NOPERM", reader.ask("TRACE", *words).raw)
        self.assertEqual(self.client.call("EXISTS", "mine:1"), 0)


class TraceOfACluster(ClusterTest):
    """One cluster for all tests. They leave it well."""

    @classmethod
    def setUpClass(cls):
        cls.shared = Cluster(*cls.SHAPE)
        cls.addClassCleanup(cls.shared.remove)
        cls.shared.start(3)

    def test_any_node_tells_of_the_primary_and_the_copies(self):
        primary = self.shared.nodes[0].ask("RING", "KEY", "greeting")["primary"].split()[0]
        for node in self.shared.nodes:
            reply, lines = node.ask("TRACE", "SET", "greeting", "hello")
            self.assertEqual(reply, "OK")
            steps = steps_of(lines)
            self.assertEqual(steps[-1][0], max(time for time, _ in steps))
            ran = [what.split()[0] for _, what in steps if what.endswith("execution finished")]
            self.assertEqual(ran, [primary])
            copies = [what.split()[0] for _, what in steps if what.endswith("replica acknowledged")]
            self.assertEqual(sorted([*copies, primary]), ["n1", "n2", "n3"])
            self.assertEqual(node.ask("TRACE", "GET", "greeting")[0], "hello")

    def test_the_route_is_the_one_taken_without_trace(self):
        def assert_route(client, route, expected, *words):
            reply, lines = client.call("TRACE", *words)
            self.assertEqual(reply, expected)
            self.assertRegex(b" ".join(lines).decode(),
                             f"route: {route} .*execution finished.*reply sent.*reply received")

        primary, other, _ = self.shared.primary_first("routed")
        for node, route in ((primary, "in place"), (other, "primary")):
            with node.client() as client:
                assert_route(client, route, b"OK", "SET", "routed", 1)
                assert_route(client, route, -1, "TTL", "routed")
                assert_route(client, route, 2, "EVAL", "return redis.call('INCR', KEYS[1])", 1,
                             "routed")
                client.pipeline([("MULTI",), ("INCR", "routed")])
                assert_route(client, route, [3], "EXEC")
        with primary.client() as client:
            assert_route(client, "in place", b"3", "GET", "routed")
            client.call("CONSISTENCY", "ONE")
            assert_route(client, "in place", b"3", "GET", "routed")

    def test_the_head_of_a_pipeline_shows_its_step(self):
        primary, other, _ = self.shared.primary_first("head")
        for node, route in ((primary, "segment"), (other, "bundle")):
            with node.client() as client:
                traced, second = client.pipeline([("TRACE", "SET", "head", 1), ("INCR", "head")])
            reply, lines = traced.plain()
            self.assertEqual((reply, second.plain()), (b"OK", 2))
            self.assertRegex(b" ".join(lines).decode(), f"route: {route} .*execution finished")

    def test_a_pipeline_around_it_keeps_its_order(self):
        incr = ("INCR", "piped")
        with self.shared.primary_of("piped").client() as client:
            replies = [reply.plain() for reply in client.pipeline(
                [incr, ("TRACE", *incr), incr, ("MULTI",), incr, ("TRACE", "EXEC"), incr])]
        replies[1], replies[5] = replies[1][0], replies[5][0]
        self.assertEqual(replies, [1, 2, 3, b"OK", b"QUEUED", [4], 5])

    def test_a_copy_that_is_held_still_is_shown(self):
        key = "key"
        node, _, held = self.shared.primary_first(key)
        held.hold()
        try:
            reply, lines = node.ask("TRACE", "SET", key, "x")
        finally:
            held.release()
        self.assertEqual(reply, "OK")
        self.assertEqual([what.split()[0] for _, what in steps_of(lines)
                          if what.endswith("not acknowledged yet")], [held.name])
        self.shared.wait_settled()


class Sharded(TraceOfACluster):
    SHAPE = SHARDED


if __name__ == "__main__":
    unittest.main()
