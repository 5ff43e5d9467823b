"""Every command of the table by every way in, without the right to it: nothing runs."""

import os
import unittest

from cluster import steady_port
from harness import ServerTest, quoris_is_oracle, start_quoris, wait_until
from test_http import JSON, Http

ALLOWED = {b"multi", b"exec", b"discard", b"eval", b"fcall"}
LIBRARY = """#!lua name=any
redis.register_function('run', function(keys, words) return redis.call(unpack(words)) end)"""
BEFORE_LOGIN = b"no_auth"
# Their first words are an address, which they call: the test's own server's, should one run.
CALLING = {b"migrate", b"replicaof", b"slaveof"}
# What HTTP asks for with each request about keys, and the command that it needs a right to.
KEY_ROUTES = (("GET", "/keys/1", "get"), ("PUT", "/keys/1", "set"), ("DELETE", "/keys/1", "del"),
              ("GET", "/keys/1?consistency=one", "consistency"), ("GET", "/keys", "scan"),
              ("GET", "/keys/1?explain=1", "explain"))
OTHER_ROUTES = (("GET", "/metrics"), ("GET", "/admin/status"), ("GET", "/admin/nodes"),
                ("GET", "/admin/events"), ("POST", "/admin/join"), ("POST", "/admin/leave"))
ON_CHANNELS = (("SUBSCRIBE", "other"), ("PSUBSCRIBE", "other"), ("SSUBSCRIBE", "other"),
               ("PUBLISH", "other", "x"), ("SPUBLISH", "other", "x"))


def leaves(rows, container=()):
    """Each command that has something to run, as (full name, words of its shortest request)."""
    for row in rows:
        name, arity, flags, inner = row[0], row[1], row[2], row[9]
        if inner:
            yield from leaves(inner, (name,))
        elif BEFORE_LOGIN not in flags:
            words = name.split(b"|")
            yield name, [*words, *[b"1"] * (abs(arity) - len(words))]


