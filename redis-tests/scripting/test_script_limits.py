"""No script takes a node beyond its memory, or blocks it for ever, and operators can name it."""

import resource
import subprocess
import unittest

from support.cluster import DOWN_S, RETURN_S, Cluster
from support.harness import QUORIS, quoris_is_oracle, start_quoris

MIB = 2**20
LIMIT = 96 * MIB
ENDLESS = "while true do end"
WRITE = "redis.call('SET', 'k', 'new') "
PUSH_FOREVER = "local job = ('j'):rep(3e4) while true do redis.pcall('RPUSH', 'jobs', job) end"
DOUBLE_FOREVER = "local s = 'x' while true do s = s .. s end"
UNDONE = rb"^-OOM .* \(its writes were undone\)"


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no such limits")


def generated(number):
    return f"return {number} --" + "x" * 700_000


class OneNode(unittest.TestCase):
    def start(self, *arguments):
        self.server = start_quoris("--memory-limit", str(LIMIT), *arguments)
        self.addCleanup(self.server.stop)
        # A missing check must not exhaust the machine.
        resource.prlimit(self.server.pid, resource.RLIMIT_DATA, (1024 * MIB, 1024 * MIB))
        client = self.server.client()
        self.addCleanup(client.close)
        client.call("SET", "k", "old")
        return client

    def check_memory_is_returned(self, client):
        self.assertEqual(client.call("EVAL", "return #('x'):rep(18e6)", 0), 18_000_000)

    def test_a_script_without_memory_cannot_catch_that_and_is_undone(self):
        client = self.start("--appendonly", "yes")
        for work in (PUSH_FOREVER, DOUBLE_FOREVER, "redis.pcall('SETBIT', 'bits', 4e9, 1)",
                     "local t = {} while true do t = {t, ('x'):rep(5e3):byte(1, -1)} end",
                     "local s = ('x'):rep(1e5) while true do redis.pcall('PUBLISH', 'c', s) end",
                     "coroutine.resume(coroutine.create(function() ('x'):rep(1e8) end))",
                     "redis.log(redis.LOG_WARNING, ('x'):rep(15e6))"):
            with self.subTest(work):
                script = f"#!lua flags=allow-oom\n{WRITE} pcall(function() {work} end) return 1"
                self.assertRegex(client.raw("EVAL", script, 0), UNDONE)
                self.assertEqual((client.call("GET", "k"), client.call("DBSIZE")), (b"old", 1))
        self.check_memory_is_returned(client)
        self.assertRegex(self.server.output(), "refused client addr=.* cmd=eval ")

    def test_replies_and_errors_must_fit(self):
        client = self.start()
        for ending in ("return {s, s, s, s, s, s}", "error({err = s})"):
            script = f"{WRITE} local s = ('x'):rep(18e6) {ending}"
            self.assertRegex(client.raw("EVAL", script, 0)[:200], UNDONE)
        self.check_memory_is_returned(client)

    def test_garbage_does_not_take_the_room_of_keys(self):
        client = self.start("--maxmemory", "10mb")
        client.call("EVAL", "return #('x'):rep(11e6)", 0)
        self.assertEqual(client.raw("SET", "k", "new"), b"+OK\r\n")

    def test_a_script_is_undone_however_much_it_has_deleted(self):
        client = self.start("--script-undo-limit", "1kb")  # which is ignored
        client.call("RPUSH", "list", *["v" * 4000] * 500)
        script = WRITE + "redis.call('DEL', 'list') redis.call('SETRANGE', 'large', 4e8, 'x')"
        self.assertRegex(client.raw("EVAL", script, 0), UNDONE)
        self.assertEqual((client.call("GET", "k"), client.call("LLEN", "list")), (b"old", 500))

    def test_small_scripts_with_allow_oom_stop_and_can_still_delete(self):
        script = "#!lua flags=allow-oom\nreturn redis.call('SET', KEYS[1], ARGV[1])"
        for maxmemory in ("0", "10mb"):
            client = self.start("--maxmemory", maxmemory)
            replies = [client.raw("EVAL", script, 1, key, "x" * 60_000) for key in range(1500)]
            self.assertEqual(replies[800], b"+OK\r\n")
            self.assertRegex(replies[-1], b"^-OOM")
            self.assertEqual(client.call("EVAL", "return redis.call('DEL', 0)", 0), 1)

    def test_compilation_and_libraries_must_fit(self):
        client = self.start()
        source = ("f=function() " + "f=function()end " * 1000 + "end ") * 500
        library = "#!lua name=big\nlocal s = '" + "x" * MIB + "' s = s" + " .. s" * 99
        for words in (("SCRIPT", "LOAD", source), ("EVAL", source, 0),
                      ("FUNCTION", "LOAD", library)):
            self.assertRegex(client.raw(*words), b"^-OOM the command needs")
        self.assertRegex(client.raw("EVAL", "#!lua" + " " * 8 * MIB + "\n", 0), b"^-ERR Invalid")
        self.check_memory_is_returned(client)

    def test_a_library_cannot_hoard_memory_in_small_steps(self):
        client = self.start()
        client.call("FUNCTION", "LOAD", """#!lua name=hoard
            local kept
            redis.register_function{function_name = 'keep', flags = {'no-writes'},
                callback = function() kept = {kept, unpack({}, 1, 3000)} end}""")
        self.assertRegex(client.pipeline([("FCALL", "keep", 0)] * 2000)[-1].raw, b"^-OOM")
        client.call("FUNCTION", "FLUSH")
        self.check_memory_is_returned(client)

    def test_resuming_a_coroutine_at_the_limit_is_only_an_error(self):
        client = self.start("--script-memory-limit", "2mb")
        script = """local all = {}
            for i = 1, 100 do all[i] = coroutine.create(function(...) coroutine.yield() end) end
            for i = 1, 100 do coroutine.resume(all[i], unpack({}, 1, 7000)) end"""
        self.assertRegex(client.raw("EVAL", script, 0), b"not enough memory")

    def test_the_time_limit_ends_and_undoes_a_script(self):
        client = self.start("--script-time-limit", "20")
        for script in (ENDLESS, f"{WRITE} pcall(function() {ENDLESS} end)"):
            self.assertRegex(client.raw("EVAL", script, 0), b"^-ERR .* script-time-limit")
        self.assertEqual(client.call("GET", "k"), b"old")

    def test_the_time_limit_is_on_by_default(self):
        self.assertEqual(self.start().call("CONFIG", "GET", "script-time-limit")[1], b"30000")

    def test_the_time_limit_spares_a_debugging_session(self):
        client = self.start("--script-time-limit", "20")
        client.call("SCRIPT", "DEBUG", "SYNC")
        client.call("EVAL", "local n = 0 for i = 1, 2e6 do n = n + 1 end return n", 0)
        self.assertTrue(client.silent())
        client.call("continue")
        self.assertEqual(client.read().raw, b":2000000\r\n")

    def test_the_time_limit_aborts_the_transaction_of_a_script(self):
        client = self.start("--script-time-limit", "20")
        for other in (["PING"], ["CLIENT", "SETNAME", "name"]):
            for command in (["MULTI"], ["SET", "before", 1], other, ["EVAL", WRITE + ENDLESS, 0]):
                client.call(*command)
            self.assertRegex(client.raw("EXEC"), b"^-EXECABORT .* script-time-limit")
            self.assertEqual(client.call("MGET", "before", "k"), [None, b"old"])


