"""Concurrent clients at all nodes of a cluster, and a record of what they were told.

Each client sends one command after the other, at a level of its own, and goes to another node when
one fails, or after a while. Levels are mixed on each key: docs/guarantees.md promises that QUORUM,
STRONG and ALL are linearizable together.
"""

import collections
import itertools
import random
import threading
import time

from support.cluster import text
from support.history.linearizable import Operation
from support.resp import DEADLINE_S, Closed, Silent

# Of each client. Few have ALL: while a node is gone, all that they do is wait.
LEVELS = ("QUORUM", "STRONG") * 5 + ("ALL",) * 2
PAUSE_S = 0.01  # of a client between two commands, on average: the nodes need the processors too
STAY_MAX = 100  # commands at one node
PATIENCE_S = 1.0  # for an answer; less than a node's own, so that answers get lost as well

# Keys in use at once, and after how many commands come others: a search through a long history of
# one key takes long, and what was written is looked at once more at the end.
KEYS = 4
COMMANDS_PER_KEYS = 500

SURELY_NOT_DONE = (b"UNAVAILABLE", b"NOPRIMARY", b"LOADING")


def draw_command(draw, number):
    """A command on a key that others use at the same time. Its number is its value."""
    name = f"{number // COMMANDS_PER_KEYS}:{draw.randrange(KEYS)}"
    return draw.choices((("GET", f"text:{name}"), ("SET", f"text:{name}", str(number)),
                         ("DEL", f"text:{name}"), ("RPUSH", f"list:{name}", str(number)),
                         read_of(f"list:{name}")), (30, 25, 5, 25, 15))[0]


def read_of(key):
    return ("LRANGE", key, 0, -1) if key.startswith("list:") else ("GET", key)


class ClientThreads:
    """One client for each of `kinds`. They begin at once and go on until stop()."""

    def __init__(self, nodes, seed, kinds):
        self.nodes = list(nodes)
        self.answered = collections.Counter()  # by kind
        self.strange = []  # errors that no client should see
        self._lock = threading.Lock()
        self._ends = threading.Event()
        self._threads = [
            threading.Thread(target=self._go_on, args=(number, kind, random.Random(seed + number)))
            for number, kind in enumerate(kinds)]
        for thread in self._threads:
            thread.start()

    def stop(self):
        self._ends.set()
        for thread in self._threads:
            thread.join()

    def _step(self, client, who, kind, draw):
        """Does and records one operation; True if it was answered."""
        raise NotImplementedError

    def _go_on(self, number, kind, draw):
        while not self._ends.is_set():
            node = draw.choice(self.nodes)
            try:
                with node.client() as client:
                    self._stay(client, f"client {number} at {node.name}", kind, draw)
            except (OSError, Closed, Silent):
                self._ends.wait(PAUSE_S)  # what that means for a command that was sent is recorded

    def _stay(self, client, who, kind, draw):
        for _ in range(draw.randint(1, STAY_MAX)):
            if self._ends.wait(draw.expovariate(1 / PAUSE_S)):
                break
            if not self._step(client, who, kind, draw):
                break
            with self._lock:
                self.answered[kind] += 1


class Clients(ClientThreads):
    """Commands on single keys. A client's kind is its level."""

    def __init__(self, nodes, seed):
        self.operations = []
        self._numbers = itertools.count()
        super().__init__(nodes, seed, LEVELS)

    def histories(self):
        """The operations on each key."""
        by_key = collections.defaultdict(list)
        for operation in self.operations:
            by_key[operation.words[1]].append(operation)
        return by_key

    def read_everything(self, node):
        """Each key that was ever used, once more: this belongs to the histories too."""
        with node.client() as client:
            for key in self.histories():
                if not self._ask(client, f"the last look, at {node.name}", "QUORUM", read_of(key),
                                 DEADLINE_S):
                    raise AssertionError(f"{node.name} can't read {key}")

    def _step(self, client, who, kind, draw):
        return self._ask(client, who, kind, draw_command(draw, next(self._numbers)), PATIENCE_S)

    def _ask(self, client, who, level, words, patience_s):
        """Writes down what was asked and answered; True if it was."""
        operation = Operation(f"{who}, {level}", words, time.monotonic())
        try:
            client.send("CONSISTENCY", level, *words)
            reply = client.read(patience_s)
        except (OSError, Closed, Silent):
            self.operations.append(operation)
            raise
        if reply.is_error:
            if not reply.value.startswith(SURELY_NOT_DONE):
                self.operations.append(operation)
                if not reply.value.startswith(b"UNCERTAIN"):
                    self.strange.append((operation, reply))
            return False
        operation.end, operation.reply = time.monotonic(), text(reply.plain())
        self.operations.append(operation)
        return True
