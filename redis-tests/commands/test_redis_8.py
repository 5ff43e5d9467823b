"""The string, bitmap and stream commands of Redis 8: compared with that server, taken from its
replication stream and its log, and kept across restarts and failovers.

Fixed replies are in newer/redis_8_counters.txt and newer/redis_8_streams.txt (test_newer.py).
"""

import os
import random
import subprocess
import unittest

from support.cluster import KNOWN_S, RETURN_S, SHARDED, ClusterTest
from support.compare import Pair
from support.datasets.stream_data import STREAM_WRITES
from support.fixtures.redis_8 import Redis8Test
from support.fixtures.replicaof import MovingTest, info_of
from support.generators.random_redis_8 import Redis8Words, stream_setup, without_idle_times
from support.harness import QUORIS, quoris_is_oracle, start_quoris

ROUNDS = int(os.environ.get("RANDOM_ROUNDS", "4"))
AT_ONCE = 250
IDMP_OPTIONS = [("IDMP", "producer", "id"), ("IDMPAUTO", "producer")]

STRING_WRITES = [line.split() for line in """
MSETEX 2 {k}a 1 {k}b 2 NX EXAT 4000000000
MSETEX 2 {k}a 3 {k}c 4 KEEPTTL
INCREX {k}b BYINT 50 UBOUND 9 SATURATE PERSIST
INCREX {k}c BYFLOAT 0.5 EXAT 4000000001 ENX
BITOP ONE {k}d {k}a {k}b {k}c
""".strip().splitlines()]
EDGE_CASES = [line.split() for line in """
ZADD a inf x 0 y
SADD b x z
ZUNION 3 a b none WEIGHTS 2 3 4 AGGREGATE COUNT WITHSCORES
ZINTER 3 a b a AGGREGATE COUNT WITHSCORES
ZINTERSTORE c 2 a b WEIGHTS inf -inf AGGREGATE COUNT
ZSCORE c x
EVAL return{redis.call('ECHO',1e17),redis.call('ECHO',-2^62),redis.call('ECHO',9e18)} 0
XGROUP CREATE s empty $ MKSTREAM ENTRIESREAD 5
XADD s 1-1 f v
XADD s 1-3 f v
XGROUP CREATE s created $ ENTRIESREAD 5
XINFO GROUPS s
XGROUP SETID s empty $ ENTRIESREAD 3
XINFO GROUPS s
XDEL s 1-3
XSETID s 1-2
XSETID s 0-1 MAXDELETEDID 0-1
XSETID s 1-3
""".strip().splitlines()]
READS = [line.split() for line in (
    "MGET {k}a {k}b {k}c {k}d", "EXPIRETIME {k}a", "EXPIRETIME {k}b", "EXPIRETIME {k}c",
    "XRANGE s - +", "XPENDING s g - + 100", "XPENDING s g", "XINFO GROUPS s")]


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("the oracle lacks these commands")


def comparable(command, reply):
    if reply.is_error or command[0] not in ("XPENDING", "XREADGROUP"):
        return reply.raw
    return without_idle_times(reply.plain())


def write(server):
    with server.client() as client:
        for command in STRING_WRITES + STREAM_WRITES:
            client.call(*command)


def state_of(server):
    with server.client() as client:
        return [comparable(command, client.ask(*command)) for command in READS]


class BesideRedis8(Redis8Test):
    def events(self, listener):
        listener.send("PING")
        return list(iter(lambda: listener.read().plain(), [b"pong", b""]))

    def compare_round(self, pair, listeners, commands):
        pair.ask("FLUSHALL")
        replies = [client.pipeline(commands) for client in (pair.ours, pair.theirs)]
        for count, (command, *both) in enumerate(zip(commands, *replies), 1):
            ours, theirs = (comparable(command, reply) for reply in both)
            if ours != theirs:
                lines = "\n".join(" ".join(map(str, words)) for words in commands[:count])
                self.fail(f"{lines}\n  quoris {ours}\n  redis  {theirs}")
        self.assertEqual(self.events(listeners.ours), self.events(listeners.theirs))

    def test_replies_and_events_of_random_commands(self):
        settings = "--stream-node-max-entries", "4", "--notify-keyspace-events", "EAn"
        theirs = self.redis_8(*settings)
        servers = self.stopped_later(start_quoris(*settings)), theirs
        listeners = Pair(*servers, 2)
        self.addCleanup(listeners.close)
        listeners.ask("PSUBSCRIBE", "*")
        rng = random.Random(int(os.environ.get("RANDOM_SEED", "1")))
        for protocol in (2, 3):
            pair = Pair(*servers, protocol)
            self.addCleanup(pair.close)
            for _ in range(ROUNDS):
                words = Redis8Words(rng)
                self.compare_round(pair, listeners,
                                   [words.string_command() for _ in range(AT_ONCE)])
                self.compare_round(pair, listeners, stream_setup() +
                                   [words.stream_command() for _ in range(AT_ONCE)])

    def test_edge_cases_in_which_redis_7_0_differs(self):
        pair = Pair(self.stopped_later(start_quoris()), self.redis_8(), 2)
        self.addCleanup(pair.close)
        for command in EDGE_CASES:
            self.assertEqual(pair.ours.ask(*command).raw, pair.theirs.ask(*command).raw, command)


