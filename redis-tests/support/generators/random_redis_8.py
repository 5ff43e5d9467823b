"""Random string, bitmap and stream commands of Redis 8, valid and invalid.

No reply depends on the clock, except for the idle times that `without_idle_times` removes.
"""

import itertools
import random

Words = list[object]

FAR_S = 4_000_000_000
LONG_IDLE_MS = 1_000_000  # only released entries, and those that XCLAIM has backdated, are older
KEYS = ["a", "b", "c", "d"]
GROUPS = ["g", "h"]
CONSUMERS = ["ann", "bob", ""]
INTEGERS = [0, 1, -1, 3, -7, 20, 2 ** 63 - 1, -2 ** 63, "x"]
DECIMALS = [0, 0.5, -2.25, 7, "1e20", "inf", "-inf"]
POLICIES: list[Words] = [[], ["KEEPREF"], ["DELREF"], ["DELREF"], ["ACKED"], ["ACKED"], ["acked"]]
BIT_OPERATIONS = ["DIFF", "DIFF1", "ANDOR", "ONE"]


def stream_setup() -> list[Words]:
    """Creates the consumers in advance: versions of Redis differ in which commands create one."""
    commands: list[Words] = []
    for group in GROUPS:
        commands.append(["XGROUP", "CREATE", "s", group, 0, "MKSTREAM"])
        commands += [["XGROUP", "CREATECONSUMER", "s", group, name] for name in CONSUMERS]
    return commands


def without_idle_times(reply: object) -> object:
    """Replaces the idle time in each entry of XPENDING or XREADGROUP CLAIM by its category."""
    if isinstance(reply, dict):
        return {key: without_idle_times(value) for key, value in reply.items()}
    if not isinstance(reply, list):
        return reply
    if len(reply) == 4 and isinstance(reply[2], int):
        return [*reply[:2], (reply[2] < 0, reply[2] >= LONG_IDLE_MS), reply[3]]
    return [without_idle_times(item) for item in reply]


class Redis8Words:
    def __init__(self, rng: random.Random) -> None:
        self.rng = rng
        self.last_id = 0
        self.past_ms = itertools.count(1_000_000)

    def maybe(self, percent: int, *words: object) -> Words:
        return list(words) if self.rng.random() * 100 < percent else []

    def shuffled(self, *options: Words) -> Words:
        return [word for option in self.rng.sample(options, len(options)) for word in option]

    def expiry(self) -> Words:
        return self.maybe(40, "EXAT", FAR_S + self.rng.randrange(9))

    def string_command(self) -> Words:
        pick = self.rng.choice
        key = pick(KEYS)
        keys = self.rng.choices(KEYS, k=self.rng.randint(1, 3))
        kind, numbers = pick((("BYINT", INTEGERS), ("BYFLOAT", DECIMALS)))
        commands: list[Words] = [
            ["MSETEX", len(keys), *[word for each in keys for word in (each, pick(INTEGERS))],
             *self.shuffled(self.expiry(), self.maybe(20, "NX"), self.maybe(20, "XX"),
                            self.maybe(20, "KEEPTTL"))],
            *3 * [["INCREX", key, *self.shuffled(
                self.maybe(85, kind, pick(numbers)), self.maybe(30, "LBOUND", pick(numbers)),
                self.maybe(30, "UBOUND", pick(numbers)), self.maybe(50, "SATURATE"),
                self.expiry(), self.maybe(15, "ENX"), self.maybe(15, "PERSIST"))]],
            ["BITOP", pick(BIT_OPERATIONS), "bits", *keys],
            ["MGET", "bits", *KEYS], ["EXPIRETIME", key], ["DEL", key]]
        return pick(commands)

    def an_id(self) -> int:
        return max(1, self.last_id + 1 - int(self.rng.expovariate(1 / 8)))

    def ids(self) -> Words:
        ids = [self.an_id() for _ in range(self.rng.randint(1, 4))]
        return ["IDS", len(ids), *ids]

    def trim(self) -> Words:
        policy = self.rng.choice(POLICIES)
        by_length = self.rng.random() < 0.6
        # With KEEPREF, `MINID ~` of Redis also looks at deleted entries at the end of a block.
        approximate = self.maybe(40 if by_length or policy not in ([], ["KEEPREF"]) else 0, "~")
        limit = self.maybe(50, "LIMIT", self.rng.choice((0, 2, 4, 7))) if approximate else []
        threshold = self.rng.randrange(16) if by_length else self.an_id() // 2
        return self.shuffled(["MAXLEN" if by_length else "MINID", *approximate, threshold], limit,
                             policy)

    def stream_command(self) -> Words:
        pick = self.rng.choice
        if self.rng.random() < 0.25:
            self.last_id += 1
            return ["XADD", "s", *self.maybe(10, *self.trim()), self.last_id, "field", "value"]
        group, consumer = pick(GROUPS), pick(CONSUMERS)
        commands: list[Words] = [
            ["XTRIM", "s", *self.trim()],
            ["XDELEX", "s", *self.shuffled(pick(POLICIES), self.ids())],
            ["XACKDEL", "s", group, *self.shuffled(pick(POLICIES), self.ids())],
            ["XNACK", "s", group, pick(("SILENT", "FAIL", "FATAL")), *self.shuffled(
                self.ids(), self.maybe(20, "FORCE"), self.maybe(20, "RETRYCOUNT", 5))],
            *3 * [["XREADGROUP", "GROUP", group, consumer, *self.shuffled(
                self.maybe(60, "CLAIM", LONG_IDLE_MS), self.maybe(60, "COUNT", pick((1, 2, 5))),
                self.maybe(25, "NOACK")), "STREAMS", "s", ">"]],
            ["XACK", "s", group, *self.ids()[2:]],
            ["XCLAIM", "s", group, consumer, pick((0, LONG_IDLE_MS)), self.an_id(), "TIME",
             next(self.past_ms), *self.maybe(50, "JUSTID")],
            ["XAUTOCLAIM", "s", group, consumer, LONG_IDLE_MS, self.an_id(), "COUNT", 1],
            ["XPENDING", "s", group, *self.maybe(70, "-", "+", 100)],
            ["XRANGE", "s", "-", "+"], ["XINFO", "GROUPS", "s"]]
        return pick(commands)
