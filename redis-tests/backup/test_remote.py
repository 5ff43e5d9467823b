"""Backups in a remote of rclone. Faults of the store and the retention: tests/tools/remote_test."""

import os
import re
import shutil
import subprocess
import tarfile
import time
import unittest

from support.datasets.all_types import fill
from support.datasets.stored_data import FOLDER
from support.fixtures.remotes import REMOTE, RemoteTest
from support.fixtures.tools import call, url
from support.harness import start_quoris, wait_until

QUICK = ("--remote", REMOTE, "--init", "--upload-interval", "1s")


class Remote(RemoteTest):
    def unpack_sample(self, layout=1):
        """Layout 1 has a continuous backup of two histories, and a later single one. Layout 2 has
        a single backup, and a later continuous one with a daily state."""
        with tarfile.open(os.path.join(FOLDER, f"remote-layout{layout}.tar.xz")) as archive:
            archive.extractall(self.folder)

    def test_the_remote_and_its_key_restore_a_lost_site(self):
        source, = self.site()
        secret = os.urandom(16).hex().encode()
        call(source, "SET", secret, secret)
        self.end(self.follow(source, until="following"))
        backup = self.follow(source, *QUICK)
        self.assertNotIn("new base", self.said(), "the directory continues")
        with source.client() as client:
            fill(client)
        call(source, "ACL", "SETUSER", "app", "on", ">word")
        call(source, "CONFIG", "SET", "search-timeout", 4321)
        self.assertIn(b"\nquoris_backup_remote_lag_seconds ", call(source, "METRICS"))
        backup.terminate()
        self.assertEqual(backup.wait(60), 0, self.said())
        shutil.rmtree(self.backup)
        self.quoris("restore", *self.remote, "--users", "--settings", *self.to,
                    says="downloading the journal")
        self.assertIn(b"4321", call(self.target, "CONFIG", "GET", "search-timeout"))
        self.quoris("verify", url(source), url(self.target), says="no differences")
        self.assertEqual(call(self.target, "ACL", "LIST"), call(source, "ACL", "LIST"))
        self.assert_not_in_store(secret, b"piece", b"journal")
        self.follow(self.target, *self.remote, "--upload-interval", "1s")
        self.await_status(self.target, f'backup "{REMOTE}": restorable to ')
        self.assertNotIn("--", self.said(), "it asks for no flag")

    def test_a_partial_restore_after_a_whole_one_continues_nothing(self):
        self.unpack_sample(2)
        self.quoris("restore", *self.remote, "--users", "--settings", *self.to)
        self.assertIn("restored_from", str(call(self.target, "INFO", "replication")))
        self.quoris("restore", *self.remote, "--match", "order:*", "--replace", *self.to)
        self.assertNotIn("restored_from", str(call(self.target, "INFO", "replication")))

    def test_a_remote_that_is_plain_or_looks_empty_is_refused(self):
        self.unpack_sample()
        command = ("backup", "--follow", "--from", url(self.target), self.backup, "--remote")
        for words, error in (((self.folder / "plain", "--init"), "add --unencrypted"),
                             (("names:plain", "--init"), "add --unencrypted"),
                             (("unknown:main",), "didn't find section"),
                             (("wrong:quoris/main",), "empty, or a wrong key"),
                             (("wrong:quoris/main", "--init"), "the key of wrong: doesn't open"),
                             ((":s3,secret_access_key=x:main",), "needs NAME:PATH"),
                             ((REMOTE, "--release", "1 hour ago"), "needs the date and time")):
            self.quoris(*command, *words, status=1, says=error)
        self.assertEqual(list(self.backup.glob("base-*")), [])
        self.quoris("restore", "--remote", "wrong:quoris/main", *self.to, status=1,
                    says="empty, or a wrong key")

    def test_a_second_backup_stops_and_an_absent_store_stalls_nothing(self):
        source, = self.site()
        self.follow(source, *QUICK)
        self.quoris("backup", "--follow", "--from", url(source), self.folder / "second", *QUICK,
                    status=1, says="Stop it, or name another remote")
        config = self.folder / "rclone.conf"
        config.unlink()
        os.mkfifo(config)  # rclone hangs at its start
        call(source, "SET", "late", "while the store hangs")
        self.wait(lambda: b"store hangs" in max(self.backup.glob("*.qjnl")).read_bytes())

    def test_the_state_before_a_gap_is_held_and_reported(self):
        source, = self.site()
        self.end(self.follow(source, until="following"))
        journal, = self.backup.glob("*.qjnl")
        journal.write_bytes(b"damaged")
        backup = self.follow(source, "--retention", "1s", until="--release")
        self.wait(lambda: b"backup-gap" in call(source, "INFO", "conditions"))
        self.end(backup)
        release = re.search(r"--release \S+", self.said())[0].split()
        self.follow(source, "--retention", "1s", *release, until="following")
        self.wait(lambda: b"backup-gap" not in call(source, "INFO", "conditions"))

    def test_a_single_backup_needs_no_directory_and_removes_only_older_single_ones(self):
        self.unpack_sample()
        source, = self.site()
        call(source, "SET", "greeting", "new")
        for _ in range(3):
            self.quoris("backup", "--from", url(source), *self.remote, "--retention", "1s")
        said = self.quoris("check", *self.remote, says="sound")
        self.assertEqual((said.count(b"backup of"), said.count(b"restorable from")), (3, 2))
        self.quoris("restore", *self.remote, *self.to)
        self.assertEqual(call(self.target, "GET", "greeting"), b"new")

    def test_a_single_backup_of_an_emptied_source_keeps_and_names_the_one_before(self):
        source, = self.site()
        call(source, "SET", "large", os.urandom(100_000))
        remote = ("--remote", str(self.store))  # without a key, rclone starts faster
        command = ("backup", "--from", url(source), *remote, "--unencrypted", "--retention", "1s")
        self.quoris(*command, "--init")
        expired_at = time.time() + 1
        call(source, "FLUSHALL")
        self.quoris(*command)
        self.quoris(*command)
        wait_until(lambda: time.time() > expired_at, "the retention has passed")
        self.quoris(*command, says="over twice as large")
        said = self.quoris("restore", *remote, *self.to, says="If the source lost data")
        until = re.search(rb"--until (\S+)", said)[1].decode()
        self.quoris("restore", *remote, "--until", until, *self.to, says="restored 1 key")
        self.quoris(*command, "--release", until)
        self.quoris("restore", *remote, "--until", until, *self.to, "--replace", status=1,
                    says="doesn't reach back")

    def test_layout_2_is_restored(self):
        self.unpack_sample(2)
        self.quoris("restore", *self.remote, "--users", "--settings", *self.to)
        self.assertEqual(call(self.target, "MGET", "greeting", "order:1"), [b"hello", b"paid"])
        self.assertIn(b"4321", call(self.target, "CONFIG", "GET", "search-timeout"))
        self.quoris("check", *self.remote, says="daily state of")

    def test_format_16_is_opened(self):
        """The node and the backup directory from which the sample of layout 2 was uploaded."""
        with tarfile.open(os.path.join(FOLDER, "backups-0.8.0.tar.xz")) as archive:
            archive.extractall(self.folder)
        node = start_quoris("--data-dir", str(self.folder / "data"))
        self.addCleanup(node.stop)
        self.assertIn(f'backup0_name:"{REMOTE}"'.encode(), call(node, "INFO", "replication"))
        self.quoris("check", self.folder / "current", says="daily state of")
        self.quoris("restore", self.folder / "current", "--settings", *self.to)
        self.assertIn(b"4321", call(self.target, "CONFIG", "GET", "search-timeout"))

    def test_layout_1_is_restored(self):
        self.unpack_sample()
        self.quoris("restore", *self.remote, *self.to)
        self.assertEqual(call(self.target, "GET", "greeting"), b"single")
        self.quoris("restore", *self.remote, "--until", "2027-01-05T20:59:12.167Z", "--replace",
                    "--users", *self.to)
        self.assertEqual(call(self.target, "MGET", "greeting", "order:1"), [b"hello", b"paid"])
        self.assertIn(b"app", call(self.target, "ACL", "USERS"))

    def test_check_names_a_piece_that_rclone_cannot_decrypt(self):
        self.unpack_sample()
        name = "continuous-1799182740793-12cfb9a9/journal-147a5aef3f7d/000000"
        path = self.store / subprocess.check_output(
            ["rclone", "backend", "encode", "offsite:", f"quoris/main/{name}"], text=True).strip()
        content = path.read_bytes()
        for damaged in (content[:-1], content[:20]):
            path.write_bytes(damaged)
            self.quoris("check", *self.remote, status=1, says=f"DAMAGED: {name} is truncated")
        path.unlink()
        self.quoris("check", *self.remote, status=1, says=f"DAMAGED: {name} is missing")


if __name__ == "__main__":
    unittest.main()
