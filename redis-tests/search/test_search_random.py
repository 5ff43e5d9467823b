"""Random queries after random writes, compared with a naive scan of a model of the keys.

SEARCH_SEED chooses other sessions, and SEARCH_ROUNDS makes them longer."""

import collections
import fnmatch
import json
import math
import os
import random
import struct
import unittest

from support.cluster import SHARDED, Cluster
from support.harness import need_quoris, start_quoris

SEED = os.environ.get("SEARCH_SEED", "1")
ROUNDS = int(os.environ.get("SEARCH_ROUNDS", "8"))
KEYS = [f"doc:{n}" for n in range(150)] + [f"other:{n}" for n in range(10)]
FIELDS = {"title": "TEXT WEIGHT 2", "body": "TEXT", "tags": "TAG INDEXMISSING", "n": "NUMERIC",
          "at": "GEO", "v": "VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"}
WEIGHTS = {"title": 2, "body": 1}
STEMS = {"walking": "walk", "walked": "walk", "rivers": "river"}
UNINFLECTED = ["wall", "talk", "stone", "store", "öl", "x_1"]
WORDS = [*STEMS, "walk", "river", *UNINFLECTED]
TAGS = ["red", "reed", "green", "dark blue", "a-b"]
EARTH_RADIUS_KM = 6372.797560856


def setUpModule():
    need_quoris()


def words_of(document, field):
    words = document.get(field, "").lower().replace(",", " ").split()
    return [word for word in words if word != "the"]


def tags_of(document):
    return {tag.lower() for tag in document.get("tags", [])}


def is_within_one_edit(a, b):
    same = len(os.path.commonprefix([a, b]))
    a, b = a[same:], b[same:]
    return a[1:] in (b, b[1:]) or a == b[1:]


def kilometres(a, b):
    (x1, y1), (x2, y2) = (map(math.radians, map(float, place.split(","))) for place in (a, b))
    across = math.cos(y1) * math.cos(y2) * math.sin((x2 - x1) / 2) ** 2
    return 2 * EARTH_RADIUS_KM * math.asin(min(1, math.sin((y2 - y1) / 2) ** 2 + across) ** 0.5)


def bm25(documents, word):
    def weighted(document, counts):
        return sum(w * counts(words_of(document, field)) for field, w in WEIGHTS.items())

    uses = {key: weighted(d, lambda words: words.count(word)) for key, d in documents.items()}
    uses = {key: count for key, count in uses.items() if count}
    average = sum(weighted(d, len) for d in documents.values()) / len(documents)
    idf = math.log(1 + (len(documents) - len(uses) + 0.5) / (len(uses) + 0.5))
    return {key: idf * f * 2.2 / (f + 1.2 * (0.25 + 0.75 * weighted(documents[key], len) / average))
            for key, f in uses.items()}