class ThreeNodes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.three = Cluster("--memory-limit", str(LIMIT), "--maxmemory", "24mb")
        cls.addClassCleanup(cls.three.remove)
        cls.three.start(3)

    def setUp(self):
        self.three.wait_settled()
        self.primary, self.other, self.third = self.three.primary_first("k")
        self.primary.call("CLUSTER", "CONFIG", "LOCAL", "busy-reply-threshold", 100,
                          "busy-failover-delay", 100)
        self.other.call("SET", "k", "old")

    def wait_for(self, node, words, reply):
        self.three.wait(lambda: reply in node.reply(*words), f"{words} gets {reply}", RETURN_S)

    def test_a_runaway_script_is_undone(self):
        self.primary.call("CLUSTER", "CONFIG", "LOCAL", "busy-reply-threshold", 0)
        self.assertRegex(self.other.reply("EVAL", PUSH_FOREVER, 1, "jobs").encode(), UNDONE)
        self.assertEqual(self.third.call("EXISTS", "jobs"), 0)

    def test_generated_scripts_leave_room_for_keys(self):
        self.addCleanup(self.other.call, "SCRIPT", "FLUSH")
        self.addCleanup(self.third.call, "CLUSTER", "CONFIG", "LOCAL", "maxmemory", "24mb")
        self.third.call("CLUSTER", "CONFIG", "LOCAL", "maxmemory", "12mb")
        replies = [self.other.reply("SCRIPT", "LOAD", generated(n)) for n in range(20)]
        self.assertRegex(replies[-1], "^-OOM the script cache is full")
        names = [reply.split()[1] for reply in replies if reply.startswith("$")]
        self.assertEqual(self.third.call("SCRIPT", "EXISTS", names[0], names[-1]), [1, 0])
        for number in range(20, 45):
            self.assertEqual(self.other.call("EVAL", generated(number), 1, "k"), number)
        self.assertEqual(self.other.call("SET", "k", "new"), b"OK")

    def test_an_endless_writer_is_undone_without_a_failover(self):
        self.assertRegex(self.other.reply("EVAL", WRITE + ENDLESS, 1, "k"),
                         "^-ERR .* busy-failover-delay.*were undone")
        self.wait_for(self.third, ("GET", "k"), "old")
        self.assertIs(self.three.primary_of("k"), self.primary)

    def test_a_reader_is_named_and_runs_until_its_caller_leaves(self):
        sha1 = self.other.call("SCRIPT", "LOAD", ENDLESS).decode()
        for entry in (self.primary, self.other):
            with entry.client() as caller:
                caller.call("CLIENT", "SETNAME", entry.name)
                long_s = self.primary.cpu_s() + 0.7
                caller.send("EVALSHA", sha1, 1, "k")
                self.three.wait(lambda s=long_s: self.primary.cpu_s() > s, "it runs on", DOWN_S)
                named = f"script {sha1} of client addr=\\S+ name=.?{entry.name}"
                self.assertRegex(self.primary.output(), named)
                status = subprocess.run([QUORIS, "status", f"127.0.0.1:{entry.port}"],
                                        capture_output=True, text=True, check=False)
                self.assertRegex(status.stdout, "^unavailable: .*" + named)
                if entry is self.other:
                    self.assertIsInstance(self.third.call("SLOWLOG", "GET", 1, "CLUSTER"), list)
                self.assertTrue(caller.silent())
            self.wait_for(self.third, ("GET", "k"), "old")
