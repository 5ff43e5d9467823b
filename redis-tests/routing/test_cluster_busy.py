"""A node that runs a long script: requests wait for it, others get BUSY, and any node can kill
the script."""

import itertools
import unittest

from support.cluster import DOWN_S, Cluster
from support.harness import quoris_is_oracle

# Runs for ARGV[1] seconds after it has written.
SLOW = """local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end
local count, began = redis.call('INCR', KEYS[1]), now()
while now() - began < tonumber(ARGV[1]) do end
return count"""
ENDLESS = "while true do end"
LIBRARY = f"#!lua name=loops\nredis.register_function('endless', function() {ENDLESS} end)"


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("a cluster of Redis is not built by flags")


class ThreeNodes(unittest.TestCase):
    """The script runs on `busy`, and clients ask `other`."""

    @classmethod
    def setUpClass(cls):
        cls.three = Cluster("--partitions", "8")
        cls.addClassCleanup(cls.three.remove)
        cls.three.start(3)
        cls.other, cls.busy, cls.third = cls.three.nodes
        cls.numbers = itertools.count()

    def setUp(self):
        self.three.wait_settled()

    def new_key(self):
        keys = (f"key:{number}" for number in self.numbers)
        return next(key for key in keys if self.three.primary_of(key) is self.busy)

    def limit(self, threshold_ms, failover_delay_ms=0):
        self.busy.call("CLUSTER", "CONFIG", "LOCAL", "busy-reply-threshold", threshold_ms,
                       "busy-failover-delay", failover_delay_ms)

    def begin(self, *words):
        client = self.other.client()
        self.addCleanup(client.close)
        client.send(*words)
        return client

    def wait_busy(self):
        self.three.wait(lambda: self.busy.reply("PING").startswith("-BUSY"), "it is busy", DOWN_S)


