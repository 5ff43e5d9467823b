"""A node whose data directory is a real file system of 16 MB."""

import os
import subprocess
import unittest

from support.harness import QUORIS, Server, quoris_is_oracle, wait_until

ENTER = ["unshare", "--mount", "sh", "-c",
         'mkdir -p volume && mount -t tmpfs -o size=16m tmpfs volume && exec "$@"', "sh"]


class OnSmallVolume(Server):
    def _command(self):
        return [*ENTER, *super()._command(), "--dir", "volume", "--appendonly", "yes"]


@unittest.skipIf(quoris_is_oracle(), "Redis refuses deletes too")
class SmallVolume(unittest.TestCase):
    def start(self):
        server = OnSmallVolume(QUORIS, started=False)
        if subprocess.run([*ENTER, "true"], cwd=server.folder, capture_output=True,
                          check=False).returncode != 0:
            self.skipTest("mount namespaces are not allowed here")
        server.start()
        self.addCleanup(server.stop)
        return server

    def test_a_volume_in_memory_is_reported_except_for_a_cache(self):
        with self.start().client() as client:
            wait_until(lambda: b"tmpfs" in client.call("INFO", "conditions"), "a notice")
            self.assertIn(b"name=not-durable", client.call("INFO", "conditions"))
            client.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
            wait_until(lambda: b"not-durable" not in client.call("INFO", "conditions"), "it ends")

    def test_deletes_make_room_on_a_full_volume(self):
        server = self.start()
        value = os.urandom(100_000)
        with server.client() as client:
            self.assertRegex(client.ask("SET", "huge", value * 200).raw, b"^-MISCONF The disk")
            for key in range(200):
                client.send("SET", key, value)
            replies = [client.read().raw[:8] for _ in range(200)]
            self.assertEqual(set(replies), {b"+OK\r\n", b"-MISCONF"})
            self.assertIn(b"disk-full", client.ask("INFO", "conditions").raw)
            self.assertEqual(client.ask("GET", 0).value, value)
            client.call("DEL", *range(10, 200))
            wait_until(lambda: client.ask("SET", "new", value).raw == b"+OK\r\n", "writes resume")
