"""Large documents, queries and cursors stay within `memory-limit`."""

import json

from support.cluster import ClusterTest
from support.harness import need_quoris, start_quoris, wait_until
from support.resp import Refused

# The heap may take 23 MiB.
SMALL = ("--memory-limit", "40mb", "--save", "", "--appendonly", "no")
IDS = ",".join(map(str, range(100000, 170000)))  # 0.5 MB, and 12 MB while it is indexed
COUNT = ("FT.SEARCH", "docs", "*", "LIMIT", 0, 0, "TIMEOUT", 60000)
VECTOR = "VECTOR HNSW 8 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2 M 128"


def setUpModule():
    need_quoris()


def create(client, schema, on="HASH"):
    client.call("FT.CREATE", "docs", "ON", on, "PREFIX", 1, "d:", "SCHEMA", *schema.split())


def fill(client, count=56):
    """Stores 12 MiB by default, and returns the keys."""
    keys = range(count)
    for key in keys:
        client.call("SET", key, "x" * 220000)
    return keys


def wait_for_count(client, count):
    wait_until(lambda: client.raw(*COUNT) == b"*1\r\n:%d\r\n" % count, "the index is built", 60)


def drop_huge_documents(test, client):
    """Even the values of these documents, or the matches of their paths, don't fit."""
    numbers = [1] * 700000
    for path, schema, value, wrong in (("$", "NUMERIC", numbers, [1, "x"]),
                                       ("$[*]", "NUMERIC", numbers, [1, "x"]),
                                       ("$", "TAG", [""] * 700000, ["", 1]),
                                       ("$", VECTOR, [[n] for n in range(25000)], [[1], []])):
        with test.subTest(path=path, schema=schema):
            client.call("FLUSHALL")
            create(client, f"{path} AS v {schema}", "JSON")
            client.call("JSON.SET", "d:wrong", "$", json.dumps(wrong))
            client.call("JSON.SET", "{d:1}plain", "$", json.dumps(value, separators=",:"))
            client.call("RENAME", "{d:1}plain", "d:1")
            test.assertIn(b"OOM the index", client.raw(*COUNT))
            client.call("FT.DROPINDEX", "docs", "DD")
            test.assertEqual(client.call("KEYS", "*"), [b"d:wrong"])


