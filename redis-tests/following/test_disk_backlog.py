"""The disk backlog with real threads and files. Its rules: tests/server/disk_backlog_test."""

import os

from support.fixtures.replicaof import info_of
from support.following import PATIENCE_S, FollowingTest, call
from support.harness import wait_until

MEGABYTE = 1 << 20


class DiskBacklog(FollowingTest):
    def test_serving_from_files_keeps_the_count_of_used_memory(self):
        source, = self.site("--repl-backlog-size", "64kb")
        away = self.raw_follower(source)
        away.psync()
        away.close()
        values = [os.urandom(MEGABYTE) for _ in range(8)]
        for count, value in enumerate(values, 1):
            call(source, "SET", "key", value)
            wait_until(lambda count=count: int(info_of(source)["repl_backlog_disk_histlen"])
                       > count * MEGABYTE, "the files have the write", PATIENCE_S)
        wait_until(lambda: int(info_of(source)["repl_backlog_histlen"]) < MEGABYTE,
                   "the journal is trimmed", PATIENCE_S)

        for _ in range(4):
            follower = self.raw_follower(source)
            self.assertEqual(follower.psync(like=away), "+CONTINUE")
            self.assertTrue(all(follower.next_write()[2] == value for value in values))
            follower.close()
        with source.client() as client:
            client.call("MULTI")
            client.call("SET", "queued", bytes(8 * MEGABYTE))
            self.assertGreater(int(info_of(source, "memory")["used_memory"]), 8 * MEGABYTE)
