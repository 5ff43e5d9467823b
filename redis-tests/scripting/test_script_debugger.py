"""SCRIPT DEBUG: the same sessions with the debugger of both servers, by hand and by redis-cli."""

import os
import subprocess
import time
import unittest

from support.cluster import DOWN_S, ClusterTest
from support.compare import PairTest
from support.harness import PEERS, ServerTest, quoris_is_oracle, start_quoris, wait_until

RUN_DEADLINE_S = 60
SESSIONS_MAX = 8
END = b"<endsession>"

# Each line ends in what the debugger shows in another way.
SCRIPT = """local sum = redis.call('incrby', KEYS[1], ARGV[1])
local all = {}
for i = 1, 3 do
  all[i] = {i * sum, 'text "' .. i .. '"'}
end
local function add(a, b)
  local c = a + b
  return c
end
redis.debug('sum', add(sum, 1), all, nil, true)
redis.call('set', KEYS[2], sum)
redis.pcall('lpush', KEYS[2], 'x')
return all"""

VALUES = """local number, half, text, none, yes = 1e20, 0.5, 'a\\0b\\n"\\\\\\200', nil, true
local list, map, mixed, empty = {1, {2, {3}}}, {a = {b = 'c'}}, {1, nil, 3}, {}
local deep = {}
for i = 1, 12 do deep = {deep} end
local long = string.rep('x', 1000)
local many = {}
for i = 1, 200 do many[i] = i end
return 1"""


def lines_of(reply):
    return [line.value for line in reply.value] if reply.kind == b"*" else []


def begin(client, mode, script, keys=("k", "l"), arguments=("5",)):
    """What the debugger shows first."""
    client.call("SCRIPT", "DEBUG", mode)
    return client.ask("EVAL", script, len(keys), *keys, *arguments)


def play(server, protocol, mode, script, commands, **given):
    """All that a session shows, to the end of the connection. A command is a line of words, or a
    tuple of them."""
    with server.client(protocol) as client:
        shown = [begin(client, mode, script, **given)]
        for command in commands:
            if END in lines_of(shown[-1]):
                raise AssertionError(f"over before {command}: {shown}")
            client.send(*(command.split() if isinstance(command, str) else command))
            shown.append(client.read())
        if END not in lines_of(shown[-1]):
            raise AssertionError(f"not over: {shown[-1]}")
        shown.append(client.read())
        return [reply.raw for reply in shown], client.read_to_end()