class EachWay:
    """Where `connect()` leads, to `address()`, a user tries each command by each way in."""

    def setUp(self):
        super().setUp()
        self.admin = self.connect()
        self.commands = [(name, words) for name, words in leaves(self.admin.call("COMMAND"))
                         if name not in ALLOWED and name != b"debug" and name != b"fault"]
        self.assertGreater(len(self.commands), 250)
        for name, words in self.commands:
            if name in CALLING:
                words[1:3] = [str(part).encode() for part in self.address()]

    def log_in(self, *rules):
        self.admin.call("ACL", "SETUSER", "bob", "reset", "on", "nopass", *rules)
        client = self.connect()
        client.call("AUTH", "bob", "x")
        return client

    def http(self):
        """As bob."""
        port = int(self.admin.call("CONFIG", "GET", "http-port")[1])
        if port == 0:
            port = steady_port()
            self.admin.call("CONFIG", "SET", "http-port", port)
        web = Http(port, "bob:x")
        self.addCleanup(web.connection.close)
        return web

    def load_function(self):
        self.admin.call("FUNCTION", "LOAD", "REPLACE", LIBRARY)
        wait_until(lambda: self.admin.ask("FCALL", "run", 1, "1", "PING").kind == b"+",
                   "it is known where it runs")

    def assert_refused_in_scripts(self, client, key, words, *errors):
        for way in (("EVAL", "return redis.call(unpack(ARGV))"), ("FCALL", "run")):
            self.assert_refused(words, client.ask(*way, 1, key, *words), b"not allowed from script",
                                *errors)

    def assert_refused_by_http(self, web, words, *errors):
        words = [word.decode() if isinstance(word, bytes) else word for word in words]
        status, answer = web.command(*words)
        message = answer["error"]["message"]
        if status != 400 or "is not available over HTTP" not in message:
            self.assertEqual((status, answer["error"]["code"]), (403, "NOPERM"), (words, answer))
            self.assertTrue(any(error.decode() in message for error in errors), (words, answer))
            queued = web.command(["MULTI"], words, ["EXEC"])[1]
            self.assertIn("error", queued[1], (words, queued))
            self.assertEqual(queued[2]["error"]["code"], "EXECABORT", (words, queued))

    def assert_refused(self, words, reply, *errors):
        self.assertEqual(reply.kind, b"-", (words, reply))
        self.assertTrue(any(error in reply.value for error in errors), (words, reply.value))

    def all_there_is(self):
        """What a command that ran all the same would have changed."""
        return [self.admin.call(*words) for words in (
            ("GET", "1"), ("DBSIZE",), ("ACL", "LIST"), ("CONFIG", "GET", "*"),
            ("FUNCTION", "LIST"), ("PUBSUB", "CHANNELS"))]

    def test_no_command_runs_without_the_right_to_it(self):
        self.admin.call("SET", "1", "kept")
        self.load_function()
        bob = self.log_in("~*", "&*", "+multi", "+exec", "+discard", "+eval", "+fcall")
        web = self.http()
        before = self.all_there_is()
        for name, words in self.commands:
            self.assert_refused(words, bob.ask(*words),
                                b"no permissions to run the '" + name + b"' command")
            bob.call("MULTI")
            self.assert_refused(words, bob.ask(*words), b"no permissions to run",
                                b"not allowed inside")
            self.assert_refused(words, bob.ask("EXEC"), b"EXECABORT")
            self.assert_refused_in_scripts(bob, "1", words, b"can't run this command or subcommand")
            self.assert_refused_by_http(web, words,
                                        b"no permissions to run the '" + name + b"' command")
        for method, path, *_ in KEY_ROUTES + OTHER_ROUTES:
            self.assert_route_refused(web, method, path)
        self.assertEqual(self.all_there_is(), before)

    def assert_route_refused(self, web, method, path):
        status, body = web.ask(method, path, "{}" if method == "POST" else None,
                               JSON if method == "POST" else {})
        self.assertEqual(status, 403, (method, path, body))
        self.assertIn(b"NOPERM", body, (method, path))

    def test_a_request_about_a_key_by_http_needs_the_right_to_its_command(self):
        for method, path, command in KEY_ROUTES:
            self.log_in("~*", "+@all", "-" + command)
            web = self.http()
            self.assert_route_refused(web, method, path)
            self.log_in("~*", "+@all")
            self.assertNotEqual(web.ask(method, path)[0], 403, (method, path))

    def test_a_right_that_goes_is_missed_by_exec(self):
        self.admin.call("SET", "1", "kept")
        seen = 0
        for name, words in self.commands:
            bob = self.log_in("~*", "&*", "+@all")
            bob.call("MULTI")
            if bob.ask(*words).kind == b"-":
                continue
            self.admin.call("ACL", "SETUSER", "bob", b"-" + name)
            reply = bob.ask("EXEC").raw
            bob.close()
            self.assertIn(b"ACLs rules changed between", reply, words)
            seen += 1
        self.assertGreater(seen, 150)
        self.assertEqual(self.admin.call("GET", "1"), b"kept")

    def test_no_key_is_reached_without_the_right_to_it(self):
        self.load_function()
        bob = self.log_in("~mine", "&*", "+@all")
        web = self.http()
        seen = 0
        for _, words in self.commands:
            keys = self.admin.ask("COMMAND", "GETKEYS", *words)
            if keys.kind == b"-" or not keys.value:
                continue
            self.assert_refused(words, bob.ask(*words),
                                b"no permissions to access one of the keys")
            self.assert_refused_in_scripts(bob, "mine", words,
                                           b"can't access at least one of the keys")
            self.assert_refused_by_http(web, words, b"no permissions to access one of the keys")
            seen += 1
        self.assertGreater(seen, 100)
        for method, path, _ in KEY_ROUTES:
            if path.startswith("/keys/"):
                self.assert_route_refused(web, method, path)

    def test_no_channel_is_reached_without_the_right_to_it(self):
        self.load_function()
        bob = self.log_in("~*", "&mine", "+@all")
        web = self.http()
        for words in ON_CHANNELS:
            error = b"no permissions to access one of the channels"
            self.assert_refused(words, bob.ask(*words), error)
            bob.call("MULTI")
            self.assert_refused(words, bob.ask(*words), error, b"not allowed inside")
            self.assert_refused(words, bob.ask("EXEC"), b"EXECABORT")
            self.assert_refused_in_scripts(bob, "1", words, b"can't publish to the channel")
            self.assert_refused_by_http(web, words, error)
        self.assertEqual(bob.call("SUBSCRIBE", "mine")[2], 1)

    def test_a_rate_and_levels_hold_for_all_connections_of_their_user(self):
        bob = self.log_in("~*", "&*", "+@all", "consistency=read:one")
        web = self.http()
        self.assertEqual(bob.call("CONSISTENCY"), [b"READ", b"ONE", b"WRITE", b"QUORUM"])
        self.assertEqual(web.command("CONSISTENCY")[1],
                         {"result": {"READ": "ONE", "WRITE": "QUORUM"}})
        self.admin.call("ACL", "SETUSER", "bob", "rate=1")
        self.assertIn(b"RATELIMITED", b"".join(bob.ask("PING").raw for _ in range(20)))
        self.assertIn(429, [web.command("PING")[0] for _ in range(20)])
        self.assertEqual({self.admin.ask("PING").kind for _ in range(20)}, {b"+"})
        self.admin.call("ACL", "SETUSER", "bob", "rate=0")
        self.assertEqual({bob.ask("PING").kind for _ in range(20)}, {b"+"})

    def test_a_script_may_ask_about_requests_that_are_too_short(self):
        bob = self.log_in("~mine", "&*", "+@all")
        for _, words in self.commands:
            for count in range(1, len(words)):
                bob.ask("EVAL", "return redis.acl_check_cmd(unpack(ARGV))", "0", *words[:count])
        self.assertEqual(bob.ask("PING").kind, b"+")


