"""Bursts slow their clients down and fail nothing, and a script that is rerun starves nobody. The
simulator's scenarios `overload`, `full-node` and `large-renames` cover the limits of the queues."""

import unittest

from support.cluster import DOWN_S
from support.fixtures.transactions import SharedCluster
from support.harness import quoris_is_oracle
from support.resp import encode

# Longer than the time after which a node counts as busy.
WORK = "local began = os.clock() while os.clock() - began < 0.15 do end "
WAIT = """local function now() local t = redis.call('TIME') return t[1] + t[2] / 1e6 end
local began = now() while now() - began < 0.05 do end """
# Each run reads another key, because the variable survives the undo of a run.
RESTLESS = """#!lua name=restless
local runs = 0
redis.register_function('restless', function(keys)
  %s runs = runs + 1
  redis.call('INCR', keys[1])
  return redis.call('GET', 'restless:' .. runs)
end)""" % WORK


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis Cluster has no transactions across slots")


class Overload(SharedCluster):
    def test_a_burst_beyond_the_window_runs_completely_and_in_order(self):
        depth = 300
        clients = [self.connect(self.entrance) for _ in range(8)]
        # The delay keeps the first requests open until the window is full.
        self.entrance.call("FAULT", "DELAY", 50, "TO", self.sequencer.name)
        self.addCleanup(self.entrance.call, "FAULT", "CLEAR")
        request = encode(("EVAL", "return redis.call('INCR', KEYS[1])", 2, self.a, self.b))
        for client in clients:
            client.send_raw(request * depth)
        counts = []
        for client in clients:
            own = [client.read().plain() for _ in range(depth)]
            self.assertEqual(own, sorted(own))
            counts += own
        self.assertEqual(sorted(counts), list(range(1, len(clients) * depth + 1)))
        status = self.entrance.info("replication")
        self.assertGreater(int(status["overload_pauses"]), 0)
        self.assertEqual(status["open_requests"], "0")

    def test_a_slow_script_may_name_a_key_after_the_time(self):
        store = "local key = table.concat(redis.call('TIME'), '.') redis.call('INCR', key) "
        for delay in (WORK, WAIT):
            key = self.client.call("EVAL", delay + store + "return key", 0)
            self.assertEqual(self.values(key), ["1"])

    def begin_restless(self):
        caller = self.connect(self.sequencer)  # other nodes get a library a moment later
        caller.call("FUNCTION", "LOAD", "REPLACE", RESTLESS)
        caller.send("FCALL", "restless", 2, self.a, self.b)
        return caller

    def test_a_slow_script_that_never_repeats_its_keys_fails_after_few_runs(self):
        reruns = self.counter("reruns")
        self.assertRegex(self.begin_restless().read().raw, b"^-ERR .*keeps finding new keys")
        self.assertLessEqual(self.counter("reruns") - reruns, 14)  # they take 2.1 s or more
        self.assertIn("accessed further keys", self.sequencer.output())
        self.assertEqual(self.values(), [None, None])

    def test_any_node_kills_a_script_between_its_runs(self):
        self.configure("request-timeout", 30_000)  # the limit on reruns grows with it
        for node in (self.sequencer, self.third):
            caller = self.begin_restless()
            self.nodes.wait(lambda node=node: node.reply("FUNCTION", "KILL") == "+OK\r\n",
                            "killed", DOWN_S)
            self.assertRegex(caller.read().raw, b"^-ERR .*[Kk]illed")
            self.assertRegex(node.reply("FUNCTION", "KILL"), "^-NOTBUSY")
        self.assertEqual(self.values(), [None, None])


if __name__ == "__main__":
    unittest.main()
