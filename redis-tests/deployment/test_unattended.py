"""A platform that looks only at /health/ready maintains a cluster while BullMQ runs jobs."""

import contextlib
import os
import subprocess
import tempfile
import unittest

from support import node_packages
from support.applications import outages
from support.cluster import ClusterTest
from support.deadline import HARD_LIMIT_S
from support.fixtures.platform import Platform
from support.harness import QUORIS, clean_environment, quoris_is_oracle

MORE_JOBS = 50


@unittest.skipIf(quoris_is_oracle(), "a cluster of Redis does not heal itself")
class UnattendedCluster(ClusterTest):
    def test_every_job_runs_once_while_all_machines_are_replaced(self):
        with self.platform_with_jobs() as platform:
            platform.replace_machines(killed=[platform.machines[1]])

    def test_every_job_runs_once_through_new_machines_a_new_password_and_damaged_files(self):
        with self.platform_with_jobs() as platform:
            platform.replace_machines(killed=[])
            platform.rotate_password("rotated")
            # The repaired node is replaced last, so the others' successors depend on its data.
            platform.damage_files(platform.machines[-1])
            platform.replace_machines(killed=list(platform.machines))
        for node in platform.machines:
            self.assertIn("WRONGPASS", node.reply("AUTH", "leaked"))

    @contextlib.contextmanager
    def platform_with_jobs(self):
        """Checks at the end that each job ran once, and that the cluster is green and unsplit."""
        if reason := node_packages.install():
            self.skipTest(reason)
        cluster = self.cluster()
        endpoints = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "endpoints")
        platform = Platform(cluster, endpoints, "leaked")
        service = {"endpoints": endpoints}
        application = self.enterContext(outages.running_application(
            {"producer": service, "workers": [service] * 2, "pause_ms": 200}))

        def wait(holds, what):
            cluster.wait(holds, what, HARD_LIMIT_S, between_s=0.2)

        def wait_for_more_jobs():
            goal = application.counters()["run"] + MORE_JOBS
            wait(lambda: application.counters()["run"] >= goal, "jobs run")

        wait_for_more_jobs()
        yield platform
        wait_for_more_jobs()

        def count(state):
            return platform.machines[0].call("ZCARD", f"bull:outage:{state}")

        added = application.counters("stop")["added"]
        wait(lambda: count("completed") + count("failed") == added, "all jobs are finished")
        counters = application.counters()
        self.assertEqual((count("completed"), counters["run"], counters["repeated"]),
                         (added, added, 0), counters)

        def is_green(node):
            return subprocess.run([QUORIS, "status", node.address], capture_output=True,
                                  env={**clean_environment(), "REDISCLI_AUTH": platform.password},
                                  check=False).returncode == 0

        wait(lambda: all(map(is_green, platform.machines)), "every verdict is green")
        for node in platform.machines:
            self.assertEqual(node.info("cluster")["cluster_split_state"], "unsplit")
