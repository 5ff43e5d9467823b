"""Bloom filters on a node and in a cluster, bit for bit against bloom_model.py.

No packaged server has these commands. Fixed figures are those of RedisBloom's own tests.
"""

import random
import socket
import threading
import unittest

from support.cluster import DOWN_S, RETURN_S, Cluster, ClusterTest
from support.datasets.json_data import dump_payload, rdb_file
from support.fixtures.fake_primary import serve_replica
from support.fixtures.redis_8 import Redis8Test
from support.fixtures.replicaof import info_of
from support.fixtures.tools import ToolTest, url
from support.generators.bloom_model import UNROUNDED, Filter, Layer
from support.harness import ServerTest, quoris_is_oracle, start_quoris, wait_until

WRONG_TYPE = "WRONGTYPE Operation against a key holding the wrong kind of value"
NO_MEMORY = "ERR Insufficient memory to create filter"
CANNOT_GROW = "ERR problem inserting into filter"
BAD_DATA = "ERR received bad data"

ERRORS = {
    "BF.RESERVE new x 10": "ERR bad error rate",
    "BF.RESERVE new nan 10": "ERR bad error rate",
    "BF.RESERVE new 0 10": "ERR (0 < error rate range < 1) ",
    "BF.RESERVE new 1 10": "ERR (0 < error rate range < 1) ",
    "BF.RESERVE new 0.1 1.5": "ERR bad capacity",
    "BF.RESERVE new 0.1 0": "ERR (capacity should be larger than 0)",
    "BF.RESERVE new 0.1 1 EXPANSION": "ERR no expansion",
    "BF.RESERVE new 0.1 1 EXPANSION x": "ERR bad expansion",
    "BF.RESERVE new 0.1 1 EXPANSION 4294967296": "ERR bad expansion",
    "BF.RESERVE new 0.1 1 EXPANSION 0": "ERR expansion should be greater or equal to 1",
    "BF.RESERVE new 0.1 1 EXPANSION 2 NONSCALING": "Nonscaling filters cannot expand",
    "BF.RESERVE new 0.1 1 a b c d": "ERR wrong number of arguments for 'bf.reserve' command",
    "BF.RESERVE new 0.01 3200000000": NO_MEMORY,
    "BF.RESERVE new 0.01 9223372036854775807": NO_MEMORY,
    "BF.RESERVE filter 0.1 1": "ERR item exists",
    "BF.RESERVE text 0.1 1": WRONG_TYPE,
    "BF.INSERT new NOCREATE ITEMS a": "ERR not found",
    "BF.INSERT new NOCREATE ITEMS": "ERR wrong number of arguments for 'bf.insert' command",
    "BF.INSERT new NOCREATE CAPACITY": "ERR wrong number of arguments for 'bf.insert' command",
    "BF.INSERT new ERROR x ITEMS a": "Bad error rate",
    "BF.INSERT new CAPACITY 0.3 ITEMS a": "Bad capacity",
    "BF.INSERT new EXPANSION x ITEMS a": "Bad expansion",
    "BF.INSERT new EXPANSION 0 ITEMS a": "Bad argument received",
    "BF.INSERT new ERROR 1 ITEMS a": "Bad argument received",
    "BF.INSERT new SOON ITEMS a": "Unknown argument received",
    "BF.INSERT new CAPACITY 1000000000000000000 ITEMS a": NO_MEMORY,
    "BF.ADD text a": WRONG_TYPE,
    "BF.MADD text a": WRONG_TYPE,
    "BF.CARD text": WRONG_TYPE,
    "BF.INFO text": WRONG_TYPE,
    "BF.INFO new": "ERR not found",
    "BF.INFO filter COLOUR": "Invalid information value",
    "BF.INFO filter SIZE ITEMS": "ERR wrong number of arguments for 'bf.info' command",
    "BF.DEBUG new": "ERR not found",
    "BF.SCANDUMP new 0": "ERR not found",
    "BF.SCANDUMP filter x": "Second argument must be numeric",
    "BF.LOADCHUNK filter x a": "ERR Second argument must be numeric",
    "BF.LOADCHUNK new 5 abc": "ERR not found",
    "BF.LOADCHUNK new 1 abc": BAD_DATA,
    "BF.LOADCHUNK text 1 abc": WRONG_TYPE,
    "BF.LOADCHUNK filter 1 abc": BAD_DATA,
    "BF.LOADCHUNK filter -9223372036854775808 abc": BAD_DATA,
    "BF.LOADCHUNK filter 3 abc": "ERR invalid offset - no link found",
    "BF.LOADCHUNK filter 148 abc": "ERR invalid offset - no link found",
    "BF.LOADCHUNK filter 146 abc": "ERR invalid chunk - Too big for current filter",
    "GET filter": WRONG_TYPE,
}


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("the oracle lacks these commands")


