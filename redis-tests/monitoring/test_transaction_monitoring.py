"""Transactions across partitions in TRACE, INFO, METRICS, MONITOR, SLOWLOG and CLIENT PAUSE."""

import json
import re
import threading
import unittest

from support.cluster import SHARDED, Cluster, key_at, text
from support.fixtures.connections import LONG_MS, shown_until
from support.harness import quoris_is_oracle, wait_until
from support.metrics import read_metrics

# It finds its second key in its first, so it is redirected, and the sequencer runs it twice.
FOLLOW = """redis.pcall('INCR', KEYS[1]); redis.pcall('STRLEN')
            return redis.call('INCRBY', redis.call('GET', KEYS[1]), 5) -- """


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no transactions across partitions")


class ThreeNodes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(*SHARDED)
        cls.addClassCleanup(cls.cluster.remove)
        cls.cluster.start(3)
        cls.nodes = cls.cluster.nodes
        cls.sequencer = cls.cluster.sequencer()
        cls.second, cls.third = cls.cluster.others(cls.sequencer)
        cls.near, cls.far = key_at(cls.cluster, cls.sequencer), key_at(cls.cluster, cls.second)
        wait_until(lambda: all(node.reply("SUNION", cls.near, cls.far) == "*0\r\n"
                               for node in cls.nodes), "transactions are available")

    def setUp(self):
        self.third.call("FLUSHALL")

    def connect(self, node):
        client = node.client()
        self.addCleanup(client.close)
        return client

    def delay(self, sender, receiver, milliseconds):
        sender.call("FAULT", "DELAY", milliseconds, "TO", receiver.name)
        self.addCleanup(sender.call, "FAULT", "CLEAR")

    def total(self, section, field, pattern=r"(\d+)"):
        """Returns the sum of an INFO field over all nodes."""
        values = (node.info(section).get(field) for node in self.nodes)
        return sum(int(re.search(pattern, value).group(1)) for value in values if value)

    # --- TRACE ----------------------------------------------------------------------------------

    def trace(self, node, *words):
        """Returns the reply, and the steps as lines of "node: what"."""
        reply, lines = node.ask("TRACE", *words)
        return reply, "\n".join("{1}: {2}".format(*line.split(maxsplit=2)) for line in lines[1:])

    def assert_in_order(self, steps, *wanted):
        self.assertRegex(steps, "(?s)" + ".*".join(map(re.escape, wanted)))

    def where(self, key):
        partition = self.third.ask("RING", "KEY", key)["partition"]
        return f"{self.cluster.primary_of(key).name} for partition {partition}"

    def test_trace_shows_locks_run_prepare_and_commit(self):
        name = self.sequencer.name
        for node in (self.sequencer, self.third):
            node.call("SET", self.near, "v")
            reply, steps = self.trace(node, "RENAME", self.near, self.far)
            self.assertEqual(reply, "OK")
            for where in map(self.where, (self.near, self.far)):
                self.assert_in_order(
                    steps, "the sequencer", f"{name}: queued", "batch of 1 started",
                    f"lock round 1: sent to {where}", f"lock round 1: granted by {where}",
                    "run 1 started", "run 1 finished", f"prepare: sent to {where}",
                    f"yes vote from {where}", "commit record", "replica acknowledged",
                    f"{name}: reply sent", f"{node.name}: reply received")

    def test_trace_shows_the_steps_of_exec(self):
        client = self.connect(self.third)

        def trace_exec(*commands):
            replies = client.pipeline([("MULTI",), *commands, ("TRACE", "EXEC"), ("PING",)])
            self.assertEqual(replies[-1].plain(), b"PONG")
            reply, lines = text(replies[-2].plain())
            return reply, "\n".join(lines)

        reply, steps = trace_exec(("INCR", self.near), ("ECHO", "local"), ("INCR", self.far))
        self.assertEqual(reply, [1, "local", 1])
        self.assert_in_order(steps, "the sequencer", "lock round 1", "run 1 finished",
                             "commit record", "reply received")
        reply, steps = trace_exec(("INCR", self.far), ("INCR", self.far))
        self.assertEqual(reply, [2, 3])
        self.assert_in_order(steps, f"forwarded to {self.second.name}, the primary of",
                             "execution finished", "replica acknowledged", "reply received")

    def test_trace_merges_the_partitions_of_a_node(self):
        reply, steps = self.trace(self.third, "EVAL", "return redis.call('DBSIZE')", 0)
        self.assertEqual(reply, 0)
        self.assertRegex(steps, r"validation: sent to n\d for partitions [\d, ]+ and \d+ more")
        self.assertIn("nothing to commit", steps)
        self.assertLess(len(steps.splitlines()), 60)

    def test_trace_follows_a_redirected_script_through_its_reruns(self):
        self.third.call("SET", self.far, self.near)
        script = ("EVAL", FOLLOW + "traced", 1, self.far)
        reply, steps = self.trace(self.third, *script)
        self.assertEqual(reply, 5)
        self.assert_in_order(
            steps, f"{self.second.name}: script undone", "the sequencer", "run 1 finished",
            "run discarded", f"lock round 2: sent to {self.where(self.near)}", "run 2 finished",
            "commit record")
        reply, steps = self.trace(self.third, *script)
        self.assertEqual(reply, 10)
        self.assertNotIn("the primary of", steps)
        self.assertIn("commit record", steps)

    def test_trace_follows_a_script_that_is_undone_in_place(self):
        self.second.call("SET", self.far, self.near)
        reply, steps = self.trace(self.second, "EVAL", FOLLOW + "in place", 1, self.far)
        self.assertEqual(reply, 5)
        self.assert_in_order(steps, f"{self.second.name}: script undone", "the sequencer",
                             "commit record")

    def test_trace_shows_an_aborted_batch(self):
        self.third.call("SET", self.near, "v")
        self.delay(self.second, self.sequencer, 350)
        reply, steps = self.trace(self.sequencer, "RENAME", self.near, self.far)
        self.assertEqual(reply, "OK")
        self.assert_in_order(steps, f"no answer from {self.where(self.far)}", "batch aborted",
                             "batch of 1 started", "commit record")

    # --- runs that don't count ------------------------------------------------------------------

    def test_a_script_that_runs_three_times_is_counted_once(self):
        self.third.call("CLUSTER", "CONFIG", "SET", "slowlog-log-slower-than", 0)
        self.addCleanup(self.third.call, "CLUSTER", "CONFIG", "UNSET", "slowlog-log-slower-than")
        self.third.call("SET", self.far, self.near)
        # The first node runs the script in place, and the other forwards it.
        for node in (self.second, self.third):
            for one in self.nodes:
                one.call("CONFIG", "RESETSTAT")
                one.call("SLOWLOG", "RESET")
            before = {name: self.total("transactions", "transaction_" + name)
                      for name in ("redirects", "reruns")}
            node.call("EVAL", FOLLOW + node.name, 1, self.far)
            for name, count in before.items():
                self.assertGreater(self.total("transactions", "transaction_" + name), count, name)
            for command in ("eval", "incr", "get", "incrby"):
                self.assertEqual(self.total("commandstats", "cmdstat_" + command), 1, command)
            self.assertEqual(self.total("commandstats", "cmdstat_incr", r"failed_calls=(\d+)"), 1)
            self.assertEqual(
                self.total("commandstats", "cmdstat_strlen", r"rejected_calls=(\d+)"), 1)
            self.assertEqual(self.total("errorstats", "errorstat_ERR"), 2)
            self.assertEqual(self.total("stats", "keyspace_hits"), 1)
            logged = [entry[3][0] for entry in node.ask("SLOWLOG", "GET", -1, "CLUSTER")]
            self.assertEqual([logged.count(name) for name in ("EVAL", "GET", "INCRBY")], [1, 1, 1])

    def test_a_script_that_runs_three_times_is_logged_once(self):
        self.third.call("SET", self.far, self.near)
        self.third.call("ACL", "SETUSER", "limited", "on", "nopass", "~*", "+@all", "-llen")
        self.addCleanup(self.third.call, "ACL", "DELUSER", "limited")
        wait_until(lambda: all("limited" in node.ask("ACL", "USERS") for node in self.nodes),
                   "all nodes know the user")
        client = self.connect(self.third)
        client.call("AUTH", "limited", "")
        script = "redis.log(redis.LOG_WARNING, 'from Lua') redis.pcall('LLEN', KEYS[1]) " + FOLLOW
        self.assertEqual(client.call("EVAL", script, 1, self.far), 5)
        denials = [entry for node in self.nodes for entry in node.ask("ACL", "LOG")]
        self.assertEqual([(entry["object"], entry["count"]) for entry in denials], [("llen", 1)])
        self.assertEqual(self.total("stats", "acl_access_denied_cmd"), 1)
        wait_until(lambda: "from Lua" in self.sequencer.output(), "the line is in the log")
        self.assertEqual(sum(node.output().count("from Lua") for node in self.nodes), 1)

    def test_monitor_shows_a_script_that_runs_three_times_once(self):
        self.third.call("SET", self.far, self.near)
        monitor = self.connect(self.third)
        monitor.call("MONITOR", "CLUSTER")
        self.third.call("EVAL", FOLLOW + "monitored", 1, self.far)
        for node in self.nodes:
            node.call("ECHO", node.name)
        shown = shown_until(monitor, *(f'"ECHO" "{node.name}"' for node in self.nodes))
        self.assertEqual([line.split()[0] for line in shown if not line.startswith('"ECHO"')],
                         ['"EVAL"', '"INCR"', '"GET"', '"INCRBY"'])

    # --- INFO and metrics -----------------------------------------------------------------------

    def test_each_info_field_is_a_metric(self):
        self.third.call("SUNION", self.near, self.far)
        info = self.sequencer.info("transactions")
        metrics = {name.removeprefix("quoris_").removesuffix("_total"): samples[None]
                   for name, samples in read_metrics(self.sequencer.call("METRICS")).items()
                   if name.startswith("quoris_transaction_")}
        self.assertCountEqual(metrics, info)
        self.assertGreater(metrics["transaction_batches"], 0)
        self.assertEqual(metrics["transaction_batches"], int(info["transaction_batches"]))

    def test_transaction_records_are_not_counted_as_keys(self):
        self.third.call("SET", self.near, "v")
        self.third.call("RENAME", self.near, self.far)
        wait_until(lambda: self.total("transactions", "transaction_prepare_records") == 0,
                   "all replicas have applied it")
        self.assertEqual(self.third.call("DBSIZE"), 1)
        self.assertEqual([line.split(",")[0] for node in self.nodes
                          for line in node.info("keyspace").values()], ["keys=1"])
        slots = [slot for node in self.nodes
                 for slot in node.ask("CLUSTER", "SLOT-STATS", "ORDERBY", "KEY-COUNT", "LIMIT", 2)]
        self.assertEqual(sum(stats["key-count"] for _, stats in slots), 1)
        for node in self.nodes:
            self.assertEqual(node.ask("MEMORY", "STATS")["keys.count"], 1)
            own = next(one for one in json.loads(node.call("STATUS"))["nodes"]
                       if one["id"] == node.name)
            self.assertEqual(own["keys"], 1)

    # --- CLIENT PAUSE ---------------------------------------------------------------------------

    def test_no_transaction_is_applied_after_the_ok_of_a_pause(self):
        replies, is_over = [], threading.Event()

        def write(client):
            while not is_over.is_set():
                replies.append(client.pipeline(
                    [("MULTI",), ("INCR", self.near), ("INCR", self.far), ("EXEC",)])[-1])
        self.delay(self.sequencer, self.second, 40)
        writer = threading.Thread(target=write, args=[self.connect(self.sequencer)])
        writer.start()
        try:
            for _ in range(3):
                wait_until(lambda seen=len(replies): len(replies) > seen, "transactions go on")
                self.third.call("CLIENT", "PAUSE", LONG_MS, "WRITE")
                for field in ("transaction_commit_records", "transaction_prepare_records"):
                    self.assertEqual(self.total("transactions", field), 0, field)
                near, far = text(self.third.call("MGET", self.near, self.far))
                self.assertEqual(near, far)
                self.third.call("CLIENT", "UNPAUSE")
        finally:
            is_over.set()
            self.third.call("CLIENT", "UNPAUSE")
            writer.join()
        self.assertEqual([reply for reply in replies if reply.is_error], [])


if __name__ == "__main__":
    unittest.main()
