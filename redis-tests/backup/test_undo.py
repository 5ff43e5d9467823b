"""`quoris restore --until`, `--before-flush`, `--match`, `--db` and `--dry-run`."""

import json
import os
import re
import subprocess
import unittest

from support.datasets.all_types import fill
from support.datasets.contents import contents
from support.datasets.stored_data import LIBRARY, fill_with_types, save, unpack
from support.fixtures.restoring import CLUSTER_GAP_S, Restoring, moment
from support.harness import QUORIS, quoris_is_oracle, start_quoris, wait_until

KEYS = 100


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no such command")


def earliest(client):
    return re.search(rb"restore_earliest_time:([\d.]+)", client.call("INFO"))[1].decode()


class UndoTest(Restoring):
    def setUp(self):
        self.target = self.server()
        self.to = ("--to", f"127.0.0.1:{self.target.port}")

    def check_restores(self, wanted, *words):
        with self.target.client() as client:
            client.call("FLUSHALL")
        said = self.restore(*words, *self.to)
        self.check_same(self.target, wanted, range(16))
        return said


class OneNode(UndoTest):
    def setUp(self):
        super().setUp()
        self.source = self.server(start_quoris, "--appendonly", "yes")
        self.connect()

    def connect(self):
        self.client = self.source.client()
        self.addCleanup(self.client.close)

    def crash(self):
        self.source.kill()
        self.source.start()
        self.connect()

    def copy(self):
        return self.backups(self.source.folder)[0]

    def state(self):
        with self.source.client() as client:
            return contents(client)

    def test_a_flush_is_undone_after_snapshots_and_restarts(self):
        fill(self.client)
        save(self.client)
        self.client.call("FUNCTION", "LOAD", LIBRARY)
        self.client.call("SWAPDB", 0, 5)
        wanted = self.state()
        self.client.pipeline([("MULTI",), ("SET", "half", 1), ("FLUSHALL",), ("EXEC",)])
        for number in range(3):
            self.crash()
            self.client.call("SET", "later", number)
            save(self.client)
        said = self.check_restores(wanted, self.copy(), "--before-flush")
        self.assertIn("functions have no history", said)

    def test_each_moment_has_its_state_even_right_after_a_crash(self):
        states = {}
        for number in range(6):
            self.client.call("RPUSH", "list", number)
            self.client.call("SWAPDB", 0, number % 3)
            states[moment()] = self.state()
            if number == 2:
                self.crash()  # versions are now seconds ahead of the clock
            if number % 2:
                save(self.client)
        copy = self.copy()
        for until, wanted in states.items():
            self.check_restores(wanted, copy, "--until", until)

    def test_a_time_outside_the_log_is_refused(self):
        self.client.call("SET", "key", 1)
        early = moment()
        self.client.call("CONFIG", "SET", "restore-retention", 0)
        for number in range(3):
            self.client.call("SET", "key", number)
            save(self.client)
        first, copy = earliest(self.client), self.copy()
        checked = subprocess.check_output([QUORIS, "check", copy], text=True)
        shown = re.search(r"earliest restorable time: (\S+)", checked)[1]
        for until in (early, f"{float(first) - 0.001:.3f}"):
            self.refused(f"earliest restorable time is {shown}", copy, "--until", until, *self.to)
        self.refused("complete only up to", copy, "--until", moment(), *self.to)
        self.refused("in the future", copy, "--until", "2100-01-01 0:00 UTC", *self.to)
        self.refused("earliest restorable time", copy, "--until", "10 minutes ago", *self.to)
        self.refused("no such flush", copy, "--before-flush", *self.to)
        self.refused("with a zone", copy, "--until", shown[:-1], *self.to)
        for until in (first, shown):
            self.assertIn(shown, self.restore(copy, "--until", until, "--dry-run"))

    def test_a_period_without_a_log_is_refused(self):
        self.client.call("SET", "key", "logged")
        self.client.call("CONFIG", "SET", "appendonly", "no")
        self.client.call("SET", "key", "not logged")
        until = moment()
        save(self.client)
        self.refused("appendonly no", self.copy(), "--until", until, *self.to)
        self.crash()
        self.client.call("SET", "key", "logged again")
        self.refused("earliest restorable time", self.copy(), "--until", until, *self.to)

    def test_an_earlier_flush_is_chosen_by_time_or_by_database(self):
        self.client.pipeline([("SELECT", 2), ("SET", "key", "two")])
        wanted = self.state()
        self.client.pipeline([("FLUSHDB",), ("SELECT", 0)])
        moment()
        self.client.call("FLUSHDB")
        copy = self.copy()
        said = self.check_restores({}, copy, "--before-flush")
        until = re.search(r"add --until (\S+)", said)[1]
        self.check_restores(wanted, copy, "--before-flush", "--until", until)
        self.check_restores(wanted, copy, "--before-flush", "--db", "2")

    def test_some_keys_come_back_into_the_live_node(self):
        self.client.pipeline([("MSET", "user:1", "a", "user:2", "b", "other", "old"),
                              ("SELECT", 1), ("SET", "user:3", "c"), ("SELECT", 0),
                              ("SET", "user:4", "d", "PX", 1)])
        until = moment()
        self.client.pipeline([("FLUSHALL",), ("SET", "other", "new")])
        words = (self.copy(), "--until", until, "--match", "user:*", "--db", "0")
        live = ("--to", f"127.0.0.1:{self.source.port}")
        for target in ((), live):
            self.assertIn("would have restored 2 keys", self.restore(*words, "--dry-run", *target))
        self.assertEqual(self.client.call("DBSIZE"), 1)
        self.assertIn("restored 2 keys", self.restore(*words, *live))
        self.assertEqual({name: found[1] for name, found in self.state().items()},
                         {(0, b"user:1"): b"a", (0, b"user:2"): b"b", (0, b"other"): b"new"})
        self.refused("--replace", *words, *live, "--dry-run")
        self.restore(*words, *live, "--replace")

    def test_a_network_backup_has_selections_but_no_moments(self):
        self.client.pipeline([("MSET", "a", 1, "b", 2), ("SELECT", 1), ("SET", "a", 3)])
        backup = os.path.join(self.source.folder, "backup")
        subprocess.run([QUORIS, "backup", "--from", f"127.0.0.1:{self.source.port}", backup],
                       check=True, capture_output=True)
        self.refused("has no log", backup, "--before-flush", *self.to)
        self.assertIn("would have restored 3 keys", self.restore(backup, "--dry-run", "--users"))
        wanted = {(0, b"a"): self.state()[0, b"a"]}
        self.check_restores(wanted, backup, "--match", "a", "--db", "0")

    def test_a_flush_outlasts_a_log_that_exceeds_the_limit(self):
        self.client.call("CONFIG", "SET", "restore-retention-size", "20mb")
        fill_with_types(self.client, 0, KEYS, "source")
        wanted = self.state()
        self.client.call("FLUSHALL")
        for number in range(80):
            self.client.call("SET", "busy", b"%d" % (number % 10) * 1_000_000)
            # 44 MB follow. They exceed the limit also without the open segment, which is exempt.
            if number == 35:
                lost = moment()
        for _ in range(2):
            wait_until(lambda: not self.client.ask("SAVE").is_error, "no other snapshot runs", 30)
        self.crash()
        copy = self.copy()
        self.assertGreater(float(earliest(self.client)), float(lost))
        self.check_restores(wanted, copy, "--before-flush")
        self.refused("earliest restorable time", copy, "--until", lost, *self.to)

    def test_the_directory_of_an_older_release_has_moments(self):
        unpack("format3-alone", self.source.folder)
        data = os.path.join(self.source.folder, "data")
        dump = subprocess.run([QUORIS, "check", data, "--dump"], check=True, capture_output=True)
        delete = json.loads(dump.stdout.splitlines()[-1])
        self.assertEqual((delete["kind"], delete["key"]), ("remove", "sorted"))
        words = (data, "--match", "sorted", "--db", "0", "--dry-run")
        self.assertIn("restored 0 keys", self.restore(*words))
        self.assertIn("restored 1 key",
                      self.restore(*words, "--until", f"{(delete['at_ms'] - 1) / 1000:.3f}"))