def items(first, end):
    return [b"%d" % number for number in range(first, end)]


def scandump(client, key):
    chunks = [(0, b"")]
    while (chunk := tuple(client.call("BF.SCANDUMP", key, chunks[-1][0])))[0] != 0:
        chunks.append(chunk)
    assert chunk == (0, b"")
    return chunks[1:]


def dump_of(server, key):
    with server.client() as client:
        return scandump(client, key)


def layered_model():
    """Three layers, of which the last has many pages."""
    model = Filter(0.01, 5, 60)
    for item in items(0, 400):
        model.add(item)
    return model


def write_layered(client, key):
    client.call("BF.INSERT", key, "CAPACITY", 5, "EXPANSION", 60, "ITEMS", *items(0, 400))
    return layered_model()


def damaged_models():
    """Filters with one impossible field each."""
    for field, value in (("capacity", 0), ("capacity", 2**63), ("error", 0.0), ("error", 1.0),
                         ("error", float("nan")), ("bits_per_item", float("inf")), ("hashes", 0),
                         ("hashes", 9), ("hashes", 2**32 - 1), ("bits", 0), ("bits", 1160),
                         ("data", bytearray()), ("items", 2**63), ("rounded_log2", 11),
                         ("rounded_log2", 255)):
        model = Filter()
        setattr(model.layers[0], field, value)
        yield model
    for field, value in (("flags", UNROUNDED), ("flags", 2**32 - 1), ("expansion", 0),
                         ("layers", []), ("layers", [Layer.sized(1, 0.1)] * 1025)):
        model = Filter()
        setattr(model, field, value)
        yield model


