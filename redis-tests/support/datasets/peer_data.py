"""What a server of any version can have in its keys, and how two servers' keys are compared."""

from support.datasets.all_types import FAR_MS
from support.datasets.encodings import READ, commands, removals, stream_commands
from support.fixtures.moving import BATCH

DATABASES = (0, 3)
SHOWN = 5
NEAR_MS = 60_000  # between two looks at how long a key has left
LIBRARY = "#!lua name=of_a_peer\nredis.register_function('from_a_peer', function() return 1 end)"

READ_ALL = {**READ, b"stream": ("XRANGE", "-", "+")}

# One large value of each type is enough.
MANY_TIMES = (":numbers:5000", ":mixed:5000")

# What is the same wherever a stream is.
STREAM_FACTS = (b"length", b"last-generated-id", b"max-deleted-entry-id", b"entries-added")
GROUP_FACTS = (b"last-delivered-id", b"entries-read", b"pending")


def knows(client, command):
    return client.call("COMMAND", "INFO", command)[0] is not None


def in_batches(client, words_of_all):
    for first in range(0, len(words_of_all), BATCH):
        client.pipeline(words_of_all[first:first + BATCH])


def fill(client):
    """Keys of each type, size and age, in two databases, with what this version knows."""
    counts_reads = knows(client, "FCALL")  # both came with 7.0
    in_batches(client, [words for words in commands() if not words[1].endswith(MANY_TIMES)])
    in_batches(client, [
        words if counts_reads or "ENTRIESREAD" not in words else words[:-2]
        for key, *words in stream_commands() if key != "stream:5000"])
    in_batches(client, list(removals()))
    in_batches(client, [("SET", f"late:{n}", n, "PX", 5_000_000 + n) for n in range(50)])
    in_batches(client, [("SET", "soon", "x", "PX", 1), ("HSET", "ends", "a", "b"),
                        ("PEXPIREAT", "ends", FAR_MS), ("SETBIT", "bits", 70_000, 1),
                        ("PFADD", "estimate", *range(3000)), ("GEOADD", "places", 13, 52, "b"),
                        ("SELECT", 3), ("SET", "elsewhere", "x"), ("SELECT", 0)])
    if counts_reads:
        client.call("FUNCTION", "LOAD", "REPLACE", LIBRARY)
    if knows(client, "HPEXPIREAT"):
        fill_timed_fields(client)


TIMED = (b"timed:small", b"timed:large")


def fill_timed_fields(client):
    """Hashes of a few and of many fields, of which some expire; one at once."""
    for key, size in zip(TIMED, (20, 2000)):
        names = [f"field {n}" if n % 2 else str(n) for n in range(size)]
        client.call("HSET", key, *[word for name in names for word in (name, "of " + name)])
        for step in range(1, 4):
            some = names[step::5]
            client.call("HPEXPIREAT", key, FAR_MS + step * 1000, "FIELDS", len(some), *some)
    client.call("HPEXPIRE", "timed:small", 1, "FIELDS", 1, "0")
    client.call("PEXPIREAT", "timed:large", FAR_MS + 9)


# What only Redis 8 has: keys, and what the importer says of them.
ONLY_IN_REDIS_8 = {
    b"vectors": "a value of the module type vectorset", b"array": "an array"}


def fill_of_redis_8(client):
    """False: this version doesn't know it."""
    if not knows(client, "XNACK"):
        return False
    client.call("VADD", "vectors", "VALUES", 3, 1, 2, 3, "element")
    client.call("ARSET", "array", 0, "text", 3.5, -7, "a text that is not short" * 3)
    client.call("XADD", "repeats", "IDMP", "producer", "id", "*", "a", "b")
    for number in (1, 2, 3):
        client.call("XADD", "given back", f"{number}-1", "a", "b")
    client.call("XGROUP", "CREATE", "given back", "g", 0)
    client.call("XREADGROUP", "GROUP", "g", "ann", "STREAMS", "given back", ">")
    client.call("XNACK", "given back", "g", "FAIL", "IDS", 2, "1-1", "3-1")
    return True


