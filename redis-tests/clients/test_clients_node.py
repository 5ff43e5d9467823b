"""ioredis, node-redis, and sessions kept through it, against the server."""

import subprocess
import unittest

from support.harness import ServerTest
from support.node_packages import RUN_DEADLINE_S, install, script_command, script_environment


class NodeClients(ServerTest):
    @classmethod
    def setUpClass(cls):
        if install() is None:
            super().setUpClass()

    def setUp(self):
        reason = install()
        if reason:  # here, not in setUpClass: so that each test says so and is counted
            self.skipTest(reason)
        super().setUp()

    def run_script(self, name, *arguments):
        done = subprocess.run(
            script_command(name, self.server.port, *arguments), env=script_environment(),
            capture_output=True, text=True, timeout=RUN_DEADLINE_S, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_ioredis(self):
        self.run_script("ioredis.cjs", "ioredis")

    def test_ioredis_5(self):
        self.run_script("ioredis.cjs", "ioredis-5")

    def test_node_redis_with_resp2(self):
        self.run_script("node_redis.cjs", "2", "redis")

    def test_node_redis_with_resp3(self):
        self.run_script("node_redis.cjs", "3", "redis")

    def test_node_redis_5_with_resp2(self):
        self.run_script("node_redis.cjs", "2", "redis-5")

    def test_node_redis_5_with_resp3(self):
        self.run_script("node_redis.cjs", "3", "redis-5")

    def test_the_cache_of_node_redis(self):
        self.run_script("node_redis_cache.cjs")

    def test_sessions_of_express(self):
        self.run_script("sessions.cjs")
