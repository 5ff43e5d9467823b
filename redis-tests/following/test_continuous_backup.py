"""`quoris backup --follow`, and restoring from it. Damage and gaps: tests/tools/continuous_test."""

import os
import random
import re
import subprocess
import tarfile
import unittest
from pathlib import Path

from support.cluster import LEAVE_S, SHARDED
from support.datasets.all_types import fill
from support.datasets.stored_data import FOLDER
from support.fixtures.bank import Bank
from support.fixtures.restoring import moment
from support.fixtures.saving import LOG
from support.fixtures.tools import ToolTest, url
from support.following import PATIENCE_S, FollowingTest, call, catch_up, follow, full_syncs
from support.generators.random_writes import Features, RandomWrites
from support.harness import QUORIS, clean_environment, start_quoris, wait_until

LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"


class ContinuousTest(ToolTest, FollowingTest):
    def follow(self, source, *flags, login="", until="following"):
        """Starts the backup, and waits until it says so."""
        with open(self.folder / "output", "wb") as output:
            process = subprocess.Popen(
                [QUORIS, "backup", "--follow", "--from", url(source, login), self.backup, *flags],
                stdout=output, stderr=output, env=clean_environment())
        self.addCleanup(self.end, process)
        self.wait(lambda: until in self.said())
        return process

    def refused(self, source, *flags):
        """Returns the flag that the backup asks for."""
        self.end(self.follow(source, *flags, until="--new-source"))
        return re.search(r"--new-source \S+", self.said())[0].split()

    @staticmethod
    def end(process):
        process.kill()
        process.wait()

    def said(self):
        return (self.folder / "output").read_text()

    def wait(self, holds):
        try:
            wait_until(holds, "the backup goes on", PATIENCE_S)
        except AssertionError:
            self.fail(self.said())

    def journal(self):
        """The last two files."""
        try:
            return b"".join(path.read_bytes() for path in sorted(self.backup.glob("*.qjnl"))[-2:])
        except FileNotFoundError:  # pruned meanwhile
            return self.journal()

    def size(self):
        try:
            return sum(path.stat().st_size for path in self.backup.iterdir())
        except FileNotFoundError:  # pruned or renamed meanwhile
            return self.size()

    def catch_up(self, source):
        token = os.urandom(8).hex().encode()
        with source.client() as client:
            self.wait(lambda: not client.ask("SET", "token", token).is_error)
        self.wait(lambda: token in self.journal())

    def next_heartbeat(self):
        """Waits for one that follows all writes so far, and returns its time."""
        now = float(moment())

        def last():
            return int([0, *re.findall(rb"PING\r\n\$13\r\n(\d{13})", self.journal())][-1]) / 1000
        self.wait(lambda: last() > now)
        return f"{last():.3f}"

    def check_current(self, source):
        self.catch_up(source)
        self.quoris("verify", self.backup, url(source), says="no differences")


