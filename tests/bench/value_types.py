"""JSON and Bloom filters, as ratios to strings and sets in the same run.

Run by `scripts/bench types`; not a test. A rate is requests per second of the server's CPU time, so
a slow client doesn't hide a difference.
"""

import argparse
import json
import os
import random
import re
import statistics
import subprocess
import time

from load import (CLIENT_CORE, SERVER_CORE, benchmark_command, cpu_ns, heading, info, key_name, pin,
                  pipelined, row)
from support.cluster import Cluster  # load.py has set the path
from support.harness import start_quoris

KB, MB = 1000, 1_000_000
KEYS = 10_000
RANDOM_KEY = "key:__rand_int__"
WORDS = "order shipped customer address payment pending invoice warehouse north item".split()


def record(rng, number):
    return {"id": number, "name": " ".join(rng.sample(WORDS, 2)), "active": rng.random() < 0.5,
            "price": rng.randrange(100_000) / 100, "tags": rng.sample(WORDS, 2), "note": None}


# A function of (rng, number) for each element; "names" makes an object of them.
SHAPES = {
    "records": record,
    "names": lambda rng, number: rng.choice(WORDS),
    "sentences": lambda rng, number: " ".join(rng.choices(WORDS, k=12)),
    "digits": lambda rng, number: rng.randrange(10),
    "integers": lambda rng, number: rng.randrange(10**9),
    "prices": lambda rng, number: rng.randrange(10_000) / 100,
    "embeddings": lambda rng, number: rng.uniform(-1, 1),
}


def minified(value):
    return json.dumps(value, separators=(",", ":"))


def document(shape, size):
    """The text of an object with a counter and the elements, of about this many bytes."""
    rng, items, total = random.Random(1), [], 0
    while total < size:
        items.append(SHAPES[shape](rng, len(items)))
        total += len(minified(items[-1])) + (len('"field:000000":,') if shape == "names" else 1)
    if shape == "names":
        items = {f"field:{number:06}": item for number, item in enumerate(items)}
    return minified({"count": 0, "items": items})


def memory(client, megabytes):
    """Growth of used_memory, with the key and the allocator's rounding."""
    sizes = {"1 KB": KB, "20 KB": 20 * KB, "1 MB": MB}
    heading("memory over minified text (goal: 1.1)", *sizes)
    for shape in SHAPES:
        ratios = []
        for size in sizes.values():
            text, count = document(shape, size), megabytes * MB // size
            client.call("FLUSHALL", "SYNC")
            before = int(info(client, "used_memory_dataset"))
            for number in range(count):
                client.call("JSON.SET", key_name(number), "$", text)
            grown = int(info(client, "used_memory_dataset")) - before
            ratios.append(f"{grown / count / len(text):.2f}")
        row(shape, *ratios)


def cpu_us(server, requests, words):
    """Per request. The CSV of redis-benchmark can't be parsed if a command has quotes."""
    before = cpu_ns(server.pid)
    subprocess.run(benchmark_command(server.port, 8, KEYS, 3, 16, requests, *words), check=True,
                   stdout=subprocess.DEVNULL,
                   preexec_fn=lambda: os.sched_setaffinity(0, {CLIENT_CORE}))
    return (cpu_ns(server.pid) - before) / 1000 / requests


def compare(server, options, name, goal, ours, reference):
    """Alternates the two commands, each on its own keys, and prints the medians."""
    samples = [[cpu_us(server, options.requests, words) for words in (ours, reference)]
               for _ in range(options.rounds)]
    ratio = statistics.median(other / own for own, other in samples)
    row(name, *(f"{statistics.median(column):.2f}" for column in zip(*samples)), f"{ratio:.2f}",
        goal)


def rates(server, client, options):
    heading("16 pipelined requests", "CPU µs", "reference", "rate over the reference's", "goal")
    client.call("FLUSHALL", "SYNC")
    small, large = document("records", KB), document("records", MB)
    pipelined(client, (words for number in range(KEYS) for words in (
        ("JSON.SET", f"json:{key_name(number)}", "$", small), ("SET", key_name(number), small))))
    compare(server, options, "JSON.SET of 1 KB; SET", 0.5,
            ("JSON.SET", f"json:{RANDOM_KEY}", "$", small), ("SET", RANDOM_KEY, small))
    compare(server, options, "JSON.GET of 1 KB; GET", 0.5,
            ("JSON.GET", f"json:{RANDOM_KEY}"), ("GET", RANDOM_KEY))
    client.call("JSON.MSET", "small", "$", small, "large", "$", large)
    compare(server, options, "JSON.NUMINCRBY in 1 MB; in 1 KB", 0.33,
            *(("JSON.NUMINCRBY", key, middle_number(text), "1")
              for key, text in (("large", large), ("small", small))))


