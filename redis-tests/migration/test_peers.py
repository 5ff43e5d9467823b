"""Real servers of other versions (peers.py): their files and their streams of commands come in
whole, values go both ways, and newer commands answer as theirs do.

What each has in its keys: peer_data.py.
"""

import glob
import os
import random
import subprocess
import unittest

from support.compare import Pair, compare
from support.datasets import peer_data
from support.fixtures.cluster_mode import REDIS_ARGUMENTS, is_ok, start_founder
from support.fixtures.moving import Writer
from support.fixtures.replicaof import MovingTest, info_of
from support.generators.random_fields import FieldWords
from support.harness import QUORIS, quoris_is_oracle, start_quoris, wait_until
from support.peers import newest, peers
from support.transcript import CASES, NEWER, CaseFile, Player, sections, split_line

SOME_LEFT_OUT = 3
KEYS = 100
WRITTEN = 3000  # commands while the copy follows
ROUNDS, AT_ONCE = 20, 200  # random commands
SLOT_STATS = """
SLOTSRANGE 0 3
SLOTSRANGE 3 0
SLOTSRANGE 0 16384
SLOTSRANGE x 4
SLOTSRANGE 0
SLOTSRANGE 0 1 2
SLOTSRANGE 800 900
ORDERBY key-count LIMIT 3
ORDERBY key-count ASC LIMIT 3
ORDERBY KEY-COUNT LIMIT 3 DESC
ORDERBY key-count LIMIT 0
ORDERBY key-count LIMIT 16385
ORDERBY key-count LIMIT
ORDERBY key-count LIMIT 1 LIMIT 2
ORDERBY key-count ASC DESC
ORDERBY key-count FOO
ORDERBY cpu-usec
ORDERBY
FOO""".split("\n")[1:]


def is_written_anew(client):
    said = client.call("INFO", "persistence")
    return b"aof_rewrite_in_progress:0" in said and b"aof_rewrite_scheduled:0" in said


@unittest.skipIf(quoris_is_oracle(), "only Quoris imports")
class Import(unittest.TestCase):
    def check_import(self, path, source, peer, has_more):
        target = start_quoris()
        self.addCleanup(target.stop)
        done = subprocess.run([QUORIS, "import", path, "--to", f"127.0.0.1:{target.port}"],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
                              text=True)
        self.assertEqual(done.returncode, SOME_LEFT_OUT if has_more else 0, done.stdout)
        self.assertEqual(peer_data.differences(source, target), [])
        with target.client() as client:
            if has_more:
                for key, kind in peer_data.ONLY_IN_REDIS_8.items():
                    self.assertIn(f'NOT TAKEN: {kind}, 1 time: "{key.decode()}"', done.stdout)
                self.assertTrue(peer_data.is_like_redis_8(client))
            if peer.version >= (7, 0):
                self.assertIn("loaded 1 library of functions", done.stdout)
                self.assertEqual(client.call("FCALL", "from_a_peer", 0), 1)

    def check_files_of(self, peer):
        source = peer.start("--appendonly", "yes")
        self.addCleanup(source.stop)
        with source.client() as client:
            peer_data.fill(client)
            has_more = peer_data.fill_of_redis_8(client)
            client.call("SAVE")
            self.check_import(os.path.join(source.folder, "dump.rdb"), source, peer, has_more)
            client.call("BGREWRITEAOF")
            wait_until(lambda: is_written_anew(client), "the log is written anew", 30)
            client.call("RPUSH", "list:words:5", "later")
            client.call("XREADGROUP", "GROUP", "12", "ann", "COUNT", 5, "STREAMS", "stream:101",
                        ">")
        # The log doesn't tell all of what was read: it counts what its own server makes of it.
        source.kill()
        source.start()
        with source.client() as client:
            wait_until(lambda: not client.ask("DBSIZE").is_error, "the log is loaded")
        self.check_import(source.folder, source, peer, has_more)

    def test_dumps_and_logs(self):
        for peer in peers():
            with self.subTest(peer=str(peer)):
                self.check_files_of(peer)


@unittest.skipIf(quoris_is_oracle(), "redis-server doesn't follow newer ones")
class Replicaof(MovingTest):
    def check_moving_from(self, peer):
        source = peer.start("--repl-diskless-sync-delay", "0")
        self.addCleanup(source.stop)
        target = start_quoris()
        self.addCleanup(target.stop)
        with source.client() as client:
            peer_data.fill(client)
        writer = Writer(source, KEYS)
        writer.fill()
        writer.start()
        self.follow(target, source)
        seen = writer.written
        wait_until(lambda: writer.written > seen + WRITTEN, "it goes on writing", 30)
        writer.stop()
        self.wait_in_line(target, source)
        self.assertEqual(info_of(target)["master_not_taken_kinds"], "")
        self.switch(target)
        self.assertEqual(peer_data.differences(source, target), [])
        if peer.version >= (7, 0):
            with target.client() as client:
                self.assertEqual(client.call("FCALL", "from_a_peer", 0), 1)

    def test_a_writer_that_never_stops(self):
        for peer in peers():
            with self.subTest(peer=str(peer)):
                self.check_moving_from(peer)


