"""Libraries that need search, on one node and through a cluster that loses its primary."""

import os
import unittest

from support.applications.job_places import OneNode, ThreeNodes
from support.cluster import SHARDED
from support.harness import ROOT, quoris_is_oracle
from support.node_packages import install, script_command, script_environment

REDISVL_PYTHON = os.path.join(ROOT, "build/peers/redisvl/bin/python")
REDISVL_JOB = os.path.join(ROOT, "redis-tests/support/applications/job_redisvl.py")


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("the oracle lacks these commands")


class Libraries:
    def test_redis_om_langchain_and_langgraph(self):
        if reason := install():
            self.skipTest(reason)
        self.run_job(script_command("search.cjs", *self.ports), script_environment())

    def test_redisvl(self):
        if not os.path.exists(REDISVL_PYTHON):
            self.skipTest("no RedisVL: run scripts/peers redisvl")
        self.run_job([REDISVL_PYTHON, "-I", REDISVL_JOB, str(self.ports[-1])], None)


class OnOneNode(Libraries, OneNode):
    pass


class WhileThePrimaryIsKilled(Libraries, ThreeNodes):
    pass


class Sharded(WhileThePrimaryIsKilled):
    SHAPE = SHARDED


if __name__ == "__main__":
    unittest.main()
