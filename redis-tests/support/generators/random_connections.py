"""Makes up what several connections send, for test_random_connections.py.

The steps of a session run one after the other, so their replies don't depend on timing. Within a
step everything is pipelined. The same seed gives the same steps.
"""

import random
from dataclasses import dataclass

from support.generators.cluster_words import ClusterWords
from support.generators.random_collections import Command
from support.generators.random_fields import FieldWords
from support.resp import as_bytes

CONNECTIONS = 5
DATABASES = (b"0", b"1", b"2", b"3", b"15")  # all that a SELECT, MOVE or COPY can name
# Only a connection's plain PUBLISH commands promise an order of their messages.
ORDERED_CHANNEL, OTHER_CHANNEL = b"ordered", b"other"
# These concern one node or the connection itself, take time, or come in steps of their own.
LEFT_OUT = {"greet", "client", "config", "server", "limits", "publish", "block_shortly", "object",
            "transaction"}

# In ARGV each command follows the count of its words. Some replies are in no particular order, so
# only their types are returned.
SCRIPT = b"""
local at, results = 1, {}
while at <= #ARGV do
  local last = at + ARGV[at]
  local result = redis.pcall(unpack(ARGV, at + 1, last))
  results[#results + 1] = type(result) == 'table' and not result.err and 'table' or result
  at = last + 1
end
return results"""


@dataclass
class Step:
    """`kind` is pipeline; hang-up, a pipeline on a new connection that closes without reading;
    cache, reads by a client with tracking; or subscribe, a change of a listener's channels."""
    connection: int
    kind: str
    commands: list


class ConnectionWords(ClusterWords):
    def __init__(self, rng, is_strict):
        super().__init__(rng)
        self.is_strict = is_strict
        self.makers = [each for each in self.makers if each[1].__name__ not in LEFT_OUT]
        self.weights = [weight for weight, _ in self.makers]
        self.fields = FieldWords(rng)
        self.last_number = 0

    def number(self):
        self.last_number += 1
        return b"%d" % self.last_number

    def stream_command(self):
        key = self.pick([b"stream:1", b"stream:2", self.key()])
        return Command(self.pick([
            *3 * [[b"XADD", key, self.number(), b"field", self.value()]],
            [b"XRANGE", key, b"-", b"+"], [b"XTRIM", key, b"MAXLEN", b"3"],
            [b"XGROUP", b"CREATE", key, b"group", b"0", b"MKSTREAM"],
            [b"XREADGROUP", b"GROUP", b"group", b"me", b"COUNT", b"2", b"STREAMS", key, b">"],
            [b"XPENDING", key, b"group"],
            [b"XREAD", b"STREAMS", b"stream:1", b"stream:2", b"0", b"0"]]))

    def script(self):
        """Without strict-order, later commands may overtake a script with undeclared keys."""
        keys = self.keys(3)
        arguments = []
        for key in keys:
            words = self.pick([
                [b"GET", key], [b"SET", key, self.value()], [b"INCR", key], [b"DEL", key],
                [b"RPUSH", key, self.member()], [b"LPOP", key], [b"ZADD", key, b"1", self.member()],
                [b"HSET", key, self.member(), b"1"], [b"EXISTS", key]])
            arguments += [b"%d" % len(words), *words]
        if self.is_strict:
            keys = keys[:self.rng.randint(0, len(keys))]
        return Command([b"EVAL", SCRIPT, b"%d" % len(keys), *keys, *arguments])

    def message(self, channel):
        return Command([b"PUBLISH", channel, self.number()], "shape")

    def request(self, channel):
        draw = self.rng.random()
        if draw < 0.08:
            return self.script()
        if draw < 0.14:
            return self.message(channel)
        if draw < 0.20:
            return self.stream_command()
        if draw < 0.24:
            return Command([as_bytes(word) for word in self.fields.command()])
        if draw < 0.28:
            return Command([b"SELECT", self.pick(DATABASES[:2])])
        return self.command()

    def pipeline(self):
        """A WATCH may stay until a later step's EXEC."""
        commands = []
        for _ in range(self.rng.randint(1, self.pick([3, 10, 40]))):
            if self.chance(4):
                watch = [b"WATCH", *self.keys(2)]
                commands.append(Command(watch if self.chance(80) else [b"UNWATCH"]))
            elif self.chance(15):
                queued = [self.request(OTHER_CHANNEL) for _ in range(self.rng.randint(0, 4))]
                commands += [Command([b"MULTI"]), *queued,
                             Command([b"DISCARD" if self.chance(8) else b"EXEC"])]
            else:
                commands.append(self.request(ORDERED_CHANNEL))
        return commands

    def cached_reads(self):
        return [Command([b"TYPE", key]) for key in self.keys(3)]

    def subscription(self):
        name, channel = self.pick([(b"SUBSCRIBE", ORDERED_CHANNEL), (b"SUBSCRIBE", OTHER_CHANNEL),
                                   (b"PSUBSCRIBE", b"o*")])
        if self.chance(30):
            name = name.replace(b"SUB", b"UNSUB")
        return [Command([name, channel])]


def make_steps(seed, count, is_strict):
    rng = random.Random(seed)
    words = ConnectionWords(rng, is_strict)
    kinds = {"pipeline": (65, words.pipeline), "hang-up": (12, words.pipeline),
             "cache": (15, words.cached_reads), "subscribe": (8, words.subscription)}
    return [Step(rng.randrange(CONNECTIONS), kind, kinds[kind][1]())
            for kind in rng.choices(list(kinds), [each[0] for each in kinds.values()], k=count)]
