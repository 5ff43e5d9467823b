"""What it takes to see whether a server that is moved loses anything: a writer that never stops,
and all keys of two servers side by side."""

import random
import threading

from test_dump import READ, commands

TAG = "{one}"  # keys of commands on several of them, which a cluster wants in one place
SHOWN = 5
BATCH = 500

ADD_BY_SCRIPT = """
redis.call('INCRBY', KEYS[1], ARGV[1])
return redis.call('RPUSH', KEYS[2], ARGV[1], redis.call('GET', KEYS[1]))"""


def change(rng, keys):
    """Some commands on one of so many keys of each type."""
    number, value = rng.randrange(keys), rng.randrange(1000)
    member = f"member {rng.randrange(50)}"

    def key(kind):
        return f"{kind}:{number}"

    def tagged(kind):
        return f"{kind}:{TAG}:{number % 100}"

    yield from rng.choice((
        lambda: [("SET", key("s"), "x" * value)],
        lambda: [("APPEND", key("s"), value), ("SETRANGE", key("s"), value, "abc")],
        lambda: [("INCRBY", key("n"), value), ("INCRBYFLOAT", key("f"), value / 8)],
        lambda: [("SETBIT", key("bits"), value, value & 1), ("PFADD", key("hll"), value)],
        lambda: [("RPUSH", key("l"), value, member), ("LTRIM", key("l"), -60, -1)],
        lambda: [("LPUSH", key("l"), value), ("RPOP", key("l")), ("LREM", key("l"), 1, value)],
        lambda: [("SADD", key("set"), member, value), ("SPOP", key("set"))],
        lambda: [("HSET", key("h"), member, value), ("HINCRBY", key("h"), "count", value)],
        lambda: [("HDEL", key("h"), member), ("HINCRBYFLOAT", key("h"), "sum", 0.1)],
        lambda: [("ZADD", key("z"), value / 4, member), ("ZINCRBY", key("z"), 0.1, member)],
        lambda: [("ZPOPMIN", key("z")), ("ZADD", key("z"), "GT", value, member)],
        lambda: [("GEOADD", key("geo"), value / 10, value / 20, member)],
        lambda: [("DEL", key("s"), key("l")), ("UNLINK", key("h"))],
        # What Redis 8 and Valkey 9 know. An older source refuses it.
        lambda: [("HSETEX", key("h"), "EX", 5000, "FIELDS", 1, member, value),
                 ("HPEXPIRE", key("h"), value % 90 + 1, "FIELDS", 1, "count")],
        lambda: [("HGETEX", key("h"), "PERSIST", "FIELDS", 2, member, "sum"),
                 ("HGETDEL", key("h"), "FIELDS", 1, member)],
        lambda: [("SET", key("n"), 7, "IFEQ", value), ("DELEX", key("n")),
                 ("DELIFEQ", key("n"), 7)],
        # It lives on because somebody says so again and again.
        lambda: [("SET", key("session"), value, "PX", 400), ("PEXPIRE", key("session"), 5_000_000)],
        lambda: [("PEXPIRE", key("h"), 200), ("PERSIST", key("h"))],
        lambda: [("SET", key("short"), value, "PX", value % 90 + 1)],
        lambda: [("GETEX", key("s"), "EX", 90_000), ("SET", key("s"), value, "KEEPTTL")],
        lambda: [("RENAME", tagged("a"), tagged("b")), ("RPUSH", tagged("a"), value)],
        lambda: [("LMOVE", tagged("a"), tagged("c"), "LEFT", "RIGHT")],
        lambda: [("MULTI",), ("INCR", key("n")), ("RPUSH", tagged("a"), value), ("EXEC",)],
        lambda: [("MULTI",), ("INCR", tagged("n")), ("RPUSH", tagged("a"), value), ("EXEC",)],
        lambda: [("EVAL", ADD_BY_SCRIPT, 2, tagged("n"), tagged("a"), value)],
        lambda: [("SUNIONSTORE", tagged("all"), tagged("x"), tagged("y")),
                 ("SADD", tagged("x"), member), ("COPY", tagged("x"), tagged("y"), "REPLACE")],
    ))()