class Commands:
    """What holds on a node and in a cluster. `connect` returns a client of an empty server."""

    def check(self, key, model):
        self.assertEqual(scandump(self.client, key), model.chunks())

    def refused(self, error, *words):
        self.assertEqual(self.client.raw(*words), f"-{error}\r\n".encode(), words[:8])

    def test_the_bits_of_a_payload_from_redisbloom(self):
        self.client.call("BF.ADD", "k", "bar")
        bits = int.from_bytes(scandump(self.client, "k")[1][1], "little")
        self.assertEqual([at for at in range(1152) if bits >> at & 1],
                         [67, 131, 307, 371, 611, 675, 851, 915])

    def test_the_figures_of_redisblooms_tests(self):
        call = self.client.call
        call("BF.RESERVE", "a", 0.01, 10)
        call("BF.MADD", "a", *range(100))
        self.assertEqual(call("BF.DEBUG", "a"), [
            b"size:99",
            b"bytes:16 bits:128 hashes:8 hashwidth:64 capacity:10 size:10 ratio:0.005",
            b"bytes:32 bits:256 hashes:9 hashwidth:64 capacity:20 size:20 ratio:0.0025",
            b"bytes:72 bits:576 hashes:10 hashwidth:64 capacity:40 size:40 ratio:0.00125",
            b"bytes:160 bits:1280 hashes:11 hashwidth:64 capacity:80 size:29 ratio:0.000625"])
        call("BF.INSERT", "b", "ERROR", 0.001, "ITEMS", *range(4000))
        self.assertEqual(call("BF.DEBUG", "b")[::6], [b"size:3997", (
            b"bytes:9216 bits:73728 hashes:16 hashwidth:64 capacity:3200 size:897 "
            b"ratio:1.5625e-05")])
        for expansion, layers in ((1, 23), (2, 5), (4, 4)):
            call("BF.RESERVE", expansion, 0.01, 4, "EXPANSION", expansion)
            call("BF.MADD", expansion, *range(100))
            self.assertEqual(call("BF.INFO", expansion, "FILTERS"), [layers])
        call("BF.RESERVE", "c", 0.000001, 300_000_000)
        self.assertEqual(call("BF.INFO", "c", "SIZE"), [1132420232])

    def test_random_commands_give_the_bits_of_the_model(self):
        rng = random.Random(1)
        for key in range(12):
            error, capacity = rng.choice((0.9, 0.3, 0.01, 1e-7)), rng.choice((1, 7, 100, 9000))
            model = Filter(error, capacity, rng.choice((1, 2, 5)))
            self.client.call("BF.RESERVE", key, error, capacity, "EXPANSION", model.expansion)
            pool = [rng.randbytes(rng.randrange(40)) for _ in range(60)]
            for _ in range(8):
                one, *some = rng.choices(pool, k=rng.randrange(2, 9))
                self.assertEqual([reply.plain() for reply in self.client.pipeline([
                    ("BF.EXISTS", key, one), ("BF.MEXISTS", key, *some), ("BF.ADD", key, one),
                    ("BF.MADD", key, *some), ("BF.CARD", key)])],
                    [one in model, [item in model for item in some], model.add(one),
                     [model.add(item) for item in some], model.items])
            self.check(key, model)

    def test_replies_in_both_protocols(self):
        resp3 = self.connect(3)
        info = b"+Capacity :2 +Size :104 +Number of filters :1 +Number of items inserted :2 "
        full = b"-ERR non scaling filter is full "
        for line, *replies in (
                ("BF.EXISTS {} a", b":0 ", b"#f "),
                ("BF.CARD {}", b":0 ", b":0 "),
                ("BF.RESERVE {} 0.001 2 nonscaling", b"+OK ", b"+OK "),
                ("BF.ADD {} a", b":1 ", b"#t "),
                ("BF.MADD {} a b c a", b"*3 :0 :1 " + full, b"*3 #f #t " + full),
                ("BF.INSERT {} NOCREATE ITEMS b", b"*1 :0 ", b"*1 #f "),
                ("BF.ADD {} c", full, full),
                ("BF.MEXISTS {} b c", b"*2 :1 :0 ", b"*2 #t #f "),
                ("BF.INFO {}", b"*10 " + info + b"+Expansion rate $-1 ",
                 b"%5 " + info + b"+Expansion rate _ "),
                ("BF.INFO {} items", b"*1 :2 ", b"%1 +Number of items inserted :2 "),
                ("BF.SCANDUMP {} 9", b"*2 :0 $0  ", b"*2 :0 $0  "),
                ("TYPE {}", b"+MBbloom-- ", b"+MBbloom-- ")):
            for key, client, reply in zip("ab", (self.client, resp3), replies):
                raw = client.raw(*line.format(key).split())
                self.assertEqual(raw.replace(b"\r\n", b" "), reply)

    def test_errors_change_nothing(self):
        self.client.call("SET", "text", "a")
        self.client.call("BF.RESERVE", "filter", 0.01, 100)
        for line, error in ERRORS.items():
            self.refused(error, *line.split())
        self.assertEqual(self.client.call("BF.MEXISTS", "text", "a"), [0])
        self.assertEqual(self.client.call("DBSIZE"), 2)
        self.check("filter", Filter())

    def test_a_filter_stops_growing_at_the_limits(self):
        self.client.call("BF.RESERVE", "wide", 0.01, 1, "EXPANSION", 2**32 - 1)
        self.assertEqual(self.client.raw("BF.MADD", "wide", "a", "b", "a"),
                         f"*3\r\n:1\r\n-{CANNOT_GROW}\r\n:0\r\n".encode())
        deep = Filter(expansion=1)
        deep.layers = [Layer.sized(1, 0.01) for _ in range(1024)]
        deep.layers[-1].items = 1
        self.client.call("BF.LOADCHUNK", "deep", 1, deep.header())
        self.refused(CANNOT_GROW, "BF.ADD", "deep", "a")

    def test_loadchunk_and_restore_take_the_models_dumps(self):
        model = layered_model()
        for chunk in model.chunks():
            self.client.call("BF.LOADCHUNK", "chunks", *chunk)
        self.client.call("RESTORE", "restored", 0, dump_payload(model.rdb_value()))
        self.client.call("RESTORE", "again", 0, self.client.call("DUMP", "restored"))
        self.client.call("COPY", "again", "copied")
        self.client.call("RENAME", "copied", "renamed")
        added = [model.add(item) for item in items(390, 420)]
        for key in ("chunks", "restored", "again", "renamed"):
            self.assertEqual(self.client.call("BF.MADD", key, *items(390, 420)), added)
            self.check(key, model)

    def test_a_filter_with_rounded_layers_keeps_working(self):
        model = Filter(capacity=2)
        model.flags &= ~UNROUNDED
        model.layers[0].rounded_log2 = 5
        model.add(b"a")
        self.client.call("RESTORE", "k", 0, dump_payload(model.rdb_value()))
        self.assertEqual(self.client.call("BF.MADD", "k", "a", "b"), [0, model.add(b"b")])
        self.check("k", model)
        self.client.call("BF.MADD", "k", *range(20))
        self.assertRegex(self.client.call("BF.DEBUG", "k")[2], b"bits:64 hashes:9 .* capacity:5 ")

    def test_malformed_headers_and_payloads_are_refused(self):
        header, value = Filter().header(), Filter().rdb_value()
        headers = [header + b"\0", b"\1" + header[1:], *(header[:size] for size in range(0, 73, 4))]
        values = [Filter().rdb_value(3), value[:-1] + b"\2\0\0",
                  *(value[:size] for size in range(0, len(value), 7))]
        for damaged in headers + [model.header() for model in damaged_models()]:
            self.refused(BAD_DATA, "BF.LOADCHUNK", "k", 1, damaged)
        for damaged in values + [model.rdb_value() for model in damaged_models()]:
            self.refused("ERR Bad data format", "RESTORE", "k", 0, dump_payload(damaged))
        self.assertEqual(self.client.call("DBSIZE"), 0)

    def test_transactions_and_scripts_on_several_keys(self):
        model = write_layered(self.client, "a")
        *_, results = self.client.pipeline([
            ("MULTI",), ("BF.ADD", "a", "x"), ("BF.MADD", "b", "x", "x"), ("BF.CARD", "a"),
            ("EXEC",)])
        self.assertEqual(results.plain(), [model.add(b"x"), [1, 0], model.items])
        script = "return {redis.call('BF.ADD', 'a', 'y'), redis.call('BF.MEXISTS', 'b', 'x', 'y')}"
        self.assertEqual(self.client.call("EVAL", script, 1, "a"), [model.add(b"y"), [1, 0]])
        self.check("a", model)

    def test_only_a_new_item_fails_a_watch_and_invalidates(self):
        watcher = self.connect(3)
        self.client.call("BF.ADD", "k", "old")
        for item, result in (("old", []), ("new", None)):
            watcher.call("WATCH", "k")
            self.client.call("BF.ADD", "k", item)
            self.assertEqual(watcher.pipeline([("MULTI",), ("EXEC",)])[1].plain(), result)
        watcher.call("CLIENT", "TRACKING", "ON")
        self.assertFalse(watcher.call("BF.EXISTS", "k", "later"))
        self.client.call("BF.ADD", "k", "later")
        self.assertEqual(watcher.read_push().plain(), [b"invalidate", [b"k"]])

    def test_keyspace_events(self):
        listener = self.connect(3)
        listener.send("SUBSCRIBE", "__keyspace@0__:k")
        listener.read_push()
        for words in (("BF.RESERVE", "k", 0.1, 1), ("BF.ADD", "k", "a"), ("BF.ADD", "k", "a"),
                      ("BF.MADD", "k", "b", "c"), ("BF.LOADCHUNK", "k", 2, "x"), ("DEL", "k")):
            self.client.call(*words)
        self.assertEqual([listener.read_push().plain()[2] for _ in range(5)],
                         [b"bf.reserve", b"bf.add", b"bf.add", b"bf.loadchunk", b"del"])

    def test_the_acl_category_and_the_command_table(self):
        names = self.client.call("ACL", "CAT", "bloom")
        self.assertEqual(sorted(names), sorted(self.client.call(
            "COMMAND", "LIST", "FILTERBY", "PATTERN", "bf.*")))
        self.assertEqual(len(self.client.call("COMMAND", "DOCS", *names)), 2 * 11)
        self.assertIn([b"name", b"bf", b"ver", 20800],
                      [module[:4] for module in self.client.call("MODULE", "LIST")])
        self.client.call("ACL", "SETUSER", "ann", "on", "nopass", "~seen:*", "+@bloom", "-@write")
        self.addCleanup(self.client.call, "ACL", "DELUSER", "ann")
        ann = self.connect()
        ann.call("AUTH", "ann", "")
        self.assertEqual(ann.call("BF.EXISTS", "seen:1", "a"), 0)
        for words in (("BF.ADD", "seen:1", "a"), ("BF.EXISTS", "other", "a"), ("GET", "seen:1")):
            self.assertIn(b"-NOPERM", ann.raw(*words))