class SmallNode(ClusterTest):
    def setUp(self):
        super().setUp()
        self.server = start_quoris(*SMALL)
        self.addCleanup(self.server.stop)
        self.client = self.enterContext(self.server.client())

    def assert_refused(self, error, *words):
        with self.assertRaisesRegex(Refused, error):
            self.client.call(*words)

    def assert_logged(self, text):
        wait_until(lambda: text in self.server.output(), f"the log has {text}")

    def test_a_write_is_judged_by_its_distinct_terms(self):
        fill(self.client)
        create(self.client, "ids TEXT")
        self.assert_refused("OOM indexing", "HSET", "d:1", "ids", IDS)
        self.assert_logged("cmd=hset")
        self.client.call("HSET", "d:2", "ids", "repeated " * (len(IDS) // 9), "other", IDS)
        self.assertEqual(self.client.call(*COUNT), [1])
        self.client.call("SELECT", 1)
        self.client.call("HSET", "d:1", "ids", IDS)

    def test_json_is_estimated_at_its_path(self):
        fill(self.client, 40)  # from about 60 on, even parsing the JSON doesn't fit
        create(self.client, f"$.a.ids AS ids TAG $.v[*] AS v {VECTOR}", "JSON")
        self.client.call("JSON.SET", "d:1", "$", '{"a":{"ids":[]},"v":[]}')
        ids = json.dumps(IDS.split(","))
        self.assert_refused("OOM indexing", "JSON.SET", "d:1", "$.a.ids", ids)
        vectors = [[n] for n in range(25000)]
        self.assert_refused("OOM indexing", "JSON.ARRAPPEND", "d:1", "$.v", *map(str, vectors))
        self.client.call("JSON.SET", "d:1", "$.other", json.dumps(vectors))
        self.assertEqual(self.client.call(*COUNT), [1])

    def test_a_definition_is_refused_for_one_large_key(self):
        fill(self.client)
        self.client.call("HSET", "d:1", "ids", IDS)
        self.assert_refused("OOM the index", "FT.CREATE", "docs", "SCHEMA", "ids", "TAG")
        self.assert_logged("cmd=ft.create")

    def test_an_index_fails_at_a_document_and_returns_with_more_memory(self):
        others = fill(self.client)
        create(self.client, "ids TAG")
        self.client.call("HSET", "plain", "ids", IDS)
        self.client.call("RENAME", "plain", "d:1")
        self.assert_refused("OOM the index", *COUNT)
        self.assert_logged('"docs" ran out of memory at the key "d:1"')
        errors = self.client.call("FT.INFO", "docs")[-3]
        self.assertEqual((errors[3][:3], errors[5]), (b"OOM", b"d:1"))
        self.client.call("DEL", *others)
        wait_for_count(self.client, 1)

    def test_numbers_and_vectors_fail_an_index_whose_documents_can_still_be_dropped(self):
        drop_huge_documents(self, self.client)

    def test_a_large_query_is_refused_and_cursors_give_way(self):
        create(self.client, "ids TAG")
        for n in range(50):
            self.client.call("HSET", f"d:{n}", "body", "x" * 50000)
        query = ("FT.AGGREGATE", "docs", "*", "LOAD", 1, "body")
        copies = [word for n in range(10) for word in ("APPLY", "@body", "AS", f"copy{n}")]
        self.assert_refused("OOM the query", *query, *copies)
        self.assert_logged("cmd=ft.aggregate")
        _, largest = self.client.call(*query, "WITHCURSOR", "COUNT", 1)
        for opened in range(2, 100):
            self.client.call(*query, "LIMIT", 0, 8, "WITHCURSOR", "COUNT", 1)
            if b"search_cursors:%d\r" % opened not in self.client.call("INFO", "search"):
                break
        self.assert_refused("Cursor", "FT.CURSOR", "READ", "docs", largest)
        self.assert_logged("its cursor of")
        self.assertEqual(self.client.call(*COUNT), [50])

    def test_abandoned_cursors_give_way_to_a_larger_query(self):
        create(self.client, "ids TAG")
        for n in range(30):
            self.client.call("HSET", f"d:{n}", "body", "x" * 50000)
        query = ("FT.AGGREGATE", "docs", "*", "LOAD", 1, "body", "WITHCURSOR", "COUNT", 1)
        for _ in range(80):
            self.client.call(*query, "LIMIT", 0, 8)
        self.assert_logged("its cursor of")
        _, cursor = self.client.call(*query)
        rows, _ = self.client.call("FT.CURSOR", "READ", "docs", cursor)
        self.assertEqual(len(rows), 2)


class SmallCluster(ClusterTest):
    def test_the_documents_of_a_failed_index_can_be_dropped_after_the_split(self):
        cluster = self.cluster(1, *SMALL, "--partitions", "8", "--request-timeout", "30000")
        drop_huge_documents(self, self.enterContext(cluster.nodes[0].client()))

    def test_a_transaction_is_refused_whole_and_all_replicas_fail_and_return(self):
        cluster = self.cluster(3, *SMALL, "--request-timeout", "30000")
        cluster.wait_settled()
        primary, client, _ = (self.enterContext(node.client()) for node in cluster.primary_first())
        create(client, "ids AS a TAG ids AS b TAG")
        for sender in (primary, client):
            sender.pipeline([("MULTI",), ("SET", "a", 1), ("HSET", "d:1", "ids", IDS)])
            self.assertIn(b"-EXECABORT", sender.raw("EXEC"))
        self.assertEqual(client.call("DBSIZE"), 0)

        def all_show(field, value):
            return all(node.info("search")[field] == value for node in cluster.nodes)

        client.pipeline([("MULTI",), ("SET", "a", 1), ("HSET", "plain", "ids", IDS), ("EXEC",)])
        client.call("RENAME", "plain", "d:1")
        wait_until(lambda: all_show("search_indexes_failed", "1"), "the index has failed", 60)
        self.assertEqual(client.call("FT.INFO", "docs")[-3][5], b"d:1")
        client.call("HSET", "d:1", "ids", "1,2")
        wait_until(lambda: all_show("search_documents", "1"), "the index is built again", 60)