class SameSessions(PairTest):
    ARGUMENTS = ("--busy-reply-threshold", "200")

    def same_session(self, script, *commands, modes=("yes", "sync"), **given):
        for mode in modes:
            for protocol in (2, 3):
                self.pairs[2].ask("FLUSHALL")
                ours, theirs = (play(server, protocol, mode, script, commands, **given)
                                for server in (self.quoris, self.oracle))
                self.assertEqual(ours, theirs, (mode, protocol))
                self.same("GET", "k")

    def test_to_the_end_at_once(self):
        self.same_session(SCRIPT, "continue")
        self.same_session("return redis.call('incr', KEYS[1])", "c")
        self.same_session("return {1, 'a', false, redis.status_reply('FINE')}", "c")

    def test_step_by_step(self):
        self.same_session(SCRIPT, *["step"] * 16)
        self.same_session(SCRIPT, "s", *["s", "n", "next"] * 5)
        self.same_session("local a = 1\nlocal b = a\n", "s", "s")
        self.same_session("local function f() end\nf()", "s", "s", "s")
        self.same_session("#!lua\nlocal a = 1\r\n\r\nreturn a\n\n", "w", "s", "l", "s")

    def test_every_command(self):
        self.same_session(
            SCRIPT, "help", "H", "list", "l 1", "l 0 2", "l 3 x", "l 9 1", "l x", "l 1 -1", "whole",
            "WHOLE", "print", "p sum", "break", "b 7 x -9 11", "b", "b 7", "b 99", "b 0 8", "w",
            "s", "print", "p sum", "p KEYS", "p ARGV", "p nosuch", "p sum all", "trace", "c", "t",
            "p", "p a", "p sum", "b -8", "b", "redis get k", ("r", "set", "own", "a b\r\n"),
            "r lrange own 0 -1", "r mget k own nosuch", "r nosuch", "r get", "r",
            "redis config get x", "eval 1", "e return 2, 3", "e sum", "e KEYS[1] .. 'x'", "e",
            "e local x = 1", "e x =", "e error('own')", "e nosuch", ("e", "redis.breakpoint()"),
            "nosuch", "sx", "maxlen", "m 70", "m 1", "m -5", "m x", "m 0 1", "s", "c")

    def test_breakpoints_have_a_limit(self):
        self.same_session("\n" * 70 + "return 1", ("b", *map(str, range(1, 67))), "b", "b -1",
                          "b 69", "b 70", "c")

    def test_values(self):
        names = ("number", "half", "text", "none", "yes", "list", "map", "mixed", "empty", "deep",
                 "long", "many")
        self.same_session(VALUES, "b 8", "c", "p", *[f"p {name}" for name in names], "m 0",
                          *[f"p {name}" for name in names], "p", "c")
        self.same_session("return redis.call('ping')", "e 'x'", "m 60",
                          ("e", "string.rep('y', 100)"), "c")

    def test_replies(self):
        self.same_session(
            SCRIPT, "r rpush list a b", "r lrange list 0 9", "r hset map a 1", "r hgetall map",
            "r sadd set a", "r smembers set", "r zadd zset 1.5 a", "r zscore zset a", "r ping",
            "r mget a b", "r incr list", "r get nosuch", "r set long " + "x" * 500, "r get long",
            "m 0", "r get long", "r rpush many " + "y " * 20, "c")
        self.same_session("redis.setresp(3)\nreturn 1", "s", "r hset map a 1", "r hgetall map",
                          "r sadd set a", "r smembers set", "r zadd zset 1.5 a", "r zscore zset a",
                          "r get nosuch", "c")

    def test_stops_that_the_script_asks_for(self):
        script = ("redis.debug('a')\nlocal stopped = redis.breakpoint()\nredis.debug(stopped)\n"
                  "for i = 1, 3 do\n  redis.debug(i, {i}, 'x\\ny')\nend\nredis.debug()\nreturn 1")
        self.same_session(script, "c", "b 5", "c", "c", "c", "c")

    def test_coroutines_and_loaded_text(self):
        self.same_session("local c = coroutine.wrap(function(a)\n  coroutine.yield(a)\n  return 2\n"
                          "end)\nreturn {c(1), c()}", *["s"] * 6)
        loaded = "loadstring('local x = 1\\nredis.breakpoint()\\nredis.debug(x)')()\nreturn 1"
        self.same_session(loaded, "s", "c")

    def test_errors(self):
        for script in ("return", "error('own')", "error({err = 'MY own'})", "local a = nil + 1",
                       "return redis.call('lpush', KEYS[1])", "return redis.pcall('nosuch')",
                       "return redis.error_reply('MY own')", "return redis.error_reply('-MY own')",
                       "return redis.call()", "return redis.call({})",
                       "redis.call('set', KEYS[1], 1)\nredis.call('lpush', KEYS[1], 1)"):
            self.same_session(script, "c")
            self.same_session(script, *["s"] * (script.count("\n") + 1))
        self.same_session("local a = 1\nreturn a", "abort")
        self.same_session("local a = 1\nreturn a", "s", "a")
        self.same_session("local ok, why = pcall(function()\n  return 1\nend)\nreturn why", "b 2",
                          "c", "abort")
        self.same_session("local ok, why = pcall(function()\n  return 1\nend)\nreturn why", "b 2 4",
                          "c", "abort", "p why", "c")

    def test_what_ends_before_it_begins(self):
        self.same_session("return {")
        self.same_session("#!lua flags=nosuch\nreturn 1")
        with self.quoris.client() as ours, self.oracle.client() as theirs:
            for client in (ours, theirs):
                client.call("SCRIPT", "DEBUG", "sync")
            answers = [[client.ask(*words).raw for words in (
                ("EVALSHA", "x" * 40, "0"), ("EVALSHA", "x", "0"), ("PING",),
                ("SCRIPT", "DEBUG", "no"), ("EVAL", "return 1", "0"))] for client in (ours, theirs)]
            self.assertEqual(*answers)

    def test_bad_numbers_of_keys(self):
        for number in ("x", "-1", "9"):
            answers = []
            for server in (self.quoris, self.oracle):
                with server.client() as client:
                    client.call("SCRIPT", "DEBUG", "yes")
                    client.send("EVAL", "return 1", number)
                    answers.append(client.read_to_end())
            self.assertEqual(*answers, number)

    def test_not_in_a_pipeline(self):
        for pair in self.pairs.values():
            pair.send_raw(b"PING\r\nSCRIPT DEBUG yes\r\n")
            for _ in range(2):
                ours, theirs = pair.read()
                self.assertEqual(ours.raw, theirs.raw)

    def test_endless_loops_stop(self):
        self.same_session("while true do end", "c", "p", "c", "abort")
        self.same_session("local i = 0\nwhile true do\n  i = i + 1\nend", "s", "c", "abort",
                          modes=("yes",))

    def test_garbage_ends_the_script(self):
        for garbage in (b"hello\r\n", b"*x\r\n", b"*1\r\nhello\r\n"):
            answers = []
            for server in (self.quoris, self.oracle):
                with server.client() as client:
                    begin(client, "yes", "return 1")
                    client.send_raw(garbage)
                    answers.append(client.read_to_end())
            self.assertEqual(*answers, garbage)

    def test_the_client_leaves(self):
        for mode, kept in (("yes", None), ("sync", b"1")):
            for server in (self.quoris, self.oracle):
                with server.client() as client:
                    begin(client, mode, "redis.breakpoint()\nredis.call('set', KEYS[1], 1)")
                with server.client() as other:
                    wait_until(lambda: other.ask("GET", "k").value == kept, f"{mode}: {kept}")
        self.same("GET", "k")