class OneNode(Commands, ServerTest):
    ARGUMENTS = ("--notify-keyspace-events", "Kgd")

    def test_the_error_rate_is_within_the_requested_one(self):
        for key, words in enumerate(((0.01, 10_000), (0.01, 100), (0.001, 10_000))):
            self.client.call("BF.RESERVE", key, *words)
            self.client.call("BF.MADD", key, *range(10_000))
            self.assertEqual(sum(self.client.call("BF.MEXISTS", key, *range(10_000))), 10_000)
            wrong = sum(self.client.call("BF.MEXISTS", key, *range(10_000, 60_000)))
            self.assertLessEqual(wrong / 50_000, words[0], words)

    def test_a_large_filter_takes_memory_as_it_fills_and_is_dumped_in_chunks(self):
        resident = self.server.rss_bytes()
        self.client.call("BF.INSERT", "k", "CAPACITY", 13_000_000, "ITEMS", "a")
        self.assertLess(self.server.rss_bytes() - resident, 2**22)
        self.assertGreater(self.client.call("MEMORY", "USAGE", "k"), 2**24)
        model = Filter(capacity=13_000_000)
        model.add(b"a")
        header, (end, data) = model.chunks()
        self.assertTrue(scandump(self.client, "k") == [
            header, (2**24 + 1, data[:2**24]), (end, data[2**24:])])

    def test_settings_give_the_defaults_of_a_new_filter(self):
        defaults = self.client.call("CONFIG", "GET", "bf-*")
        self.addCleanup(self.client.call, "CONFIG", "SET", *defaults)
        self.client.call("CONFIG", "SET", "bf-initial-size", 5000, "bf-error-rate", "0.000001",
                         "bf-expansion-factor", 4)
        model = Filter(error=0.000001, capacity=5000, expansion=4)
        model.add(b"a")
        for name, *words in (("BF.ADD",), ("BF.MADD",), ("BF.INSERT", "ITEMS")):
            self.client.call(name, name, *words, "a")
            self.assertTrue(scandump(self.client, name) == list(model.chunks()), name)
        self.client.call("CONFIG", "SET", "bf-expansion-factor", 0)
        for key, words, expansion in (("fixed", (), None), ("scaling", ("EXPANSION", 3), 3)):
            self.client.call("BF.RESERVE", key, 0.1, 10, *words)
            self.assertEqual(self.client.call("BF.INFO", key, "EXPANSION"), [expansion])
        for rate in (0, 1, "nan", ""):
            self.assertTrue(self.client.ask("CONFIG", "SET", "bf-error-rate", rate).is_error)

    def test_the_payload_of_a_sparse_filter_is_small(self):
        self.client.call("BF.INSERT", "k", "CAPACITY", 13_000_000, "ITEMS", "a", "b")
        payload = self.client.call("DUMP", "k")
        self.assertLess(len(payload), 400_000)
        self.client.call("RESTORE", "again", 0, payload)
        self.assertTrue(scandump(self.client, "again") == scandump(self.client, "k"))

    def test_a_long_key_cannot_multiply_a_command_in_the_log(self):
        key = "k" * 100_000
        self.assertIn("limit of 256 MiB", repr(self.client.raw("BF.MADD", key, *range(3000))))
        self.assertEqual(self.client.call("EXISTS", key), 0)

    def test_a_filter_or_layer_that_exceeds_maxmemory_is_refused(self):
        self.addCleanup(self.client.call, "CONFIG", "SET", "maxmemory", 0,
                        "maxmemory-policy", "noeviction")
        header = Filter(capacity=80_000_000).header()
        for policy in ("noeviction", "allkeys-lru"):
            self.client.call("CONFIG", "SET", "maxmemory", "100mb", "maxmemory-policy", policy)
            self.refused(NO_MEMORY, "BF.RESERVE", "k", 0.01, 80_000_000)
            self.refused(NO_MEMORY, "BF.LOADCHUNK", "k", 1, header)
            self.client.call("BF.RESERVE", "k", 0.01, 20_000_000)
            self.client.call("DEL", "k")
            self.client.call("BF.INSERT", policy, "CAPACITY", 1, "EXPANSION", 10**8, "ITEMS", "a")
            self.refused(CANNOT_GROW, "BF.ADD", policy, "b")