class Session:
    """Draws writes and applies them to its model. A query is its text and a predicate."""

    def __init__(self, kind):
        self.kind = kind
        self.rng = random.Random(f"{SEED} {kind}")
        self.keys = {}

    def create(self):
        path = "$." if self.kind == "JSON" else ""
        fields = " ".join(f"{path}{name} AS {name} {options}" for name, options in FIELDS.items())
        return f"FT.CREATE docs ON {self.kind} PREFIX 1 doc: SCHEMA {fields}".split()

    def documents(self):
        return {key.encode(): d for key, d in self.keys.items()
                if key.startswith("doc:") and d.get("n") != "invalid"}

    def value(self, field):
        rng = self.rng
        if field in WEIGHTS:
            words = rng.choices([*WORDS, "the"], k=rng.randrange(6))
            return rng.choice([" ", ", ", "\n"]).join(rng.choice([w, w.upper()]) for w in words)
        if field == "tags":
            return [rng.choice([t, t.upper()]) for t in rng.choices(TAGS, k=rng.randrange(3))]
        if field == "at":
            return f"{rng.randrange(-180, 181, 15)},{rng.randrange(-85, 86, 17)}"
        if field == "v":
            return [rng.randrange(100), rng.randrange(100)]
        return "invalid" if rng.random() < 0.05 else rng.randrange(-40, 40) / 2

    def set_field(self, key, field):
        value = self.keys[key][field] = self.value(field)
        if self.kind == "JSON":
            return ("JSON.SET", key, f"$.{field}", json.dumps(value))
        if isinstance(value, list):
            value = struct.pack("<2f", *value) if field == "v" else " ,".join(value)
        return ("HSET", key, field, value)

    def write(self):
        rng, is_json = self.rng, self.kind == "JSON"
        (key, other), field = rng.sample(KEYS, 2), rng.choice(list(FIELDS))
        if key not in self.keys:
            self.keys[key] = {}
            return [("DEL", key), ("JSON.SET", key, "$", "{}") if is_json else ("HSET", key, 0, 0),
                    *(self.set_field(key, name) for name in FIELDS if rng.random() < 0.8)]
        action = rng.choice(["set", "set", "unset", "remove", "rename", "copy", "expire"])
        if action == "set":
            return [self.set_field(key, field)]
        if action == "unset":
            self.keys[key].pop(field, None)
            by_hash = rng.choice([("HDEL", key, field), ("HPEXPIREAT", key, 1, "FIELDS", 1, field)])
            return [("JSON.DEL", key, f"$.{field}") if is_json else by_hash]
        if action == "remove":
            del self.keys[key]
            return [rng.choice([("UNLINK", key), ("SET", key, "text"), ("PEXPIREAT", key, 1)])]
        if action == "rename":
            self.keys[other] = self.keys.pop(key)
            return [("RENAME", key, other)]
        if action == "copy":
            self.keys[other] = dict(self.keys[key])
            return [("COPY", key, other, "REPLACE")]
        return [rng.choice([("EXPIRE", key, 86400), ("PERSIST", key)])]

    def text_query(self):
        rng = self.rng
        word, second = rng.sample(WORDS, 2)
        pattern = rng.choice([word[:3] + "*", "*" + word[-3:], "*al*"])
        text, test = rng.choice([
            (word, lambda words: STEMS.get(word, word) in [STEMS.get(w, w) for w in words]),
            (f'"{word} {second}"', lambda words: (word, second) in zip(words, words[1:])),
            (pattern, lambda words: fnmatch.filter(words, pattern)),
            (f"%{word}%", lambda words: any(is_within_one_edit(w, word) for w in words))])
        field = rng.choice([None, *WEIGHTS])
        if field:
            return f"@{field}:({text})", lambda d: test(words_of(d, field))
        return text, lambda d: any(test(words_of(d, name)) for name in WEIGHTS)

    def filter_query(self):
        rng = self.rng
        tags = rng.sample(TAGS, rng.randint(1, 2))
        escaped = "|".join(tags).replace(" ", "\\ ").replace("-", "\\-")
        low, high = sorted(rng.choices(range(-20, 20), k=2))
        centre, radius = self.value("at"), rng.choice([1, 1234, 4321, 12345])
        return rng.choice([
            (f"@tags:{{{escaped}}}", lambda d: tags_of(d).intersection(tags)),
            ("@tags:{re*}", lambda d: fnmatch.filter(tags_of(d), "re*")),
            ("ismissing(@tags)", lambda d: "tags" not in d),
            (f"@n:[({low} {high}]", lambda d: low < d.get("n", math.nan) <= high),
            (f"@n:[-inf ({high}]", lambda d: d.get("n", math.nan) < high),
            (f"@at:[{centre.replace(',', ' ')} {radius} km]",
             lambda d: "at" in d and kilometres(d["at"], centre) <= radius)])

    def query(self, depth):
        if depth == 0:
            return self.rng.choice([self.text_query, self.filter_query])()
        (a, first), (b, second) = self.query(depth - 1), self.query(self.rng.randrange(depth))
        return self.rng.choice([
            (f"({a}) ({b})", lambda d: first(d) and second(d)),
            (f"({a}) | ({b})", lambda d: first(d) or second(d)),
            (f"-({a})", lambda d: not first(d)),
            (f"({a}) ~({b})", first)])


