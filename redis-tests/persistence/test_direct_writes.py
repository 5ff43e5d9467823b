"""The log's direct writes in real files: power cuts, a failing disk, and refusals."""

import errno
import os
import random
import subprocess
import tempfile
import time
import unittest

from support.harness import quoris_is_oracle, wait_until
from support.log_files import segments
from support.power_cut import DurableTest, read

FAST_FSYNC_S = 0.00025  # half of the server's limit, which includes the hops to a thread
PATIENCE_S = 60


def why_no_direct_writes():
    with tempfile.NamedTemporaryFile(buffering=0) as file:
        kind = subprocess.check_output(["stat", "-f", "-c", "%T", file.name], text=True).strip()
        durations = []
        for _ in range(50):
            began = time.monotonic()
            os.pwrite(file.fileno(), b"x", 0)
            os.fdatasync(file.fileno())
            durations.append(time.monotonic() - began)
    if kind in ("ext2/ext3", "xfs") and min(durations) < FAST_FSYNC_S:
        return None
    return f"no fast disk with ext4 or XFS here: {kind}, {min(durations) * 1000:.2f} ms"


@unittest.skipIf(quoris_is_oracle(), "Redis has no direct writes")
class DirectWrites(DurableTest):
    def setUp(self):
        if reason := why_no_direct_writes():
            self.skipTest(reason)
        self.start_server("--appendonly", "yes", "--appendfsync", "always")
        self.client, self.keys = self.connect(), 0

    def info(self, field):
        lines = self.client.call("INFO", "persistence").decode().split()
        return dict(line.split(":", 1) for line in lines if ":" in line)[field]

    def write(self, count):
        """Returns the number of direct writes meanwhile."""
        before = int(self.info("log_direct_writes"))
        for _ in range(count):
            self.client.call("SET", self.keys, "v" * 700)
            self.keys += 1
        return int(self.info("log_direct_writes")) - before

    def write_until_direct(self):
        wait_until(lambda: self.write(5) == 5, "all writes are direct", PATIENCE_S)

    def cut_and_check(self, draw=None):
        self.kill_server(draw)
        self.restart_server()
        self.client = self.connect()
        self.assertEqual(self.client.call("EXISTS", *range(self.keys)), self.keys, self.lost)

    def test_a_power_cut_loses_no_acknowledged_write(self):
        self.write_until_direct()
        self.cut_and_check()

    def test_a_torn_write_spares_the_frames_that_it_repeats(self):
        data = os.path.join(self.server.folder, "data")
        self.write_until_direct()
        self.power.hold_syncs()
        writer = self.connect()
        writer.send("SET", "unacknowledged", "u" * 6000)
        wait_until(lambda: any(b"u" * 6000 in read(path) for path in segments(data)), "a write")
        self.assertEqual(self.client.call("EXISTS", 0), 1)
        self.assertTrue(writer.silent())
        tearing = random.Random(1)
        tearing.choice = lambda _: "blocks"
        self.cut_and_check(tearing)

    def test_a_failed_write_is_not_acknowledged(self):
        self.write_until_direct()
        self.power.fail("sync", errno.EIO)
        self.assertRegex(self.client.ask("SET", "failed", 1).raw, b"^-UNCERTAIN")
        self.assertEqual(self.info("aof_last_write_status"), "err")
        self.power.heal()
        wait_until(lambda: self.info("aof_last_write_status") == "ok", "the log has recovered")
        self.write_until_direct()
        self.cut_and_check()

    def test_the_threads_write_where_the_system_refuses(self):
        self.write(1)
        for refused in ("io_setup", "io_submit", "O_DIRECT"):
            with self.subTest(refused):
                self.server.environment["POWER_CUT_REFUSE"] = refused
                self.cut_and_check()
                self.assertEqual(self.write(200), 0)
                self.assertEqual(self.info("log_failures"), "0")
        self.cut_and_check()
