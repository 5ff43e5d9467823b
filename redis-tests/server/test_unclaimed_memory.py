"""Whatever a command leaves behind, some module accounts for it, and a full node limits it.

Each trial repeats one command: on a node with room, from connections that then stay idle, and on a
full node. CI runs a sample. GROWTH_MINUTES=15 goes through the whole command table, from
GROWTH_SEED on, and GROWTH_LOG names a file that lists the trials. GROWTH_TRIAL=N repeats one. In a
build with planted bugs, PLANTED_BUG names a check to remove.
"""

import contextlib
import itertools
import os
import random
import re
import time
import unittest

from support.cluster import Cluster, text
from support.generators.command_samples import FILLERS, table_commands
from support.generators.growth import POOL, Repetition, key_commands
from support.harness import QUORIS, quoris_is_oracle, start_quoris, wait_until
from support.releases import start_release
from support.resp import Closed, encode

KIB = 2**10
LIMIT = ("--memory-limit", "48mb")
BATCH = 200
CONNECTIONS = 200
COMMANDS_PER_CONNECTION = 10
TRIALS_PER_SITE = 100
SETTLE_S = 30
POOLED_READERS = 256
WARM_UP_BYTES_MAX = 2 * KIB * KIB  # more may leave no room to fill the pools
POOLED_REPLY = """
local items, item = {}, string.rep('x', 4000)
for i = 1, 600 do items[i] = item end
return items"""
# Sizes in the accounts are estimates.
UNCLAIMED_BYTES = 128 * KIB
UNCLAIMED_SHARE = 0.25
# The last write that is admitted may double a table.
EXCESS_BYTES = 96 * KIB
# These end the connection or its replies.
LEFT_OUT = {"quit", "client|reply", "client|kill", "client|pause"}


def books(client):
    """Returns the heap, its unclaimed part, and how far the data is above its highest limit."""
    info = client.call("INFO", "memory")
    used, unclaimed, data, limit = map(int, re.search(
        rb"used_memory:(\d+).*mem_unclaimed:(-?\d+).*mem_budget_data:used=(\d+),limit=(\d+)", info,
        re.DOTALL).groups())
    return used, unclaimed, data - limit


def all_commands(client):
    """Those about the connection come on top of those about data."""
    commands = list(table_commands(client, ("key", "string", "pattern", "integer")))
    docs = text(client.call("COMMAND", "DOCS"))
    for doc in list(docs.values()):
        docs.update(doc.get("subcommands", {}))
    known = {name for name, _, _ in commands} | LEFT_OUT
    return commands + [(name, "string", doc["arguments"]) for name, doc in sorted(docs.items())
                       if doc["group"] in ("connection", "transactions") and "arguments" in doc
                       and name not in known]


