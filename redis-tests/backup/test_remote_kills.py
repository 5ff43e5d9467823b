"""Under load, the backup, its S3 server and the cluster are killed at random moments."""

import contextlib
import os
import random
import time
import unittest

from support.fixtures.bank import ACCOUNTS, Workers
from support.fixtures.remotes import RemoteTest
from support.fixtures.tools import call
from support.resp import Closed
from support.s3_server import WEED, S3Server

KILLS = 50
AGE_MAX_S = 90
SECRET = os.urandom(16).hex().encode()


def is_writable(node):
    with contextlib.suppress(OSError, Closed):
        return node.reply("INCR", "restarts").startswith(":")
    return False


class Teller(Workers):
    """Each transfer also stores its time. It goes on when the node is back."""

    def __init__(self, nodes):
        super().__init__(self.work, nodes)

    def work(self, teller, node):
        draw = random.Random(teller)
        while not self.stop.wait(0.1):
            with contextlib.suppress(OSError, Closed, AssertionError), node.client() as client:
                while not self.stop.wait(0.02):
                    source, target = draw.sample(ACCOUNTS, 2)
                    client.pipeline([
                        ("MULTI",), ("DECRBY", source, 7), ("INCRBY", target, 7),
                        ("RPUSH", f"ledger:{teller}", f"{source} {target} 7"),
                        ("MSET", "time", time.time(), SECRET, SECRET), ("EXEC",)])


@unittest.skipUnless(WEED, "no SeaweedFS: run scripts/peers seaweedfs")
class Kills(RemoteTest):
    def start_backup(self, node, draw, until=""):
        """With the short interval, many kills meet an upload."""
        return self.follow(node, *self.remote, "--init", "--base-interval", "15s", "--retention",
                           "30s", *draw.choice([(), ("--upload-interval", "1s")]), until=until)

    def test_the_remote_always_restores_a_whole_and_recent_moment(self):
        seed = int(os.environ.get("SEED", random.randrange(10**6)))
        print("seed", seed)
        draw = random.Random(seed)
        store = S3Server(self.folder)
        os.environ["RCLONE_CONFIG"] = store.config
        self.addCleanup(store.kill)
        store.start()
        nodes = self.cluster(3).nodes
        call(nodes[0], "SET", "time", time.time())
        backup = self.start_backup(nodes[0], draw, "uploaded the base")
        down_s, transfers = [], 0
        with Teller(nodes[:1]):
            for _ in range(KILLS):
                time.sleep(draw.uniform(0, 5))
                victim, killed = draw.choice(("backup", "store", "cluster")), time.time()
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
                self.quoris("restore", *self.remote, *self.to)
                moment = float(call(self.target, "GET", "time"))
                age_s = killed - moment - sum(end - max(begin, moment) for begin, end in down_s
                                              if moment < end < killed)
                print(f"{victim}: {killed - moment:.1f} s old, {age_s:.1f} s with the store up")
                self.assertLess(age_s, AGE_MAX_S, self.said())
                earlier, transfers = transfers, call(self.target, "LLEN", "ledger:0")
                self.check_books(self.target, [earlier])
                if victim == "backup":
                    backup = self.start_backup(nodes[0], draw)
                elif victim == "cluster":
                    for node in nodes:
                        node.begin()
                    self.wait(lambda: is_writable(nodes[0]))
        self.end(backup)
        self.quoris("check", *self.remote, says="sound")
        self.assert_not_in_store(SECRET, b"ledger:0", b"account:1")


if __name__ == "__main__":
    unittest.main()
