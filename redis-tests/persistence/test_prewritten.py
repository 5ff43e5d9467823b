"""Prewritten segments in real files."""

import os
import random
import subprocess
import unittest

from support.harness import QUORIS, quoris_is_oracle, wait_until
from support.log_files import segments, used_size
from support.power_cut import DurableTest, read

NOT_IN_PLACE = {"btrfs", "zfs", "bcachefs", "f2fs", "nilfs", "tmpfs", "ramfs"}
KEYS = 200


@unittest.skipIf(quoris_is_oracle(), "Redis only appends")
class Prewritten(DurableTest):
    def fill(self, policy):
        """Returns whether the newest segment or the next one ends in prewritten zeros."""
        self.start_server("--appendonly", "yes", "--appendfsync", policy)
        self.data = os.path.join(self.server.folder, "data")
        client = self.connect()
        for number in range(KEYS):
            client.call("SET", number, "v" * 500)
        files = [segments(self.data)[-1], os.path.join(self.data, "log-next.tmp")]
        return any(os.path.getsize(path) > used_size(path) + 1000
                   for path in files if os.path.exists(path))

    def test_a_power_cut_in_a_prewritten_segment_loses_nothing_and_logs_no_warning(self):
        is_prewritten = self.fill("always")
        kind = subprocess.run(["stat", "-f", "-c", "%T", self.data], capture_output=True, text=True,
                              check=True).stdout.strip()
        self.assertEqual(is_prewritten, kind not in NOT_IN_PLACE, kind)
        self.power.fail("sync", wait_ms=5000)
        client = self.connect()
        client.send("SET", "unacknowledged", "v" * 20_000)
        wait_until(lambda: any(b"unacknowledged" in read(path) for path in segments(self.data)),
                   "it is written")
        self.kill_server(random.Random(5))
        subprocess.run([QUORIS, "check", self.data], capture_output=True, check=True)
        self.restart_server()
        self.assertEqual(self.connect().call("EXISTS", *range(KEYS)), KEYS)
        self.assertNotRegex(self.server.output(), "warning .*log")

    def test_a_weaker_policy_prewrites_nothing(self):
        self.assertFalse(self.fill("everysec"))


if __name__ == "__main__":
    unittest.main()