class Standalone(ContinuousTest):
    def test_a_minimal_user_resumes_after_a_restart_and_undoes_mistakes(self):
        source, = self.site()
        call(source, "ACL", "SETUSER", "keeper", "on", ">secret", "+psync", "+replconf", "+asking",
             "+nodes", "+function|list")
        with source.client() as client:
            client.call("SET", "balance", 1)
            self.end(self.follow(source, "--data-only", login="keeper:secret@"))
            with open(max(self.backup.glob("*.qjnl")), "ab") as file:
                file.write(b"a torn write")
            fill(client)
            client.call("FUNCTION", "LOAD", LIBRARY)
        self.follow(source)
        self.assertNotIn("new base", self.said())
        self.check_current(source)
        before = self.next_heartbeat()
        call(source, "INCR", "balance")
        call(source, "FLUSHALL")
        self.catch_up(source)
        self.quoris("restore", self.backup, "--until", before, *self.to)
        self.assertEqual(call(self.target, "GET", "balance"), b"1")
        self.assertEqual(call(self.target, "FCALL", "one", 0), 1)
        self.quoris("restore", self.backup, "--before-flush", "--replace", "--match", "bal*",
                    *self.to)
        self.assertEqual(call(self.target, "GET", "balance"), b"2")

    def test_random_writes_of_all_types_are_replayed(self):
        source, = self.site()
        writes = RandomWrites(random.Random(1), Features.MODULES)
        with source.client() as client:
            client.pipeline(writes.commands(500))
            self.follow(source)
            for _ in range(3):
                client.pipeline(writes.commands(500))
                self.check_current(source)

    def test_a_snapshot_that_a_slow_follower_holds_is_not_stored_again(self):
        source, = self.site()
        self.raw_follower(source).psync()
        self.follow(source, "--max-size-mb", "1")
        call(source, "SET", "key", "v" * 400_000)
        self.wait(lambda: "an old snapshot" in self.said())
        self.assertEqual(self.said().count("new base:"), 1)
        self.check_current(source)

    def test_the_data_outlives_a_source_that_comes_back_empty(self):
        (source,), (empty,) = self.site(*LOG), self.site()
        call(source, "SET", "large", os.urandom(1_100_000))
        process = self.follow(source, "--from", url(empty), "--max-size-mb", "1")
        source.kill()
        self.wait(lambda: "not a member" in self.said())
        source.launch()
        self.wait(lambda: self.said().count("following") == 2)
        self.next_heartbeat()
        self.catch_up(source)
        self.end(process)
        self.follow(empty, "--max-size-mb", "1", *self.refused(empty))
        said = self.quoris("restore", self.backup, *self.to, says="WARNING: the backup has a gap")
        self.quoris("restore", self.backup, *re.search(rb"--until \S+", said)[0].split(), *self.to)
        self.quoris("verify", url(source), url(self.target), says="no differences")

    def test_mistakes_on_the_command_line_end_it_at_once(self):
        command = ("backup", "--from", url(self.target))
        call(self.target, "ACL", "SETUSER", "weak", "on", ">x", "+@all", "-psync")
        for words, error in (
                (("--follow", "-"), "needs a directory"),
                (("--retention", "1d", self.backup), "needs --follow"),
                (("--follow", "--retention", "5", self.backup), "needs a duration"),
                (("--follow", self.target.folder), "name a new directory"),
                (("--follow", "--user", "weak", "--password", "x", self.backup), "NOPERM")):
            self.quoris(*command, *words, status=1, says=error)
        self.follow(self.target)
        self.quoris(*command, "--follow", self.backup, status=1, says="in use")

    def test_users_are_restored_as_they_were_at_the_moment(self):
        source, = self.site()
        call(source, "ACL", "SETUSER", "former", "on", ">old")
        call(source, "ACL", "SETUSER", "app", "on", ">old")
        process = self.follow(source)
        self.catch_up(source)
        before = self.next_heartbeat()
        call(source, "ACL", "SETUSER", "app", "resetpass", ">new")
        self.catch_up(source)
        self.end(process)
        call(source, "ACL", "DELUSER", "former")
        self.follow(source)
        self.catch_up(source)
        self.quoris("restore", self.backup, "--users", *self.to)
        self.assertEqual(call(self.target, "ACL", "LIST"), call(source, "ACL", "LIST"))
        call(self.target, "ACL", "SETUSER", "former")
        self.quoris("restore", self.backup, "--users", "--replace", "--until", before, *self.to)
        self.assertEqual(call(self.target, "ACL", "USERS"), [b"app", b"default"])
        self.assertEqual(call(self.target, "AUTH", "app", "old"), b"OK")

    def test_settings_are_restored_as_they_were_at_the_moment(self):
        source, = self.site()
        self.follow(source)
        before = self.next_heartbeat()
        call(source, "CONFIG", "SET", "search-timeout", 4321)
        self.wait(lambda: "4321" in (self.backup / "quoris.users-log").read_text())
        for flags, is_changed in ((), True), (("--until", before), False):
            self.quoris("restore", self.backup, "--settings", *flags, *self.to)
            self.assertEqual(b"4321" in call(self.target, "CONFIG", "GET", "search-timeout"),
                             is_changed)

    def test_a_restore_of_the_directory_lets_it_continue(self):
        source, = self.site()
        self.follow(source, "--from", url(self.target))
        call(source, "FLUSHDB")
        self.catch_up(source)
        self.assertIn("flush", (self.backup / "quoris.marks").read_text())
        source.kill()
        self.wait(lambda: "not a member" in self.said())
        self.quoris("restore", self.backup, "--users", "--settings", *self.to)
        self.wait(lambda: self.said().count("following") == 2)
        self.check_current(self.target)
        self.assertNotIn("gap", self.said())

    def test_a_closed_stream_is_logged_as_a_reconnection(self):
        self.follow(self.target)

        def is_logged():  # an unread acknowledgement turns a close into a reset
            if "following" in self.said().splitlines()[-1]:
                call(self.target, "CLIENT", "KILL", "TYPE", "replica")
            return "the connection was closed, as at a switchover" in self.said()
        self.wait(is_logged)

    def test_a_backup_in_format_10_is_restored(self):
        with tarfile.open(os.path.join(FOLDER, "format10-backup.tar.xz")) as archive:
            archive.extractall(self.folder)
        self.quoris("check", self.backup, says="sound")
        said = self.quoris("restore", self.backup, "--before-flush", "--partial", *self.to)
        self.assertNotRegex(said, b"WARNING|MAY LACK", "--partial excuses only its age")
        self.assertEqual(call(self.target, "MGET", "greeting", "order:1"), [b"hello", b"paid"])


