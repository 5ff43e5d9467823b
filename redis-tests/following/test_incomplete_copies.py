"""A site without a whole copy is promoted only by FORCE."""

import os
import shutil
import socket
import subprocess
import tempfile

from support.fixtures.replicaof import info_of
from support.following import PATIENCE_S, FollowingTest, call, catch_up, follow
from support.harness import QUORIS, need_quoris, start_quoris, wait_until


def setUpModule():
    need_quoris()


def promote(server, *options):
    with server.client() as client:
        return client.raw("REPLICAOF", "NO", "ONE", *options).decode().strip()


class Standalone(FollowingTest):
    def node(self):
        node = start_quoris()
        self.addCleanup(node.stop)
        return node

    def incomplete_standby(self):
        source, site = self.redis("--databases", "32"), self.site()
        with source.client() as client:
            client.pipeline([("SELECT", 20), ("SET", "skipped", 1)])
        follow(site[0], source)
        return source, site

    def closed_port(self):
        reserved = self.enterContext(socket.socket())
        reserved.bind(("127.0.0.1", 0))
        return reserved.getsockname()[1]

    def test_a_standby_that_has_never_synced_serves_nothing(self):
        site = self.site("--replicaof", f"127.0.0.1 {self.closed_port()}")
        for node in site:
            with node.client() as client:
                self.assertRegex(client.raw("GET", "key"), b"^-LOADING")
            self.assertIn("has not synced", promote(node))
        folder = self.enterContext(tempfile.TemporaryDirectory())
        backup = subprocess.run([QUORIS, "backup", "--from", f"127.0.0.1:{site[0].port}", folder,
                                 "--timeout", "1"],
                                capture_output=True, check=False)
        self.assertNotEqual(backup.returncode, 0)
        self.assertRegex(backup.stderr, b"LOADING a full sync|has not synced")
        self.assertEqual(promote(site[0], "FORCE"), "+OK")
        self.assertEqual(info_of(site[0])["site_role"], "source")
        self.assertIsNone(call(site[0], "GET", "key"))

    def test_a_restarted_redis_is_copied_only_with_its_keys(self):
        source, node = self.redis("--appendonly", "yes", "--appendfsync", "always"), self.site()[0]
        call(source, "MSET", "a", 1, "b", 1, "c", 1)
        follow(node, source)
        for value in (2, 3):
            source.kill()
            if value == 3:
                shutil.rmtree(os.path.join(source.folder, "appendonlydir"))
            self.assertTrue(source._start_on_port())
            with source.client() as client:
                wait_until(lambda: not client.ask("SET", "a", value).is_error, "Redis has loaded")
            with node.client() as client:
                wait_until(lambda: client.ask("GET", "a").value == b"2", "it has synced",
                           PATIENCE_S)
        wait_until(lambda: info_of(node)["master_link_needs_operator"] == "1", "the link stops",
                   PATIENCE_S)
        self.assertEqual(call(node, "MGET", "a", "b", "c"), [b"2", b"1", b"1"])

    def test_a_mistyped_address_can_be_undone(self):
        node = self.site()[0]
        call(node, "INCR", "n")
        call(node, "REPLICAOF", "127.0.0.1", self.closed_port(), "FORCE")
        self.assertEqual(promote(node), "+OK")
        self.assertEqual(call(node, "INCR", "n"), 2)

    def test_missing_data_passes_down_a_chain(self):
        source, first = self.incomplete_standby()
        second, third = self.site(), self.node()
        follow(second[0], first[-1])
        follow(third, second[-1])
        catch_up(third, source)
        for node in *second, third:
            self.assertIn("lacks data of its source (already at the source", promote(node))
        follow(third, self.redis(), "FORCE")
        self.assertEqual(promote(third), "+OK", "after a whole copy")

    def test_a_backup_records_missing_data(self):
        _, (node, *_) = self.incomplete_standby()
        wait_until(lambda: info_of(node)["master_missing_data"], "data is missing", PATIENCE_S)
        folder = self.enterContext(tempfile.TemporaryDirectory())
        for tool in ["backup", "--from", f"127.0.0.1:{node.port}"], ["check"]:
            output = subprocess.check_output([QUORIS, *tool, folder], stderr=subprocess.STDOUT)
            self.assertIn(b"a standby that lacked data", output)

    def test_the_target_shows_why_it_refused_the_failover_of_redis(self):
        source, (node, *_) = self.incomplete_standby()
        catch_up(node, source)
        call(source, "FAILOVER")
        wait_until(lambda: "lacks data" in info_of(node).get("master_failover_problem", ""),
                   "the refusal is shown", PATIENCE_S)


class OnePartition(Standalone):
    NODES = 3
