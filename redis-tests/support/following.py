"""Fixtures for tests in which a server or a tool follows Quoris."""

import os
import socket
import time

from support.cluster import ClusterTest
from support.datasets.contents import contents
from support.fixtures.replicaof import info_of
from support.harness import ORACLE, Server, need_oracle, start_quoris, wait_until
from support.resp import encode

PATIENCE_S = 30
EVICTION_CHECK_S = 5


def call(server, *words):
    with server.client() as client:
        return client.call(*words)


def full_syncs(servers):
    """Counts the full syncs that these servers have served since they started."""
    return sum(int(info_of(server, "stats")["sync_full"]) for server in servers)


def wait_for_link(follower):
    wait_until(lambda: info_of(follower).get("master_link_status") == "up", "the link is up",
               PATIENCE_S)


def follow(follower, source, *options):
    call(follower, "REPLICAOF", "127.0.0.1", source.port, *options)
    wait_for_link(follower)


def is_cache(server):
    return info_of(server, "memory")["maxmemory_policy"] != "noeviction"


def catch_up(follower, source):
    """Writes the key `token` at the source, and waits until the follower has it."""
    token = os.urandom(8).hex().encode()
    with source.client() as writer, follower.client() as reader:
        wait_until(lambda: not writer.ask("SET", "token", token).is_error, "a write", PATIENCE_S)
        check_at = time.monotonic() + EVICTION_CHECK_S

        def has_arrived():
            # LRU counts whole seconds, so a full cache may evict the newest key.
            if time.monotonic() > check_at and is_cache(source):
                writer.ask("SET", "token", token, "NX")
            return reader.ask("GET", "token").value == token

        wait_until(has_arrived, "the follower catches up", PATIENCE_S)


class RawFollower:
    """A follower that reads only when the test says so. `offset` counts the stream's bytes."""

    def __init__(self, server):
        self.socket = socket.socket()
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
        self.socket.settimeout(PATIENCE_S)
        self.socket.connect(("127.0.0.1", server.port))
        self.input = self.socket.makefile("rb")
        self.id, self.offset = "?", -2

    def close(self):
        self.input.close()
        self.socket.close()

    def send(self, *words):
        self.socket.sendall(encode(words))

    def line(self):
        """Skips keepalive newlines. Returns an empty string if the connection is closed."""
        while (line := self.input.readline()) == b"\n":
            pass
        return line.decode().strip()

    def ask(self, *words):
        self.send(*words)
        return self.line()

    def psync(self, like=None):
        """Resumes where the follower `like` stopped. Returns the reply's first word."""
        if like:
            self.id, self.offset = like.id, like.offset
        kind, *rest = self.ask("PSYNC", self.id, self.offset + 1).split()
        if kind == "+FULLRESYNC":
            self.id, self.offset = rest[0], int(rest[1])
        return kind

    def snapshot(self):
        return self.input.read(int(self.line()[1:]))

    def command(self):
        words = [self.input.read(int(self.line()[1:]) + 2)[:-2]
                 for _ in range(int(self.line()[1:]))]
        self.offset += len(encode(words))
        return words

    def next_write(self):
        while (words := self.command())[0].upper() in (b"PING", b"SELECT", b"FUNCTION"):
            pass
        return words

    def acknowledge(self):
        self.send("REPLCONF", "ACK", self.offset)


class FollowingTest(ClusterTest):
    """NODES is 1 for a standalone node. SHAPE applies to clusters."""

    NODES = 1

    def site(self, *arguments):
        """Starts Quoris, and returns its nodes, beginning with the journal's owner."""
        if self.NODES > 1:
            return self.cluster(self.NODES, *arguments).primary_first()
        node = start_quoris(*arguments)
        self.addCleanup(node.stop)
        return [node]

    def redis(self, *arguments, binary=ORACLE):
        """Starts a Redis or Valkey, which exits if a replicated command fails."""
        need_oracle()
        server = Server(binary, "--repl-diskless-sync-delay", "0",
                        "--propagation-error-behavior", "panic", *arguments)
        self.addCleanup(server.stop)
        return server

    def raw_follower(self, server):
        follower = RawFollower(server)
        self.addCleanup(follower.close)
        return follower

    def assert_same(self, follower, source):
        catch_up(follower, source)
        with follower.client() as copy, source.client() as original:
            self.assertEqual(contents(copy), contents(original))
