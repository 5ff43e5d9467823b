"""Backups of other servers, by other tools, and as a container's first process."""

import os
import signal
import subprocess
import unittest

from support.fixtures.bank import DEADLINE_S
from support.fixtures.tools import ToolTest, call, url
from support.harness import PEERS, QUORIS, quoris_is_oracle, start_quoris, wait_until
from support.peers import peers

LIBRARY = "#!lua name=shop\nredis.register_function('price', function() return 7 end)"
AS_INIT = ["unshare", "--pid", "--fork", "--kill-child"]


@unittest.skipIf(quoris_is_oracle(), "Redis has no such commands")
class BackupSources(ToolTest):
    def test_every_other_server_can_be_backed_up(self):
        for peer in peers():
            with self.subTest(str(peer)):
                source = self.server(peer.start, "--repl-diskless-sync-delay", "0")
                with source.client() as client:
                    client.call("HSET", "cart", "item", 1)
                    client.ask("HEXPIRE", "cart", 900, "FIELDS", 1, "item")  # if it has that
                self.quoris("backup", "--from", url(source), self.folder / str(peer))
                self.quoris("verify", self.folder / str(peer), url(source))

    def test_redis_cli_saves_only_the_functions(self):
        source, dump = self.server(), self.folder / "functions.rdb"
        call(source, "FUNCTION", "LOAD", LIBRARY)
        call(source, "SET", "key", 1)
        subprocess.run([f"{PEERS}/redis-cli", "-p", str(source.port), "--functions-rdb", dump],
                       check=True, capture_output=True, timeout=DEADLINE_S)
        self.quoris("import", dump, *self.to)
        self.assertEqual(call(self.target, "FCALL", "price", 0), 7)
        self.assertEqual(call(self.target, "DBSIZE"), 0)

    def test_process_1_ends_on_sigterm(self):
        if subprocess.run([*AS_INIT, "true"], capture_output=True, check=False).returncode:
            self.skipTest("no permission for a PID namespace")
        source = self.server(start_quoris, "--appendonly", "yes")
        parent = self.enterContext(subprocess.Popen(
            [*AS_INIT, QUORIS, "backup", "--follow", "--from", url(source), self.backup],
            stdout=subprocess.DEVNULL, start_new_session=True))
        self.addCleanup(parent.kill)
        wait_until(lambda: any(self.backup.glob("*.zst")), "a base", DEADLINE_S)
        os.killpg(parent.pid, signal.SIGTERM)  # unshare itself ignores it
        self.assertEqual(parent.wait(DEADLINE_S), 128 + signal.SIGTERM)


if __name__ == "__main__":
    unittest.main()
