"""What `scripts/bench speed` measures: requests, and the data that they begin with."""

from load import in_tens, key_name, pipelined

KEYS = 1_000_000


class Target:
    """What redis-benchmark sends: one of its own tests, or a command.

    `fill(client, requests, value)` makes what the cell begins with; `check(client, requests)` looks
    at what it left behind: the same for all servers, or the cell is void.
    """

    def __init__(self, name, arguments, fill=None, check=None):
        self.name, self.arguments, self.fill, self.check = name, arguments, fill, check


def fill_keys(client, _requests, value):
    # redis-benchmark fills a value up to its length with x, and so does this.
    if client.call("DBSIZE") < KEYS:
        pipelined(client, in_tens(["MSET"], ([key_name(n), value] for n in range(KEYS))))


def fill_counters(client, _requests, _value):
    if client.call("EXISTS", "counter:%012d" % (KEYS - 1)) == 0:
        pipelined(client, in_tens(["MSET"], (["counter:%012d" % n, "1"] for n in range(KEYS))))


def remove(key):
    return lambda client, _requests, _value: client.call("DEL", key)


def fill_list(client, requests, value):
    client.call("DEL", "mylist")
    pipelined(client, in_tens(["RPUSH", "mylist"], ([value] for _ in range(requests))))


def fill_set(client, requests, _value):
    client.call("DEL", "myset")
    pipelined(client, in_tens(["SADD", "myset"], (["element:%012d" % n] for n in range(requests))))


def fill_zset(client, requests, _value):
    client.call("DEL", "myzset")
    pipelined(client, in_tens(
        ["ZADD", "myzset"],
        ([str(n * 7919 % requests), "element:%012d" % n] for n in range(requests))))


def fill_range(client, _requests, value):
    client.call("DEL", "mylist")
    pipelined(client, in_tens(["RPUSH", "mylist"], ([value] for _ in range(1000))))
    assert client.call("LRANGE", "mylist", "0", "99") == [value.encode()] * 100


def fill_stream(client, count):
    """Entries of two fields, as XADD's target adds them."""
    at_once = 10_000
    script = """for i = ARGV[1] + 1, ARGV[1] + ARGV[2] do
        redis.call('XADD', KEYS[1], i .. '-0', 'name', 'visitor', 'number', i) end"""
    client.call("DEL", "mystream")
    for begin in range(0, count, at_once):
        client.call("EVAL", script, "1", "mystream", begin, min(at_once, count - begin))


def fill_group(client, requests, _value):
    """An entry for each request."""
    fill_stream(client, requests)
    client.call("XGROUP", "CREATE", "mystream", "workers", "0")


def fill_places(client, _requests, _value):
    """Spread evenly over a part of Europe."""
    if client.call("ZCARD", "places") < KEYS:
        pipelined(client, in_tens(["GEOADD", "places"], (
            [f"{n * 7919 % KEYS * 20 / KEYS:.6f}", f"{45 + n * 10 / KEYS:.6f}", "place:%012d" % n]
            for n in range(KEYS))))


def fill_bits(client, _requests, _value):
    """Who of 80,000 has been here."""
    client.call("SET", "visited", bytes(n * 7919 % 256 for n in range(10_000)))


def check_get(client, _requests):
    return len(client.call("GET", key_name(77)))


def check_with(*words):
    return lambda client, _requests: client.call(*words)


TARGETS = [
    Target("SET", ["-t", "set"], fill_keys, check_with("EXISTS", "key:000000000077")),
    Target("GET", ["-t", "get"], fill_keys, check_get),
    Target("INCR", ["-t", "incr"], fill_counters, check_with("EXISTS", "counter:000000000077")),
    Target("MSET", ["-t", "mset"], fill_keys, check_with("EXISTS", "key:000000000077")),
    Target("LPUSH", ["-t", "lpush"], remove("mylist"), check_with("LLEN", "mylist")),
    Target("RPOP", ["-t", "rpop"], fill_list, check_with("LLEN", "mylist")),
    Target("SADD", ["-t", "sadd"], remove("myset"), check_with("SISMEMBER", "myset", "x")),
    Target("HSET", ["-t", "hset"], remove("myhash"), check_with("HEXISTS", "myhash", "x")),
    Target("ZADD", ["-t", "zadd"], remove("myzset"), check_with("TYPE", "myzset")),
    Target("SPOP", ["-t", "spop"], fill_set, check_with("SCARD", "myset")),
    Target("ZPOPMIN", ["-t", "zpopmin"], fill_zset, check_with("ZCARD", "myzset")),
    Target("LRANGE_100", ["LRANGE", "mylist", "0", "99"], fill_range, check_with("LLEN", "mylist")),
    Target("XADD", ["XADD", "mystream", "*", "name", "visitor", "number", "__rand_int__"],
           remove("mystream"), check_with("XLEN", "mystream")),
    Target("XREADGROUP",
           ["XREADGROUP", "GROUP", "workers", "ann", "COUNT", "1", "STREAMS", "mystream", ">"],
           fill_group, check_with("XPENDING", "mystream", "workers")),
    Target("EVAL", ["EVAL", "return redis.call('INCR', KEYS[1])", "1", "counter:__rand_int__"],
           fill_counters, check_with("EXISTS", "counter:000000000077")),
    # About twenty places, the nearest first.
    Target("GEOSEARCH", ["GEOSEARCH", "places", "FROMMEMBER", "place:__rand_int__", "BYRADIUS", "3",
                         "km", "ASC"], fill_places, check_with("ZCARD", "places")),
    Target("BITCOUNT", ["BITCOUNT", "visited"], fill_bits, check_with("BITCOUNT", "visited")),
    Target("PFADD", ["PFADD", "visitors", "visitor:__rand_int__"], remove("visitors"),
           check_with("EXISTS", "visitors")),
]

# The commands whose CPU ratios make the geometric mean.
COMMON = [target.name for target in TARGETS[:13]]