class ThreeNodes(UndoTest):
    def setUp(self):
        super().setUp()
        self.nodes = self.cluster(3, "--partitions", "16")
        self.nodes.wait_takes_transactions()
        self.first = self.nodes.nodes[0]
        with self.first.client() as client:
            for database in (0, 3):
                client.call("SELECT", database)
                fill_with_types(client, database, KEYS, "source", kinds=6)

    def state(self):
        with self.first.client() as client:
            return contents(client)

    def copies(self, *nodes):
        return self.backups(*[node.data for node in nodes or self.nodes.nodes])

    def test_flushes_are_undone_and_a_swap_is_no_flush(self):
        for flush in ([("FLUSHALL",)], [("MULTI",), ("SET", "half", 1), ("FLUSHDB",), ("EXEC",)]):
            wanted = self.state()
            with self.first.client() as client:
                client.pipeline([*flush, ("SET", "later", 1), ("SWAPDB", 0, 1), ("MULTI",),
                                 ("SWAPDB", 6, 7), ("SWAPDB", 8, 9), ("EXEC",)])
            for node in self.nodes.nodes * 3:
                with node.client() as client:
                    wait_until(lambda: not client.ask("SAVE").is_error, "no snapshot runs", 30)
            copies = self.copies()
            self.check_restores(wanted, *copies, "--before-flush")
            self.restore(*copies, "--before-flush", "--to", self.first.address, "--replace")

    def test_a_moment_between_close_flushes_gets_a_warning(self):
        with self.first.client() as client:
            before = moment(CLUSTER_GAP_S)
            # The warning needs both flushes within a second, which a busy machine may miss.
            moments = []
            for _ in range(5):
                client.call("FLUSHALL")
                moments.append(moment(0.05))
            client.call("FLUSHALL")
        moment(CLUSTER_GAP_S)
        restore = (*self.copies(), "--dry-run", "--until")
        self.assertNotIn("only part", self.restore(*restore, before))
        self.assertIn("only part", "".join(self.restore(*restore, at) for at in moments))

    def test_a_flush_that_looks_like_a_swap_is_not_skipped(self):
        with self.first.client() as client:
            client.call("FLUSHALL")
            client.call("SET", "newer", 1)
            wanted = self.state()
            client.pipeline([("MULTI",), ("FLUSHDB",), ("SELECT", 1), ("FLUSHDB",),
                             ("SET", "seeded", 1), ("EXEC",)])
            client.call("WAITCONVERGED", 30_000)
        self.check_restores(wanted, *self.copies(), "--before-flush")

    def test_a_replica_that_missed_the_moment_is_no_source_and_no_witness(self):
        _, second, third = self.nodes.nodes
        third.terminate()
        for node in (self.first, second):
            node.call("CONFIG", "SET", "repl-backlog-size", 1)  # so the third node needs a resync
        self.first.call("MSET", *[word for key in range(KEYS) for word in (key, "missed" * 999)])
        wanted, until = self.state(), moment(CLUSTER_GAP_S)
        self.first.call("MSET", *[word for key in range(KEYS) for word in (key, "late")])
        third.begin()
        self.nodes.wait_agreed(3)
        self.first.call("WAITCONVERGED", 30_000)
        one, two, three = self.copies(self.first, second, third)
        self.refused("no directory holds the state", three, "--until", until, *self.to)
        self.refused("fewer than half", two, "--until", until, *self.to)
        self.assertIn("MAY LACK", self.restore(three, "--until", until, "--partial", "--dry-run"))
        self.check_restores(wanted, one, two, three, "--until", until)
        self.refused("earliest restorable time", one, two, three, "--until", "1600000000", *self.to)
        self.refused("in the future", one, two, three, "--until", "4000000000", *self.to)

    def test_hints_count_from_their_acknowledgement_and_discarded_writes_not_at_all(self):
        alone = self.nodes.others(self.first)[0]
        hinted, discarded = (
            next(key for key in map(str, range(999)) if self.nodes.primary_of(key) is node)
            for node in (self.first, alone))
        self.nodes.wait(lambda: alone.info("replication")["may_store_hints"] == "1", "hints", 10)
        alone.call("FAULT", "PARTITION", *[node.name for node in self.nodes.others(alone)])
        alone.reply("SET", discarded, "discarded")
        self.nodes.wait(lambda: self.first.ask("EXISTS", discarded) == 0, "the failover", 30)
        before = moment(CLUSTER_GAP_S)
        alone.call("CONSISTENCY", "ANY", "SET", hinted, "hinted")
        after = moment(CLUSTER_GAP_S)
        self.first.call("SET", "late", 1)
        alone.call("FAULT", "CLEAR")
        self.nodes.wait(lambda: self.first.ask("GET", hinted) == "hinted", "the delivery", 30)
        copies = self.copies()
        for until, wanted in ((before, None), (after, b"hinted")):
            self.restore(*copies, "--until", until, *self.to, "--replace")
            with self.target.client() as client:
                self.assertEqual(client.call("MGET", hinted, discarded, "late"),
                                 [wanted, None, None])


if __name__ == "__main__":
    unittest.main()
