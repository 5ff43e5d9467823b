"""Node's job queues, sessions and locks, on a node alone and on three of which one is killed.

What each does stands in node/<job>.cjs."""

import unittest

from support.applications.job_places import OneNode, ThreeNodes
from support.cluster import LEAVE_S, SHARDED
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


@unittest.skipIf(quoris_is_oracle(), "a cluster of Redis is not built by flags")
class ThroughASplit(ThreeNodes):
    """Follows "Shard a queue" in docs/sharding.md while the jobs run, and then kills a node."""

    def test_bullmq_loses_no_job_with_the_proposed_groups(self):
        if reason := install():
            self.skipTest(reason)
        self.run_job(script_command("bullmq_queues.cjs", *self.ports), script_environment())

    def added_jobs(self):
        return int(self.nodes.up[-1].ask("GET", "bull:numbers-0:id") or 0)

    def wait_for_jobs(self):
        goal = self.added_jobs() + 10
        self.nodes.wait(lambda: self.added_jobs() >= goal, "more jobs are added", LEAVE_S)

    def strike(self):
        node = self.nodes.others(self.sequencer)[0]
        self.wait_for_jobs()
        plan = node.ask("CLUSTER", "PLAN", "SPLIT")
        self.assertEqual(plan["proposed-key-groups"], "bull:*:")
        self.assertGreater(float(plan["crossing-without-groups"].rstrip("%")), 50)
        self.assertEqual(plan["crossing-with-proposal"], "0.0%")
        node.call("CONFIG", "SET", "key-groups", plan["proposed-key-groups"])
        self.nodes.wait(lambda: node.ask("CLUSTER", "SPLIT"), "the split", LEAVE_S)
        self.nodes.wait_settled(LEAVE_S)
        self.wait_for_jobs()
        primaries = [self.nodes.primary_of(f"bull:numbers-{number}:wait") for number in range(6)]
        self.assertGreater(len(set(primaries)), 1)
        self.assertEqual({each.info("transactions")["transaction_requests"]
                          for each in self.nodes.up}, {"0"})
        primaries[0].kill()


if __name__ == "__main__":
    unittest.main()
