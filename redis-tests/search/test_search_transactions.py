"""FT commands in MULTI and scripts. A cluster replies as a single node does, with one partition
and with many."""

import struct
import unittest

from support.cluster import SHARDED, Cluster, ClusterTest
from support.fixtures.transactions import repeating, run_multi
from support.following import FollowingTest, call, catch_up, follow, full_syncs
from support.harness import need_quoris, start_quoris

CREATE = ("FT.CREATE books PREFIX 1 book: SCHEMA year NUMERIC shelf TAG title TEXT "
          "v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2")
OLDEST = "FT.SEARCH books * SORTBY year LIMIT 0 3 RETURN 1 year"
COUNT = "FT.SEARCH books * LIMIT 0 0"
COUNTING = "return redis.call('FT.SEARCH', 'books', '*', 'LIMIT', 0, 0)"
BOOKS = 40


def setUpModule():
    need_quoris()


def words(command):
    return command.split() if isinstance(command, str) else command


def vector(x):
    return struct.pack("<f", x)


def books(count=BOOKS):
    return [("HSET", f"book:{n}", "year", 1900 + n, "shelf", f"s{n % 3}", "v", vector(n),
             "title", ("sea " if n % 4 else "land ") + "tale " * (n % BOOKS)) for n in range(count)]


