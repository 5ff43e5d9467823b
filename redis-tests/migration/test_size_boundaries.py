"""Values on both sides of each size at which an encoding of Redis changes, moved between Quoris
and every other server (peers.py) in each way and direction. Each value is then read back in full,
because a server accepts a listpack that it can't walk, and crashes only when it does.
"""

import os
import random
import subprocess
import unittest

from support.datasets import peer_data
from support.fixtures.replicaof import MovingTest, info_of
from support.harness import ORACLE, QUORIS, quoris_is_oracle, start_quoris, wait_until
from support.peers import Peer, peers
from support.resp import Closed


def around(*numbers):
    return [number + step for number in numbers for step in (-1, 0, 1)]


# Redis 8.8 and Valkey 9.1 end a listpack's string of these sizes differently from older releases.
# The third such size, 268,435,450, is covered by the same code.
AMBIGUOUS = (16_378, 2_097_146)
# Where LZF begins, an element's head or back length grows, a ziplist's previous length grows, a
# list's node becomes a plain one, and an RDB length grows.
SIZES = [0, *around(20, 63, 125, 251, 4095, 8192, AMBIGUOUS[0], 16_383)]
INTEGERS = [*around(0, 12, *(sign * 2 ** bits for bits in (7, 12, 15, 23, 31) for sign in (1, -1))),
            2 ** 63 - 1, 2 ** 63, -2 ** 63, -2 ** 63 - 1]
# Where an RDB length grows, and where the default limits of the compact encodings lie.
COUNTS = around(64, 128, 512)
# With these, hashes and sorted sets of any element size stay listpacks or ziplists.
COMPACT = ("--hash-max-ziplist-value", "3000000", "--zset-max-ziplist-value", "3000000")


def collections_of(name, items):
    yield "RPUSH", f"list:{name}", *items
    yield "SADD", f"set:{name}", *items
    yield "HSET", f"hash:{name}", *(word for item in items for word in (item, item))
    yield "ZADD", f"zset:{name}", *(word for item in items for word in (1, item))


def commands_for(name, item):
    yield "SET", f"string:{name}", item
    yield from collections_of(name, (item, "last"))
    yield "XADD", f"stream:value:{name}", "1-1", "body", item, "kind", "order"
    yield "XADD", f"stream:value:{name}", "2-1", "body", "short", "kind", "order"
    yield "XADD", f"stream:field:{name}", "1-1", item, "first"


def common_commands():
    noise = random.Random(1)
    for size in SIZES:
        yield from commands_for(size, noise.randbytes(size))
    yield from commands_for("compressed", b"x" * AMBIGUOUS[0])
    for count in COUNTS:
        yield from collections_of(f"count:{count}", range(count))
    for number in INTEGERS:
        yield from commands_for(f"integer:{number}", number)
    # The entry stays in its listpack.
    yield "XADD", "stream:deleted", "1-1", "body", b"x" * AMBIGUOUS[0]
    yield "XADD", "stream:deleted", "2-1", "body", "short"
    yield "XDEL", "stream:deleted", "1-1"


def large_commands():
    for size in around(AMBIGUOUS[1]):
        yield from commands_for(size, b"x" * size)
    for count in (16_383, 16_384):
        yield "SADD", f"set:count:{count}", *range(count)
    # A listpack stops counting at 65,535 elements, and a stream's has 8 besides the entry's own.
    for count in (65_526, 65_528):
        yield "XADD", f"stream:count:{count}", "1-1", *range(count)


def is_ambiguous_stream(key):
    return key.startswith(b"stream:") and \
        key.split(b":")[-1].decode() in (*map(str, AMBIGUOUS), "compressed", "deleted")


def contents(server, keys=None):
    with server.client() as client:
        keys = client.call("KEYS", "*") if keys is None else keys
        kinds = peer_data.pipelined(client, [("TYPE", key) for key in keys])
        reads = [peer_data.READ_ALL[kind] for kind in kinds]
        values = client.pipeline([(read[0], key, *read[1:]) for key, read in zip(keys, reads)])
    normal = {b"set": sorted, b"hash": peer_data.flat_pairs}
    return {key: normal.get(kind, lambda same: same)(value.plain())
            for key, kind, value in zip(keys, kinds, values)}


