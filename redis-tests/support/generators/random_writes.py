"""Random pipelines of all types of commands, for tests that compare data instead of replies."""

import enum

from support.generators.random_collections import Command
from support.generators.random_connections import SCRIPT, ConnectionWords
from support.generators.random_fields import FIELDS
from support.generators.random_json import RandomJson
from support.generators.random_redis_8 import Redis8Words, stream_setup
from support.resp import as_bytes

COPY_BY_RESTORE = """
local payload = redis.call('DUMP', KEYS[1])
return payload and redis.call('RESTORE', KEYS[2], 0, payload, 'REPLACE')"""


class Features(enum.IntEnum):
    """What a follower must know. Each includes the ones before it."""
    REDIS_7 = 0
    FIELD_TTLS = 1
    REDIS_8 = 2
    MODULES = 3


class RandomWrites(ConnectionWords):
    def __init__(self, rng, features):
        super().__init__(rng, is_strict=True)
        self.features = features
        self.newer = Redis8Words(rng)
        self.json = RandomJson(rng.random(), 2)
        self.families = [self.stream_write, self.stream_write, self.newer.string_command,
                         self.whole_value]
        if features >= Features.FIELD_TTLS:
            self.families.append(self.field_write)
        if features >= Features.MODULES:
            self.families += [lambda: self.json.step()[0], self.bloom_write]

    def stream_write(self):
        if self.chance(8):
            return self.pick(stream_setup()[::4])
        if self.features >= Features.REDIS_8 and self.chance(5):
            return ["XADD", "once", "IDMP", "producer", self.member(), "*", "field", "value"]
        words = self.newer.stream_command()
        is_too_new = words[0] == "XNACK" and self.features < Features.REDIS_8
        return self.stream_command().words if is_too_new else words

    def whole_value(self):
        key = self.pick([self.key(), "s", "h", "doc:a", "filter"])
        return self.pick([["EVAL", COPY_BY_RESTORE, 2, key, b"restored:" + self.number()],
                          ["COPY", key, b"copied:" + self.number(), "DB", 2],
                          ["PEXPIRE", self.key(), self.rng.randint(1, 30)],
                          ["SWAPDB", 1, 2] if self.chance(10) else ["PERSIST", key]])

    def field_write(self):
        if self.chance(70):
            return self.fields.command()
        return ["HSETEX", "h", "PX", self.rng.randint(1, 30), "FIELDS", 1, self.pick(FIELDS), 1]

    def bloom_write(self):
        return ["BF.INSERT", self.pick(["filter", self.key()]), "CAPACITY", 3, "ITEMS",
                *(self.member() for _ in range(3))]

    def request(self, channel):
        if self.chance(55):
            return self.command()
        words = [as_bytes(word) for word in self.pick(self.families)()]
        if self.chance(10):  # without declared keys, a sharded cluster undoes and reruns it
            words = [b"EVAL", SCRIPT, b"0", b"2", b"INCR", b"runs", b"%d" % len(words), *words]
        return Command(words)

    def commands(self, count):
        """Returns at least so many, with whole transactions."""
        commands = []
        while len(commands) < count:
            commands += [each.words for each in self.pipeline() if each.words]
        return commands