class OnePartition(unittest.TestCase):
    NODES = 3
    SHAPE = ()

    @classmethod
    def setUpClass(cls):
        cls.alone = start_quoris()
        cls.addClassCleanup(cls.alone.stop)
        cls.nodes = Cluster(*cls.SHAPE)
        cls.addClassCleanup(cls.nodes.remove)
        cls.nodes.start(cls.NODES)
        cls.nodes.wait_takes_transactions()

    def setUp(self):
        self.clients = [self.connect(self.alone), self.connect(self.nodes.nodes[-1])]
        for client in self.clients:
            client.call("FLUSHALL")
            client.call(*words(CREATE))
            client.pipeline(books())

    def connect(self, node):
        client = node.client()
        self.addCleanup(client.close)
        return client

    def same(self, ask):
        expected, got = (ask(client) for client in self.clients)
        self.assertEqual(got.raw, expected.raw)
        return got.plain()

    def plain(self, command):
        return self.same(lambda client: client.ask(*words(command)))

    def multi(self, *commands):
        return self.same(lambda client: run_multi(client, *map(words, commands)))

    def test_a_query_sees_the_writes_before_it_and_none_after_it(self):
        replies = self.multi(OLDEST, "DEL book:0", "RENAME book:1 lent", OLDEST,
                             "HINCRBY book:9 year -50", "SET book:2 lost", OLDEST,
                             "RENAME lent book:back", "PEXPIREAT book:9 1", OLDEST)
        self.assertEqual([replies[i][:2] for i in (0, 3, 6, 9)],
                         [[40, b"book:0"], [38, b"book:2"], [37, b"book:9"], [37, b"book:back"]])
        self.assertEqual(self.plain(OLDEST), replies[-1])

    def test_scores_neighbours_groups_and_tags_include_the_transaction(self):
        replies = self.multi(
            ("HSET", "book:new", "title", "land land", "shelf", "new", "v", vector(7.25)),
            "DEL book:4 book:7", "FT.SEARCH books land WITHSCORES NOCONTENT",
            ("FT.SEARCH", "books", "*=>[KNN 2 @v $at]", "PARAMS", 2, "at", vector(7.25),
             "NOCONTENT", "DIALECT", 2),
            "FT.AGGREGATE books * GROUPBY 1 @shelf REDUCE COUNT 0 AS n SORTBY 2 @shelf ASC",
            "FT.TAGVALS books shelf")
        self.assertEqual(replies[2][:2], [10, b"book:new"])
        self.assertEqual(replies[3], [2, b"book:new", b"book:8"])
        self.assertCountEqual(replies[5], [b"new", b"s0", b"s1", b"s2"])

    def test_info_counts_the_writes_of_its_transaction(self):
        info = run_multi(self.clients[1], ("DEL", "book:3"), ("FT.INFO", "books")).plain()[1]
        self.assertEqual(int(info[info.index(b"num_docs") + 1]), BOOKS - 1)

    def test_a_definition_serves_the_rest_of_its_transaction(self):
        replies = self.multi(
            "FT.CREATE tens PREFIX 1 book:1 SCHEMA year NUMERIC", "FT.ALIASADD few tens",
            "FT.SEARCH few * LIMIT 0 0", "FT.ALTER tens SCHEMA ADD shelf TAG",
            "FT.SEARCH few @shelf:{s1} LIMIT 0 0", "FT.DROPINDEX books", COUNT, "FT._LIST")
        self.assertEqual([replies[2], replies[4], replies[7]], [[11], [5], [b"tens"]])
        self.assertTrue(replies[6].is_error)
        for node in self.nodes.nodes:
            self.assertEqual(self.connect(node).call("FT.SEARCH", "few", "*", "LIMIT", 0, 0), [11])

    def test_a_script_with_one_key_queries_all_partitions(self):
        for name in ("EVAL", "EVAL_RO"):
            self.assertEqual(self.plain((name, f"{COUNTING} -- {name}", 1, "book:1")), [BOOKS])
        self.assertEqual(self.multi("DEL book:1", ("EVAL", COUNTING, 1, "book:1")), [1, [39]])

    def test_a_script_writes_to_the_keys_that_it_finds(self):
        script = """local taken = {}
        for i = 1, 3 do
          taken[i] = redis.call('FT.SEARCH', 'books', '@shelf:{s1}', 'SORTBY', 'year')[2]
          redis.call('HSET', taken[i], 'shelf', 'out')
        end
        return taken"""
        self.assertEqual(self.plain(("EVAL", script, 0)), [b"book:1", b"book:4", b"book:7"])

    def test_dropping_with_documents_spares_other_keys(self):
        self.multi("SET book:note x", "HSET film:1 year 1")
        self.plain("FT.DROPINDEX books DD")
        self.assertEqual(self.plain("DBSIZE"), 2)
        self.assertEqual(self.multi(CREATE, *books(3), "FT.DROP books", "DBSIZE")[-1], 2)

    def test_a_drop_finds_the_same_documents_with_and_without_a_built_index(self):
        schema = ("ON JSON PREFIX 1 j: SCHEMA $.t AS t TAG $.m[*] AS m TAG $..n AS n NUMERIC "
                  "$.g AS g GEO $.v AS v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2")
        valid = ('{}', '{"t":true}', '{"t":["a",null]}', '{"m":[true]}', '{"m":[["a"]]}',
                 '{"m":["a","b",null]}', '{"n":[1,2]}', '{"n":1,"a":{"n":2}}', '{"g":"3,4"}',
                 '{"v":[1,2]}', '{"v":[[1,2],[3,4]]}')
        wrong = ('{"t":7}', '{"t":[true]}', '{"m":[true,"a"]}', '{"m":["a",true]}',
                 '{"m":["a","b",1]}', '{"m":[["a"],"b"]}', '{"n":[1],"a":{"n":2}}',
                 '{"g":"0,89"}', '{"v":[1]}', '{"v":[[1,2],[3]]}')
        writes = [("JSON.SET", f"j:{text}", "$", text) for text in valid + wrong]
        exists = [("EXISTS", key) for _, key, _, _ in writes]
        kept = [0] * len(valid) + [1] * len(wrong)
        self.multi(*writes)
        self.multi("FT.CREATE json " + schema, "FT.DROPINDEX json DD")
        self.assertEqual(self.multi(*exists), kept)
        self.multi("FT.CREATE json " + schema, *writes)
        self.assertEqual(self.plain("FT.SEARCH json * LIMIT 0 0"), [len(valid)])
        self.plain("FT.DROPINDEX json DD")
        self.assertEqual(self.multi(*exists), kept)

    def test_a_drop_with_a_count_keeps_the_index_until_it_is_empty(self):
        self.plain("FT.ALIASADD all books")
        for wrong in ("COUNT 5", "DD COUNT 0", "DD COUNT x", "DD COUNT"):
            self.assertIn(b"Unknown", self.clients[1].raw(*words("FT.DROPINDEX all " + wrong)))
        step = self.plain("FT.DROPINDEX all DD COUNT 5")
        self.assertEqual(step[:2], [b"books", 5])
        guarded = f"FT.DROP all COUNT 5 IFDIGEST {step[2].decode()}"
        self.assertEqual(self.multi(guarded, COUNT), [step, [BOOKS - 10]])
        self.plain("FT.ALTER books SCHEMA ADD publisher TAG")
        self.assertIn(b"has changed", self.clients[1].raw(*words(guarded)))
        self.plain(f"FT.DROPINDEX all DD COUNT {BOOKS - 10}")
        self.assertEqual(self.multi("FT._LIST", "DBSIZE"), [[], 0])

    def test_a_flush_removes_definitions_and_a_swap_keeps_them(self):
        self.assertEqual(self.multi("SWAPDB 0 1", COUNT, "SWAPDB 0 1", COUNT)[1::2], [[0], [BOOKS]])
        replies = self.multi("FLUSHALL", "FT._LIST", CREATE, *books(1), COUNT)
        self.assertEqual([replies[1], replies[-1]], [[], [1]])
        self.plain("FLUSHDB")
        self.assertEqual(self.plain("FT._LIST"), [])

    def test_no_query_shows_half_a_transaction(self):
        writer = self.connect(self.nodes.nodes[0])

        def move():
            for names in (("book:5", "book:moved"), ("book:moved", "book:5")):
                writer.call("RENAME", *names)

        with repeating(move):
            for _ in range(10):
                self.assertEqual(self.plain(COUNT), [BOOKS])
                self.assertEqual(self.multi("INCR asked", COUNT)[1], [BOOKS])