class OneNode(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.servers = [start_quoris()]
        cls.addClassCleanup(cls.servers[0].stop)

    def setUp(self):
        self.writer = self.enterContext(self.servers[0].client())
        self.reader = self.enterContext(self.servers[-1].client())
        self.writer.call("FLUSHALL")

    def test_hashes(self):
        self.run_session(Session("HASH"))

    def test_json(self):
        self.run_session(Session("JSON"))

    def run_session(self, session):
        self.write(session)
        self.writer.call(*session.create())
        for _ in range(ROUNDS):
            self.write(session)
            documents = session.documents()
            self.check_tag_values(documents)
            self.check_scores(documents, session.rng.choice(UNINFLECTED))
            for check in 4 * [self.check_keys, self.check_order, self.check_nearest,
                              self.check_groups]:
                query, matches = session.query(session.rng.randrange(4))
                check(query, {key: d for key, d in documents.items() if matches(d)})

    def write(self, session):
        replies = self.writer.pipeline([one for _ in range(50) for one in session.write()])
        self.assertEqual([reply for reply in replies if reply.is_error], [])

    def search(self, query, *options):
        return self.reader.call("FT.SEARCH", "docs", query, "NOCONTENT", *options, "DIALECT", 2)

    def check_tag_values(self, documents):
        self.assertCountEqual(self.reader.call("FT.TAGVALS", "docs", "tags"),
                              {tag.encode() for d in documents.values() for tag in tags_of(d)})

    def check_scores(self, documents, word):
        expected = bm25(documents, word)
        _, *rows = self.search(word, "WITHSCORES", "LIMIT", 0, len(KEYS))
        self.assertCountEqual(rows[::2], list(expected), word)
        for key, score in zip(rows[::2], rows[1::2]):
            self.assertAlmostEqual(float(score), expected[key], 4, (word, key))

    def check_keys(self, query, hits):
        total, *keys = self.search(query, "LIMIT", 0, len(KEYS))
        self.assertEqual((total, sorted(keys)), (len(hits), sorted(hits)), query)

    def check_order(self, query, hits):
        values = {key: d.get("n", -math.inf) for key, d in hits.items()}
        total, *keys = self.search(query, "SORTBY", "n", "DESC", "LIMIT", 2, 9)
        self.assertEqual((total, [values.get(key) for key in keys]),
                         (len(hits), sorted(values.values(), reverse=True)[2:11]), query)

    def check_nearest(self, query, hits):
        squares = {key: sum((x - 50) ** 2 for x in d["v"]) for key, d in hits.items() if "v" in d}
        _, *keys = self.search(f"({query})=>[KNN 5 @v $q]",
                               "PARAMS", 2, "q", struct.pack("<2f", 50, 50))
        self.assertEqual([squares.get(key) for key in keys], sorted(squares.values())[:5], query)

    def check_groups(self, query, hits):
        _, *rows = self.reader.call("FT.AGGREGATE", "docs", f"({query}) @n:[-inf inf]",
                                    *"GROUPBY 1 @n REDUCE COUNT 0 DIALECT 2".split())
        self.assertEqual({float(row[1]): int(row[3]) for row in rows},
                         collections.Counter(d["n"] for d in hits.values() if "n" in d), query)


class OnePartition(OneNode):
    NODES = 3
    SHAPE = ()

    @classmethod
    def setUpClass(cls):
        cluster = Cluster(*cls.SHAPE)
        cls.addClassCleanup(cluster.remove)
        cluster.start(cls.NODES)
        cluster.wait_takes_transactions()
        cls.servers = cluster.nodes


class Sharded(OnePartition):
    NODES = 4
    SHAPE = SHARDED
