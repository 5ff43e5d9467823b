"""Workers share a queue's jobs, whichever nodes they are connected to."""

import json
import subprocess
import unittest

from support.cluster import ClusterTest
from support.harness import quoris_is_oracle
from support.node_packages import RUN_DEADLINE_S, install, script_command, script_environment

JOBS = 45


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has one node")


class Workers(ClusterTest):
    def test_bullmq_workers_on_three_nodes_share_the_jobs(self):
        if reason := install():
            self.skipTest(reason)
        cluster = self.cluster(3)
        cluster.wait_takes_streams()
        done = subprocess.run(
            script_command("shared_jobs.cjs", JOBS, *(node.port for node in cluster.nodes)),
            env=script_environment(), capture_output=True, text=True, timeout=RUN_DEADLINE_S,
            check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        counts, wakeups = json.loads(done.stdout)
        self.assertEqual(sum(counts), JOBS)
        # Each job also wakes the next worker, which finds nothing. That can be the same worker each
        # time, as on Redis, so arrival order bounds only the largest share: at about a half.
        self.assertLessEqual(max(counts), 2 * JOBS // 3, counts)
        self.assertGreaterEqual(min(wakeups), JOBS // 3, wakeups)
