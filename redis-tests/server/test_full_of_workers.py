"""Data and idle workers fill a node. Operators and Sentinel clients get in, and queues drain."""

import contextlib
import subprocess
import unittest

from support.fixtures.sentinel_port import SentinelCluster
from support.harness import QUORIS, clean_environment, quoris_is_oracle, wait_until

JOB = b"j" * 1000
REFUSAL = "OOM this node has no memory for another connection"
WORKERS_MAX = 3000
PATIENCE_S = 30


@unittest.skipIf(quoris_is_oracle(), "Redis has no memory-limit")
class FullOfWorkers(unittest.TestCase):
    def setUp(self):
        self.cluster = SentinelCluster("--bootstrap-expect", "1", "--memory-limit", "64mb",
                                       "--maxmemory", "0", "--appendonly", "no")
        self.addCleanup(self.cluster.remove)
        self.node = self.cluster.start(1)
        self.client = self.connect()
        while not self.client.ask("RPUSH", "jobs", *[JOB] * 50).is_error:
            pass

    def connect(self):
        return self.enterContext(self.node.client())

    def connect_until(self, request, is_done):
        clients = []
        while not is_done():
            self.assertLess(len(clients), WORKERS_MAX)
            for _ in range(20):
                clients.append(self.connect())
                with contextlib.suppress(ConnectionError):
                    clients[-1].send_raw(request)
        return clients

    def has_refused(self):
        return b"rejected_connections:0" not in self.client.call("INFO", "stats")

    def status(self):
        return subprocess.run([QUORIS, "status", f"127.0.0.1:{self.node.port}"], check=False,
                              capture_output=True, text=True, env=clean_environment(),
                              timeout=PATIENCE_S).stdout

    def test_others_are_served_and_hang_ups_evict_nobody(self):
        workers = self.connect_until(b"BLPOP idle 0\r\n", self.has_refused)
        self.assertTrue(workers[0].silent())
        self.assertEqual(self.connect().call("DEL", "nothing"), 0)
        self.assertEqual(self.connect().call("BLMOVE", "jobs", "taken", "LEFT", "RIGHT", 1), JOB)
        self.assertIn("writes get -OOM", self.status())
        for worker in workers:
            worker.close()
        wait_until(lambda: b"blocked_clients:0" in self.client.call("INFO", "clients"),
                   "the workers have gone", PATIENCE_S)
        self.assertNotIn("disconnected client", self.node.output())

    def test_open_commands_fill_the_reserve_but_not_the_sentinel_port(self):
        self.connect_until(b"WAIT 1 0\r\n", lambda: self.has_refused() and REFUSAL in self.status())
        with self.cluster.connect(self.node) as sentinel:
            self.assertEqual(sentinel.call("PING"), b"PONG")