def bloom_rates(server, client, options):
    """Items are drawn from a hundred million, so nearly every one is new, or absent."""
    client.call("BF.RESERVE", "filter", 0.01, options.requests * options.rounds)
    for name, commands in (("BF.ADD; SADD", ("BF.ADD", "SADD")),
                           ("BF.EXISTS; SISMEMBER", ("BF.EXISTS", "SISMEMBER"))):
        compare(server, options, name, 1, *(("-r", "100000000", command, key, RANDOM_KEY)
                                            for command, key in zip(commands, ("filter", "set"))))


def middle_number(text):
    return f"$.items[{len(json.loads(text)['items']) // 2}].id"


def sent_bytes(node):
    lines = re.findall(r"^quoris_link_sent_bytes_total\S* (\S+)", node.ask("METRICS"), re.MULTILINE)
    return sum(map(float, lines))


def bytes_per_change(changes):
    """One change at a time, so each has its own messages. Idle traffic is subtracted."""
    heading("bytes for one changed number (goal: under 200)", "logged", "sent to each replica")
    cluster = Cluster("--partitions", "1")
    try:
        cluster.start(3)
        primary = cluster.primary_of("key")
        for name, size in (("in 1 KB", KB), ("in 1 MB", MB)):
            text = document("records", size)
            path = middle_number(text)
            cluster.wait(lambda text=text: primary.ask("CONSISTENCY", "ALL", "JSON.SET", "key", "$",
                                                       text), "it is stored", 10)

            def counters():
                primary.call("WAITAOF", 1, 0, 0)
                return int(primary.info("persistence")["aof_current_size"]), sent_bytes(primary)

            before, begin = counters(), time.monotonic()
            for _ in range(changes):
                primary.call("JSON.NUMINCRBY", "key", path, 1)
            after = counters()
            # Measures the idle traffic of an equally long period, to subtract it.
            time.sleep(time.monotonic() - begin)
            idle = sent_bytes(primary) - after[1]
            row(name, f"{(after[0] - before[0]) / changes:.0f}",
                f"{(after[1] - before[1] - idle) / changes / 2:.0f}")
    finally:
        cluster.remove()


def error_rates(client, items):
    heading("full Bloom filter", "requested error", "measured", "bits per item")
    for name, error, capacity, *more in (("non-scaling", 0.01, items, "NONSCALING"),
                                         ("non-scaling", 0.001, items, "NONSCALING"),
                                         ("one layer", 0.01, items),
                                         ("four layers", 0.01, items // 15)):
        client.call("DEL", "filter")
        client.call("BF.RESERVE", "filter", error, capacity, *more)
        for first in range(0, items, 1000):
            client.call("BF.MADD", "filter", *range(first, first + 1000))
        wrong = sum(client.raw("BF.MEXISTS", "filter", *range(first, first + 1000)).count(b":1")
                    for first in range(items, 3 * items, 1000))
        size, = client.call("BF.INFO", "filter", "SIZE")
        row(name, f"{error:.2%}", f"{wrong / (2 * items):.3%}", f"{8 * size / items:.1f}")


def main():
    parser = argparse.ArgumentParser(prog="scripts/bench types", description=__doc__)
    parser.add_argument("--requests", type=int, default=100_000, help="per round and command")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--megabytes", type=int, default=3, help="of documents, per memory figure")
    parser.add_argument("--items", type=int, default=90_000, help="in a filter; a multiple of 1000")
    options = parser.parse_args()
    server = start_quoris()
    pin(server.pid, SERVER_CORE)
    with server.client() as client:
        memory(client, options.megabytes)
        rates(server, client, options)
        bloom_rates(server, client, options)
        error_rates(client, options.items)
    server.stop()
    bytes_per_change(1000)


if __name__ == "__main__":
    main()
