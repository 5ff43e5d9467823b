"""What the parts of `scripts/bench search` share: servers, documents, queries and their cost."""

import contextlib
import itertools
import os
import random
import subprocess

from load import SERVER_CORE, cpu_ns, info, pin, row
from support.harness import PEERS, wait_until  # load.py has set the path
from support.resp import encode

PATIENCE_S = 3600
BATCH = 50


@contextlib.contextmanager
def serving(server):
    """Yields the pinned server and a client, and removes the server afterwards."""
    try:
        pin(server.pid, SERVER_CORE)
        with server.client() as client:
            yield server, client
    finally:
        server.kill()
        server.stop()


def replies(client, commands):
    """Pipelines the commands, which may be slow but must not fail."""
    commands = iter(commands)
    while batch := list(itertools.islice(commands, BATCH)):
        client.send_raw(b"".join(map(encode, batch)))
        for words in batch:
            reply = client.read(PATIENCE_S)
            assert not reply.is_error, (words[:3], reply)
            yield reply


def send(client, commands):
    for _ in replies(client, commands):
        pass


def send_encoded(server, commands):
    """Much faster than send(). redis-cli fails if a reply is an error."""
    subprocess.run([os.path.join(PEERS, "redis-cli"), "-p", str(server.port), "--pipe"],
                   input=commands, stdout=subprocess.DEVNULL, check=True)


def wait_built(client):
    def is_built():
        client.send("FT.INFO", "index")
        reply = client.read(PATIENCE_S)
        if reply.raw.startswith(b"-LOADING"):
            return False
        assert not reply.is_error, reply
        fields = reply.plain()
        return not int(dict(zip(fields[::2], fields[1::2])).get(b"indexing", 0))

    wait_until(is_built, "the index is built", PATIENCE_S, 0.1)


def create(client, schema):
    client.call("FT.CREATE", "index", "SCHEMA", *schema.split())


def used_memory(client):
    return int(info(client, "used_memory"))


def query_cost(server, client, queries):
    """Returns the server's CPU microseconds for one query, and all answers."""
    before = cpu_ns(server.pid)
    answers = [reply.plain() for reply in replies(client, queries)]
    return (cpu_ns(server.pid) - before) / 1000 / len(answers), answers


def ratio_row(name, ours, theirs, goal):
    row(name, f"{ours:,.0f}", f"{theirs:,.0f}", f"{ours / theirs:.2f}", goal)


class Corpus:
    """Documents and queries that are the same in each run."""

    def documents(self, count):
        rng = random.Random(1)
        return ((f"doc:{number}", self.fields(rng, number)) for number in range(count))

    def writes(self, count):
        return (("HSET", key, *fields) for key, fields in self.documents(count))

    def queries(self, documents, count):
        """Returns `count` commands for the name of each kind."""
        rng = random.Random(2)
        drawn = [self.draw_queries(rng, documents) for _ in range(count)]
        return {name: [("FT.SEARCH", "index", *each[name]) for each in drawn] for name in drawn[0]}


class Products(Corpus):
    NAME = "tags and numbers"
    SCHEMA = "sku TAG brand TAG price NUMERIC SORTABLE"
    BRANDS, PRICES = 25, 1_000_000

    def fields(self, rng, number):
        return ("sku", f"s{number}", "brand", f"b{rng.randrange(self.BRANDS)}",
                "price", rng.randrange(self.PRICES))

    def draw_queries(self, rng, documents):
        brand, price = f"@brand:{{b{rng.randrange(self.BRANDS)}}}", rng.randrange(self.PRICES)
        return {"a unique tag": [f"@sku:{{s{rng.randrange(documents)}}}"],
                "a common tag": [brand],
                "a narrow range": [f"@price:[{price} {price + 1000}]"],
                "a tag and a range, sorted": [f"{brand} @price:[0 {price}]", "SORTBY", "price"]}


class Texts(Corpus):
    """Twelve made-up words each, by Zipf's law without its first 50 ranks, the stop words."""

    NAME = "text"
    SCHEMA = "body TEXT"

    def __init__(self):
        rng = random.Random(3)
        syllables = [consonant + vowel for consonant in "bcdfghlmnprstv" for vowel in "aeiou"]
        self.words = ["".join(rng.choices(syllables, k=3)) + rng.choice(("n", "t", "ts", "ting"))
                      for _ in range(50_000)]
        self.weights = list(itertools.accumulate(1 / rank for rank in range(50, 50_050)))

    def draw(self, rng, count):
        return rng.choices(self.words, cum_weights=self.weights, k=count)

    def fields(self, rng, number):
        return "body", " ".join(self.draw(rng, 12))

    def draw_queries(self, rng, documents):
        words = self.draw(rng, 4)
        while words[0] == words[1]:  # RediSearch 1.2 finds the phrase "x x" wherever x occurs
            words = self.draw(rng, 4)
        return {"a word": [words[0]], "both of two words": [" ".join(words[:2])],
                "any of four words": ["|".join(words)], "a phrase": [f'"{words[0]} {words[1]}"'],
                "a prefix": [words[0][:4] + "*"]}