class ThreeNodes(Commands, ClusterTest):
    @classmethod
    def setUpClass(cls):
        cls.nodes = Cluster("--partitions", "8", "--notify-keyspace-events", "Kgd")
        cls.addClassCleanup(cls.nodes.remove)
        cls.nodes.start(3)
        cls.nodes.wait_takes_transactions()

    def setUp(self):
        self.client = self.connect()
        self.client.call("FLUSHALL")

    def connect(self, protocol=2):
        client = self.nodes.nodes[0].client(protocol)
        self.addCleanup(client.close)
        return client

    def test_every_level(self):
        model = Filter()
        for level in (b"ANY", b"ONE", b"QUORUM", b"STRONG", b"ALL"):
            self.assertEqual(self.client.call("CONSISTENCY", level, "BF.ADD", "k", level), 1)
            model.add(level)
            self.assertEqual(self.client.call("WAITCONVERGED", 10_000), 1)
            for node in self.nodes.nodes:
                self.assertTrue(node.call("CONSISTENCY", level, "BF.EXISTS", "k", level))
        self.check("k", model)


class Surviving(Redis8Test, ClusterTest):
    def test_a_restart_from_the_log_and_from_a_snapshot(self):
        server = self.stopped_later(start_quoris("--appendonly", "yes", "--appendfsync", "always"))
        with server.client() as client:
            model = write_layered(client, "k")
            client.call("BF.LOADCHUNK", "k", 3, b"\0\xff")
            model.layers[0].data[:2] = b"\0\xff"
        self.restart_from_log_and_snapshot(server, lambda: info_of(server, "persistence")[
            "loading"] == "0" and dump_of(server, "k") == model.chunks())

    def test_a_wiped_replica_gets_the_filters_and_a_failover_keeps_them(self):
        cluster = self.cluster(3, "--partitions", "1")
        cluster.wait_takes_transactions()
        primary = cluster.primary_of("k")
        with primary.client() as client:
            model = write_layered(client, "k")
            client.call("BF.INSERT", "large", "CAPACITY", 500_000, "ITEMS", *range(200))
            large = scandump(client, "large")
        replica = next(node for node in cluster.others(primary) if node.seeds)
        replica.kill()
        replica.wipe()
        replica.begin()
        cluster.wait(lambda: replica.info("cluster").get("cluster_node_number") == "4",
                     "it has joined again", DOWN_S + RETURN_S)
        cluster.wait_agreed(3)
        cluster.wait_settled()
        self.assertEqual(replica.call("WAITCONVERGED", 10_000), 1)
        with replica.client() as client:
            client.call("CONSISTENCY", "ONE")
            self.assertEqual(scandump(client, "k"), model.chunks())
            self.assertTrue(scandump(client, "large") == large)
        cluster.primary_of("k").kill()
        survivor = cluster.up[-1]
        cluster.wait(lambda: survivor.call("BF.ADD", "k", "0") is False, "a failover", RETURN_S)
        self.assertEqual(dump_of(survivor, "k"), model.chunks())