@unittest.skipIf(quoris_is_oracle(), "only Quoris has these tools")
class Boundaries(MovingTest):
    commands = staticmethod(common_commands)

    @classmethod
    def setUpClass(cls):
        cls.peers = list({str(peer): peer for peer in (*peers(), Peer(ORACLE))}.values())
        cls.ours = cls.start_ours()
        cls.fill(cls.ours)
        cls.expected = contents(cls.ours)

    @classmethod
    def start_ours(cls):
        server = start_quoris()
        cls.addClassCleanup(server.stop)
        return server

    @classmethod
    def fill(cls, server):
        with server.client() as client:
            peer_data.in_batches(client, list(cls.commands()))

    def start(self, peer):
        server = peer.start("--repl-diskless-sync-delay", "0", *COMPACT)
        self.addCleanup(server.stop)
        return server

    def tool(self, *arguments):
        done = subprocess.run([QUORIS, *arguments], stdout=subprocess.PIPE, text=True,
                              stderr=subprocess.STDOUT, check=False)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def check_and_flush(self, server, way, refused=()):
        found = contents(server)
        wrong = [key for key in {*found, *self.expected}
                 if found.get(key) != (None if key in refused else self.expected.get(key))]
        self.assertEqual(wrong, [], way)
        with server.client() as client:
            client.call("FLUSHALL")

    def dump_and_restore(self, source, target):
        """Returns the keys that the target has refused for their version."""
        keys = list(self.expected)
        with source.client() as here, target.client() as there:
            payloads = here.pipeline([("DUMP", key) for key in keys])
            replies = [there.ask("RESTORE", key, 0, payload.value)
                       for key, payload in zip(keys, payloads)]
        return {key for key, reply in zip(keys, replies) if b"payload version" in reply.value}

    def replicate(self, target, source):
        self.follow(target, source)
        self.switch(target)

    def test_from_each_peer(self):
        target = self.start_ours()
        # A dump's listpacks reach other servers through Quoris's tools too.
        others = [self.start(peer) for peer in self.peers if peer.version in ((7, 4), (8, 8))]
        for peer in self.peers:
            with self.subTest(peer=str(peer)):
                source = self.start(peer)
                self.fill(source)
                with source.client() as client:
                    client.call("SAVE")
                for server in (target, *others):
                    self.tool("import", os.path.join(source.folder, "dump.rdb"),
                              "--to", f"127.0.0.1:{server.port}")
                    self.check_and_flush(server, f"import into {server.binary}")
                self.dump_and_restore(source, target)
                self.check_and_flush(target, "RESTORE")
                self.replicate(target, source)
                self.check_and_flush(target, "REPLICAOF")

    def load_export(self, target, *options):
        """Returns what the tool has printed."""
        target.kill()
        said = self.tool("export", "--rdb", os.path.join(target.folder, "dump.rdb"), "--overwrite",
                         "--from", f"127.0.0.1:{self.ours.port}", *options)
        target.launch()
        return said

    def await_load(self, target):
        def has_loaded():
            try:
                return info_of(target, "persistence").get("loading") == "0"
            except (OSError, Closed):
                return False

        wait_until(has_loaded, "the peer has loaded the export", 60)

    def test_to_each_peer(self):
        ambiguous = set(filter(is_ambiguous_stream, self.expected))
        for peer in self.peers:
            with self.subTest(peer=str(peer)):
                target = self.start(peer)
                self.tool("copy", f"127.0.0.1:{self.ours.port}", f"127.0.0.1:{target.port}")
                self.check_and_flush(target, "copy")
                if peer.version < (7, 0):
                    continue  # it reads none of Quoris's files and payloads
                is_current = peer.name == "redis" and peer.version >= (8, 8)
                refused = self.dump_and_restore(self.ours, target)
                self.assertLessEqual(refused, set() if is_current else ambiguous)
                self.check_and_flush(target, "RESTORE", refused)
                self.replicate(target, self.ours)
                self.check_and_flush(target, "REPLICAOF")
                self.load_export(target, "--for", str(peer).replace(" ", "-"))
                self.await_load(target)
                self.check_and_flush(target, "export --for")
                self.assertIn("needs Redis 8.8", self.load_export(target))
                if is_current:
                    self.await_load(target)
                    self.check_and_flush(target, "export")
                else:
                    wait_until(lambda target=target: not target.running, "the file is refused")
                    self.assertIn("Can't handle RDB format version 14", target.output())


class LargeBoundaries(Boundaries):
    commands = staticmethod(large_commands)


del MovingTest

if __name__ == "__main__":
    unittest.main()
