"""Client-side caching of what scripts read. Redis 7.0 tracks only a script's declared keys, and
Redis 7.2 only those that it reads; Quoris tracks both."""

import unittest

from support.cluster import text
from support.fixtures.transactions import SharedCluster, multi
from support.harness import quoris_is_oracle, start_quoris, wait_until

READ = "return redis.call('GET', ARGV[1])"


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis 7.0 does not track undeclared keys")


def invalidated(client):
    """Returns the keys of the client's next invalidation, or None if it is for all keys."""
    kind, keys = text((client.pushes.pop(0) if client.pushes else client.read_push()).plain())
    assert kind == "invalidate", kind
    return keys


class OneNode(unittest.TestCase):
    def test_declared_and_undeclared_keys_are_tracked(self):
        server = start_quoris()
        self.addCleanup(server.stop)
        with server.client(3) as reader, server.client() as writer:
            reader.call("CLIENT", "TRACKING", "ON")
            reader.call("EVAL", READ, 1, "declared", "undeclared")
            for key in ("undeclared", "declared"):
                writer.call("SET", key, 1)
                self.assertEqual(invalidated(reader), [key])


class ThreeNodes(SharedCluster):
    def tracking_client(self, node):
        reader = self.connect(node, 3)
        reader.call("CLIENT", "TRACKING", "ON")
        return reader

    def test_an_undeclared_key_is_tracked_wherever_the_script_runs(self):
        for node in self.nodes.nodes:
            reader = self.tracking_client(node)
            # At the key's primary, at the sequencer after a redirect, and at the sequencer.
            for declared in ([f"{{{self.b}}}x"], [self.a], []):
                script = ("EVAL", f"{READ} -- {declared}", len(declared), *declared, self.b)
                for request, wanted in (([script], b"old"), (multi(script), [b"old"])):
                    with self.subTest(node=node.name, request=request):
                        node.call("SET", self.b, "old")
                        self.assertEqual(reader.pipeline(request)[-1].plain(), wanted)
                        self.client.call("SET", self.b, "new")
                        self.assertEqual(invalidated(reader), [self.b])

    def test_a_script_that_only_writes_tracks_nothing(self):
        reader = self.tracking_client(self.entrance)
        reader.call("EVAL", "redis.call('SET', KEYS[1], 1)", 1, self.b)
        reader.call("GET", self.a)
        for key in (self.b, self.a):
            self.client.call("SET", key, 2)
        self.assertEqual(invalidated(reader), [self.a])

    def test_a_change_that_overtakes_the_reply_is_not_missed(self):
        reader = self.tracking_client(self.entrance)
        self.client.call("SET", self.b, "old")
        self.sequencer.call("FAULT", "DELAY", 250, "TO", self.entrance.name)
        self.addCleanup(self.sequencer.call, "FAULT", "CLEAR")
        before = self.counter("requests")
        reader.send("EVAL", READ, 0, self.b)
        wait_until(lambda: self.counter("requests") > before, "the script has run")
        self.third.call("SET", self.b, "new")
        self.assertEqual(reader.read(pushes=True).plain(), b"old")
        self.assertEqual(invalidated(reader), [self.b])

    def test_too_many_keys_invalidate_the_whole_cache(self):
        reader = self.tracking_client(self.entrance)
        script = "for i = 1, 300 do redis.call('GET', KEYS[1] .. ('x'):rep(1000) .. i) end return 1"
        self.assertEqual(reader.call("EVAL", script, 1, f"{{{self.b}}}"), 1)
        self.assertIsNone(invalidated(reader))


if __name__ == "__main__":
    unittest.main()