def change_across_slots(rng, keys):
    """Some commands whose keys have no hash tags, and whose result depends on their order."""
    value = rng.randrange(1000)

    def key(kind):
        return f"{kind}:{rng.randrange(keys)}"

    if rng.randrange(500) == 0:
        yield from [("MULTI",), ("INCR", key("n")), ("FLUSHDB",), ("INCR", key("n")), ("EXEC",)]
    if rng.randrange(200) == 0:  # rare, because the link waits for each of these
        yield from [("MULTI",), ("INCR", key("n")), ("RPOPLPUSH", key("l"), key("l")),
                    ("PUBLISH", "news", value), ("EXEC",)]
    if rng.randrange(200) == 0:
        yield "SORT", key("set"), "BY", "n:*", "GET", "n:*", "STORE", key("sorted")
    yield from rng.choice((
        lambda: [("RPUSH", key("l"), value), ("SADD", key("set"), value % keys)],
        lambda: [("INCR", key("n")), ("RENAME", key("n"), key("n"))],
        lambda: [("LMOVE", key("l"), key("l"), "LEFT", "RIGHT")],
        lambda: [("SUNIONSTORE", key("set"), key("set"), key("set")), ("SPOP", key("set"))],
        lambda: [("MULTI",), ("INCR", key("n")), ("RPOPLPUSH", key("l"), key("l")), ("EXEC",)],
        lambda: [("EVAL", ADD_BY_SCRIPT, 2, key("n"), key("l"), value)],
        lambda: [("COPY", key("l"), key("l"), "DB", 1, "REPLACE"), ("DEL", key("l"), key("n"))],
        lambda: [("PEXPIRE", key("n"), 5_000_000), ("MSETNX", key("n"), 1, key("n"), 2)],
    ))()


class Writer:
    """Changes keys of a server until stop(); `databases`: in so many of them."""

    def __init__(self, server, keys, databases=1, seed=1, changes=change):
        self.changes = changes
        self.server, self.keys, self.databases = server, keys, databases
        self.rng = random.Random(seed)
        self.written = 0
        self._ends = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def fill(self):
        """Keys of each type and size, and one of each of the writer's kinds for each number."""
        with self.server.client() as client:
            client.pipeline(list(commands()))
            for first in range(0, self.keys, BATCH):
                client.pipeline([each for number in range(first, min(first + BATCH, self.keys))
                                 for each in (("SET", f"s:{number}", f"value {number}"),
                                              ("INCRBY", f"n:{number}", number),
                                              ("RPUSH", f"l:{number}", number, "b"),
                                              ("SADD", f"set:{number}", number, 7, 9),
                                              ("HSET", f"h:{number}", "field", number),
                                              ("ZADD", f"z:{number}", number, "a", 0.5, "b"))])

    def start(self):
        self._thread.start()

    def stop(self):
        self._ends.set()
        self._thread.join()

    def _run(self):
        with self.server.client() as client:
            while not self._ends.is_set():
                batch = [("SELECT", self.rng.randrange(self.databases))]
                while len(batch) < 50:
                    batch += self.changes(self.rng, self.keys)
                client.pipeline(batch)
                self.written += len(batch)
            # When this is gone, all that was to expire soon is.
            client.pipeline([("SELECT", 0), ("SET", "short:last", "x", "PX", 100)])


def contents(client):
    """All keys with their types, times and values."""
    keys = sorted(client.call("KEYS", "*"))
    found = {}
    for first in range(0, len(keys), BATCH):
        part = keys[first:first + BATCH]
        kinds = [reply.value for reply in client.pipeline([("TYPE", key) for key in part])]
        times = client.pipeline([("PEXPIRETIME", key) for key in part])
        values = client.pipeline([(READ[kind][0], key, *READ[kind][1:])
                                  for key, kind in zip(part, kinds)])
        for key, kind, time, value in zip(part, kinds, times, values):
            plain = value.plain()
            if kind == b"set":
                plain = sorted(plain)
            if kind == b"hash":
                plain = dict(zip(plain[::2], plain[1::2]))
            if kind == b"zset":  # newer servers write 0.1 where 7.0 writes 0.10000000000000001
                plain = list(zip(plain[::2], map(float, plain[1::2])))
            found[key] = (kind, time.value, plain)
    return found


def check_same(test, source, target, databases=1):
    """Every key of both is there in the other, with the same value and time. Their number."""
    count = 0
    with source.client() as theirs, target.client() as ours:
        for database in range(databases):
            if databases > 1:
                theirs.call("SELECT", database)
                ours.call("SELECT", database)
            wanted, found = contents(theirs), contents(ours)
            differing = [key for key in sorted({*wanted, *found})
                         if wanted.get(key) != found.get(key)]
            test.assertEqual([(key, wanted.get(key), found.get(key)) for key in differing[:SHOWN]],
                             [], f"{len(differing)} keys differ")
            count += len(wanted)
    return count
