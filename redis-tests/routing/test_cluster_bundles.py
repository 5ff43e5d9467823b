"""Pipelines at a node that forwards their commands in bundles."""

import random

from support.following import PATIENCE_S, FollowingTest, follow
from support.resp import encode

COMMANDS = ["SET {} 7", "SET {} text GET", "SET {} 1 NX", "GET {}", "GET {}", "INCR {}", "DEL {}",
            "APPEND {} 1", "EXISTS {}", "TYPE {}", "HSET {} f 1", "HGETALL {}", "HINCRBY {} f 2",
            "RPUSH {} a b", "LPOP {}", "LRANGE {} 0 -1", "ZADD {} 1.5 m", "ZSCORE {} m",
            "SADD {} 3", "SMEMBERS {}", "EXPIREAT {} 9999999999", "EXPIRETIME {}", "PEXPIRE {} -1",
            "MGET {} k0", "GETDEL {}", "GET {} surplus", "GET forbidden", "NOSUCH {}", "PING",
            "SELECT 0", "SELECT 1", "MULTI;INCR {};EXEC", "CLIENT REPLY SKIP;INCR {}",
            "CLIENT REPLY OFF;INCR {0};DEL {0};CLIENT REPLY ON"]


def counter(node, name):
    return int(node.info("everything")[name])


def replies_until_end(client, commands):
    """Some commands have no reply. Errors are cut to their codes, which all versions share."""
    client.send_raw(b"".join(encode(words) for words in [*commands, ("ECHO", "end")]))
    replies = []
    while (reply := client.read(PATIENCE_S)).value != b"end":
        replies.append(reply.raw.split()[0] if reply.is_error else reply.raw)
    return replies


def check_random_pipelines(test, node, oracle, keys):
    rng = random.Random(1)
    for protocol in (2, 3):
        with node.client(protocol) as ours, oracle.client(protocol) as theirs:
            for client in (ours, theirs):
                client.call("ACL", "SETUSER", "app", "on", ">secret", "~k*", "+@all")
                client.call("AUTH", "app", "secret")
            for _ in range(15):
                lines = [rng.choice(COMMANDS).format(rng.choice(keys))
                         for _ in range(rng.randrange(2, 150))]
                commands = [line.split() for line in ";".join(lines).split(";")]
                test.assertEqual(replies_until_end(ours, commands),
                                 replies_until_end(theirs, commands))


class ShardedBundles(FollowingTest):
    def test_random_pipelines_get_the_replies_of_redis_and_reach_a_follower(self):
        nodes = self.cluster(3, "--partitions", "4")
        nodes.wait_settled()
        oracle, follower = self.redis(), self.redis()
        keys = [f"k{{tag}}{number}" for number in range(8)] + ["k0"]
        primary = nodes.primary_of(keys[0])
        follow(follower, primary)
        node = nodes.others(primary)[0]
        check_random_pipelines(self, node, oracle, keys)
        self.assertGreater(counter(node, "request_bundles"), 100)
        self.assert_same(follower, primary)