class Moving(ToolTest):
    def test_import_export_and_backup(self):
        model, path = layered_model(), self.folder / "dump.rdb"
        old = Filter()
        old.flags = UNROUNDED  # with the hash of 32 bits
        path.write_bytes(rdb_file({b"old": old.rdb_value(), b"k": model.rdb_value()}))
        source = self.server()
        self.quoris("import", path, "--to", url(source), status=3, says="MBbloom--")
        self.quoris("export", "--rdb", path, "--overwrite", "--from", url(source))
        self.quoris("import", path, *self.to)
        self.assertEqual(dump_of(self.target, "k"), model.chunks())

        with source.client() as client:
            client.call("BF.INSERT", "sparse", "CAPACITY", 500_000, "ITEMS", "a", "b")
        self.quoris("backup", "--from", url(source), self.backup)
        self.restore(self.backup, "--replace", *self.to)
        for key in ("k", "sparse"):
            self.assertTrue(dump_of(self.target, key) == dump_of(source, key))

    def test_replicaof_takes_a_filter_and_the_commands(self):
        model, fixed = layered_model(), Filter(0.1, 10, 1, scales=False)
        file = rdb_file({b"k": model.rdb_value()})
        commands = [("BF.MADD", "k", "a", "b"), ("BF.RESERVE", "fixed", 0.1, 10, "EXPANSION", 0),
                    *(("BF.LOADCHUNK", "loaded", *chunk) for chunk in model.chunks()),
                    ("BF.ADD", "last", "a")]
        loaded = model.chunks()
        model.add(b"a")
        model.add(b"b")
        listener = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(listener.close)
        threading.Thread(target=serve_replica, args=(listener, commands, file), daemon=True).start()
        with self.target.client() as client:
            client.call("REPLICAOF", *listener.getsockname())
            wait_until(lambda: client.raw("BF.CARD", "last") == b":1\r\n", "it follows", 30)
            self.assertEqual([scandump(client, key) for key in ("k", "fixed", "loaded")],
                             [model.chunks(), fixed.chunks(), loaded])


del ServerTest, ClusterTest, Redis8Test, ToolTest

if __name__ == "__main__":
    unittest.main()