class RedisCli(PairTest):
    """redis-cli --ldb with commands from a pipe."""

    def cli(self, server, script, commands, *flags, arguments=("k", "l", ",", "5")):
        path = os.path.join(server.folder, "script.lua")
        with open(path, "w", encoding="utf-8") as file:
            file.write(script)
        done = subprocess.run(
            [os.path.join(PEERS, "redis-cli"), "-p", str(server.port), *flags, "--eval", path,
             *arguments], input="".join(command + "\n" for command in commands),
            capture_output=True, text=True, timeout=RUN_DEADLINE_S, check=False,
            env={**os.environ, "HOME": server.folder})
        # The port's digits may also occur in a script's SHA1.
        return (done.returncode, done.stdout.replace(f":{server.port}", ":PORT"), done.stderr)

    def same_output(self, script, *commands):
        for flag in ("--ldb", "--ldb-sync-mode"):
            self.pairs[2].ask("FLUSHALL")
            ours, theirs = (self.cli(server, script, commands, flag)
                            for server in (self.quoris, self.oracle))
            self.assertEqual(ours, theirs)
            self.assertIn("Eval debugging session can't start" if not commands else "Stopped at 1",
                          ours[1])
            self.same("GET", "k")

    def test_a_session(self):
        self.same_output(SCRIPT, "help", "s", "p sum", "w", "b 12", "c", "r get k", "t", "s", "c",
                         "get k", "quit")

    def test_restart_and_abort(self):
        self.same_output(SCRIPT, "s", "restart", "s", "p", "abort", "quit")

    def test_a_script_that_has_an_error(self):
        self.same_output("return {")


