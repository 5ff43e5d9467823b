"""A command that stalls or crashes its primary does not run again at the next one."""

import resource
import signal
import unittest

from support.cluster import DOWN_S, ClusterTest
from support.harness import quoris_is_oracle
from support.resp import encode

HARMFUL = b"-ERR this command stalled or crashed its primary, so it was not retried\r\n"
HALF_A_SECOND = """local ends = os.clock() + 0.5
while os.clock() < ends do end
return redis.call('INCR', KEYS[1])"""


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("a cluster of Redis is not built by flags")


def slow_pattern(length):
    """Takes `length` steps for each byte of a text that repeats the letter a."""
    return "*" + "a" * length + "b"


class WithPrimary(ClusterTest):
    def setUp(self):
        self.three = self.cluster(3, "--request-timeout", "1500")
        self.three.wait_settled()
        self.primary, self.other, _ = self.three.primary_first()

    def begin(self, *commands):
        client = self.other.client()
        self.addCleanup(client.close)
        client.send_raw(b"".join(map(encode, commands)))
        return client

    def let_work(self, seconds):
        until_s = self.primary.cpu_s() + seconds
        self.three.wait(lambda: self.primary.cpu_s() > until_s, "the primary works", 4 * DOWN_S)

    def crash(self):
        resource.prlimit(self.primary.pid, resource.RLIMIT_CORE, (0, 0))
        self.primary.process.send_signal(signal.SIGABRT)
        self.primary.wait_for_the_end()


class HarmfulRequests(WithPrimary):
    def test_a_kill_within_a_script_fails_no_command(self):
        caller = self.begin(("EVAL", HALF_A_SECOND, 1, "count"))
        self.let_work(0.05)
        self.primary.kill()
        self.assertEqual(caller.read().raw, b":1\r\n")

    def test_a_long_match_causes_no_failover_and_stalls_no_second_primary(self):
        for number in range(10):
            self.other.call("SET", "a" * 200_000 + str(number), 1)
        caller = self.begin(("KEYS", slow_pattern(50_000)))
        self.let_work(0.2)
        bystander = self.begin(("INCR", "count"))
        self.let_work(2.5)
        self.assertEqual(self.other.state_of(self.primary.name), "ALIVE")
        self.primary.kill()
        self.assertEqual((caller.read().raw, bystander.read().raw), (HARMFUL, b":1\r\n"))

    def test_a_crash_fails_one_command_of_a_bundle(self):
        self.other.call("SADD", "set", "a" * 200_000)
        count = ("INCR", "count")
        scan = ("SSCAN", "set", 0, "MATCH", slow_pattern(7_000))
        caller = self.begin(count, scan, *[count] * 100)
        self.let_work(0.2)
        self.crash()
        self.assertEqual([caller.read().raw for _ in range(102)],
                         [b":1\r\n", HARMFUL, *(b":%d\r\n" % n for n in range(2, 102))])
        self.assertEqual(int(self.other.info("everything")["request_bundles_expanded"]), 1)


class HarmfulTransactions(WithPrimary):
    SHAPE = ("--partitions", "4")

    def test_a_crash_costs_one_sequencer(self):
        self.three.wait_takes_transactions()
        self.primary = self.three.sequencer()
        self.other = self.three.others(self.primary)[0]
        caller = self.begin(("EVAL", "while true do end", 2, "x", "y"))
        self.let_work(0.2)
        self.crash()
        self.assertRegex(caller.read().raw, b"^-UNCERTAIN")
        self.assertEqual(self.other.call("EVAL", "return 1", 2, "x", "y"), 1)