class Bundles(FollowingTest):
    def setUp(self):
        self.nodes = self.cluster(3, "--auto-split", "no")
        self.nodes.wait_settled()
        self.nodes.start(1)
        self.spare = self.nodes.nodes[-1]
        self.primary = self.nodes.primary_of("any")

        def is_bundled():
            self.pipeline([("DEL", "any")] * 2)
            return counter(self.spare, "request_bundles") > 0
        self.nodes.wait(is_bundled, "the spare sends bundles", PATIENCE_S)

    def pipeline(self, commands):
        with self.spare.client() as client:
            return [reply.raw.split()[0] if reply.is_error else reply.plain()
                    for reply in client.pipeline(commands)]

    def test_random_pipelines_get_the_replies_of_redis_and_reach_a_follower(self):
        oracle, follower = self.redis(), self.redis()
        follow(follower, self.primary)
        check_random_pipelines(self, self.spare, oracle, [f"k{number}" for number in range(5)])
        self.assertGreater(counter(self.spare, "request_bundles"), 200)
        self.assert_same(follower, self.primary)

    def test_commands_are_streamed_counted_and_refused_singly(self):
        follower = self.raw_follower(self.primary)
        follower.psync()
        follower.snapshot()
        before = counter(self.spare, "request_bundle_commands")
        writes = [[b"SET", b"a", b"1"], [b"SET", b"b", b"2"]]
        self.assertEqual(self.pipeline([*writes, ("WAIT", 2, 0)]), [b"OK", b"OK", 2])
        self.assertEqual([follower.next_write(), follower.next_write()], writes)
        self.assertIn("calls=2,", self.primary.info("commandstats")["cmdstat_set"])
        self.primary.call("CLUSTER", "CONFIG", "LOCAL", "maxmemory", 1)
        self.assertEqual(self.pipeline([("SET", "a", 5), ("GET", "a"), ("DEL", "b")]),
                         [b"-OOM", b"1", 1])
        self.assertEqual(counter(self.spare, "request_bundle_commands"), before + 5)

    def test_writes_that_the_link_does_not_batch_are_bundled(self):
        self.nodes.wait_takes_streams()
        commands = [("JSON.SET", "json", "$", 1), ("BF.ADD", "filter", 1), ("SETBIT", "bits", 9, 1),
                    ("INCRBYFLOAT", "n", 0.5), ("GETEX", "n", "EX", 100),
                    ("HSETEX", "hash", "EX", 100, "FIELDS", 1, "f", 1),
                    ("HINCRBYFLOAT", "hash", "f", 0.5)]
        before = counter(self.spare, "request_bundle_commands")
        self.assertEqual(self.pipeline(commands), [b"OK", 1, 0, b"0.5", b"0.5", 1, b"1.5"])
        self.assertEqual(counter(self.spare, "request_bundle_commands"), before + len(commands))

    def test_only_a_bundle_with_large_replies_expands(self):
        large = b"v" * 300_000
        self.primary.call("SET", "large", large)
        self.primary.call("HSET", "wide", *(word for i in range(3000) for word in (i, "v" * 100)))
        self.assertEqual(self.pipeline([("STRLEN", "large"), ("HGET", "wide", 5)]),
                         [len(large), b"v" * 100])
        self.assertEqual(counter(self.spare, "request_bundles_expanded"), 0)
        replies = self.pipeline([("INCR", "n"), ("GET", "large")] * 40)
        self.assertEqual(replies[::2], list(range(1, 41)))
        self.assertTrue(replies[1::2] == [large] * 40)
        self.assertGreater(counter(self.spare, "request_bundles_expanded"), 0)

    def test_a_string_that_grows_within_a_bundle_expands_it(self):
        self.nodes.wait_takes_streams()
        replies = self.pipeline([("SETBIT", "bits", 8 * 300_000, 1), ("GET", "bits")])
        self.assertEqual(len(replies[1]), 300_001)
        self.assertEqual(counter(self.spare, "request_bundles_expanded"), 1)

    def test_one_large_element_among_small_ones_expands_a_bundle(self):
        large = b"v" * 300_000
        self.nodes.wait_takes_streams()
        self.primary.call("HSET", "hash", "large", large, *range(2000))
        self.primary.call("RPUSH", "list", 0, large, *range(1000), large, 0)
        self.primary.call("XADD", "stream", "1-1", "field", large)
        self.primary.call("XGROUP", "CREATE", "stream", "group", 0)
        self.primary.call("XREADGROUP", "GROUP", "group", "first", "STREAMS", "stream", ">")
        for line, expansions in [("HGET hash 0", 0), ("HGET hash large", 1),
                                 ("HMGET hash 0 large", 1), ("LPOP list", 1), ("LPOP list", 0),
                                 ("RPOP list", 1), ("XCLAIM stream group second 0 1-1", 1)]:
            with self.subTest(line):
                before = counter(self.spare, "request_bundles_expanded")
                self.pipeline([line.split()] * 2)
                self.assertEqual(counter(self.spare, "request_bundles_expanded"),
                                 before + expansions)

    def test_each_command_runs_once_if_the_primary_is_killed(self):
        self.nodes.wait_settled()
        self.spare.call("CLUSTER", "CONFIG", "LOCAL", "request-timeout", 20_000)
        self.primary.call("FAULT", "DELAY", 20, "TO", "ALL")
        with self.spare.client() as client:
            client.send_raw((encode(("INCR", "n")) + encode(("GET", "n"))) * 2000)
            for count in range(1, 2001):
                if count == 100:
                    self.primary.kill()
                replies = [client.read(PATIENCE_S).plain() for _ in range(2)]
                self.assertEqual(replies, [count, b"%d" % count])
