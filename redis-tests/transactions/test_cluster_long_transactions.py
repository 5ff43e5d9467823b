"""Scripts across partitions that run for seconds, and the requests that wait behind them. As on
one Redis they all complete, or get BUSY once a script has passed busy-reply-threshold."""

import select
import unittest

from support.cluster import DOWN_S, holders
from support.fixtures.transactions import SharedCluster, multi
from support.harness import quoris_is_oracle

# Runs for ARGV[1] seconds, and then increments KEYS and the keys in the rest of ARGV.
SLOW = """local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end
local began, counts = now(), {}
while now() - began < tonumber(ARGV[1]) do end
for _, key in ipairs(KEYS) do table.insert(counts, redis.call('INCR', key)) end
for i = 2, #ARGV do table.insert(counts, redis.call('INCR', ARGV[i])) end
return counts"""
ENDLESS = "while true do end"


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis Cluster has no transactions across slots")


def has_reply(client, within_s=0):
    return bool(select.select([client.socket], [], [], within_s)[0])


class LongTransactions(SharedCluster):
    def begin(self, node, *commands):
        client = self.connect(node)
        for words in commands:
            client.send(*words)
        return client

    def wait_locked(self, node):
        self.nodes.wait(lambda: node.info("transactions")["transaction_locked_keys"] != "0",
                        "a key is locked", DOWN_S)

    def wait_running(self, probe):
        """Until the probe's node stops answering. A script's redis.log appears only at its end."""
        def is_unanswered():
            probe.send("PING")
            if not has_reply(probe, within_s=0.3):
                return True
            probe.read()
            return False

        self.nodes.wait(is_unanswered, "the script runs", DOWN_S)

    def wait_blocked(self, node):
        self.nodes.wait(lambda: node.reply("PING").startswith("-BUSY"), "it is blocked", DOWN_S)

    def kill(self, caller):
        self.nodes.wait(lambda: self.third.reply("SCRIPT", "KILL") == "+OK\r\n", "killed", DOWN_S)
        self.assertRegex(caller.read().raw, b"^-ERR .*[Kk]illed")


class Blocked(LongTransactions):
    def test_a_command_on_a_locked_key_gets_busy(self):
        self.configure("busy-reply-threshold", 300)
        caller = self.begin(self.entrance, ("EVAL", ENDLESS, 2, self.a, self.b))
        self.wait_blocked(self.sequencer)
        try:
            for node in (self.entrance, self.third):
                self.assertRegex(node.reply("INCR", self.b), "^-BUSY")
            self.assertEqual(self.entrance.call("INCR", self.key_at(self.third)), 1)
        finally:
            self.kill(caller)
        self.assertEqual(self.entrance.call("INCR", self.b), 1)

    def test_a_transaction_that_needs_a_blocked_primary_gets_busy(self):
        self.configure("busy-reply-threshold", 300)
        caller = self.begin(self.entrance, ("EVAL", ENDLESS, 1, self.a))
        self.wait_blocked(self.entrance)
        try:
            self.assertRegex(self.third.reply("MSETNX", self.a, 1, self.b, 1), "^-BUSY")
        finally:
            self.kill(caller)
        self.assertEqual(self.values(), [None, None])


class Waiting(LongTransactions):
    def test_a_script_is_rerun_while_others_wait(self):
        found = self.key_at(self.third)
        caller = self.begin(self.entrance, ("EVAL", SLOW, 2, self.a, self.b, 3, found))
        self.wait_locked(self.third)
        single = self.begin(self.entrance, ("INCR", self.b))
        other = self.begin(self.third, *multi(("INCR", self.a), ("INCR", found)))
        self.assertEqual(caller.read().plain(), [1, 1, 1])
        self.assertEqual(single.read().plain(), 2)
        self.assertEqual([other.read().plain() for _ in range(4)][-1], [2, 2])

    def test_a_transaction_waits_behind_many_scripts_that_are_too_short_for_a_busy_notice(self):
        scripts = 80
        caller = self.begin(self.entrance, *[("EVAL", SLOW, 2, self.a, self.b, 0.07)] * scripts)
        self.assertEqual(caller.read().plain(), [1, 1])
        # Another connection gets its turn early, while the last script outwaits the timeout.
        self.assertLess(self.third.call("EVAL", SLOW, 2, self.a, self.b, 0)[0], scripts)
        counts = [caller.read().plain() for _ in range(scripts - 1)]
        self.assertEqual(counts[-1], [scripts + 1] * 2)

    def test_a_slow_vote_does_not_repeat_a_long_script(self):
        aborts, probe = self.counter("aborts"), self.connect(self.sequencer)
        caller = self.begin(self.entrance, ("EVAL", SLOW, 2, self.a, self.b, 2))
        self.wait_running(probe)
        self.third.call("FAULT", "DELAY", 300, "TO", self.sequencer.name)
        self.addCleanup(self.third.call, "FAULT", "CLEAR")
        self.assertFalse(has_reply(probe), "the script ended before the delay began")
        self.assertEqual(caller.read().plain(), [1, 1])
        self.assertEqual(self.counter("aborts"), aborts)

    def test_a_script_that_outlasts_the_data_links_runs_once(self):
        self.configure("busy-reply-threshold", 0)
        aborts = self.counter("aborts")
        caller = self.begin(self.entrance, ("EVAL", SLOW, 2, self.a, self.b, 11))
        self.assertEqual(caller.read().plain(), [1, 1])
        self.assertEqual(self.counter("aborts"), aborts)


class WaitingInFiveNodes(LongTransactions):
    NODES = 5

    def test_requests_wait_for_a_busy_node_that_has_no_replica_of_their_partitions(self):
        self.configure("busy-reply-threshold", 0)
        first = ""  # its slot is in the sequencer's partition
        busy = next(node for node in self.nodes.nodes
                    if node.name not in holders(self.entrance, first))
        slow = self.key_at(busy)
        locked = next(key for key in self.names if busy.name not in holders(self.entrance, key))
        transaction, single = self.connect(self.sequencer), self.connect(self.sequencer)
        probe, locked_at = self.connect(busy), self.nodes.primary_of(locked)
        caller = self.begin(busy, ("EVAL", SLOW, 1, slow, 6))
        self.wait_running(probe)
        transaction.send("EVAL", SLOW, 2, slow, locked, 0)
        self.wait_locked(locked_at)
        single.send("INCRBY", locked, 0)
        self.assertFalse(has_reply(caller), "the script ended before the requests were sent")
        self.assertEqual(caller.read().plain(), [1])
        self.assertEqual(transaction.read().plain(), [2, 1])
        self.assertIn(single.read().plain(), (0, 1))


if __name__ == "__main__":
    unittest.main()
