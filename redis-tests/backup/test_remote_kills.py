"""Under load, the backup, its S3 server and the cluster are killed at random moments. Meanwhile
the clocks jump by days, and the store loses files."""

import contextlib
import json
import os
import random
import shutil
import struct
import subprocess
import time
import unittest
import unittest.mock

from support.fixtures.bank import ACCOUNTS, Workers
from support.fixtures.remotes import RemoteTest
from support.fixtures.tools import call, url
from support.harness import ROOT
from support.resp import Closed
from support.s3_server import WEED, S3Server

KILLS = int(os.environ.get("KILLS", 50))
AGE_MAX_S = 90
# A report passes three periods of a second, and its age is rounded down.
REPORT_DELAY_S = 4
SECRET = os.urandom(16).hex().encode()


def is_writable(node):
    with contextlib.suppress(OSError, Closed):
        return node.reply("INCR", "restarts").startswith(":")
    return False


class Teller(Workers):
    """Each transfer also stores its time. It goes on when the node is back."""

    def __init__(self, nodes):
        self.acknowledged = [(0, 0)]  # when, and which stored time
        super().__init__(self.work, nodes)

    def work(self, teller, node):
        draw = random.Random(teller)
        while not self.stop.wait(0.1):
            with contextlib.suppress(OSError, Closed, AssertionError), node.client() as client:
                while not self.stop.wait(0.02):
                    source, target = draw.sample(ACCOUNTS, 2)
                    now = time.time()
                    *_, done = client.pipeline([
                        ("MULTI",), ("DECRBY", source, 7), ("INCRBY", target, 7),
                        ("RPUSH", f"ledger:{teller}", f"{source} {target} 7"),
                        ("MSET", "time", now, SECRET, SECRET), ("EXEC",)])
                    if not done.is_error:
                        self.acknowledged.append((time.time(), now))


class Clock:
    """The wall clock of the processes that start within `applied()`."""

    def __init__(self, folder, name):
        self.path, library = folder / name, folder / f"{name}.so"
        self.path.write_bytes(bytes(8))
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library,
                        f"{ROOT}/redis-tests/support/shifted_clock.c"], check=True)
        self.variables = {"LD_PRELOAD": str(library), "SHIFTED_CLOCK": str(self.path)}

    def applied(self, **more):
        return unittest.mock.patch.dict(os.environ, **self.variables, **more)

    def shift(self, days):
        with open(self.path, "r+b") as file:
            file.write(struct.pack("q", days * 86400))


@unittest.skipUnless(WEED, "no SeaweedFS: run scripts/peers seaweedfs")
class Kills(RemoteTest):
    def setUp(self):
        super().setUp()
        seed = int(os.environ.get("SEED", random.randrange(10**6)))
        print("seed", seed)
        self.draw = random.Random(seed)
        self.clocks = [Clock(self.folder, name) for name in ("backup-clock", "source-clock")]
        # The backup's calls of rclone show when it has listed the remote.
        self.calls, wrapper = self.folder / "calls", self.folder / "bin" / "rclone"
        wrapper.parent.mkdir()
        wrapper.write_text(f'#!/bin/sh\necho $1 >>{self.calls}\n{shutil.which("rclone")} "$@"\n')
        wrapper.chmod(0o755)

    def start_backup(self, node, until=""):
        """With the short interval, many kills meet an upload."""
        with self.clocks[0].applied(PATH=f"{self.folder}/bin:{os.environ['PATH']}"):
            return self.follow(node, *self.remote, "--init", "--base-interval", "30s",
                               "--retention", "60s", "--upload-interval",
                               self.draw.choice(("2s", "4s")), until=until)

    def lose_a_file(self):
        """Takes one of the newest files of some kind, and waits for the backup's next check."""
        listed = subprocess.check_output(
            ["rclone", "lsf", "-R", "--files-only", "--use-server-modtime", "--format=tp",
             self.remote[1]], text=True)
        kind = self.draw.choice([kind for kind in ("/base-", "/journal-", "/users-", "index/")
                                 if kind in listed])
        name = max(line for line in listed.splitlines() if kind in line).partition(";")[2]
        subprocess.run(["rclone", "deletefile", f"{self.remote[1]}/{name}"], check=False)
        print("lost", name)
        self.calls.write_text("")
        self.wait(lambda: "rcat" in self.calls.read_text().partition("lsf")[2])
        time.sleep(REPORT_DELAY_S)

    def claimed_time(self, node):
        """Waits for `healthy`, and returns the real time up to which status claims to restore."""
        def ages():
            if b"health:healthy" not in call(node, "INFO", "conditions"):
                return []
            return [each["restorable_s"] for each in json.loads(call(node, "STATUS"))["backups"]]
        found = []

        def is_claimed():
            asked = time.time()
            found[:] = [asked - age for age in ages() if age is not None]
            return found
        self.wait(is_claimed)
        return found[0]

    def test_the_remote_always_restores_the_state_that_status_names(self):
        store = S3Server(self.folder)
        os.environ["RCLONE_CONFIG"] = store.config
        self.addCleanup(store.kill)
        store.start()
        with self.clocks[1].applied():
            nodes = self.cluster(3).nodes
        call(nodes[0], "SET", "time", time.time())
        backup = self.start_backup(nodes[0], "uploaded the base")
        down_s, transfers = [], 0
        with Teller(nodes[:1]) as teller:
            for _ in range(KILLS):
                if self.draw.random() < 0.4:
                    clock, days = self.draw.choice(self.clocks), self.draw.choice((-9, 0, 2, 30))
                    print(clock.path.name, f"{days:+} days")
                    clock.shift(days)
                if self.draw.random() < 0.3:
                    self.lose_a_file()
                time.sleep(self.draw.uniform(0, 5))
                claimed = self.claimed_time(nodes[0])
                victim, killed = self.draw.choice(("backup", "store", "cluster")), time.time()
                self.assertIsNone(backup.poll(), self.said())
                if victim == "backup":
                    self.end(backup)
                elif victim == "store":
                    store.kill()
                    store.start()
                    down_s.append((killed, time.time()))
                else:
                    for node in nodes:
                        node.kill()
                self.quoris("restore", *self.remote, "--users", "--settings", *self.to)
                moment = float(call(self.target, "GET", "time"))
                age_s = killed - moment - sum(end - max(begin, moment) for begin, end in down_s
                                              if moment < end < killed)
                print(f"{victim}: {killed - moment:.1f} s old, {killed - claimed:.1f} s claimed")
                self.assertLess(age_s, AGE_MAX_S, self.said())
                self.assertGreaterEqual(moment, max(
                    stored for when, stored in teller.acknowledged
                    if when < claimed - REPORT_DELAY_S), self.said())
                earlier, transfers = transfers, call(self.target, "LLEN", "ledger:0")
                self.check_books(self.target, [earlier])
                if victim == "backup":
                    backup = self.start_backup(nodes[0])
                elif victim == "cluster":
                    with self.clocks[1].applied():
                        for node in nodes:
                            node.begin()
                    self.wait(lambda: is_writable(nodes[0]))
        backup.terminate()
        self.assertEqual(backup.wait(60), 0, self.said())
        self.quoris("verify", *self.remote, url(nodes[0]), says="no differences")
        self.assert_not_in_store(SECRET, b"ledger:0", b"account:1")


if __name__ == "__main__":
    unittest.main()
