"""Ways in which a client can make any command take much memory.

A shape gets a Draw and a size in bytes, and returns the bytes to send on each connection.
"""

import dataclasses
import functools
import itertools
import random
import re
import select

from support.deadline import Deadline
from support.generators.command_forms import all_in, flags_of, words_of
from support.generators.command_samples import usual
from support.harness import running_pids
from support.resp import encode

TEXT_TYPES = ("key", "string", "pattern")
COMMANDS_MAX = 4000
CONNECTIONS = 40
PAYLOAD = object()
COUNTERS = ("{k}first", "{k}last")
END = b"the end of the replies"
# A reply of a script that lacks memory has no code of its own.
REFUSAL = re.compile(rb"-(OOM|(ERR|EXECABORT) [^\r]{0,200}(memory|too (large|big)))[^\r]{0,99}")
OUTAGE = re.compile(rb"-(UNCERTAIN|UNAVAILABLE|NOPRIMARY|NOREPLICAS|TRYAGAIN|BUSY) [^\r]{0,99}")
LOOP = """
local kept, words = {}, {unpack(ARGV, 3)}
for i = 1, ARGV[1] + 0 do
  local at = ARGV[2] + 0
  if at > 0 then words[at] = ARGV[at + 2]:sub(1, 1) .. i .. ARGV[at + 2]:sub(2) end
  kept[i] = redis.call(unpack(words))
end"""


def texts_in(arguments):
    return [each for each in all_in(arguments) if each["type"] in TEXT_TYPES]


def value_in(arguments):
    required = [each for each in arguments if "optional" not in flags_of(each)]
    return (texts_in(required) or texts_in(arguments))[-1]


@dataclasses.dataclass
class Draw:
    """A command, the argument that carries its payload, and the size of a usual payload."""

    name: str
    group: str
    arguments: list
    target: dict | None
    piece: int

    @classmethod
    def of(cls, rng, command):
        texts = texts_in(command[2])
        # Without a payload, the command works on the large key.
        target = rng.choice([None, rng.choice(texts), value_in(command[2])]) if texts else None
        return cls(*command, target, rng.choice((3000, 50_000, 300_000)))

    @classmethod
    def with_value(cls, command):
        return cls(*command, value_in(command[2]), 300_000)

    def _usual(self, argument):
        if argument is self.target:
            return PAYLOAD
        if argument["name"] == "timeout" and argument["type"] == "double":
            return 0.001
        return usual(self.name, argument)

    @functools.cached_property
    def form(self):
        return [*self.name.split("|"), *words_of(self.arguments, self._usual, self.target, PAYLOAD)]

    def wide_form(self, repeats):
        lists = [each for each in all_in(self.arguments) if "multiple" in flags_of(each)]
        if not lists:
            return self.form
        return [*self.name.split("|"),
                *words_of(self.arguments, self._usual, lists[-1], repeats=repeats)]

    def words(self, size, number=0, form=None):
        """Each payload is a distinct JSON string."""
        numbers = itertools.count(number)
        return [b'"%d%s"' % (next(numbers), b"x" * size) if word is PAYLOAD else word
                for word in form or self.form]

    def count(self, size):
        return min(size // self.piece + 1, COMMANDS_MAX)

    def repeated(self, size):
        return b"".join(encode(self.words(self.piece, n)) for n in range(self.count(size)))


def huge(draw, size):
    return [encode(draw.words(size))]


def wide(draw, size):
    each = draw.piece // 100
    return [encode(draw.words(each, form=draw.wide_form(min(size // each, 500_000))))]


def pipeline(draw, size):
    return [draw.repeated(size)]


def connections(draw, size):
    if draw.target is None:
        return [draw.repeated(size // CONNECTIONS)] * CONNECTIONS
    return [encode(draw.words(size // CONNECTIONS, number)) for number in range(CONNECTIONS)]


def transaction(draw, size):
    first, last = (encode(("INCR", key)) for key in COUNTERS)
    return [b"".join([encode(["MULTI"]), first, draw.repeated(size), last, encode(["EXEC"])])]


def script(draw, size):
    at = draw.form.index(PAYLOAD) + 1 if PAYLOAD in draw.form else 0
    text = f"{LOOP} -- {draw.name}"  # a node remembers which scripts have needed the sequencer
    return [encode(["EVAL", text, 1, "k", draw.count(size), at, *draw.words(draw.piece)])]


def indexed(draw, size):
    """A document of distinct terms, before or after its index, and then the command."""
    rng = random.Random(draw.name)
    create = encode(["FT.CREATE", "terms", "SCHEMA", "body", rng.choice(("TEXT", "TAG"))])
    document = encode(["HSET", "document", "body", rng.randbytes(size // 16).hex(",", 4)])
    query = encode(["FT.SEARCH", "terms", "*"])
    return [b"".join([*rng.sample([create, document], 2), encode(draw.words(draw.piece)), query])]


SHAPES = (huge, wide, pipeline, connections, transaction, script, indexed)


class GreedyClients:
    """Connections that send in turns. They drop their replies, and remember the first errors."""

    def __init__(self, node, requests):
        self.refusal = self.outage = None
        self.is_malformed = False
        self.unsent = {node.client().socket: memoryview(request + encode(["PING", END]))
                       for request in requests}
        self.tails = dict.fromkeys(self.unsent, b"")
        for connection in self.unsent:
            connection.setblocking(False)

    def close(self):
        for connection in self.tails:
            connection.close()

    def send_without_reading(self):
        """Returns when all is sent, or the node pushes back."""
        while any(self.unsent.values()) and self._step(reads=False):
            pass

    def finish(self, within_s):
        deadline = Deadline(within_s, running_pids)
        while self.unsent:
            if self._step(reads=True):
                deadline = Deadline(within_s, running_pids)
            elif deadline.has_passed():
                raise AssertionError(f"a client gets neither a reply nor an error: {deadline}")

    def _step(self, reads):
        senders = [connection for connection, rest in self.unsent.items() if rest]
        readable, writable, _ = select.select(list(self.unsent) if reads else [], senders, [], 0.2)
        for connection in {*readable, *writable}:
            try:
                if connection in writable:
                    rest = self.unsent[connection]
                    self.unsent[connection] = rest[connection.send(rest[:2**18]):]
                if connection in readable:
                    self._receive(connection)
            except ConnectionError:
                self.refusal = self.refusal or b"disconnected"
                del self.unsent[connection]
        return bool(readable or writable)

    def _receive(self, connection):
        received = connection.recv(2**20)
        if not received:
            raise ConnectionResetError
        seen = self.tails[connection] + received
        self.tails[connection] = seen[-400:]
        if b"-" in seen:
            self.refusal = self.refusal or (REFUSAL.search(seen) or [None])[0]
            self.outage = self.outage or (OUTAGE.search(seen) or [None])[0]
            self.is_malformed = self.is_malformed or b"-ERR syntax error" in seen
        if END in self.tails[connection]:
            del self.unsent[connection]