class Sharded(OnePartition):
    """The sequencer lacks some partitions, and one node lacks the definitions."""

    NODES = 4
    SHAPE = ("--partitions", "32")


class WithoutTransactions(ClusterTest):
    def test_a_script_gets_an_error_instead_of_one_partitions_answer(self):
        node, = self.cluster(1, *SHARDED, "--cluster-client-mode", "slots").nodes
        for command in (words(CREATE), *books()):
            node.call(*command)
        self.assertRegex(node.reply("EVAL", COUNTING, 1, "book:1"), "^-")
        self.assertRegex(node.reply("EVAL", COUNTING, 0), "^-")
        node.call("FT.DROPINDEX", "books", "DD")
        self.assertEqual(node.call("DBSIZE"), 0)


class LargeDrop(ClusterTest):
    def test_the_documents_may_exceed_the_transaction_size_limit(self):
        node, = self.cluster(1, "--partitions", "8", "--transaction-size-limit", "1mb").nodes
        with node.client() as client:
            client.call(*words(CREATE))
            client.pipeline([("HSET", f"book:{n:01000}", "year", n) for n in range(1500)])
            replies = client.pipeline([words("FT.DROPINDEX books DD"), *books(1), ("DBSIZE",),
                                       ("FT._LIST",)])
        self.assertEqual([reply.plain() for reply in replies[2:]], [1, []])


class ShardedStandby(FollowingTest):
    NODES = 2
    SHAPE = ("--partitions", "8")

    def test_it_applies_transactions_with_definitions(self):
        source, standby = self.site(), self.site()
        follow(standby[0], source[0])
        catch_up(standby[0], source[0])
        with source[-1].client() as client:
            run_multi(client, words(CREATE), *books(), ("FT.ALIASADD", "all", "books"))
            client.call("FT.CREATE", "tens", "PREFIX", 1, "book:1", "SCHEMA", "year", "NUMERIC")
            client.call("FT.DROPINDEX", "tens", "DD", "COUNT", 4)
            client.call("FT.DROPINDEX", "tens", "DD")
            catch_up(standby[0], source[0])
            self.assertEqual(call(standby[-1], "FT._LIST"), [b"books"])
            self.assertEqual(call(standby[-1], "FT.SEARCH", "all", "*", "LIMIT", 0, 0), [29])
            client.call("FLUSHALL")
        catch_up(standby[0], source[0])
        self.assertEqual(call(standby[-1], "FT._LIST"), [])
        self.assertEqual(full_syncs(source), 1)
