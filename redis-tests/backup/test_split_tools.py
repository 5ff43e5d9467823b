"""The `quoris` subcommands before, during and after the split of a cluster."""

import glob
import json
import os
import re
import shutil
import signal
import subprocess
import unittest

from support.cluster import JOIN_S, LEAVE_S, holders
from support.datasets.contents import contents
from support.datasets.stored_data import fill_with_types, save, unpack
from support.fixtures.restoring import CLUSTER_GAP_S, RESTORE_DEADLINE_S, moment
from support.fixtures.tools import ToolTest, call, url
from support.harness import QUORIS, clean_environment

DATABASES = (0, 3)
KEYS = 24


class SplitTest(ToolTest):
    SHAPE = ()

    def start_nodes(self, count):
        self.nodes = self.cluster(count, "--appendfsync", "always")
        self.node = self.nodes.nodes[0]
        self.nodes.wait_takes_streams()

    def split(self):
        self.nodes.wait(lambda: self.node.ask("CLUSTER", "SPLIT"), "it splits", LEAVE_S)
        self.nodes.wait_settled(LEAVE_S)

    def state(self):
        with self.node.client() as client:
            return contents(client, DATABASES)

    def write(self, name):
        """Changes keys of every kind on all replicas, and returns the new contents."""
        with self.node.client() as client:
            client.call("CONSISTENCY", "ALL")
            for database in DATABASES:
                client.call("SELECT", database)
                fill_with_types(client, 0, KEYS, name)
                client.call("MSET", "one", name, "other", name)
        return self.state()

    def copies(self):
        return self.backups(*(node.data for node in self.nodes.nodes))

    def check_restores(self, wanted, *words):
        call(self.target, "FLUSHALL")
        said = self.restore(*words, *self.to)
        self.check_same(self.target, wanted, range(16))
        return said

    def splits_in(self, directory):
        lines = self.quoris("check", directory, "--dump").splitlines()
        return [json.loads(line) for line in lines if b'"kind":"split"' in line]

    def recover(self, name, directory, says):
        self.quoris("recover", "--new-cluster", directory, says=says)
        self.nodes = self.cluster()
        self.node = self.nodes.add(name=name)
        shutil.copytree(directory, self.node.data)
        self.node.begin()
        self.nodes.wait(lambda: self.node.ask("DBSIZE"), "it serves", JOIN_S)


class Directories(SplitTest):
    def test_every_moment_around_the_split_is_restored(self):
        self.start_nodes(3)
        first = self.write("first")
        early = moment(CLUSTER_GAP_S)
        self.node.call("FLUSHALL")
        second = self.write("second")
        before = moment(CLUSTER_GAP_S)
        unsplit = self.copies()
        self.split()
        after = moment(CLUSTER_GAP_S)
        third = self.write("third")
        with self.node.client() as client:
            save(client)
        late = moment(CLUSTER_GAP_S)
        self.node.call("FLUSHALL")
        last = self.write("last")
        copies = self.copies()
        at = f"{self.splits_in(copies[1])[0]['at_ms'] / 1000:.3f}"

        self.check_restores(second, *unsplit)
        self.check_restores(first, *unsplit, "--until", early)
        self.check_restores(first, *unsplit, "--before-flush")
        self.check_restores(last, copies[0], "--partial")
        for directories in (copies, [unsplit[2], *copies[:2]]):
            for wanted, *words in (
                    (first, "--until", early), (first, "--until", after, "--before-flush"),
                    (second, "--until", before), (second, "--until", at),
                    (second, "--until", after), (third, "--until", late),
                    (third, "--before-flush"), (last,)):
                with self.subTest(words=words, all_split=directories is copies):
                    said = self.check_restores(wanted, *directories, *words)
                    self.assertNotRegex(said, "WARNING|don't show")

    def test_an_unsplit_directory_supplies_only_the_partitions_that_others_lack(self):
        self.start_nodes(3)
        for number in range(8):  # large enough for rename mutations
            self.node.call("SET", f"source:{number}", "x" * 300_000)
            self.node.call("RENAME", f"source:{number}", f"target:{number}")
            self.node.call("SET", f"source:{number}", "again")
        self.write("first")
        replica = self.nodes.others(self.nodes.sequencer(), self.node)[0]
        self.nodes.cut_off(replica)
        for number in range(KEYS):
            replica.call("CONSISTENCY", "ANY", "SET", f"hint:{number}", number)
        unsplit = self.backups(replica.data)
        replica.call("FAULT", "CLEAR")
        self.nodes.wait(lambda: len(self.node.call("KEYS", "hint:*")) == KEYS, "hints", LEAVE_S)
        self.nodes.wait_agreed(3)
        self.node.call("DEL", "hint:0")
        self.split()
        self.check_restores(self.state(), *unsplit, *self.copies())

        self.node.call("SET", "hint:0", 0)
        newcomer, = self.nodes.begin(1)
        self.nodes.wait_agreed(4, 2 * LEAVE_S)
        self.nodes.wait_settled(2 * LEAVE_S)
        keys = self.node.ask("KEYS", "[ks]*")
        moved = [key for key in keys if newcomer.name in holders(self.node, key)]
        self.assertTrue(0 < len(moved) < len(keys))
        for key in moved:
            self.node.call("CONSISTENCY", "ALL", "DEL", key)
        self.check_restores(self.state(), *unsplit, *self.backups(newcomer.data), "--partial")
        self.check_restores(self.state(), *self.copies())

    def test_check_restore_and_recover_with_a_node_that_died_in_the_seal(self):
        found = unpack("format9-split", self.folder)
        splits = {name: self.splits_in(self.folder / name) for name in found}
        sealed, = (name for name in found if not splits[name])
        for name in found:
            self.quoris("check", self.folder / name)
            self.assertTrue(all(split["count"] == 512 for split in splits[name]))
        self.check_restores(found[sealed], *(self.folder / name for name in found))

        self.recover(sealed, self.folder / sealed, "The only partition is complete")
        self.assertEqual(self.node.ask("GET", "key:0"), "of the log: 0")
        self.assertEqual(self.node.ask("CLUSTER", "PLAN")["split"], "unsplit")
        wanted = self.write("recovered")
        self.split()
        self.assertEqual(self.state(), wanted)

    def test_recover_splits_a_map_that_is_older_than_the_data(self):
        self.start_nodes(3)
        self.write("first")
        old, = self.backups(self.node.data)
        self.split()
        wanted = self.write("second")
        new, = self.backups(self.node.data)
        for path in glob.glob(new + "/*raft*"):
            os.remove(path)
        for path in glob.glob(old + "/*raft*"):
            shutil.copy(path, new)
        self.nodes.remove()
        self.recover("n1", new, "Of 512 partitions, 512 are complete")
        self.assertEqual(self.state(), wanted)