class OneNode(Redis8Test):
    def test_xinfo_has_idempotency_fields_only_for_a_stream_that_uses_them(self):
        with self.stopped_later(start_quoris()).client() as client:
            for options, fields in (((), 10), (IDMP_OPTIONS[0], 16)):
                client.call("XADD", "s", *options, "*", "f", "v")
                self.assertEqual(len(client.call("XINFO", "STREAM", "s")), 2 * fields)
                self.assertEqual(len(client.call("XINFO", "STREAM", "s", "FULL")), 2 * fields - 2)

    def test_effects_survive_a_restart_a_snapshot_and_dump(self):
        server = self.stopped_later(start_quoris("--appendonly", "yes", "--appendfsync", "always"))
        write(server)
        wanted = state_of(server)
        self.restart_from_log_and_snapshot(server, lambda: state_of(server) == wanted)
        with server.client() as client:
            client.call("RESTORE", "s", 0, client.call("DUMP", "s"), "REPLACE")
        self.assertEqual(state_of(server), wanted)
        self.check_order_of_release(server)

    def test_blocking_claims(self):
        self.check_blocking_claims(self.stopped_later(start_quoris()))


class InCluster(Redis8Test, ClusterTest):
    def test_effects_survive_a_failover(self):
        cluster = self.cluster(3, *SHARDED)
        first = cluster.nodes[0]
        cluster.wait(lambda: first.ask("XGROUP", "CREATE", "x", "g", 0, "MKSTREAM") == "OK",
                     "streams are accepted", KNOWN_S)
        cluster.wait_takes_transactions()
        self.assertEqual(first.ask("MSETEX", 2, "one", 1, "two", 2, "NX", "EX", 1000), 1)
        self.assertEqual(first.ask("MSETEX", 2, "three", 3, "two", 3, "NX"), 0)
        self.assertEqual(first.ask("MGET", "one", "two", "three"), ["1", "2", None])
        first.call("DEL", "one", "two")
        write(first)
        wanted = state_of(first)
        self.check_blocking_claims(first)
        name = dict(first.ask("RING", "KEY", "s"))["primary"].split()[0]
        primary = next(node for node in cluster.nodes if node.name == name)
        primary.kill()
        survivor = cluster.others(primary)[0]
        cluster.wait(lambda: state_of(survivor) == wanted, "the next primary has it", RETURN_S)
        self.check_order_of_release(survivor)


class FromRedis8(Redis8Test, MovingTest, ClusterTest):
    def write_with_extras(self, source):
        """Adds commands that Quoris translates. The last two XADDs are duplicates."""
        write(source)
        with source.client() as client:
            client.call("MSETEX", 3, "x", 1, "y", 2, "z", 3, "NX", "EX", 1000)
            client.pipeline([["MULTI"], ["MSETEX", 2, "x", 4, "y", 5, "XX", "KEEPTTL"],
                             ["INCREX", "x"], ["EXEC"]])
            for option in 2 * IDMP_OPTIONS:
                client.call("XADD", "once", *option, "MAXLEN", "~", 9, "LIMIT", 5, "*", "f", "v")

    def check_same(self, source, target):
        self.assertEqual(state_of(target), state_of(source))
        with source.client() as theirs, target.client() as ours:
            for command in ("MGET x y z", "PEXPIRETIME y", "XRANGE once - +"):
                self.assertEqual(ours.call(*command.split()), theirs.call(*command.split()))
            again = [("XADD", "once", *option, "*", "f", "v") for option in IDMP_OPTIONS]
            self.assertEqual([ours.call(*words) for words in again],
                             [entry[0] for entry in theirs.call("XRANGE", "once", "-", "+")])

    def check_import(self, path, source):
        target = self.stopped_later(start_quoris())
        done = subprocess.run([QUORIS, "import", path, "--to", f"127.0.0.1:{target.port}"],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
                              text=True)
        self.assertEqual(done.returncode, 0, done.stdout)
        self.check_same(source, target)
        self.check_order_of_release(target)

    def test_import_of_the_log_and_of_the_dump(self):
        source = self.redis_8("--appendonly", "yes", "--appendfsync", "always")
        self.write_with_extras(source)
        self.check_import(os.path.join(source.folder, "appendonlydir"), source)
        with source.client() as client:
            client.call("SAVE")
        self.check_import(os.path.join(source.folder, "dump.rdb"), source)

    def test_replicaof_on_one_node_and_in_a_cluster(self):
        source = self.redis_8("--repl-diskless-sync-delay", "0")
        cluster = self.cluster(3, *SHARDED)
        cluster.wait_settled()
        targets = self.stopped_later(start_quoris()), cluster.nodes[0]
        for target in targets:
            self.follow(target, source)
        self.write_with_extras(source)
        for target in targets:
            self.wait_in_line(target, source)
            self.assertEqual(info_of(target)["master_not_taken_kinds"], "")
            self.switch(target)
            self.check_same(source, target)
            self.check_order_of_release(target)


del MovingTest, ClusterTest

if __name__ == "__main__":
    unittest.main()
