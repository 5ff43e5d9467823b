"""A node's first start in the directory of a Redis."""

import os
import pathlib
import subprocess
import tempfile
import unittest

from support.datasets.contents import contents
from support.following import call
from support.harness import (QUORIS, clean_environment, free_port, need_oracle, need_quoris,
                             start_oracle, start_quoris, wait_until)

LIBRARY = "#!lua name=lib\nredis.register_function('f', function() return 7 end)"
AOF = ("--appendonly", "yes")


def setUpModule():
    need_quoris()
    need_oracle()


class FirstStart(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def leave_files(self, *arguments, database=3):
        """Returns the contents of a Redis that has stopped in the directory."""
        redis = start_oracle("--dir", str(self.folder), *arguments)
        self.addCleanup(redis.stop)
        with redis.client() as client:
            client.pipeline([("SET", "n", 41), ("HSET", "hash", *range(2000)),
                             ("XADD", "s", 1, 2, 3),
                             ("SET", "session", 1, "PXAT", 4_000_000_000_000),
                             ("FUNCTION", "LOAD", LIBRARY), ("SAVE",), ("SELECT", database),
                             ("RPUSH", "list", "a", "b"), ("SELECT", 0)])
            if "yes" not in arguments:
                client.call("SAVE")
            expected = contents(client)
        redis.stop()
        return expected

    def files(self):
        paths = [*self.folder.glob("*.rdb"), *self.folder.glob("appendonlydir/*")]
        return {path: path.read_bytes() for path in paths}

    def start(self, *arguments):
        node = start_quoris("--dir", str(self.folder), *arguments)
        self.addCleanup(node.stop)
        wait_until(lambda: "Ready to accept" in node.output(), "it has loaded")
        return node

    def check_loads(self, expected, *arguments):
        before = self.files()
        node = self.start(*arguments)
        with node.client() as client:
            self.assertEqual(contents(client), expected)
            self.assertEqual(client.call("FCALL", "f", 0), 7)
        self.assertEqual(self.files(), before)
        return node

    def check_refused(self, why, *arguments):
        flags = ["--port", str(free_port()), "--bind", "127.0.0.1", "--dir", self.folder,
                 *arguments]
        for command in (["check-config"], [], []):
            done = subprocess.run([QUORIS, *command, *flags], capture_output=True, text=True,
                                  check=False, timeout=30, env=clean_environment())
            self.assertEqual(done.returncode, 1)
            self.assertIn(why, done.stderr)
            self.assertIn("quoris import", done.stderr)

    def test_a_dump_is_loaded_once(self):
        names = ("--dbfilename", "shop.rdb")
        node = self.check_loads(self.leave_files(*names), *names, *AOF)
        self.assertNotIn("no effect", node.output())
        self.assertEqual(call(node, "INCR", "n"), 42)
        node.kill()
        node = self.start(*names, *AOF)
        self.assertEqual(call(node, "INCR", "n"), 43)
        call(node, "FLUSHALL")
        call(node, "SAVE")
        node.stop()
        self.assertEqual(call(self.start(*names), "DBSIZE"), 0)

    def test_appendonly_chooses_the_aof_even_if_its_last_write_is_torn(self):
        expected = self.leave_files(*AOF)
        [log] = self.folder.rglob("*.incr.aof")
        log.write_bytes(log.read_bytes() + b"*2\r\n$4\r\nINCR")
        os.utime(self.folder / "dump.rdb")
        self.check_refused("truncated", *AOF, "--aof-load-truncated", "no")
        self.assertIn("unfinished write", self.check_loads(expected, *AOF).output())

    def test_a_dump_that_ended_after_the_last_write_needs_appendonly(self):
        expected = self.leave_files(*AOF)
        os.utime(self.folder / "dump.rdb")
        self.check_refused("Set appendonly")
        self.check_loads(expected, *AOF)

    def test_a_start_that_ends_before_the_manifest_is_repeated(self):
        expected = self.leave_files()
        # The log can't be created, so the start ends after the snapshot, as it might in a crash.
        obstacle = self.folder / f"log-{0:020}.qlog"
        (obstacle / "file").mkdir(parents=True)
        (self.folder / "quoris.converting").touch()
        done = subprocess.run([QUORIS, "--port", str(free_port()), "--bind", "127.0.0.1", "--dir",
                               self.folder], capture_output=True, check=False, timeout=30)
        self.assertEqual(done.returncode, 1)
        [snapshot] = self.folder.glob("snapshot-*")
        snapshot.write_bytes(snapshot.read_bytes()[:100])
        (obstacle / "file").rmdir()
        obstacle.rmdir()
        obstacle.touch()
        with self.start().client() as client:
            self.assertEqual(contents(client), expected)

    def test_data_that_cannot_be_taken_is_refused(self):
        self.leave_files("--databases", "32", database=20)
        self.check_refused("database 20")
        dump = self.folder / "dump.rdb"
        dump.write_bytes(dump.read_bytes()[:-20])
        self.check_refused("dump.rdb", "--databases", "32")

    def test_a_member_refuses_them(self):
        self.leave_files()
        self.check_refused("only a standalone node", "--cluster-port", str(free_port()))


if __name__ == "__main__":
    unittest.main()
