"""Where jobs run: on a node alone, and on a cluster of three that loses the node they use."""

import os
import subprocess
import threading

from support.cluster import ClusterTest
from support.harness import ServerTest

KILLS = int(os.environ.get("JOBS_KILLS", "1"))  # one after the other, while a job goes on
JOB_DEADLINE_S = 90 + 20 * KILLS  # with room for a busy machine; they take seconds


class JobTest:
    """Beside a test case that has ports and strike()."""

    def run_job(self, command, environment):
        """A program that says "middle" when it is well under way: there the node is killed."""
        job = subprocess.Popen(command, env=environment, text=True, stdin=subprocess.PIPE,
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        patience = threading.Timer(JOB_DEADLINE_S, job.kill)
        patience.start()
        try:
            said = []
            for line in job.stdout:
                said.append(line)
                if line == "middle\n":
                    break
            self.strike()
            rest, _ = job.communicate("go on\n")
        finally:
            patience.cancel()
        self.assertEqual(job.returncode, 0, "".join(said) + rest + self.describe())

    def describe(self):
        """More for whoever looks into a failure."""
        return ""


class OneNode(ServerTest, JobTest):
    def setUp(self):
        super().setUp()
        self.ports = [self.server.port]

    def strike(self):
        """A node alone is left alone."""


class ThreeNodes(ClusterTest, JobTest):
    """The only primary, or the sequencer, is named to clients first, and killed."""

    def setUp(self):
        super().setUp()
        self.nodes = self.cluster(3)
        self.nodes.wait_takes_transactions()
        self.sequencer = self.nodes.sequencer()
        self.ports = [node.port for node in (self.sequencer, *self.nodes.others(self.sequencer))]

    def strike(self):
        self.sequencer.kill()
        for _ in range(KILLS - 1):
            self.sequencer.begin()
            self.nodes.wait_agreed(3)
            self.nodes.wait_settled()
            self.sequencer = self.nodes.sequencer()
            self.sequencer.kill()
