"""Hashes whose fields expire."""

from support.datasets.all_types import FAR_MS

FIELDS = 3000


def fill(client):
    """Hashes whose fields expire: some soon, some in a far future, some never; small and large."""
    for key, size in (("small", 20), ("large", FIELDS)):
        for start in range(0, size, 500):
            names = [str(number) for number in range(start, min(size, start + 500))]
            client.call("HSET", key, *[word for name in names for word in (name, "v" + name)])
            some = names[::3]
            client.call("HPEXPIREAT", key, FAR_MS, "FIELDS", len(some), *some)
    client.call("HSETEX", "small", "KEEPTTL", "FIELDS", 1, "0", "changed")
    client.call("HPERSIST", "large", "FIELDS", 2, "3", "6")
    client.call("HDEL", "large", "9", "10")
    client.call("HPEXPIRE", "small", 1, "FIELDS", 1, "5")
