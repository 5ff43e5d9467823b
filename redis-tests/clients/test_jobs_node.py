"""Node's job queues, sessions and locks, on a node alone and on three of which one is killed.

What each does stands in node/<job>.cjs."""

import unittest

from support.applications.job_places import OneNode, ThreeNodes
from support.cluster import SHARDED
from support.harness import quoris_is_oracle
from support.node_packages import install, script_command, script_environment


class Jobs:
    def setUp(self):
        if reason := install():
            self.skipTest(reason)
        super().setUp()

    def run_script(self, name):
        self.run_job(script_command(name, *self.ports), script_environment())

    def test_bullmq(self):
        self.run_script("bullmq.cjs")

    def test_bull(self):
        self.run_script("bull.cjs")

    def test_bee_queue(self):
        self.run_script("bee_queue.cjs")

    def test_sessions_of_a_web_server(self):
        self.run_script("web_sessions.cjs")

    def test_redlock(self):
        self.run_script("redlock.cjs")


class OnOneNode(Jobs, OneNode):
    pass


@unittest.skipIf(quoris_is_oracle(), "a cluster of Redis is not built by flags")
class WhileANodeIsKilled(Jobs, ThreeNodes):
    pass


class Sharded(WhileANodeIsKilled):
    SHAPE = SHARDED


if __name__ == "__main__":
    unittest.main()
