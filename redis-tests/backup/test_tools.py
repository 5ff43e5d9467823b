"""`quoris backup` with its check and restore, and `quoris status`."""

import os
import subprocess
import unittest

from support.datasets.all_types import fill
from support.datasets.contents import contents
from support.fixtures.bank import DEADLINE_S, Bank
from support.fixtures.tools import ToolTest, call, url
from support.harness import QUORIS, quoris_is_oracle, start_quoris, wait_until

ARCHIVE = "quoris-backup.zst"
LIBRARY = "#!lua name=one\nredis.register_function('one', function() return \"é\" end)"


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no such commands")


class OneNode(ToolTest):
    def test_all_types_databases_and_functions(self):
        source = self.server()
        with source.client() as client:
            fill(client)
            client.call("FUNCTION", "LOAD", LIBRARY)
            for number in range(20):  # more than one chunk
                client.call("SET", f"large:{number}", "x" * 2**20)
            wanted = contents(client)
        self.quoris("backup", "--from", url(source), self.backup, says=f"{len(wanted)} keys")
        self.assertEqual(os.listdir(self.backup), [ARCHIVE])
        self.assertLess((self.backup / ARCHIVE).stat().st_size, 10 * 2**20)
        self.quoris("backup", "--from", url(source), self.backup, status=1, says="already holds")
        self.quoris("check", self.backup, says="\nsound\n")
        self.restore(self.backup, *self.to)
        self.check_same(self.target, wanted, range(16))
        self.assertEqual(call(self.target, "FCALL", "one", 0), "é".encode())
        self.refused("--replace", self.backup / ARCHIVE, *self.to)

    def test_a_stream_is_restored_only_if_it_is_whole(self):
        source = self.server()
        call(source, "SET", "key", "value")
        stream = self.quoris("backup", "--from", url(source), "-")
        for size in (0, 30, len(stream) // 2, len(stream) - 1):
            self.quoris("check", "-", stdin=stream[:size], status=1, says="DAMAGED")
            self.quoris("restore", "-", *self.to, stdin=stream[:size], status=1, says="incomplete")
        self.assertEqual(call(self.target, "DBSIZE"), 0)
        self.quoris("restore", "-", *self.to, stdin=stream)
        self.assertEqual(call(self.target, "GET", "key"), b"value")

    def test_a_full_disk_fails_the_backup(self):
        with open("/dev/full", "wb") as full:
            done = subprocess.run([QUORIS, "backup", "--from", url(self.target), "-"], stdout=full,
                                  stderr=subprocess.PIPE, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"standard output", done.stderr)

    def test_a_user_who_may_not_list_users_needs_data_only(self):
        rules = ("on", ">p@ss", "+sync", "+replconf", "+function|list")
        call(self.target, "ACL", "SETUSER", "ann", *rules)
        backup = ("backup", "--from", url(self.target, "ann:p%40ss@"), self.backup)
        self.quoris(*backup, status=1, says="--data-only")
        self.quoris("check", self.backup, status=2, says="neither data nor a backup")
        self.quoris(*backup, "--data-only", says="0 users")
        self.refused("--data-only", self.backup, *self.to, "--users")

    def test_status(self):
        node = self.server(start_quoris, "--requirepass", "secret")
        self.quoris("status", url(node, ":secret@"), says="healthy\n")
        self.quoris("status", url(node), status=3, says="NOAUTH")
        subprocess.run([QUORIS, "status", url(node, "default@")], env={"VALKEYCLI_AUTH": "secret"},
                       stdout=subprocess.DEVNULL, check=True)
        node.kill()
        self.quoris("status", url(node), status=2, says="unavailable: ")
        self.quoris("status", url(node), url(self.target), says="standalone")

    def test_help_begins_with_the_subcommands(self):
        text = self.quoris("--help")
        for name in ("backup", "status", "verify"):
            self.assertLess(text.index(f"quoris {name}".encode()), text.index(b"--port"))
            self.quoris(name, "--help", says=f"usage: quoris {name}")


class ThreeNodes(ToolTest):
    def setUp(self):
        super().setUp()
        self.nodes = self.bank_cluster(3, factor=3)
        self.first, self.second, self.third = self.nodes.nodes

    def begin_slow_backup(self):
        """Returns the process once it is receiving keys from the first node."""
        with self.first.client() as client:
            for database in range(16):
                client.pipeline([("SELECT", database), *[("SET", key, 1) for key in range(50)]])
        self.first.call("FAULT", "DELAY", 100, "TO", self.second.name)
        process = self.enterContext(subprocess.Popen(
            [QUORIS, "backup", "--from", self.first.address, self.backup],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        self.addCleanup(process.kill)
        part = self.backup / (ARCHIVE + ".part")
        wait_until(lambda: part.exists() and part.stat().st_size > 0, "keys arrive", DEADLINE_S)
        return process

    def check_starts_again_without(self, node):
        process = self.begin_slow_backup()
        node.kill()
        said = process.communicate(timeout=2 * DEADLINE_S)[0]
        self.assertEqual(process.returncode, 0, said)
        self.assertIn("starting again", said)
        self.assertIn("restored 800 keys", self.restore(self.backup, *self.to))

    def test_transactions_are_whole_and_users_and_settings_come_on_request(self):
        self.first.call("ACL", "SETUSER", "ann", "on", ">word", "~a'b\"", "+get", "(~c* +set)")
        self.first.call("CONFIG", "SET", "rebalance-rate", 7)
        self.first.call("CLUSTER", "CONFIG", "SET", "hz", 23)
        self.first.call("CONFIG", "SET", "rack", "source")
        self.first.call("CONFIG", "SET", "auto-split", "yes")
        with Bank(self.nodes.nodes) as bank:
            bank.wait_for_transfers()
            acknowledged = list(bank.acknowledged)
            self.quoris("backup", "--from", url(self.first), self.backup)
        self.restore(self.backup, *self.to)
        self.check_books(self.target, acknowledged)
        self.assertEqual(call(self.target, "ACL", "USERS"), [b"default"])
        self.assertNotIn(b"7", call(self.target, "CONFIG", "GET", "rebalance-rate"))
        for target in (self.target, self.cluster(1).nodes[0]):
            self.restore(self.backup, "--to", url(target), "--users", "--settings")
            self.assertEqual(call(target, "ACL", "LIST"), call(self.first, "ACL", "LIST"))
            self.assertIn(b"7", call(target, "CONFIG", "GET", "rebalance-rate"))
            self.assertIn(b"23", call(target, "CONFIG", "GET", "hz"))
            self.assertNotIn(b"source", call(target, "CONFIG", "GET", "rack"))
            self.assertIn(b"no", call(target, "CONFIG", "GET", "auto-split"))
        self.assertIn(b"23", call(target, "CLUSTER", "CONFIG", "GET", "hz"))
        call(self.target, "ACL", "SETUSER", "ann", "~later")
        self.restore(self.backup, *self.to, "--users", "--replace")
        self.assertNotIn(b"~later", call(self.target, "ACL", "LIST")[0])

    def test_a_killed_backup_is_refused_and_can_be_repeated(self):
        process = self.begin_slow_backup()
        backup = ("backup", "--from", self.third.address, self.backup)
        self.quoris(*backup, status=1, says="in use")
        process.kill()
        process.wait()
        self.quoris("check", self.backup, status=1, says="interrupted")
        self.refused("interrupted", self.backup, *self.to)
        self.first.call("FAULT", "CLEAR")
        self.quoris(*backup, says="800 keys")

    def test_it_starts_again_after_a_failover(self):
        self.check_starts_again_without(self.second)

    def test_it_moves_to_another_member_and_status_follows_the_failures(self):
        def wait_for_status(status):
            words = [QUORIS, "status", self.third.address]
            wait_until(lambda: subprocess.call(words, stdout=subprocess.DEVNULL) == status,
                       f"the status is {status}", DEADLINE_S)

        wait_for_status(0)
        self.check_starts_again_without(self.first)
        wait_for_status(1)
        self.second.kill()
        wait_for_status(2)
        self.quoris("status", self.third.address, status=2, says=f"{self.first.name} is DOWN")


if __name__ == "__main__":
    unittest.main()
