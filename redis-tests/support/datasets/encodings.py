"""Values that cover each encoding of the RDB format, and how to read them back."""

import random

from support.datasets.contents import scored_members, stream_contents, without_seen_times

# Long enough for each of the ways in which Redis writes a type.
SIZES = (1, 5, 600, 5000)
LONG = "a text that can be compressed, for it says again and again the same " * 9
READ = {b"string": ("GET",), b"list": ("LRANGE", 0, -1), b"set": ("SMEMBERS",),
        b"hash": ("HGETALL",), b"zset": ("ZRANGE", 0, -1, "WITHSCORES")}


def strings():
    rng = random.Random(1)
    yield from ("", "abc", 0, -1, 127, 128, -129, 70_000, -(2 ** 31), 2 ** 31, 2 ** 63 - 1,
                "007", "x" * 20, "x" * 21, LONG, "ab" * 50_000)
    for size in (10, 300, 20_000):
        yield rng.randbytes(size)


def commands():
    """Each makes a key of its own."""
    for number, value in enumerate(strings()):
        yield "SET", f"string:{number}", value
    for size in SIZES:
        for name, word in (("numbers", lambda n: n * 977 - 40_000), ("words", "word {}".format),
                           ("mixed", lambda n: n if n % 3 else LONG[:n % 90 + 1] + str(n))):
            words = [word(n) for n in range(size)]
            pairs = [part for n, each in enumerate(words) for part in (each, f"value {n}")]
            scores = [part for n, each in enumerate(words) for part in (n / 8 - 3, each)]
            yield "RPUSH", f"list:{name}:{size}", *words
            yield "SADD", f"set:{name}:{size}", *words
            yield "HSET", f"hash:{name}:{size}", *pairs
            yield "ZADD", f"zset:{name}:{size}", *scores
    yield "RPUSH", "list:large", "x" * 100_000, 1, "y" * 9000, "z"
    # Where the length behind a listpack's element takes another byte.
    yield from (("RPUSH", f"list:step:{size}", "x" * size) for size in range(16376, 16380))
    yield "ZADD", "zset:signs", "-inf", "a", "inf", "b", 0, "c", 1e300, "d", 5e-324, "e"


def stream_commands():
    """Streams with all that one can have, each command with its key behind it."""
    for size in (1, 99, 100, 101, 5000):
        key = f"stream:{size}"
        for number in range(size):
            yield key, "XADD", key, f"{number * 70 + 5}-{number % 3}", "number", number, "text", \
                LONG[:number % 90]
        yield key, "XGROUP", "CREATE", key, "12", 0
        yield key, "XREADGROUP", "GROUP", "12", "ann", "COUNT", 70, "STREAMS", key, ">"
        yield key, "XREADGROUP", "GROUP", "12", "70000", "COUNT", 20, "STREAMS", key, ">"
        yield key, "XCLAIM", key, "12", "bob", 0, "5-0", "RETRYCOUNT", 300
        yield key, "XGROUP", "CREATE", key, "unread", "$", "ENTRIESREAD", min(size, 7)
        yield key, "XGROUP", "CREATECONSUMER", key, "unread", -5
    for number, value in enumerate(strings()):
        yield "stream:values", "XADD", "stream:values", f"{number}-1", "value", value
        yield "stream:names", "XADD", "stream:names", f"7-{number + 1}", value, 1, "b", 2
    yield "stream:end", "XADD", "stream:end", "0-1", "a", "b"
    yield "stream:end", "XADD", "stream:end", f"{2 ** 64 - 1}-{2 ** 64 - 1}", "a", "b"
    yield "stream:empty", "XGROUP", "CREATE", "stream:empty", "g", "$", "MKSTREAM"
    yield "stream:emptied", "XADD", "stream:emptied", "MAXLEN", 0, "5-5", "a", "b"


def removals():
    """What leaves gaps in these streams."""
    yield "XDEL", "stream:100", "5-0", "215-0", "6935-0"
    yield "XTRIM", "stream:5000", "MAXLEN", 4321
    yield "XTRIM", "stream:101", "MAXLEN", 1
    yield "XDEL", "stream:1", "5-0"


def stream_without_lag(client, key):
    """The oracle, Redis 7.0, miscalculates a group's lag; newer/redis_8_stream_lag.txt tests it."""
    info = dict(stream_contents(client, key))
    for group in info[b"groups"]:
        group[group.index(b"lag") + 1] = None
    return list(info.items())


def value_of(client, key):
    kind = client.call("TYPE", key)
    if kind == b"stream":
        return without_seen_times(stream_without_lag(client, key))
    if kind == b"zset":
        return scored_members(client, key)
    name, *rest = READ[kind]
    value = client.ask(name, key, *rest).plain()
    if kind == b"set":
        return sorted(value)
    if kind == b"hash":
        return dict(zip(value[::2], value[1::2])) if isinstance(value, list) else value
    return value