class Running(SplitTest):
    def setUp(self):
        super().setUp()
        self.start_nodes(3)
        self.primary = self.nodes.sequencer()
        self.replica = self.nodes.others(self.primary)[0]

    def run_across_split(self, has_begun, *words, status=0):
        """Suspends the subcommand once it has begun, splits, and returns all its output."""
        self.primary.call("FAULT", "DELAY", 100, "TO", self.replica.name)
        with subprocess.Popen([QUORIS, *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, env=clean_environment()) as tool:
            try:
                self.nodes.wait(lambda: has_begun() or tool.poll(), "it has begun", LEAVE_S)
                tool.send_signal(signal.SIGSTOP)
                if tool.poll() is not None:
                    self.fail("it has ended before the split: " + tool.stdout.read())
                self.primary.call("FAULT", "CLEAR")
                self.split()
                tool.send_signal(signal.SIGCONT)
                said = tool.communicate(timeout=RESTORE_DEADLINE_S)[0]
            finally:
                tool.kill()
        self.assertEqual(tool.returncode, status, said)
        return said

    def test_a_backup_starts_again(self):
        for number in range(300):  # more than the buffers on the way hold
            self.primary.call("SET", number, os.urandom(100_000))
        said = self.run_across_split(
            lambda: any(part.stat().st_size > 100_000 for part in self.backup.glob("*.part")),
            "backup", "--from", self.replica.address, self.backup)
        self.assertIn("starting again", said)
        self.check_restores(self.state(), self.backup)

    def test_verify_finds_every_difference_and_no_other(self):
        for server in (self.primary, self.target):
            call(server, "EVAL", "for i = 1, 6000 do redis.call('SET', 'key:' .. i, i) end", 0)
        missing = {f"key:{number}" for number in range(1, 6000, 20)}
        call(self.target, "DEL", *missing)
        said = self.run_across_split(
            lambda: b"keyspace_hits:0" not in call(self.target, "INFO", "stats"),
            "verify", self.replica.address, url(self.target), "--rechecks=0", status=1)
        self.assertEqual(set(re.findall(r"key:\d+", said)), missing)

    def test_status_says_what_a_split_waits_for(self):
        self.await_status(self.node, "partitions: 1,")
        self.node.call("CONFIG", "SET", "auto-split", "yes")
        self.node.call("CLUSTER", "REBALANCE", "PAUSE")
        self.nodes.begin(1)
        self.nodes.wait_agreed(4, LEAVE_S)
        self.quoris("status", self.node.address, status=1, says="a split is due (rebalancing")
        self.node.call("CLUSTER", "REBALANCE", "RESUME")
        self.nodes.wait_settled(2 * LEAVE_S)
        self.await_status(self.node, "partitions: 512,")


if __name__ == "__main__":
    unittest.main()
