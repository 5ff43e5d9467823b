"""A script that runs out of memory, or is ended by KILL FORCE, leaves no trace of its writes."""

import tempfile
import unittest

from support.harness import ServerTest, quoris_is_oracle, start_quoris, wait_until

WRITES = """redis.call('SET', 'string', 'new') redis.call('DEL', 'hash')
redis.call('RPUSH', 'queue', 'undone') redis.call('PUBLISH', 'news', 'undone')
redis.call('SELECT', 1) redis.call('SET', 'other', 'new') redis.call('FLUSHALL')
"""
EXHAUST = "local t = {} for i = 1, 1e9 do t[i] = {} end"
ENDLESS = "while true do end"
UNDONE = b" (its writes were undone)\r\n"


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis can't undo a script")


class ScriptUndo(ServerTest):
    ARGUMENTS = ("--script-memory-limit", "2mb", "--busy-reply-threshold", "20",
                 "--notify-keyspace-events", "KA", "--enable-debug-command", "yes")

    def setUp(self):
        super().setUp()
        self.client.call("SET", "string", "old", "PXAT", 4_000_000_000_000)
        self.client.call("HSET", "hash", *range(2000))
        self.before = self.state()

    def state(self):
        return self.client.call("EVAL_RO", """local state = redis.call('KEYS', '*')
            table.sort(state)
            return {state, redis.call('GET', 'string'), redis.call('PEXPIRETIME', 'string'),
                    redis.call('HLEN', 'hash')}""", 0)

    def begin(self, *words):
        caller = self.connect()
        caller.send(*words)
        wait_until(lambda: self.client.raw("PING").startswith(b"-BUSY"), "the script is busy")
        return caller

    def subscribe(self):
        subscriber = self.connect()
        subscriber.ask("PSUBSCRIBE", "*")
        return subscriber

    def test_every_way_to_run_out_of_memory_undoes_the_writes(self):
        for ending in (EXHAUST, "return ('x'):rep(1e8)",
                       "local s = ('x'):rep(5e5) cjson.encode({s, s, s, s, s, s})",
                       "local s = ('x'):rep(5e5) return {s, s, s, s, s, s}",
                       "coroutine.wrap(function() return ('x'):rep(1e8) end)()"):
            with self.subTest(ending):
                reply = self.client.raw("EVAL", WRITES + ending, 0)
                self.assertRegex(reply, b"^-ERR.*not enough memory")
                self.assertTrue(reply.endswith(UNDONE), reply)
                self.assertEqual(self.state(), self.before)

    def test_a_script_that_has_called_debug_is_undone(self):
        self.client.call("DEBUG", "SET-DISABLE-DENY-SCRIPTS", 1)
        self.addCleanup(self.client.call, "DEBUG", "SET-DISABLE-DENY-SCRIPTS", 0)
        script = "redis.call('SET', 'string', 'new') redis.call('DEBUG', 'OBJECT', 'string') "
        self.assertTrue(self.client.raw("EVAL", script + EXHAUST, 0).endswith(UNDONE))
        self.assertEqual(self.state(), self.before)

    def test_the_next_script_has_its_memory_again(self):
        self.assertRegex(self.client.raw("EVAL", EXHAUST, 0), b"not enough memory")
        script = "local t = {} for i = 1, 1000 do t[i] = {} end return #t"
        self.assertEqual(self.client.call("EVAL", script, 0), 1000)

    def test_other_endings_keep_the_writes(self):
        caught = "pcall(string.rep, 'x', 1e8) "
        for ending in ("error('not enough memory')", "redis.call('INCR', 'hash')", caught,
                       caught + "error('other')"):
            with self.subTest(ending):
                self.client.ask("EVAL", "redis.call('SET', 'string', ARGV[1]) " + ending, 0, ending)
                self.assertEqual(self.client.call("GET", "string"), ending.encode())

    def test_subscribers_blocked_clients_and_watchers_notice_nothing(self):
        subscriber, blocked, watcher = self.subscribe(), self.connect(), self.connect()
        blocked.send("BLPOP", "queue", 0)
        wait_until(lambda: b"blocked_clients:1" in self.client.call("INFO"), "it is blocked")
        watcher.call("WATCH", "string", "hash")
        self.assertTrue(self.client.raw("EVAL", WRITES + EXHAUST, 0).endswith(UNDONE))
        self.assertEqual(self.client.call("EVAL", """redis.call('RPUSH', 'queue', 'kept')
            return redis.call('PUBLISH', 'news', 'kept')""", 0), 1)
        self.assertEqual(blocked.read().plain(), [b"queue", b"kept"])
        self.assertEqual([subscriber.read().plain()[2:] for _ in range(2)],
                         [[b"__keyspace@0__:queue", b"rpush"], [b"news", b"kept"]])
        watcher.call("MULTI")
        self.assertEqual(watcher.call("EXEC"), [])

    def test_client_side_caches_are_invalidated_after_an_undone_script(self):
        tracker = self.connect(3)
        tracker.call("CLIENT", "TRACKING", "ON")
        tracker.call("GET", "later")
        self.client.call("MULTI")
        self.client.call("EVAL", "redis.call('SET', 'string', 'new') " + EXHAUST, 0)
        self.client.ask("EXEC")
        self.client.call("SET", "later", 1)
        self.assertEqual(tracker.read_push().plain(), [b"invalidate", [b"later"]])

    def test_kill_force_undoes_a_script_even_if_it_catches_the_kill(self):
        for ending in (ENDLESS, f"return pcall(function() {ENDLESS} end)"):
            caller = self.begin("EVAL", WRITES + ending, 0)
            self.assertRegex(self.client.raw("SCRIPT", "KILL"), b"^-UNKILLABLE")
            self.assertRegex(self.client.raw("SCRIPT", "KILL", "NOW"), b"^-ERR wrong number")
            self.assertRegex(self.client.raw("FUNCTION", "KILL", "FORCE"), b"^-BUSY")
            self.assertEqual(self.client.call("SCRIPT", "KILL", "force"), b"OK")
            self.assertRegex(caller.read().raw, b"^-ERR Script killed.*were undone")
            self.assertEqual(self.state(), self.before)

    def test_kill_force_undoes_a_function(self):
        self.client.call("FUNCTION", "LOAD", "REPLACE", "#!lua name=undo\n"
                         f"redis.register_function('endless', function() {WRITES}{ENDLESS} end)")
        caller = self.begin("FCALL", "endless", 0)
        self.assertEqual(self.client.call("FUNCTION", "KILL", "FORCE"), b"OK")
        self.assertTrue(caller.read().raw.endswith(UNDONE))
        self.assertEqual(self.state(), self.before)

    def test_kill_force_aborts_the_transaction_of_a_script(self):
        caller = self.connect()
        caller.pipeline([("MULTI",), ("SET", "before", 1), ("EVAL", WRITES + ENDLESS, 0)])
        caller.send("EXEC")
        wait_until(lambda: self.client.raw("PING").startswith(b"-BUSY"), "the script is busy")
        self.assertEqual(self.client.call("SCRIPT", "KILL", "FORCE"), b"OK")
        self.assertRegex(caller.read().raw, b"^-EXECABORT .*Script killed")
        self.assertEqual(self.state(), self.before)

    def test_the_log_has_nothing_of_a_transaction_whose_script_lacks_memory(self):
        with tempfile.TemporaryDirectory(prefix="quoris-undo-") as folder:
            arguments = (*self.ARGUMENTS, "--dir", folder, "--appendonly", "yes")
            server = start_quoris(*arguments)
            self.addCleanup(server.kill)
            with server.client() as client:
                replies = client.pipeline([
                    ("SET", "string", "old"), ("MULTI",), ("SET", "before", 1),
                    ("EVAL", WRITES + EXHAUST, 0), ("SET", "after", 1), ("EXEC",),
                    ("APPEND", "string", "er")])
                self.assertRegex(replies[5].raw, b"^-EXECABORT .* script-memory-limit")
            server.kill()
            server = start_quoris(*arguments)
            self.addCleanup(server.kill)
            with server.client() as client:
                self.assertEqual(client.call("KEYS", "*"), [b"string"])
                self.assertEqual(client.call("GET", "string"), b"older")
            server.kill()