class ThreeNodes(ContinuousTest):
    NODES = 3

    def test_it_survives_a_failover_and_takes_bases_under_load(self):
        owner, *others = self.site()
        self.follow(owner, "--base-interval", "1s")
        with Bank(others) as bank:
            self.wait(lambda: self.said().count("new base") >= 2)
            bank.wait_for_transfers()
            self.quoris("restore", self.backup, *self.to)
        self.check_books(self.target, [0, 0])
        owner.kill()
        self.check_current(others[0])
        self.assertNotIn("gap", self.said())
        call(others[0], "FLUSHALL")
        self.catch_up(others[0])
        self.quoris("restore", self.backup, "--before-flush", *self.to)
        self.check_books(self.target, bank.acknowledged)


class Restarted(ContinuousTest):
    NODES = 3

    def test_it_finds_the_other_members_but_follows_no_stranger(self):
        named, *others = self.site()
        self.end(self.follow(named))
        named.kill()
        process = self.follow(named)
        self.check_current(others[0])
        self.assertNotIn("new base", self.said())
        self.end(process)

        for node in others:
            node.kill()
        stranger = start_quoris(started=False)
        stranger.port = others[0].port
        stranger.launch()
        self.addCleanup(stranger.stop)
        self.follow(named, until="not a member")
        self.wait(lambda: named.address in self.said().partition("not a member")[2])
        self.assertNotIn("new base", self.said())


class AnotherSource(ContinuousTest):
    def test_a_recovered_cluster_needs_consent_and_nothing_is_pruned_before(self):
        node, = self.cluster(1, "--bootstrap-expect", "1").nodes
        self.end(self.follow(node))
        (self.backup / "quoris.source").unlink()  # as release 0.5.0 left it
        self.refused(self.target)
        process = self.follow(node, "--base-interval", "1s")
        self.wait(lambda: node.ask("INCR", "counter") and "new base:" in self.said())
        self.end(process)
        self.assertNotIn("gap", self.said())
        files = set(self.backup.iterdir())

        node.terminate()
        self.quoris("recover", "--new-cluster", node.data)
        node.begin()
        moment(0.5)
        consent = self.refused(node, "--retention", "1s", "--new-source", "another")
        self.assertEqual(consent[1], node.info("cluster")["cluster_id"])
        self.wait(lambda: b"backup-refused" in node.call("INFO", "conditions"))
        self.assertEqual(set(self.backup.iterdir()), files)
        self.end(self.follow(node, *consent))
        self.follow(node)
        self.check_current(node)