class WhileOneDebugs(ServerTest):
    def test_others_are_served_and_see_nothing_of_it(self):
        self.client.call("SET", "k", "1")
        with self.server.client() as debugging:
            begin(debugging, "yes", SCRIPT)
            debugging.ask("s")
            self.assertEqual(self.client.call("INCR", "k"), 2)
            self.assertIn(b'<reply> "6"', lines_of(debugging.ask("r", "get", "k")))
            debugging.ask("c")
            self.assertFalse(debugging.read().is_error)
            debugging.read_to_end()
        self.assertEqual(self.client.call("GET", "k"), b"2")
        self.assertIsNone(self.client.call("GET", "l"))

    def test_others_wait_in_sync_mode(self):
        with self.server.client() as debugging:
            begin(debugging, "sync", SCRIPT)
            self.client.send("GET", "k")
            self.assertIn(b'<reply> NULL', lines_of(debugging.ask("r", "get", "k")))
            self.assertTrue(self.client.silent())
            debugging.ask("c")
        self.assertEqual(self.client.read().value, b"5")

    def test_a_stop_ends_sessions(self):
        server = start_quoris()
        self.addCleanup(server.stop)
        with server.client() as debugging:
            begin(debugging, "yes", SCRIPT)
            server.stop()
            self.assertEqual(debugging.read_to_end(), b"")
        self.assertEqual(server.process.returncode, 0)

    @unittest.skipIf(quoris_is_oracle(), "Redis has no limit")
    def test_the_number_of_sessions_is_limited(self):
        debugging = [self.connect() for _ in range(SESSIONS_MAX)]
        for client in debugging:
            self.assertIn(b"* Stopped at 1, stop reason = step over",
                          lines_of(begin(client, "yes", "return 1")))
        refused = self.connect()
        self.assertEqual(lines_of(begin(refused, "yes", "return 1")), [END])
        self.assertIn(b"8 debugging sessions", refused.read().value)
        debugging[0].ask("c")

        def has_room():
            with self.server.client() as client:
                return END not in lines_of(begin(client, "yes", "return 1"))

        wait_until(has_room, "there is room again")

    @unittest.skipIf(quoris_is_oracle(), "Redis answers nobody")
    def test_others_are_told_that_it_takes_long(self):
        self.client.call("CONFIG", "SET", "busy-reply-threshold", "100")
        self.addCleanup(self.client.call, "CONFIG", "SET", "busy-reply-threshold", "5000")
        with self.server.client() as debugging:
            begin(debugging, "sync", "return 1")
            wait_until(lambda: self.client.ask("PING").raw.startswith(b"-BUSY"), "it says so")
            self.assertEqual(self.client.call("SCRIPT", "KILL"), b"OK")
            self.assertEqual(lines_of(debugging.read()), [END])
            self.assertIn(b"Script killed by user", debugging.read().value)
        self.assertEqual(self.client.call("PING"), b"PONG")

    @unittest.skipIf(quoris_is_oracle(), "Redis mixes the session with replies")
    def test_not_in_a_transaction(self):
        self.client.call("SCRIPT", "DEBUG", "yes")
        self.client.call("MULTI")
        self.assertIn(b"inside MULTI", self.client.ask("EVAL", "return 1", "0").value)
        self.assertTrue(self.client.ask("EXEC").value.startswith(b"EXECABORT"))


@unittest.skipIf(quoris_is_oracle(), "in a cluster of Quoris")
class InACluster(ClusterTest):
    def test_scripts_are_debugged_where_their_keys_are(self):
        cluster = self.cluster(3)
        home = cluster.primary_of("k")
        away = cluster.others(home)[0]
        script = "redis.call('set', KEYS[1], ARGV[1])\nreturn redis.call('get', KEYS[1])"
        with away.client() as client:
            self.assertEqual(lines_of(begin(client, "yes", script, ("k",))), [END])
            self.assertIn(home.address.encode(), client.read().value)
        for mode, kept in (("yes", None), ("sync", "5")):
            with home.client() as client:
                begin(client, mode, script, ("k",))
                client.ask("s")
                self.assertIn(END, lines_of(client.ask("c")))
                self.assertEqual(client.read().value, b"5")
            self.assertEqual(away.ask("GET", "k"), kept)
        # The members go on with each other while a client thinks: a silent one would be down.
        with home.client() as client:
            begin(client, "sync", script, ("k",))
            end = time.monotonic() + DOWN_S
            cluster.wait(lambda: time.monotonic() > end, "time passes", 2 * DOWN_S)
            self.assertEqual(away.state_of(home.name), "ALIVE")
            client.ask("c")
            self.assertEqual(client.read().value, b"5")


if __name__ == "__main__":
    unittest.main()
