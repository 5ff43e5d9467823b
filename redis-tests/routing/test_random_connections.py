"""Random connections to all nodes of a cluster get what they would get from a single node.

    RANDOM_SEED=1234 redis-tests/run test_random_connections.py     # that session alone
    RANDOM_ROUNDS=500 redis-tests/run test_random_connections.py    # more sessions

Replies, published messages and the keys at the end must agree, and a client with tracking must
drop each key that the single node invalidates. test_random.py compares that node with Redis.
"""

import contextlib
import os
import time
import unittest

from support.cluster import SHARDED, Cluster
from support.compare import Pair, compare
from support.generators.random_collections import Command
from support.generators.random_connections import (CONNECTIONS, DATABASES, ORDERED_CHANNEL,
                                                   make_steps)
from support.generators.random_replies import differ, differ_in_transaction, written_words
from support.generators.session_player import CLOCK_MS, READERS, Difference
from support.harness import quoris_is_oracle, start_quoris, wait_until
from support.resp import DEADLINE_S, encode

STEPS = 50
ALL_READERS = {**READERS, b"stream": (["XRANGE", "-", "+"], "exact")}
# The last commands of a client that hangs up: a transaction across partitions, which follows all
# earlier commands. No other command uses its database.
LAST_DATABASE, LAST_KEYS = 9, ("last:1", "last:2")
LAST_COMMANDS = [("SELECT", LAST_DATABASE), ("MSETNX", LAST_KEYS[0], 1, LAST_KEYS[1], 1)]


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no cluster that behaves like one server")


def frames_of(commands):
    return b"".join(encode(command.words) for command in commands)


def take_pushes(client):
    """Returns the pushes that the server has sent so far."""
    client.ask("PING")
    pushes, client.pushes = client.pushes, []
    return [push.plain() for push in pushes]


class Play:
    """One session. Each connection number has a pair of clients, of caches and of listeners."""

    def __init__(self, stack, nodes, single, seed, setup):
        self.stack, self.single, self.setup = stack, single, setup
        self.nodes = [nodes[(seed + number) % len(nodes)] for number in range(CONNECTIONS)]
        self.admin = self.connect(0, 2)
        self.admin.ask("FLUSHALL")
        self.admin.ask("SELECT", LAST_DATABASE)
        self.clients = [self.connect(number, 2 + number % 2) for number in range(CONNECTIONS)]
        self.caches, self.listeners = {}, {}
        self.cached = {}  # by connection: the keys that the cluster has not invalidated
        self.begun = time.monotonic()

    def connect(self, number, protocol):
        pair = Pair(self.nodes[number], self.single, protocol)
        self.stack.callback(pair.close)
        for words in self.setup:
            pair.ours.call(*words)
        return pair

    def apart_ms(self):
        """Bounds the difference between the two times to live of a key."""
        return int((time.monotonic() - self.begun) * 1000) + CLOCK_MS

    def run(self, step):
        getattr(self, step.kind.replace("-", "_"))(step.connection, step.commands)
        for number, pair in self.caches.items():
            self.compare_invalidations(pair, self.cached[number])
        for pair in self.listeners.values():
            self.compare_messages(pair)

    # --- steps ----------------------------------------------------------------------------------

    def pipeline(self, number, commands):
        self.ask(self.clients[number], commands)

    def ask(self, pair, commands):
        pair.send_raw(frames_of(commands))
        queued = []
        for command in commands:
            ours, theirs = pair.ours.read(), pair.theirs.read()
            if theirs.raw == b"+QUEUED\r\n":
                queued.append(command)
                difference = compare(ours, theirs)
            elif command.name == b"EXEC":
                difference = differ_in_transaction(queued, ours, theirs, self.apart_ms())
            else:
                queued = [] if command.name == b"MULTI" else queued
                difference = differ(command, ours, theirs, self.apart_ms())
            if difference:
                raise Difference(f"{written_words(command)}\n    {difference}")

    def hang_up(self, number, commands):
        pair = self.connect(number, 2)
        pair.ours.send_raw(frames_of(commands) + b"".join(map(encode, LAST_COMMANDS)))
        pair.ours.close()
        pair.theirs.pipeline([command.words for command in commands])
        wait_until(lambda: self.admin.ours.call("EXISTS", *LAST_KEYS) == len(LAST_KEYS),
                   "the pipeline of the closed connection has run", DEADLINE_S)
        self.admin.ours.call("DEL", *LAST_KEYS)

    def cache(self, number, commands):
        if number not in self.caches:
            self.caches[number], self.cached[number] = self.connect(number, 3), set()
            self.caches[number].ask("CLIENT", "TRACKING", "ON")
        self.cached[number].update(command.words[1] for command in commands)
        self.ask(self.caches[number], commands)

    def subscribe(self, number, commands):
        if number not in self.listeners:
            self.listeners[number] = self.connect(number, 3)
        for command in commands:
            if difference := compare(*self.listeners[number].ask(*command.words)):
                raise Difference(f"{written_words(command)}\n    {difference}")

    # --- comparisons ----------------------------------------------------------------------------

    @staticmethod
    def compare_invalidations(pair, cached):
        """The cluster may invalidate later than the single node, and more keys."""
        def keys_in(pushes):
            return {key for _, keys in pushes for key in (cached if keys is None else keys)}

        def has_dropped_them():
            cached.difference_update(keys_in(take_pushes(pair.ours)))
            return cached.isdisjoint(changed)

        changed = keys_in(take_pushes(pair.theirs))
        wait_until(has_dropped_them, f"the cluster invalidates {changed & cached}", DEADLINE_S)

    @staticmethod
    def compare_messages(pair):
        def has_all():
            ours.extend(take_pushes(pair.ours))
            return len(ours) >= len(theirs)

        def in_promised_order(messages):
            return sorted(messages, key=lambda one: [] if one[-2] == ORDERED_CHANNEL else one)

        ours, theirs = [], take_pushes(pair.theirs)
        wait_until(has_all, f"the cluster delivers {theirs}", DEADLINE_S)
        if in_promised_order(ours) != in_promised_order(theirs):
            raise Difference(f"messages\n    cluster {ours}\n    single  {theirs}")

    def compare_keys(self):
        for database in DATABASES:
            self.ask(self.admin, [Command([b"SELECT", database]),
                                  Command([b"KEYS", b"*"], "unordered")])
            commands = []
            for key in self.admin.theirs.call("KEYS", "*"):
                (name, *arguments), how = ALL_READERS[self.admin.theirs.call("TYPE", key)]
                commands += [Command([name.encode(), key, *map(str.encode, arguments)], how),
                             Command([b"PTTL", key], "ms")]
            self.ask(self.admin, commands)


