"""While no fsync returns, no client learns of a write: each kind of write against each observer.

A read may answer with the state before the write, or wait. Messages, keyspace events and blocked
clients must wait. An invalidation may come early, because it carries no value: the read that it
provokes is among the observers. A slow machine can make this test miss a fault, but not invent one.
"""

import json
import os
import select
import time
import unittest
from typing import NamedTuple

from support.cluster import FORM_S, SHARDED, ClusterTest
from support.harness import quoris_is_oracle, wait_until
from support.http_client import JSON, Http
from support.ports import free_port
from support.power_cut import DurableTest, PowerCut

RUN_S = 0.3  # for a write to run; one across partitions is not counted before its commit
WINDOW_S = 0.03  # in which a reply that doesn't wait would arrive
TTL_MS = 20
EXPIRY_CYCLE_S = 0.15
ARGUMENTS = ("--appendonly", "yes", "--notify-keyspace-events", "KEA")


class Write(NamedTuple):
    """Each field holds commands that are separated by semicolons."""

    setup: str
    commands: str
    read: str = "GET k"
    blocked: str = ""  # waits from before the write, and is served by it
    wait_s: float = 0  # until the write shows


STRING, HASH, LIST = "SET k old", "HSET k f old", "RPUSH k a b"
STREAM = "XADD k 1-1 f old; XGROUP CREATE k g 0"
SCRIPT = "redis.call('PUBLISH','news',1)redis.call('SET','k','new')"
WRITES = (
    Write("", "SET k new"),
    Write(STRING, "APPEND k more"),
    Write(STRING, "DEL k"),
    Write(STRING, "EXPIREAT k 4000000000", "EXPIRETIME k"),
    Write(STRING, f"PEXPIRE k {TTL_MS}", wait_s=2 * TTL_MS / 1000),
    Write(STRING, f"SET k new PX {TTL_MS}", wait_s=EXPIRY_CYCLE_S),
    Write(STRING, "RENAME k other", "GET other"),
    Write("SET other old", "COPY other k"),
    Write(STRING, "MOVE k 1"),
    Write(STRING, "SWAPDB 0 1"),
    Write(STRING, "FLUSHALL"),
    Write(STRING, "MULTI; PUBLISH news 1; SET k new; EXEC"),
    Write(STRING, f"EVAL {SCRIPT} 1 k"),
    Write(STRING, "SET k new; PUBLISH news 1"),
    Write("SET k old; RPUSH other k", "SET k new", "SORT_RO other BY nosort GET *"),
    Write(HASH, "HSET k f new", "HGETALL k"),
    Write(HASH, "HDEL k f", "HGETALL k"),
    Write(HASH, f"HPEXPIRE k {TTL_MS} FIELDS 1 f", "HGETALL k", wait_s=EXPIRY_CYCLE_S),
    Write(HASH + " g old", f"HPEXPIRE k {TTL_MS} FIELDS 1 f", "HLEN k", wait_s=EXPIRY_CYCLE_S),
    Write(HASH, f"PEXPIRE k {TTL_MS}", "HGETALL k", wait_s=2 * TTL_MS / 1000),
    Write(LIST, "LPOP k", "LRANGE k 0 -1"),
    Write("", "RPUSH k a b", "LLEN k", "BLPOP k 0"),
    Write("SADD k a", "SMOVE k other a", "SUNION other"),
    Write("", "ZADD k 1 a 2 b", "ZCARD k", "BZPOPMIN k 0"),
    Write("PFADD k a", "PFADD k b", "PFCOUNT k"),
    Write(STREAM, "XADD k 2-1 f new", "XLEN k", "XREAD BLOCK 0 STREAMS k 1-1"),
    Write(STREAM, "XDEL k 1-1", "XREAD BLOCK 1 STREAMS k 0"),
    Write(STREAM, "XREADGROUP GROUP g ann STREAMS k >", "XPENDING k g"),
    Write("JSON.SET k $ [1]", "JSON.ARRAPPEND k $ 2", "JSON.GET k"),
    Write("BF.ADD k a", "BF.ADD k b", "BF.EXISTS k b"),
)
READS = (
    "EXISTS k", "TYPE k", "DUMP k", "OBJECT ENCODING k", "MGET other k", "KEYS k", "SCAN 0 MATCH k",
    "DBSIZE", "MULTI; EXISTS k; EXEC", "EVAL_RO return(redis.call('DUMP','k')) 1 k",
    "FT.SEARCH index *", "FT.AGGREGATE index * LOAD 1 f",
)


class Connection:
    def __init__(self, client):
        self.client, self.unanswered = client, 0

    def send(self, commands):
        for command in filter(None, commands.split(";")):
            self.client.send(*command.split())
            self.unanswered += 1
        return self

    def arrived(self):
        replies = []
        while self.unanswered and not self.client.silent():
            replies.append(self.client.read().raw)
            self.unanswered -= 1
        return replies

    def rest(self):
        count, self.unanswered = self.unanswered, 0
        return [self.client.read().raw for _ in range(count)]


class HttpConnection:
    def __init__(self, port):
        self.client, self.is_open = Http(port).connection, False

    def send(self, command):
        self.client.request("POST", "/commands", json.dumps(command.split()), JSON)
        self.is_open = True
        return self

    def arrived(self):
        return self.rest() if select.select([self.client.sock], [], [], 0)[0] else []

    def rest(self):
        was_open, self.is_open = self.is_open, False
        return [self.client.getresponse().read()] if was_open else []