class Site:
    """One node or three. Clients connect to the last, and the books of all are checked."""

    def __init__(self, stack, size):
        if size == 1:
            self.nodes = [start_quoris(*LIMIT)]
            stack.callback(self.nodes[0].stop)
        else:
            cluster = Cluster(*LIMIT, "--partitions", "1", "--appendonly", "no")
            stack.callback(cluster.remove)
            self.nodes = start_release(cluster, QUORIS, size).primary_first("k")
        self.observers = [stack.enter_context(node.client(3)) for node in self.nodes]
        self.client = self.observers[0]
        self.commands = all_commands(self.client)
        self.blocking = {name for name, _, _ in self.commands if name in ("wait", "waitaof")
                         or b"blocking" in self.client.call("COMMAND", "INFO", name)[0][2]}

    def fill_pools(self):
        """Buffers are kept for reuse, up to a limit. A pool that is full can't grow."""
        for node, observer in zip(self.nodes, self.observers):
            with contextlib.ExitStack() as stack:
                clients = [stack.enter_context(node.client()) for _ in range(POOLED_READERS)]
                for client in clients:
                    client.send_raw(b"PING\r\nPI")
                for client in clients:
                    client.read()
                for client in clients:
                    client.send_raw(b"NG\r\n")
                for client in clients:
                    client.read()
            observer.call("EVAL", POOLED_REPLY, 0)
            wait_until(lambda one=observer: b"resp=2" not in one.call("CLIENT", "LIST"),
                       "the connections are closed", SETTLE_S)

    def reset(self, group):
        for words in (("FLUSHALL",), ("SCRIPT", "FLUSH"), ("FUNCTION", "FLUSH")):
            self.client.call(*words)
        for words in key_commands(group) if group in FILLERS else ():
            self.client.call(*words)

    def repeat(self, client, draw, numbers):
        """Inside a script, a command can't block. The last reply marks the end of the others."""
        script = ("EVAL", "redis.pcall(unpack(ARGV))", 0) if draw.name in self.blocking else ()
        for first in range(0, len(numbers), BATCH):
            client.send_raw(b"".join(encode((*script, *draw.words(number)))
                                     for number in numbers[first:first + BATCH]))
            client.skip_replies()

    @contextlib.contextmanager
    def claiming_growth(self):
        self.fill_pools()
        before = list(map(books, self.observers))
        yield
        for observer, (used_before, unclaimed_before, _) in zip(self.observers, before):
            growth = []

            def is_claimed(observer=observer, growth=growth, start=(used_before, unclaimed_before)):
                growth[:] = (now - then for now, then in zip(books(observer), start))
                return growth[1] <= UNCLAIMED_BYTES + UNCLAIMED_SHARE * max(growth[0], 0)

            with contextlib.suppress(AssertionError):
                wait_until(is_claimed, "buffers are freed, and clients are counted", SETTLE_S)
            assert is_claimed(), f"the heap grew by {growth[0]} bytes, {growth[1]} unclaimed"

    def check_commands(self, draw, setup):
        self.reset(draw.group)
        with Talker(self.nodes[-1], setup) as client:
            before = books(self.client)[2]
            self.repeat(client, draw, range(BATCH))  # for what is allocated once
            if books(self.client)[2] > before + WARM_UP_BYTES_MAX:
                self.reset(draw.group)
            with self.claiming_growth():
                self.repeat(client, draw, range(BATCH, POOL))

    def check_idle_connections(self, draw, setup):
        self.reset(None)
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(Talker(self.nodes[-1], setup))
                       for _ in range(CONNECTIONS)]
            numbers = itertools.count()
            blocks = draw.name in self.blocking

            def send(client):
                for _ in range(1 if blocks else COMMANDS_PER_CONNECTION):
                    client.send_raw(encode(draw.words(next(numbers))))
                if not blocks:
                    client.skip_replies()

            send(clients[0])
            with self.claiming_growth():
                for client in clients[1:]:
                    send(client)
                self.observers[-1].call("PING")

    def fill(self):
        """Fills the node, and then its margin with consumers, as far as it admits them."""
        self.client.call("XGROUP", "CREATE", "margin", 1, 0, "MKSTREAM")
        for size, words in ((30_000, lambda name: ("SET", name, 1)),
                            (3000, lambda name: ("XAUTOCLAIM", "margin", 1, name, 0, 0))):
            for number in range(48 * KIB * KIB // 30_000):
                if self.client.ask(*words(f"{number:0{size}}")).is_error:
                    break

    def evicted_clients(self):
        stats = self.observers[-1].call("INFO", "stats")
        return int(re.search(rb"evicted_clients:(\d+)", stats)[1])

    def check_full_node(self, draw, setup):
        self.reset(draw.group)
        self.fill()
        batches = (range(first, first + BATCH) for first in range(0, POOL, BATCH))
        for batch in batches:
            evicted = self.evicted_clients()
            try:
                with Talker(self.nodes[-1], setup) as client:
                    for numbers in itertools.chain([batch], batches):
                        self.repeat(client, draw, numbers)
            except (Closed, ConnectionError):
                # A full node sheds a client with many replies or subscriptions.
                assert self.evicted_clients() > evicted, "a connection was closed without a reason"
        excess = books(self.client)[2]
        assert excess <= EXCESS_BYTES, f"the data is {excess} bytes above its highest limit"

    def trial(self, draw, setup=()):
        self.check_commands(draw, setup)
        self.check_idle_connections(draw, setup)
        self.check_full_node(draw, setup)


class Talker:
    """A connection whose replies don't matter, and may be pushed messages."""

    END = b"the end of the replies"

    def __init__(self, node, setup):
        self.client = node.client(3)
        self.send_raw = self.client.send_raw
        if setup:
            self.client.call(*setup)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.client.close()

    def skip_replies(self):
        self.client.send("PING", self.END)
        tail = b""
        while self.END not in tail:
            received = self.client.socket.recv(1 << 18)
            if not received:
                raise Closed("before the last reply")
            tail = tail[-len(self.END):] + received


TRACKING = ("CLIENT", "TRACKING", "ON")


@unittest.skipIf(quoris_is_oracle(), "Redis has no memory-limit")
class Growth(unittest.TestCase):
    def test_a_sample(self):
        with contextlib.ExitStack() as stack:
            site = Site(stack, 1)
            commands = {command[0]: command for command in site.commands}
            for name, varied, setup in (("xreadgroup", ("consumer",), ()),
                                        ("xdel", ("key",), ()),
                                        ("hexpire", ("key",), ()),
                                        ("rename", ("key", "newkey"), ()),
                                        ("subscribe", ("channel",), ()),
                                        ("watch", ("key",), ()),
                                        ("get", ("key",), TRACKING)):
                with self.subTest(name):
                    site.trial(Repetition(*commands[name], varied), setup)

    def test_small_keys_of_each_type(self):
        with contextlib.ExitStack() as stack:
            site = Site(stack, 1)
            for group in FILLERS:
                site.reset(None)
                with self.subTest(group), site.claiming_growth():
                    site.reset(group)

    def test_long_names_of_consumer_groups(self):
        with contextlib.ExitStack() as stack:
            site = Site(stack, 1)
            with site.claiming_growth():
                site.client.pipeline([("XGROUP", "CREATE", "k", f"{number:01000}", 0, "MKSTREAM")
                                      for number in range(1000)])

    def test_the_parsed_catalog_of_indexes(self):
        """Nodes that join a cluster replace their store, so they are checked too."""
        with contextlib.ExitStack() as stack:
            site = Site(stack, 3)
            site.client.call("FT.CREATE", "first", "SCHEMA", "f", "TAG")
            with site.claiming_growth():
                site.client.call("FT.CREATE", "second", "STOPWORDS", 10_000, *range(10_000),
                                 "SCHEMA", "f", "TEXT")
            with site.claiming_growth():
                site.client.pipeline([("FT.ALIASADD", f"{number:0200}", "first")
                                      for number in range(600)])

    def test_buffers_for_replication_do_not_outlast_their_changes(self):
        with contextlib.ExitStack() as stack:
            site = Site(stack, 3)
            with site.claiming_growth():
                site.client.call("SET", "k", bytes(250 * KIB))

    def test_a_loaded_chunk_of_a_filter_is_not_kept(self):
        with contextlib.ExitStack() as stack:
            site = Site(stack, 1)
            site.client.call("BF.RESERVE", "filter", 0.01, 1_000_000)
            after_header, _ = site.client.call("BF.SCANDUMP", "filter", 0)
            chunk = site.client.call("BF.SCANDUMP", "filter", after_header)
            with site.claiming_growth():
                site.client.call("BF.LOADCHUNK", "filter", *chunk)

    def drawn_trials(self, numbers):
        """Runs trials on one site, until the next needs another. Every fourth site is a cluster."""
        with contextlib.ExitStack() as stack:
            site = None
            for number in numbers:
                if site is None:
                    site = Site(stack, 3 if number // TRIALS_PER_SITE % 4 == 3 else 1)
                    random.Random(0).shuffle(site.commands)
                rng = random.Random(number)
                draw = Repetition.draw(rng, site.commands[number % len(site.commands)])
                with open(os.environ.get("GROWTH_LOG", os.devnull), "a", encoding="utf-8") as log:
                    print("trial", number, draw, file=log)
                with self.subTest(trial=number, words=draw.words(1)):
                    site.trial(draw, rng.choice([(), (), TRACKING]))
                if (number + 1) % TRIALS_PER_SITE == 0:
                    return

    def test_the_command_table(self):
        end = time.monotonic() + 60 * float(os.environ.get("GROWTH_MINUTES", "2"))
        numbers = itertools.takewhile(lambda _: time.monotonic() < end,
                                      itertools.count(int(os.environ.get("GROWTH_SEED", "0"))))
        if "GROWTH_TRIAL" in os.environ:
            numbers = map(int, os.environ["GROWTH_TRIAL"].split())
        for first in numbers:
            self.drawn_trials(itertools.chain([first], numbers))