class Connections:
    """The tests, for a class with NODES and SEED."""

    ROUNDS = 3
    SHAPE = SHARDED

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(*cls.SHAPE)
        cls.addClassCleanup(cls.cluster.remove)
        cls.cluster.start(cls.NODES)
        cls.cluster.wait_takes_transactions()
        cls.cluster.wait_takes_streams()
        cls.single = start_quoris()
        cls.addClassCleanup(cls.single.stop)

    def play(self, seed, is_strict):
        # One partition keeps the order of all data commands in any case.
        steps = make_steps(seed, STEPS, is_strict or self.SHAPE != SHARDED)
        setup = [] if is_strict else [("CONSISTENCY", "ORDER", "RELAXED")]
        with contextlib.ExitStack() as stack:
            play = Play(stack, self.cluster.nodes, self.single, seed, setup)
            step = None
            try:
                for step in steps:
                    play.run(step)
                step = None
                play.compare_keys()
            except (Difference, AssertionError) as difference:
                where = "at the end"
                if step:
                    head = f"step {steps.index(step)}, {step.kind} @{step.connection}"
                    where = "\n  ".join([head, *map(written_words, step.commands)])
                self.fail(f"RANDOM_SEED={seed} (quoris: the cluster; redis: the single node), "
                          f"{where}\n-> {difference}")

    def play_all(self, is_strict):
        fixed = os.environ.get("RANDOM_SEED")
        rounds = 1 if fixed else int(os.environ.get("RANDOM_ROUNDS", self.ROUNDS))
        first = int(fixed or self.SEED + 5000 * is_strict)
        for seed in range(first, first + rounds):
            self.play(seed, is_strict)

    def test_relaxed_order(self):
        self.play_all(is_strict=False)

    def test_default_order(self):
        self.play_all(is_strict=True)


class OnePartition(Connections, unittest.TestCase):
    NODES, SEED, SHAPE = 3, 110_000, ()


class ThreeNodes(Connections, unittest.TestCase):
    NODES, SEED = 3, 130_000


class FiveNodes(Connections, unittest.TestCase):
    NODES, SEED = 5, 150_000


class Soak(Connections, unittest.TestCase):
    NODES, SEED, ROUNDS = 5, 170_000, 100
