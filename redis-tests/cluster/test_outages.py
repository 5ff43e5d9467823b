"""BullMQ runs every job exactly once through each outage of outages.py."""

import time
import unittest

from support.applications import outages
from support.deadline import HARD_LIMIT_S
from support.harness import quoris_is_oracle

MORE_JOBS = 300


@unittest.skipIf(quoris_is_oracle(), "a cluster of Redis is not built by flags")
class EveryJobRunsOnce(unittest.TestCase):
    def check(self, kind):
        if reason := outages.why_not():
            self.skipTest(reason)
        outage, application = self.enterContext(outages.staged(kind))

        def wait(holds, what):
            outage.cluster.wait(holds, what, HARD_LIMIT_S, between_s=0.1)

        def count(state):
            return outage.entry_nodes()[0].call("ZCARD", f"bull:outage:{state}")

        with outage.injected() as injection:
            if outage.sick:
                time.sleep(outages.RECOVERY_S)  # errors are allowed for so long
            else:
                injection.result()
            recovered = application.counters()
            wait(lambda: application.counters()["run"] >= recovered["run"] + MORE_JOBS, "jobs run")
            added = application.counters("stop")["added"]
            wait(lambda: count("completed") + count("failed") == added, "all jobs are finished")
            # BullMQ files a job as failed if the report of its completion gets an error.
            self.assertEqual(count("failed"), 0, recovered)
        counters = application.counters()
        self.assertEqual((counters["run"], counters["repeated"]), (added, 0), counters)
        self.assertEqual(counters["errors"], recovered["errors"] if outage.sick else 0, counters)

    def test_zone_loss(self):
        self.check(outages.ZoneLoss)

    def test_broken_links(self):
        self.check(outages.BrokenLinks)

    def test_zones_apart(self):
        self.check(outages.ZonesApart)

    def test_large_packets_lost(self):
        self.check(outages.LargePacketsLost)

    def test_slow_node(self):
        self.check(outages.SlowNode)

    def test_flapping_node(self):
        self.check(outages.FlappingNode)

    def test_isolated_master(self):
        self.check(outages.IsolatedMaster)

    def test_rolling_restart(self):
        self.check(outages.RollingRestart)

    def test_burst(self):
        self.check(outages.Burst)
