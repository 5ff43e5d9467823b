"""HTTP from outside, by curl and Python's own client: keys, commands, users, health; one node and
three."""

import json
import os
import shutil
import subprocess
import unittest
import urllib.parse

from support.cluster import ClusterTest, steady_port
from support.harness import ServerTest, free_port, wait_until
from support.http_client import DEADLINE_S, JSON, Http, path_of


class OneNode(ServerTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.port = free_port()
        with cls.server.client() as client:
            client.call("CONFIG", "SET", "http-port", cls.port)

    def http(self, user: str = "") -> Http:
        http_client = Http(self.port, user)
        self.addCleanup(http_client.connection.close)
        return http_client

    def test_keys_are_those_of_other_clients(self):
        web = self.http()
        for key, value in ((b"a/b c", b"\x00\r\n\xff"), (b"\xff\x00", b""),
                           (b"long", bytes(3_000_000))):
            self.assertEqual(web.ask("PUT", path_of(key), value), (204, b""))
            self.assertEqual(self.client.call("GET", key), value)
            self.assertEqual(web.ask("GET", path_of(key)), (200, value))
            self.assertEqual(web.ask("DELETE", path_of(key))[0], 204)
            self.assertEqual(web.ask("GET", path_of(key))[0], 404)

    def test_a_document_is_read_and_changed_by_path(self):
        web = self.http()

        def ask(method, path, body=None, headers=None):
            return web.ask(method, "/keys/doc?path=" + urllib.parse.quote(path), body, headers)

        self.assertEqual([ask("GET", "$")[0], ask("PUT", "$.a", "1")[0]], [404, 404])
        text = '{"big":18446744073709551615,"list":[3.0,"é"],"value":{}}'.encode()
        self.assertEqual(ask("PUT", "$", text, JSON), (204, b""))
        self.assertEqual(ask("PUT", "$", b"\xef\xbb\xbf" + text, JSON), (204, b""))
        self.assertEqual(ask("GET", "."), (200, text))
        self.assertEqual(web.response.headers["Content-Type"], "application/json")
        self.client.call("EXPIRE", "doc", 1000)
        status, body = web.ask("GET", "/keys/doc?consistency=one")
        self.assertEqual((status, body), (200, b'{"type":"ReJSON-RL","value":%s,"ttl":%s}' % (
            text, web.response.headers["TTL"].encode())))

        self.assertEqual(ask("PUT", "$.value.n", "[1]", {"If-None-Match": "*"})[0], 204)
        self.assertEqual(ask("GET", "$..n[?(@ == 1 && @ < 3)]"), (200, b"[1]"))
        self.assertEqual(ask("GET", "$.none"), (200, b"[]"))
        self.assertEqual(ask("DELETE", "$.list[0]")[0], 204)
        before = ask("GET", "$")
        for status, *request in (
                (404, "GET", ".none"), (404, "PUT", "$.none.x", "1"), (404, "DELETE", "$.none"),
                (412, "PUT", "$.big", "1", {"If-None-Match": "*"}),
                (412, "PUT", "$.none", "1", {"If-Match": "*"}),
                (412, "DELETE", "$.none", None, {"If-Match": "*"}),
                (400, "DELETE", "$.big", None, {"If-None-Match": "*"}),
                (400, "PUT", "$.big", "{"), (400, "PUT", "$.big", "1", {"TTL": "5"}),
                (400, "GET", "$["), (400, "DELETE", "")):
            self.assertEqual(ask(*request)[0], status, request)
        self.assertEqual(ask("GET", "$"), before)

        self.assertEqual(ask("PUT", "$.space", "5")[0], 204)
        self.assertEqual(ask("GET", "space"), (200, b"5"))  # also an option of JSON.GET
        self.assertEqual([ask("DELETE", "$")[0], web.ask("GET", "/keys/doc")[0]], [204, 404])
        self.client.call("SET", "doc", "text")
        self.assertEqual([ask(method, "$", "1")[0] for method in ("GET", "PUT", "DELETE")],
                         [409] * 3)

    def test_a_bloom_filter_shows_its_info(self):
        self.client.call("BF.MADD", "seen", "a", "b")
        shown = json.loads(self.http().ask("GET", "/keys/seen")[1])
        self.assertEqual((shown["type"], shown["value"]["Number of items inserted"]),
                         ("MBbloom--", 2))

    def test_commands_in_a_pipeline(self):
        status, answers = self.http().command(["SET", "a", 1], ["INCR", "a"], ["LPUSH", "a", "x"])
        self.assertEqual(status, 200)
        self.assertEqual(answers[:2], [{"result": "OK"}, {"result": 2}])
        self.assertEqual(answers[2]["error"]["code"], "WRONGTYPE")

    def test_a_long_reply_arrives_whole_and_the_connection_goes_on(self):
        elements = [letter * (1 << 20) for letter in "abcdefghijklmnopq"]
        self.client.call("RPUSH", "jobs", *elements)
        web = self.http()
        status, answers = web.command(["LPOP", "jobs", len(elements)], ["LLEN", "jobs"])
        self.assertEqual(status, 200)
        self.assertTrue(answers == [{"result": elements}, {"result": 0}])
        self.assertEqual(web.response.headers["Transfer-Encoding"], "chunked")
        self.assertEqual(web.command("PING"), (200, {"result": "PONG"}))

    def test_a_client_that_sends_its_whole_body_first_gets_the_refusal(self):
        body = bytes(17 << 20)
        self.assertEqual(self.http("nobody:wrong").ask("PUT", "/keys/a", body)[0], 401)
        self.assertEqual(self.http().ask("PUT", "/keys/a?ex=1", body)[0], 400)
        self.assertEqual(self.http().ask("PUT", "/keys/a", body, JSON)[0], 413)
        self.assertEqual(self.http().ask("PUT", "/keys/a", iter([body, body]), JSON)[0], 413)

    def test_a_user_has_the_same_rights_by_every_way(self):
        self.client.call("ACL", "SETUSER", "web", "on", ">pw", "~mine*", "&news", "+get", "+pttl",
                         "+publish", "+eval")
        self.addCleanup(self.client.call, "ACL", "DELUSER", "web")
        web = self.http("web:pw")
        self.assertEqual(web.ask("GET", "/keys/mine")[0], 404)
        refused = [web.ask("GET", "/keys/other"), web.ask("PUT", "/keys/mine", b"x"),
                   web.ask("DELETE", "/keys/mine"), web.ask("GET", "/keys")]
        refused += [web.command(*words) for words in (
            ("GET", "other"), ("SET", "mine", "x"), ("PUBLISH", "other", "x"),
            ("CONFIG", "GET", "port"), ("CONSISTENCY", "ONE", "GET", "other"))]
        self.assertEqual([status for status, _ in refused], [403] * len(refused))
        self.assertEqual(web.command("PUBLISH", "news", "x"), (200, {"result": 0}))
        self.assertEqual(web.command(["MULTI"], ["GET", "other"])[1][1]["error"]["code"], "NOPERM")
        script = "return redis.call('SET', KEYS[1], 'x')"
        self.assertNotEqual(web.command("EVAL", script, "1", "mine")[0], 200)
        self.assertEqual(self.http("web:no").ask("GET", "/keys/mine")[0], 401)

    def test_a_connection_serves_many_requests_of_one_client(self):
        web = self.http()
        for _ in range(20):
            web.ask("GET", "/keys/a")
        with_name = [line for line in self.client.call("CLIENT", "LIST").decode().splitlines()
                     if " name=http " in line]
        self.assertEqual(len(with_name), 1)

    def test_the_port_moves_and_closes(self):
        self.assertEqual(self.http().ask("GET", "/health/ready")[0], 200)
        before, after = self.port, free_port()
        self.client.call("CONFIG", "SET", "http-port", after)
        self.assertEqual(Http(after).ask("GET", "/health/live")[0], 200)
        with self.assertRaises(OSError):
            Http(before).ask("GET", "/health/live")
        self.client.call("CONFIG", "SET", "http-port", 0)
        with self.assertRaises(OSError):
            Http(after).ask("GET", "/health/live")
        self.client.call("CONFIG", "SET", "http-port", before)

    @unittest.skipUnless(shutil.which("curl"), "no curl")
    def test_curl(self):
        url = f"http://127.0.0.1:{self.port}"
        file = os.path.join(self.server.folder, "body")
        with open(file, "wb") as body:
            body.write(os.urandom(2_000_000))

        def curl(*arguments: str) -> bytes:
            return subprocess.run(["curl", "-sSf", "--max-time", str(DEADLINE_S), *arguments],
                                  check=True, capture_output=True).stdout

        curl("-T", file, f"{url}/keys/a")  # asks by Expect: 100-continue whether it may
        with open(file, "rb") as body:
            content = body.read()
        self.assertEqual(curl(f"{url}/keys/a"), content)
        curl("-T", "-", "-H", "Transfer-Encoding: chunked", f"{url}/keys/b")
        self.assertEqual(curl(f"{url}/keys/b"), b"")
        curl("-X", "PUT", "-d", "hello", f"{url}/keys/a")
        self.assertEqual(curl(f"{url}/keys/a", f"{url}/keys/a"), b"hellohello")
        self.assertIn(b"<!doctype html>", curl(url))


class Renamed(ServerTest):
    """HTTP's own paths don't go by names that redis.conf may change; what a client types does."""

    GONE = ("HELLO", "CONSISTENCY", "SET", "DEL", "TYPE", "PTTL", "HGETALL", "SCAN", "STATUS",
            "METRICS", "NODES", "EXPLAIN")

    @classmethod
    def setUpClass(cls):
        cls.port = free_port()
        cls.ARGUMENTS = ["--http-port", str(cls.port), "--rename-command", "GET", "look"]
        for name in cls.GONE:
            cls.ARGUMENTS += ["--rename-command", name, ""]
        super().setUpClass()

    def test_every_path_goes_on_working(self):
        web = Http(self.port)
        self.assertEqual(web.ask("PUT", "/keys/a?ttl=100&consistency=quorum", b"v")[0], 204)
        self.assertEqual(web.ask("GET", "/keys/a?consistency=one"), (200, b"v"))
        self.assertEqual(web.response.headers["TTL"], "100")
        self.client.call("HSET", "h", "f", "1")
        hashed = json.loads(web.ask("GET", "/keys/h")[1])
        self.assertEqual(hashed, {"type": "hash", "value": {"f": "1"}})
        self.assertEqual(sorted(json.loads(web.ask("GET", "/keys")[1])["keys"]), ["a", "h"])
        for path in ("/keys/a?explain=1", "/keys?explain=a", "/metrics", "/admin/status",
                     "/admin/history", "/admin/nodes"):
            self.assertEqual(web.ask("GET", path)[0], 200, path)
        self.assertEqual(web.ask("DELETE", "/keys/a")[0], 204)

    def test_clients_have_the_names_that_are_left(self):
        web = Http(self.port)
        self.assertEqual(web.command("look", "a"), (200, {"result": None}))
        for words in (("GET", "a"), ("SET", "a", "b"), ("STATUS",)):
            status, answer = web.command(*words)
            self.assertEqual(status, 400, words)
            self.assertIn("unknown command", answer["error"]["message"])

    def test_rights_hold(self):
        self.client.call("ACL", "SETUSER", "web", "on", ">pw", "~mine", "+get", "+pttl",
                         "+consistency")
        web = Http(self.port, "web:pw")
        for query in ("", "?consistency=quorum"):
            self.assertEqual(web.ask("GET", "/keys/mine" + query)[0], 404)
            self.assertEqual(web.ask("GET", "/keys/other" + query)[0], 403)
            self.assertEqual(web.ask("PUT", "/keys/mine" + query, b"x")[0], 403)


class ThreeNodes(ClusterTest):
    def test_any_node_answers_and_a_lone_one_says_that_it_is_not_ready(self):
        cluster = self.cluster(3)
        cluster.wait_settled()
        webs = []
        for node in cluster.nodes:
            port = steady_port()
            node.call("CONFIG", "SET", "http-port", port)
            webs.append(Http(port))
        for number, web in enumerate(webs):
            self.assertEqual(web.ask("PUT", f"/keys/{number}?consistency=all", b"v")[0], 204)
        for number in range(3):
            for web in webs:
                self.assertEqual(web.ask("GET", f"/keys/{number}"), (200, b"v"))
        nodes = json.loads(webs[0].ask("GET", "/admin/nodes")[1])["result"]
        self.assertEqual(len(nodes), 3)
        for node in cluster.nodes[1:]:
            node.kill()
        wait_until(lambda: webs[0].ask("GET", "/health/ready")[0] == 503, "it isn't ready")
        self.assertEqual(webs[0].ask("GET", "/health/live")[0], 200)
        # What was under way when the others died may have been done: 504.
        wait_until(lambda: webs[0].ask("PUT", "/keys/0", b"w")[0] == 503, "writes are refused")
        self.assertEqual(webs[0].response.headers["Retry-After"], "1")


if __name__ == "__main__":
    unittest.main()