class BesideAStandby(ContinuousTest):
    def attach(self, node):
        """Starts the backup, and returns a standby."""
        standby = start_quoris("--appendonly", "yes")
        self.addCleanup(standby.stop)
        follow(standby, node)
        self.follow(node)
        return standby

    def test_both_outlive_the_nodes_that_they_began_with(self):
        cluster = self.cluster(1, "--replication-factor", "1")
        old, = cluster.nodes
        standby = self.attach(old)
        new = cluster.add()
        new.begin()
        cluster.wait_agreed(2, PATIENCE_S)
        self.wait(lambda: self.said().count("following") > 1)
        self.wait(lambda: any(new.address in path.read_text()
                              for path in Path(standby.folder).rglob("quoris.role")))
        new.call("CLUSTER", "LEAVE", old.name)
        old.wait_for_the_end(LEAVE_S + PATIENCE_S)
        catch_up(standby, new)
        standby.kill()
        standby.start()
        catch_up(standby, new)
        self.check_current(new)
        self.assertEqual(full_syncs([new]), 0)

    def test_a_flush_node_by_node_is_followed_and_can_be_undone(self):
        nodes = self.cluster(3, "--partitions", "16").nodes
        call(nodes[0], "MSET", *range(200))
        standby = self.attach(nodes[0])

        def set_mode(mode):
            for node in nodes:
                call(node, "CONFIG", "SET", "cluster-client-mode", mode)

        set_mode("slots")
        for node in nodes:
            call(node, "FLUSHALL")
        set_mode("any")
        self.assertLess(call(nodes[0], "DBSIZE"), 100)
        self.assert_same(standby, nodes[0])
        self.catch_up(nodes[0])
        self.assertEqual(full_syncs(nodes), 2)
        self.quoris("restore", self.backup, "--before-flush", *self.to)
        self.assertEqual(call(self.target, "DBSIZE"), 100)


class Sharded(ThreeNodes):
    SHAPE = SHARDED


class FromRedis(ContinuousTest):
    def test_old_files_go_by_size_and_by_age(self):
        source = self.redis()
        process = self.follow(source, "--max-size-mb", "1")
        for _ in range(30):
            call(source, "SET", "key", os.urandom(100_000))
            self.catch_up(source)
        # Nothing is pruned while a base arrives. The margin is for one that begins before the end.
        self.wait(lambda: self.size() < 1_290_000)
        self.end(process)
        self.assertLess(self.size(), 1_400_000)
        self.assertEqual(self.quoris("check", self.backup).count(b"restorable from"), 1)
        moment(0.5)
        self.follow(source, "--retention", "1s")
        self.wait(lambda: call(source, "INCR", "n") and len(list(self.backup.glob("base-*"))) == 1)
        self.check_current(source)

    def test_a_redis_that_restarts_empty_is_refused_until_it_is_named(self):
        source = self.redis()
        process = self.follow(source)
        self.catch_up(source)
        source.kill()
        source.launch()
        self.wait(lambda: "restarted without keys" in self.said())
        self.end(process)
        call(source, "SET", "later", 1)
        consent = self.refused(source, "--retention", "1s")
        self.assertEqual(len(list(self.backup.glob("base-*"))), 1)
        self.follow(source, *consent)
        self.check_current(source)

    def test_a_new_id_is_followed_and_a_lost_history_is_kept(self):
        source, successor, stranger = self.redis(), self.redis(), self.redis("--requirepass", "x")
        call(successor, "REPLICAOF", "127.0.0.1", source.port)
        self.follow(source, "--from", url(successor), "--from", url(stranger))
        self.catch_up(source)
        self.wait(lambda: call(successor, "INFO", "keyspace").count(b"db0"))
        source.kill()
        call(successor, "REPLICAOF", "NO", "ONE")
        call(successor, "SET", "precious", 1)
        self.check_current(successor)
        self.assertNotIn("gap", self.said())
        lost = moment()
        successor.kill()
        with stranger.client() as client:
            client.call("AUTH", "x")
            client.call("SET", "strange", 1)
            client.call("CONFIG", "SET", "requirepass", "")
        self.wait(lambda: self.said().count("new base") == 2)
        self.check_current(stranger)
        self.quoris("restore", self.backup, "--until", lost, *self.to, status=1, says="a gap")
        self.quoris("restore", self.backup, "--until", lost, "--partial", *self.to)
        self.assertEqual(call(self.target, "GET", "precious"), b"1")


if __name__ == "__main__":
    unittest.main()
