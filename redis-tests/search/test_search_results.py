"""What FT.SEARCH and FT.AGGREGATE return: fields, order, pages, groups and cursors."""

import shlex
import unittest

from support.harness import need_quoris, start_quoris

SETUP = """FLUSHALL
FT.CREATE ships PREFIX 1 s: SCHEMA name TEXT SORTABLE port TAG cargo TAG tons NUMERIC
HSET s:1 name alba port Oslo cargo ore,salt tons 10.50
HSET s:2 name Bris port Oslo cargo salt tons 9
HSET s:3 name cleo port Riga cargo ore tons 100
HSET s:4 name Dana
FT.CREATE logs ON JSON PREFIX 1 l: SCHEMA $.day AS day NUMERIC
JSON.SET l:1 $ '{"day":2,"calm":true,"crew":["a","b"],"note":null}'"""


def setUpModule():
    need_quoris()


def shown(reply):
    if isinstance(reply, list):
        return "(%s)" % " ".join(map(shown, reply))
    return reply.decode() if isinstance(reply, bytes) else str(reply)


class Results(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = start_quoris()
        cls.addClassCleanup(cls.server.stop)

    def setUp(self):
        self.client = self.enterContext(self.server.client())
        for line in SETUP.splitlines():
            self.call(line)

    def call(self, line):
        return self.client.call(*shlex.split(line))

    def check(self, line, expected):
        self.assertEqual(shown(self.call(line)), "(%s)" % expected, line)

    def test_sorting_and_pages(self):
        self.check("FT.SEARCH ships * NOCONTENT SORTBY tons", "4 s:2 s:1 s:3 s:4")
        self.check("FT.SEARCH ships * NOCONTENT SORTBY tons DESC", "4 s:3 s:1 s:2 s:4")
        self.check("FT.SEARCH ships * SORTBY name LIMIT 3 2", "4 s:4 (name Dana)")
        self.check("FT.SEARCH ships * SORTBY name LIMIT 9 2", "4")

    def test_descending_ties_begin_with_the_last_write(self):
        self.check("FT.SEARCH ships * NOCONTENT SORTBY port DESC", "4 s:3 s:2 s:1 s:4")
        self.check("FT.AGGREGATE ships * LOAD 1 name APPLY 1 AS c SORTBY 2 @c DESC MAX 1",
                   "4 (name Dana c 1)")
        self.check("FT.AGGREGATE ships @port:{oslo} ADDSCORES SORTBY 2 @__score DESC MAX 1 "
                   "GROUPBY 1 @tons", "1 (tons 9)")

    def test_sort_keys_follow_the_scores(self):
        search = "FT.SEARCH ships * NOCONTENT WITHSORTKEYS "
        self.check(search + "SORTBY tons LIMIT 1 3", "4 s:1 #10.5 s:3 #100 s:4 None")
        self.check(search + "SORTBY name LIMIT 1 1 WITHSCORES", "4 s:2 1 $bris")
        self.check(search + "LIMIT 0 1 WITHCOUNT DIALECT 4", "4 s:1 None")

    def test_places_by_distance(self):
        self.call("FT.ALTER ships SCHEMA ADD at GEO")
        for number in (1, 2, 3):
            self.call(f"HSET s:{number} at 0,{number}")
        self.check("FT.SEARCH ships * NOCONTENT GEOFILTER at 0 3 120 km", "2 s:2 s:3")
        self.check("FT.AGGREGATE ships @port:{oslo} APPLY geodistance(@at,0,2) AS d SORTBY 1 @d",
                   "2 (at 0,2 d 0) (at 0,1 d 111226.3)")

    def test_each_query_draws_another_sample(self):
        line = "FT.AGGREGATE ships * GROUPBY 0 REDUCE RANDOM_SAMPLE 2 @name 1"
        self.assertEqual({shown(self.call(line)[1][1]) for _ in range(100)},
                         {"(alba)", "(bris)", "(cleo)", "(dana)"})

    def test_info_counts_uses_cursors_and_the_failures_of_each_field(self):
        self.call("HSET s:5 tons many")
        self.call("HSET s:6 tons few")
        _, cursor = self.call("FT.AGGREGATE ships * WITHCURSOR COUNT 1 DIALECT 2")
        info = self.call("FT.INFO ships")
        self.call(f"FT.CURSOR DEL ships {cursor}")
        self.assertIn("number_of_uses 1 ", shown(info))
        self.assertIn("(global_idle 1 global_total 1 index_capacity 1024 index_total 1) "
                      "dialect_stats (dialect_1 0 dialect_2 1 ", shown(info))
        self.assertEqual([field[5][1] for field in info[-1]], [0, 0, 0, 2])

    def test_returned_fields(self):
        self.check("FT.SEARCH ships alba RETURN 5 tons flag port AS home",
                   "1 s:1 (tons 10.5 home Oslo)")
        self.check("FT.SEARCH logs * RETURN 5 day $.calm $.crew $.crew[*] $.note",
                   '1 l:1 (day 2 $.calm 1 $.crew ["a","b"] $.crew[*] a $.note None)')

    def test_resp3(self):
        self.call("HELLO 3")
        self.assertEqual(
            self.client.raw("FT.SEARCH", "ships", "dana").split(),
            b"%5 +attributes *0 +format +STRING +results *1 %3 +id $3 s:4 +extra_attributes "
            b"%1 $4 name $4 Dana +values *0 +total_results :1 +warning *0".split())

    def test_reducers(self):
        for reducer, value in (
                ("COUNT 0", "4"), ("COUNT_DISTINCT 1 @port", "2"), ("SUM 1 @tons", "119.5"),
                ("MIN 1 @tons", "9"), ("MAX 1 @tons", "100"), ("AVG 1 @tons", "39.8333333333"),
                ("TOLIST 1 @port", "(Oslo Riga)"), ("FIRST_VALUE 4 @port BY @tons DESC", "Riga"),
                ("QUANTILE 2 @tons 0", "9"), ("QUANTILE 2 @tons 0.5", "10.5"),
                ("QUANTILE 2 @tons 1", "100"), ("QUANTILE 2 @port 1", "nan"),
                ("RANDOM_SAMPLE 2 @port 9", "(Oslo Oslo Riga)"), ("RANDOM_SAMPLE 2 @port 0", "()"),
                ("STDDEV 1 @tons", "52.1112591801")):
            self.check(f"FT.AGGREGATE ships * GROUPBY 0 REDUCE {reducer} AS r", f"1 (r {value})")

    def test_pipelines(self):
        self.check("FT.AGGREGATE ships * GROUPBY 1 @port SORTBY 2 @port DESC",
                   "3 (port Riga) (port Oslo) (port None)")
        self.check("FT.AGGREGATE ships * GROUPBY 1 @port LIMIT 0 0", "3")
        self.check("FT.AGGREGATE ships * FILTER exists(@cargo) APPLY split(@cargo) AS c "
                   "GROUPBY 1 @c REDUCE SUM 1 @tons AS t", "2 (c ore t 110.5) (c salt t 19.5)")
        self.check("FT.AGGREGATE ships @port:{oslo} APPLY -@tons AS tons SORTBY 1 @tons MAX 1",
                   "2 (tons -10.5)")

    def test_a_cursor_keeps_its_rows(self):
        page, cursor = self.call("FT.AGGREGATE ships * LOAD 1 name WITHCURSOR COUNT 1")
        self.assertEqual(shown(page), "(4 (name alba))")
        self.call("DEL s:2 s:4")
        self.assertIn(b"not found", self.client.raw("FT.CURSOR", "READ", "logs", cursor))
        read = f"FT.CURSOR READ ships {cursor}"
        self.check(read + " COUNT 2", f"(2 (name Bris) (name cleo)) {cursor}")
        self.check(read, "(1 (name Dana)) 0")
        self.assertIn(b"not found", self.client.raw(*read.split()))

    def test_what_is_unsupported_is_refused_by_name(self):
        for line, name in (("FT.SEARCH ships * HIGHLIGHT", b"HIGHLIGHT"),
                           ("FT.SEARCH logs * DIALECT 3", b"DIALECT 3"),
                           ("FT.SEARCH ships * DIALECT 5", b"DIALECT 5"),
                           ("FT.SEARCH ships * GEOFILTER at 1 x 1 km", b"GEOFILTER"),
                           ("FT.AGGREGATE ships * GROUPBY 0 REDUCE QUANTILE 2 tons 2", b"QUANTILE"),
                           ("FT.CONFIG SET MINPREFIX 1", b"MINPREFIX"),
                           ("FT.SEARCH ships @port:{$p} PARAMS 2 p x", b"need DIALECT 2"),
                           ("FT.SEARCH ships * LIMIT 0 1000001", b"LIMIT"),
                           ("FT.AGGREGATE ships * GROUPBY 0 REDUCE HLL 1 @port", b"HLL"),
                           ("FT.AGGREGATE ships * GROUPBY 1 @port SORTBY 1 @tons", b"tons")):
            self.assertRegex(self.client.raw(*line.split()), b"^-.*" + name)
