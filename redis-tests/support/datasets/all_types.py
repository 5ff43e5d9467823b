"""Keys of each of Redis's core types."""

FAR_MS = 4_000_000_000_000  # a time that no test sees


def fill_streams(client):
    """One with groups that have read some of it, and lost some of that; one that is empty."""
    for number in range(1, 500):
        client.call("XADD", "stream", f"{number}-{number % 3}", "number", number, "text", "x" * 40)
    client.call("XGROUP", "CREATE", "stream", "workers", "5")
    client.call("XGROUP", "CREATE", "stream", "idle", "$", "ENTRIESREAD", 7)
    for consumer in ("ann", "bob", "ann"):
        client.call("XREADGROUP", "GROUP", "workers", consumer, "COUNT", 50, "STREAMS", "stream",
                    ">")
    client.call("XACK", "stream", "workers", "7-1", "9-0", "60-0")
    client.call("XCLAIM", "stream", "workers", "carl", 0, "10-1", "11-2", "RETRYCOUNT", 5)
    client.call("XDEL", "stream", "12-0", "300-0", "499-1")
    client.call("XTRIM", "stream", "MAXLEN", 450)
    client.call("XADD", "empty stream", "MAXLEN", 0, "7-7", "a", "b")


def fill(client):
    """Each type, small and large, with and without an expiry, in two databases."""
    for db in (0, 9):
        client.call("SELECT", db)
        client.call("SET", "string", f"of {db} \r\n\0 \xff")
        client.call("SET", "number", -(1 << 63))
        client.call("SET", "large", "x" * 3_000_000)
        client.call("SET", "expires", "1", "PXAT", FAR_MS + db)
        client.call("RPUSH", "list", "a", "", "12", "b" * 100)
        client.call("HSET", "hash", "a", "1", "", "empty", "b", "x" * 100)
        client.call("SADD", "integers", 1, -2, 1 << 40)
        client.call("SADD", "set", "a", "b", "")
        client.call("ZADD", "zset", "1.5", "a", "-inf", "b", "0.1", "c", "+inf", "d")
        client.call("PEXPIREAT", "zset", FAR_MS)
        fill_streams(client)
        for start in range(0, 3000, 1000):
            some = [f"member:{i}" for i in range(start, start + 1000)]
            client.call("RPUSH", "long list", *some)
            client.call("SADD", "large set", *some)
            client.call("HSET", "large hash", *[word for each in some for word in (each, "v")])
            client.call("ZADD", "large zset", *[
                word for i, each in enumerate(some) for word in (i / 7, each)])
        for command in (("APPEND", "string", " and more"), ("SETRANGE", "large", 5, "yyy"),
                        ("LREM", "long list", 1, "member:70"), ("SPOP", "large set", 5),
                        ("HINCRBYFLOAT", "hash", "a", "0.25"), ("ZREMRANGEBYRANK", "zset", 0, 0),
                        ("LSET", "list", 0, "first"), ("RENAME", "integers", "renamed"),
                        ("COPY", "hash", "copy of hash"), ("PERSIST", "copy of hash"),
                        ("DEL", "nothing"), ("SORT", "list", "ALPHA", "STORE", "sorted"),
                        ("INCR", "number"), ("SET", "gone", "1"), ("UNLINK", "gone")):
            client.call(*command)
    client.call("SELECT", 3)
    client.call("SET", "flushed", "1")
    client.call("FLUSHDB")
    client.call("SET", "moved", "1")
    client.call("MOVE", "moved", 9)
    client.call("SET", "swapped", "1")
    client.call("SWAPDB", 3, 4)