def is_like_redis_8(client):
    """What can be taken of fill_of_redis_8() is there; what Ann gave back is for anybody."""
    claimed = client.call("XAUTOCLAIM", "given back", "g", "bob", 100_000, 0, "JUSTID")
    return (client.call("EXISTS", "vectors", "array", "repeats") == 1 and
            client.call("XLEN", "given back") == 3 and claimed[1] == [b"1-1", b"3-1"])


# --- comparing ------------------------------------------------------------------------------------

def flat_pairs(items):
    return dict(zip(items[::2], items[1::2]))


def pipelined(client, words_of_all):
    """The replies as plain Python; None for an error."""
    replies = client.pipeline(words_of_all)
    return [None if reply.is_error else reply.plain() for reply in replies]


def facts_of_stream(client, key):
    """What can be told of it, by names: versions tell more or less."""
    info = flat_pairs(client.call("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    facts = {name: info[name] for name in STREAM_FACTS if name in info}
    for group in map(flat_pairs, info[b"groups"]):
        name = group[b"name"]
        facts.update({(name, fact): group[fact] for fact in GROUP_FACTS if fact in group})
        for consumer in map(flat_pairs, group[b"consumers"]):
            facts[name, b"of", consumer[b"name"]] = consumer[b"pending"]
    return facts


def look(client, keys):
    """Of each key its type, when it expires, how long that is, its value, and facts about it: of a
    stream, or the times of a hash's fields."""
    kinds = pipelined(client, [("TYPE", key) for key in keys])
    moments = pipelined(client, [("PEXPIRETIME", key) for key in keys])
    left = pipelined(client, [("PTTL", key) for key in keys])
    values = pipelined(client, [(READ_ALL[kind][0], key, *READ_ALL[kind][1:])
                                for key, kind in zip(keys, kinds)])
    found = {}
    for key, kind, moment, ms, value in zip(keys, kinds, moments, left, values):
        facts = {}
        if kind == b"stream":
            facts = facts_of_stream(client, key)
        elif kind == b"set":
            value.sort()
        elif kind == b"zset":  # versions write 0.1 in several ways
            value = list(zip(value[::2], map(float, value[1::2])))
        elif kind == b"hash":
            value = flat_pairs(value)
            times = client.ask("HPEXPIRETIME", key, "FIELDS", len(value), *value)
            facts = {} if times.is_error else dict(zip(value, times.plain()))
        found[key] = kind, moment, ms, value, facts
    return found


def differ(theirs, ours):
    """Of two servers' looks at a key."""
    if theirs[0] != ours[0] or theirs[3] != ours[3]:
        return True
    if theirs[1] is None:  # 6.2 tells only how long it is until then
        near_ms = NEAR_MS if min(theirs[2], ours[2]) > 0 else 0
        if abs(theirs[2] - ours[2]) > near_ms:
            return True
    elif theirs[1] != ours[1]:
        return True
    return any(theirs[4][name] != ours[4][name] for name in theirs[4] if name in ours[4])


def differences(source, target):
    """How the keys of two servers differ, but for what only Redis 8 has."""
    found = []
    with source.client() as theirs, target.client() as ours:
        for database in DATABASES:
            looks = []
            for client in (theirs, ours):
                client.call("SELECT", database)
                keys = set(client.call("KEYS", "*")) - {b"given back", b"repeats", *ONLY_IN_REDIS_8}
                looks.append(look(client, sorted(keys)))
            found += compared(*looks)
    return found


def compared(theirs, ours):
    """Two looks at all keys: a line for each that is not the same."""
    return [f"{key}: {str(theirs.get(key))[:700]}\n    {str(ours.get(key))[:700]}"
            for key in sorted({*theirs, *ours})
            if key not in theirs or key not in ours or differ(theirs[key], ours[key])]
