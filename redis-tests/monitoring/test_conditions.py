"""A condition shows in INFO, STATUS, METRICS, `quoris status` and the health checks alike."""

import contextlib
import json
import os
import signal
import unittest

from support.cluster import steady_port
from support.fixtures.bank import DEADLINE_S
from support.fixtures.tools import ToolTest, call, url
from support.harness import free_port, start_quoris, wait_until
from support.http_client import Http


def probe(port, check):
    web = Http(port)
    with contextlib.closing(web.connection):
        return web.ask("GET", f"/health/{check}")[0]


def await_info(server, section, text):
    wait_until(lambda: text.encode() in call(server, "INFO", section), text, DEADLINE_S)


class Conditions(ToolTest):
    def check_shown(self, server, name, severity):
        await_info(server, "conditions", f"name={name},severity={severity}")
        status = json.loads(call(server, "STATUS"))
        self.assertEqual(status["health"], "degraded")
        self.assertIn(name, [each["name"] for each in status["conditions"]])
        self.assertIn(f'quoris_condition{{name="{name}",severity="{severity}"}} 1'.encode(),
                      call(server, "METRICS"))
        self.quoris("status", url(server), status=1, says=f"\n{severity} {name}: ")

    def follow(self, standby, source):
        call(standby, "REPLICAOF", "127.0.0.1", source.port)
        await_info(standby, "replication", "master_link_status:up")

    def test_a_switchover_to_a_frozen_target(self):
        source = self.server()
        self.follow(self.target, source)
        await_info(source, "replication", "state=online")
        self.addCleanup(self.target.kill)
        os.kill(self.target.pid, signal.SIGSTOP)
        call(source, "SET", "key", "unacknowledged")
        call(source, "FAILOVER")
        self.check_shown(source, "switchover-waiting", "critical")
        call(source, "FAILOVER", "ABORT")
        self.quoris("status", url(source), says="healthy\n")

    def test_a_standby_that_lacks_a_database(self):
        with self.target.client() as client:
            client.call("SELECT", 9)
            client.call("SET", "key", "value")
        standby = self.server(start_quoris, "--databases", "2")
        call(standby, "REPLICAOF", "127.0.0.1", self.target.port)
        await_info(standby, "conditions", "name=source-data-skipped,severity=warning")

    def test_an_empty_standby_is_ready_from_its_first_sync_on(self):
        port = steady_port()
        standby = self.server(start_quoris, "--http-port", str(port))
        call(standby, "REPLICAOF", "127.0.0.1", free_port())
        self.check_shown(standby, "standby-never-synced", "warning")
        self.assertEqual((probe(port, "live"), probe(port, "ready")), (200, 503))
        self.follow(standby, self.target)
        self.target.kill()
        self.check_shown(standby, "source-link-down", "warning")
        self.assertEqual(probe(port, "ready"), 200)

    def test_status_escapes_the_names_of_users(self):
        standby = self.server()
        call(standby, "ACL", "SETUSER", "bob\x1b[2J")
        self.follow(standby, self.target)
        wait_until(lambda: b"master_lag_ms:-1" not in call(standby, "INFO"), "a heartbeat")
        self.quoris("status", url(standby), says="bob\\x1b[2J")

    def test_a_survivor_stays_ready_but_must_not_stop(self):
        cluster, port = self.cluster(2), steady_port()
        cluster.add("--http-port", str(port)).begin()
        cluster.wait_agreed(3)
        wait_until(lambda: probe(port, "ready") == probe(port, "ok-to-stop") == 200,
                   "it may stop", DEADLINE_S)
        cluster.nodes[1].kill()
        await_info(cluster.nodes[2], "conditions", "name=member-down")
        said = self.await_status(cluster.nodes[2], "degraded: n2 is DOWN\nAll keys are", status=1)
        self.assertIn(b"\nThe cluster waits for n2, because no other node can take", said)
        self.assertNotRegex(said, b"(?i)settled|rebalanc|no-failure")
        self.assertIn(b'{name="not-settled"', call(cluster.nodes[2], "METRICS"))
        self.assertEqual(probe(port, "ok-to-stop"), 503)
        wait_until(lambda: probe(port, "ready") == 200, "it is ready", DEADLINE_S)


if __name__ == "__main__":
    unittest.main()