class Observers:
    """The clients of one node."""

    def __init__(self, test, node, http_port):
        def connect(protocol=2):
            return Connection(test.enterContext(node.client(protocol)))

        self.readers = [*(connect() for _ in range(len(READS) + 1)), HttpConnection(http_port)]
        test.addCleanup(self.readers[-1].client.close)
        self.watcher, self.subscriber, self.cache = connect(), connect().client, connect(3).client
        self.subscriber.call("PSUBSCRIBE", "*")
        self.cache.call("CLIENT", "TRACKING", "ON", "BCAST")

    def reads(self, write):
        return zip(self.readers, (*READS, write.read, write.read), strict=True)

    def skip_messages(self):
        while self.subscriber.read().plain()[2] != b"marker":
            pass
        self.cache.call("PING")
        self.cache.pushes.clear()


class Matrix:
    def check_all(self, nodes, http_ports, disks):
        self.disks = disks
        self.admins = [self.enterContext(node.client()) for node in nodes]
        self.observers = [Observers(self, *each) for each in zip(nodes, http_ports)]
        writers = [Connection(self.enterContext(node.client())) for node in nodes]
        waiters = [Connection(self.enterContext(node.client())) for node in nodes]
        for number, write in enumerate(WRITES):
            # The first value of a newer format blocks the node until the directory has noted it.
            self.prepare(writers[0], write)
            writers[0].send(write.commands).rest()
            self.check(write, writers[number % len(nodes)], waiters[number // 2 % len(nodes)])

    def prepare(self, writer, write):
        replies = writer.send(f"FLUSHALL; FT.CREATE index SCHEMA f TAG;{write.setup}").rest()
        self.assertEqual([reply for reply in replies if reply.startswith(b"-")], [], write)
        writer.send("PUBLISH marker 1").rest()
        for observers in self.observers:
            observers.skip_messages()

    def total(self, section, field):
        lines = [line for admin in self.admins for line in admin.call("INFO", section).split()]
        return sum(int(line.split(b":")[1]) for line in lines if line.startswith(field + b":"))

    def changes(self):
        return self.total("persistence", b"rdb_changes_since_last_save")

    def check(self, write, writer, waiter):
        self.prepare(writer, write)
        reads = [read for observers in self.observers for read in observers.reads(write)]
        before = [reader.send(commands).rest() for reader, commands in reads]
        for observers in self.observers:
            observers.watcher.send("WATCH k; MULTI; EXISTS k").rest()
        if write.blocked:
            waiter.send(write.blocked)
            wait_until(lambda: self.total("clients", b"blocked_clients"), "the client blocks")
        changes = self.changes()
        for disk in self.disks:
            disk.hold_syncs()
        try:
            writer.send(write.commands)
            end = time.monotonic() + RUN_S
            while self.changes() == changes and time.monotonic() < end:
                time.sleep(0.002)
            time.sleep(write.wait_s)
            self.check_nothing_shows(write, reads, before)
            self.assertEqual(waiter.arrived(), [], write)
            writer.arrived()
            self.assertTrue(writer.unanswered, f"{write} is acknowledged")
        finally:
            for disk in self.disks:
                disk.heal()
        for connection in (writer, waiter, *(reader for reader, _ in reads),
                           *(observers.watcher for observers in self.observers)):
            connection.rest()
        if not write.commands.startswith("SWAPDB"):  # which Redis doesn't announce either
            for observers in self.observers:
                self.assertEqual(observers.cache.read_push().plain()[0], b"invalidate", write)

    def check_nothing_shows(self, write, reads, before):
        for observers in self.observers:
            observers.watcher.send("EXEC")
        for reader, commands in reads:
            reader.send(commands)
        time.sleep(WINDOW_S)
        for (reader, commands), old in zip(reads, before):
            arrived = reader.arrived()
            self.assertEqual(arrived, old[:len(arrived)], f"{commands} shows {write}")
        for observers in self.observers:
            self.assertNotIn(b"*-1\r\n", observers.watcher.arrived(), f"WATCH shows {write}")
            self.assertTrue(observers.subscriber.silent(), f"a message shows {write}")


@unittest.skipIf(quoris_is_oracle(), "Redis blocks during an fsync")
class Standalone(Matrix, DurableTest):
    def test_no_client_learns_of_an_unsynced_write(self):
        port = free_port()
        self.start_server(*ARGUMENTS, "--http-port", str(port))
        self.check_all([self.server], [port], [self.power])


@unittest.skipIf(quoris_is_oracle(), "Redis has no such cluster")
class Replicated(Matrix, ClusterTest):
    def test_no_client_learns_of_an_unsynced_write(self):
        cluster, ports, disks = self.cluster(0, *ARGUMENTS), [free_port() for _ in range(3)], []
        for port in ports:
            node = cluster.add("--http-port", str(port))
            os.mkdir(node.data)
            disks.append(PowerCut(node.data, os.path.join(node.folder, "side")))
            node.environment.update(disks[-1].environment())
            node.may_serve_alone = False
            node.begin()
        cluster.wait_agreed(3, FORM_S)
        cluster.wait_settled()
        cluster.wait_formed()
        self.check_all(cluster.nodes, ports, disks)


class Sharded(Replicated):
    SHAPE = SHARDED