@unittest.skipIf(quoris_is_oracle(), "its own tests do this")
class Rights(EachWay, ServerTest):
    def address(self):
        return "127.0.0.1", self.server.port

    def test_a_flood_locks_no_administrator_out(self):
        self.admin.call("ACL", "SETUSER", "boss", "on", ">secret", "+@all", "~*", "&*")
        self.admin.call("CONFIG", "SET", "rate-limit-node", 1, "rate-limit-user", 1)
        self.addCleanup(self.admin.call, "CONFIG", "SET", "rate-limit-node", 0,
                        "rate-limit-user", 0)
        boss = self.server.client()
        self.addCleanup(boss.close)
        flood = self.server.client()
        self.addCleanup(flood.close)
        replies = [flood.ask("PING").value for _ in range(100)]
        self.assertTrue(any(b"RATELIMITED" in reply for reply in replies), replies)
        self.assertEqual(boss.ask("AUTH", "boss", "secret").kind, b"+")
        self.assertEqual(boss.ask("PING").kind, b"+")

    def test_an_acl_file_keeps_rates_and_levels(self):
        server = start_quoris("--aclfile", "users.acl", started=False)
        self.addCleanup(server.stop)
        line = "user ann on nopass rate=7 consistency=strong ~a resetchannels -@all +get"
        path = os.path.join(server.folder, "users.acl")
        with open(path, "w") as file:
            file.write(line + "\n")
        server.start()
        with server.client() as client:
            self.assertEqual(client.call("ACL", "LIST")[0].decode(), line)
            client.call("ACL", "SETUSER", "ann", "rate=8", "consistency=read:one,write:all")
            self.assertEqual(client.call("ACL", "SAVE"), b"OK")
            client.call("ACL", "SETUSER", "ann", "reset")
            self.assertEqual(client.call("ACL", "LOAD"), b"OK")
            self.assertIn(b"user ann on nopass rate=8 consistency=read:one,write:all ~a ",
                          client.call("ACL", "LIST")[0])


del ServerTest

if __name__ == "__main__":
    unittest.main()