class Values(unittest.TestCase):
    """DUMP and RESTORE. Who doesn't know a form says so, and nothing is there then."""

    def copied(self, source, target, refused=()):
        for client in (source, target):
            client.call("FLUSHALL")
        peer_data.fill(source)
        # A payload has no TTL. List the keys again afterwards, because one may have expired.
        source.pipeline([("PERSIST", key) for key in source.call("KEYS", "*")])
        keys = source.call("KEYS", "*")
        payloads = source.pipeline([("DUMP", key) for key in keys])
        replies = target.pipeline([("RESTORE", key, 0, payload.value)
                                   for key, payload in zip(keys, payloads)])
        said = {key: reply.value for key, reply in zip(keys, replies) if reply.value != b"OK"}
        self.assertEqual(said, dict.fromkeys(refused, b"ERR Bad data format"))
        taken = [key for key in keys if key not in refused]
        self.assertEqual(peer_data.compared(peer_data.look(source, taken),
                                            peer_data.look(target, taken)), [])

    def test_both_ways(self):
        ours = start_quoris()
        self.addCleanup(ours.stop)
        for peer in peers():
            theirs = peer.start()
            self.addCleanup(theirs.stop)
            with self.subTest(peer=str(peer)), ours.client() as here, theirs.client() as there:
                self.copied(there, here)
                if peer.version < (7, 0):
                    here.call("SET", "a", "b")
                    self.assertIn(b"payload version",
                                  there.ask("RESTORE", "a", 0, here.call("DUMP", "a")).value)
                    continue
                knows = peer.name == "redis" and peer.version >= (7, 4)
                self.copied(here, there, () if knows else peer_data.TIMED)


class Beside(unittest.TestCase):
    """The same commands to Quoris and to the newest of the others, in both protocols: the replies
    are the same bytes."""

    def start(self, name, *arguments):
        """Quoris and the other."""
        servers = start_quoris(), newest(name).start(*arguments)
        for server in servers:
            self.addCleanup(server.stop)
        return servers

    def pairs(self, servers):
        for protocol in (2, 3):
            pair = Pair(*servers, protocol)
            self.addCleanup(pair.close)
            pair.ask("FLUSHALL")
            yield pair

    def check_recorded(self, name):
        """Those that test_newer.py plays from a file, with the replies of that time."""
        found = []
        servers = self.start(name)
        with servers[0].client() as client:
            client.ask("CONFIG", "SET", "stream-idmp-always-show", "yes")
        for pair in self.pairs(servers):
            for path in glob.glob(os.path.join(NEWER, f"{name}_*.txt")):
                for title, commands in sections(path):
                    pair.ask("FLUSHALL")
                    for line, _ in commands:
                        difference = compare(*pair.ask(*split_line(line)))
                        if difference:
                            found.append(f"{title}: {line}\n    {difference}")
        self.assertEqual(found, [], "\n".join(found))

    def test_what_was_recorded_of_redis(self):
        self.check_recorded("redis")

    def test_what_was_recorded_of_valkey(self):
        self.check_recorded("valkey")

    def test_random_words_about_fields(self):
        words = FieldWords(random.Random(int(os.environ.get("RANDOM_SEED", "1"))))
        for pair in self.pairs(self.start("redis")):
            for _ in range(ROUNDS):
                commands = [words.command() for _ in range(AT_ONCE)]
                replies = [client.pipeline(commands) for client in (pair.ours, pair.theirs)]
                for place, (ours, theirs) in enumerate(zip(*replies)):
                    self.assertIsNone(compare(ours, theirs), f"of {commands[:place + 1]}")
                pair.ask("FLUSHALL")

    def test_whom_client_kill_chooses(self):
        self.play_beside_valkey("client_kill.txt")

    def test_commands_of_valkey(self):
        self.play_beside_valkey("valkey.txt")

    def play_beside_valkey(self, name):
        cases = CaseFile(os.path.join(CASES, "newer", name))
        servers = self.start("valkey")
        for section in cases.sections:
            for protocol in cases.protocols:
                with self.subTest(section=section.title, protocol=protocol):
                    player = Player(*servers, protocol)
                    player.play(section)
                    self.assertEqual(player.differences, [], "\n".join(player.differences))

    def test_keys_of_slots(self):
        founder = start_founder()
        self.addCleanup(founder.stop)
        for name in ("redis", "valkey"):
            theirs = newest(name).start(*REDIS_ARGUMENTS)
            self.addCleanup(theirs.stop)
            with theirs.client() as client:
                client.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            wait_until(lambda theirs=theirs: is_ok(founder) and is_ok(theirs), "slots are served")
            for pair in self.pairs((founder, theirs)):
                for number in range(20):
                    pair.ask("SET", f"{{{number % 5}}}{number}", "x")
                for words in SLOT_STATS:
                    with self.subTest(beside=name, words=words):
                        replies = pair.ask("CLUSTER", "SLOT-STATS", *words.split())
                        self.assertIsNone(compare(*replies))


del MovingTest

if __name__ == "__main__":
    unittest.main()