class Busy(ThreeNodes):
    def test_requests_wait_for_a_script_below_the_threshold(self):
        self.limit(60_000)
        key = self.new_key()
        caller, behind = self.begin("EVAL", SLOW, 1, key, 3), self.begin("INCR", self.new_key())
        self.assertEqual((caller.read().raw, behind.read().raw), (b":1\r\n", b":1\r\n"))

    def test_others_get_busy_and_any_node_kills_the_script(self):
        self.limit(300)
        key, untouched = self.new_key(), self.new_key()
        self.assertRegex(self.third.reply("SCRIPT", "KILL"), "^-NOTBUSY")
        # The INCR is withdrawn. If the primary had read it along with the script, it would run.
        idle_s = self.busy.cpu_s()
        caller = self.begin("EVAL", ENDLESS, 1, key)
        self.three.wait(lambda: self.busy.cpu_s() > idle_s + 0.05, "the script runs", DOWN_S)
        caller.send("INCR", key)
        self.wait_busy()
        self.assertRegex(self.third.reply("INCR", untouched), "^-BUSY .* SCRIPT KILL")
        watcher = self.begin("WATCH", untouched)
        self.assertRegex(watcher.read().raw, b"^-BUSY")
        self.assertRegex(self.third.reply("FUNCTION", "KILL"), "^-BUSY")
        # The withdrawal takes a few busy notices. Before it, a kill would let the INCR run.
        later_s = self.busy.cpu_s() + 0.4
        self.three.wait(lambda: self.busy.cpu_s() > later_s, "the script goes on", DOWN_S)
        self.assertEqual(self.third.reply("SCRIPT", "KILL"), "+OK\r\n")
        self.assertRegex(caller.read().raw, b"^-ERR Script killed")
        self.assertRegex(caller.read().raw, b"^-BUSY")
        watcher.call("MULTI")
        watcher.call("INCR", untouched)
        self.assertEqual(watcher.ask("EXEC").raw, b"*-1\r\n")
        self.assertEqual(self.third.call("MGET", key, untouched), [None, None])

    def test_a_kill_finds_a_script_that_has_only_just_begun(self):
        for runner in self.three.nodes:  # one of them is the sequencer
            runner.call("CLUSTER", "CONFIG", "LOCAL", "busy-reply-threshold", 300,
                        "busy-failover-delay", 0)
            key = next(key for key in map(str, self.numbers)
                       if self.three.primary_of(key) is runner)
            with runner.client() as caller, self.three.others(runner)[0].client() as killer:
                running_s = runner.cpu_s() + 0.03  # sooner than its first busy notice
                caller.send("EVAL", ENDLESS, 1, key)
                self.three.wait(lambda node=runner, s=running_s: node.cpu_s() > s,
                                "the script runs", DOWN_S, between_s=0.002)
                self.assertEqual(killer.ask("SCRIPT", "KILL").raw, b"+OK\r\n")
                self.assertRegex(caller.read().raw, b"^-ERR Script killed")

    def test_any_node_kills_a_function(self):
        self.limit(100)
        self.busy.call("FUNCTION", "LOAD", LIBRARY)
        caller = self.begin("FCALL", "endless", 1, self.new_key())
        self.wait_busy()
        self.three.wait(lambda: self.other.reply("FUNCTION", "KILL") == "+OK\r\n", "killed", DOWN_S)
        self.assertRegex(caller.read().raw, b"^-ERR Script killed")

    def test_any_node_kills_a_script_that_has_written_and_no_replica_sees_it(self):
        self.limit(100)
        key = self.new_key()
        self.third.call("SET", key, 7)
        caller = self.begin("EVAL", SLOW, 1, key, 1_000)
        self.wait_busy()
        self.three.wait(lambda: self.third.reply("SCRIPT", "KILL").startswith("-UNKILLABLE"),
                        "it has written", DOWN_S)
        self.assertEqual(self.third.reply("SCRIPT", "KILL", "FORCE"), "+OK\r\n")
        self.assertRegex(caller.read().raw, b"^-ERR Script killed.*were undone")
        self.assertEqual(self.busy.call("APPEND", key, 0), 2)
        self.assertEqual(self.third.call("WAITCONVERGED", 10_000), 1)
        for node in self.three.nodes:
            self.assertEqual(node.call("CONSISTENCY", "ONE", "GET", key), b"70")

    def test_a_script_that_runs_out_of_memory_is_undone_in_every_database(self):
        for node in self.three.nodes:  # FLUSHALL takes the script to the sequencer
            node.call("CONFIG", "SET", "script-memory-limit", "64mb")
        key = self.new_key()
        self.third.call("SET", key, "old")
        script = """redis.call('MOVE', KEYS[1], 1) redis.call('FLUSHALL')
            redis.call('SET', KEYS[1], 'new') return ('x'):rep(1e8)"""
        self.assertRegex(self.third.reply("EVAL", script, 1, key), "not enough memory.*undone")
        self.assertEqual(self.third.call("WAITCONVERGED", 10_000), 1)
        for node in self.three.nodes:
            self.assertEqual(node.call("CONSISTENCY", "ONE", "GET", key), b"old")


class EndlessAtDefaults(ThreeNodes):
    def test_writes_in_flight_behind_an_endless_script_run_once(self):
        """The replicas have the INCR, but the script begins before their acknowledgements arrive.
        The script ends 15 s later, which is as long as a replica keeps an idle result."""
        key, script_key = self.new_key(), self.new_key()
        for node in (self.other, self.third):
            node.call("FAULT", "DELAY", 150, 0, "TO", self.busy.name)
        script = self.busy.client()
        self.addCleanup(script.close)
        caller = self.begin("INCR", key)
        self.three.wait(lambda: script.call("CONSISTENCY", "ONE", "GET", key), "it has run", DOWN_S,
                        between_s=0.005)
        script.send("EVAL", SLOW, 1, script_key, 1_000)
        self.assertEqual(caller.read(60).raw, b":1\r\n")
        self.assertEqual(self.third.call("GET", key), b"1")
        self.assertRegex(script.read(60).raw, b"^-ERR Script killed.*were undone")
