"""Transactions on five nodes, with values of which the sequencer has no replica: commands that need
no value, pinned partitions, and scripts with many undeclared keys."""

import itertools
import os
import shutil
import subprocess
import tempfile
import unittest

from support.applications import PROGRAMS
from support.applications.job_applications import LOGGED_ERROR
from support.cluster import RETURN_S, Cluster
from support.harness import quoris_is_oracle, wait_until

MIB = 1 << 20
MOVE_S = 60
TOO_LARGE = b"^-ERR nothing was done.*transaction-size-limit"
YEAR_2100 = 4_102_444_800


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis Cluster has no transactions across slots")


class FiveNodes(unittest.TestCase):
    LIMIT = MIB

    @classmethod
    def setUpClass(cls):
        cls.nodes = Cluster("--partitions", "64", "--transaction-size-limit", str(cls.LIMIT),
                            "--appendonly", "no", "--save", "")
        cls.addClassCleanup(cls.nodes.remove)
        cls.nodes.start(5)
        cls.nodes.wait_takes_transactions()
        cls.numbers = itertools.count()

    def setUp(self):
        self.nodes.wait_settled()
        self.sequencer = self.nodes.sequencer()
        self.entrance = self.nodes.others(self.sequencer)[0]
        self.client = self.entrance.client()
        self.addCleanup(self.client.close)

    def replicas(self, key):
        entry = self.entrance.ask("RING", "KEY", key)
        return {node.split()[0] for node in (entry["primary"], *entry["replicas"])}

    def new_key(self, is_local=False):
        return next(key for key in (f"queue:{number}" for number in self.numbers)
                    if (self.sequencer.name in self.replicas(key)) == is_local)

    def remote_list(self, size):
        key = self.new_key()
        self.client.call("RPUSH", key, *["j" * 10_000] * (size // 10_000), "last")
        return key

    def counter(self, name):
        return int(self.sequencer.info("transactions")[f"transaction_{name}"])

    def transaction(self, *commands):
        """Runs the commands at the sequencer, and returns their replies."""
        replies = self.client.pipeline([("MULTI",), ("EXISTS", "a", "b"), *commands, ("EXEC",)])
        self.assertFalse(replies[-1].is_error, replies[-1])
        return [reply.raw for reply in replies[-1].value[1:]]


class Values(FiveNodes):
    def test_commands_that_read_no_value_fetch_none_and_act_as_on_a_local_key(self):
        remote = self.new_key()
        local, text, members, places = (self.new_key(is_local=True) for _ in range(4))
        self.client.pipeline([("SET", text, "new"), ("SADD", members, 1, 2),
                              ("GEOADD", places, 1, 1, "here")])
        spare = f"{{{text}}}spare"
        commands = ("EXISTS @", "TOUCH @", "TYPE @", "EXPIRETIME @", "DEL @", "UNLINK @", "SET @ 1",
                    "SET @ 1 NX", "SET @ 1 XX KEEPTTL", "MSET @ 1", "MSETNX @ 1",
                    f"COPY {text} @", f"COPY {members} @ REPLACE", f"RENAME {spare} @",
                    f"RENAMENX {spare} @", f"BITOP NOT @ {text}", f"SUNIONSTORE @ {members}",
                    "SINTERSTORE @ absent", f"ZUNIONSTORE @ 1 {places}",
                    f"ZRANGESTORE @ {places} 0 -1",
                    f"GEOSEARCHSTORE @ {places} FROMMEMBER here BYRADIUS 1 m")
        fills = ("SET @ old", "RPUSH @ old", "SADD @ old", "ZADD @ 1 old", "HSET @ old 1",
                 "XADD @ 1 old 1")

        def outcome(key, fill, command):
            self.client.pipeline([("SET", spare, "moved"), ("DEL", key),
                                  fill.replace("@", key).split(), ("EXPIREAT", key, YEAR_2100),
                                  ("WATCH", key)])
            replies = self.transaction(command.replace("@", key).split())
            state = self.client.pipeline([("DUMP", key), ("EXPIRETIME", key)])
            return replies, [reply.raw for reply in state]

        before = self.counter("borrowed_bytes")
        for fill, command in itertools.product(fills, commands):
            self.assertEqual(outcome(remote, fill, command), outcome(local, fill, command),
                             (fill, command))
            self.assertEqual(self.counter("borrowed_bytes"), before, (fill, command))

    def test_a_command_that_reads_the_key_it_replaces_gets_the_value(self):
        key, value = self.new_key(), "7" * 100_000
        for command, reply in ((("BITOP", "NOT", key, key), b":100000"),
                               (("SET", key, 1, "GET"), b"$100000"),
                               (("SET", key, 1, "IFEQ", value), b"+OK"),
                               (("DELIFEQ", key, value), b":1"), (("STRLEN", key), b":100000")):
            self.client.call("SET", key, value)
            self.assertEqual(self.transaction(command)[0].split()[0], reply, command[0])

    def test_a_value_above_the_limit_is_replaced_or_passed_over_without_a_pin(self):
        large, urgent = self.remote_list(2 * MIB), self.remote_list(0)
        before = self.counter("pinned_partitions")
        self.assertEqual(self.client.call("BRPOP", urgent, large, 1)[0], urgent.encode())
        replace = "redis.call('DEL', ARGV[1]) return redis.call('RPUSH', ARGV[1], 'new')"
        self.assertEqual(self.client.call("EVAL", replace, 0, large), 1)
        self.assertEqual(self.counter("pinned_partitions"), before)

    def test_scripts_and_functions_find_1000_undeclared_keys_in_a_few_runs(self):
        numbers = range(1, 1001)
        self.client.call("MSET", *(word for n in numbers for word in (f"n:{n}", f'{{"n":{n}}}')))
        self.client.call("SADD", "ids", *numbers)
        add = "sum = sum + cjson.decode(redis.call('GET', key)).n end"
        loops = (f"for _, key in ipairs(redis.call('KEYS', 'n:*')) do {add}",
                 ("for _, id in ipairs(redis.call('SMEMBERS', 'ids')) do "
                  f"local key = 'n:' .. id {add}"),
                 f"for i = 1, 1000 do local key = 'n:' .. i {add}",
                 ("local at = '0' repeat local page = redis.call('SCAN', at, 'MATCH', 'n:*', "
                  f"'COUNT', 200) at = page[1] for _, key in ipairs(page[2]) do {add} "
                  "until at == '0'"))
        for loop in loops:
            body = f"local sum = 0 {loop} return sum"
            self.client.call("FUNCTION", "LOAD", "REPLACE", "#!lua name=sums\n"
                             f"redis.register_function('sum', function() {body} end)")
            for request in (("EVAL", body, 0), ("FCALL", "sum", 0)):
                with self.subTest(command=request[0], loop=loop):
                    before = self.counter("reruns")
                    self.assertEqual(self.client.call(*request), sum(numbers))
                    self.assertLess(self.counter("reruns") - before, 30)

    def test_a_script_that_reads_until_a_key_is_absent_ends(self):
        self.client.call("MSET", *(word for n in range(30) for word in (f"link:{n}", n + 1)))
        for step in ("at + 1", "tonumber(redis.call('GET', 'link:' .. at))"):
            script = (f"local at = 0 while redis.call('GET', 'link:' .. at) do at = {step} end "
                      "return at")
            self.assertEqual(self.client.call("EVAL", script, 0), 30)


class Pins(FiveNodes):
    def pop(self, *keys):
        self.client.send("BRPOP", "urgent", *keys, 1)
        return self.client.read(MOVE_S).raw

    def set_maxmemory(self, size):
        self.sequencer.call("CLUSTER", "CONFIG", "LOCAL", "maxmemory-policy", "allkeys-lru",
                            "maxmemory", size)
        # The timer that samples this rate also reports the node's memory limit.
        rate = self.sequencer.info("stats")["instantaneous_output_kbps"]
        wait_until(lambda: self.sequencer.info("stats")["instantaneous_output_kbps"] != rate,
                   "the limit is reported")

    def test_a_queue_above_the_limit_moves_to_the_nodes_of_partition_0(self):
        queue, before = self.remote_list(2 * MIB), self.counter("borrowed_bytes")
        self.assertIn(b"last", self.pop(queue))
        self.assertEqual(self.transaction(("LPUSH", queue, "job")), [b":210\r\n"])
        self.assertEqual(self.counter("borrowed_bytes"), before)
        self.nodes.wait_settled()
        self.assertEqual(self.replicas(queue), self.replicas(""))

    def test_a_growing_queue_moves_before_it_reaches_the_limit(self):
        queue = self.remote_list(0)
        for _ in range(40):
            self.transaction(("LPUSH", queue, "j" * 10_000))
        wait_until(lambda: self.replicas(queue) == self.replicas(""), "the queue moves", MOVE_S)

    def test_values_that_exceed_the_limit_only_together_are_served(self):
        queues = [self.remote_list(MIB // 5) for _ in range(6)]
        self.assertEqual(self.transaction(*(("LLEN", key) for key in queues)), [b":21\r\n"] * 6)

    def test_a_pin_that_would_evict_keys_is_refused(self):
        queue = self.remote_list(8 * MIB)
        memory = self.sequencer.info("memory")
        used = int(memory["used_memory"]) - int(memory["mem_not_counted_for_evict"])
        self.addCleanup(self.set_maxmemory, 0)
        self.set_maxmemory(used + 7 * MIB)
        self.assertRegex(self.pop(queue), TOO_LARGE)
        self.assertNotIn(self.sequencer.name, self.replicas(queue))
        self.assertEqual({node.info("stats")["evicted_keys"] for node in self.nodes.up}, {"0"})
        self.assertEqual(self.transaction(("DEL", queue)), [b":1\r\n"])


class PlainCommands(FiveNodes):
    """No node has room for a pin."""

    def fill_memory(self):
        for node in self.nodes.up:
            node.call("CLUSTER", "CONFIG", "LOCAL", "maxmemory", 1)
            self.addCleanup(node.call, "CLUSTER", "CONFIG", "LOCAL", "maxmemory", 0)

    def test_a_large_hash_with_field_ttls_is_deleted_without_its_value(self):
        key = self.new_key()
        self.client.pipeline([("HSET", key, "large", "x" * 2 * MIB), ("SET", "other", 1)])
        self.client.call("HEXPIRE", key, 3600, "FIELDS", 1, "large")
        self.fill_memory()
        before = self.counter("borrowed_bytes"), self.counter("pinned_partitions")
        self.assertEqual(self.client.call("UNLINK", key, "other"), 2)
        self.assertEqual((self.counter("borrowed_bytes"), self.counter("pinned_partitions")),
                         before)

    def test_commands_between_transactions_may_exceed_the_limit(self):
        text, queue = self.new_key(), self.new_key(is_local=True)
        self.client.pipeline([("SET", text, "x" * 2 * MIB), ("RPUSH", queue, "x" * 2 * MIB)])
        around = ("DEL", "a", "b")
        move = ("LMOVE", queue, f"{{{queue}}}next", "LEFT", "LEFT")
        before = self.counter("requests")
        self.assertEqual(len(self.client.pipeline([around, move, around])[1].value), 2 * MIB)
        self.fill_memory()
        replies = self.client.pipeline([around, ("GET", text), around])
        self.assertEqual(len(replies[1].value), 2 * MIB)
        # The two heavy commands have run alone, as ordinary requests.
        self.assertEqual(self.counter("requests") - before, 4)


class HangUp(FiveNodes):
    def test_workers_that_give_up_during_the_move_take_no_job(self):
        queue = self.remote_list(2 * MIB)
        for _ in range(40):
            self.client.call("LPUSH", queue, *["j" * 10_000] * 100)
        length = self.client.call("LLEN", queue)
        # Over this link the move takes several seconds.
        self.nodes.primary_of(queue).call("FAULT", "DELAY", 60, "WITH", self.sequencer.name)
        workers = [self.entrance.client() for _ in range(30)]
        for worker in workers:
            worker.send("BRPOP", "urgent", queue, 0)
        for worker in workers[::2]:
            worker.send("PING")  # a pipelined command must not hide the hang-up
        wait_until(lambda: self.counter("pinned_partitions") == 1, "the queue is pinned")
        for worker in workers:
            worker.close()
        self.client.send("LMOVE", queue, "working", "RIGHT", "LEFT")
        self.assertEqual(self.client.read(MOVE_S).plain()[:10], b"last")
        self.assertEqual(self.client.call("LLEN", queue), length - 1)


class NodeDown(FiveNodes):
    def test_a_queue_is_pinned_while_a_replica_of_partition_0_is_down(self):
        self.sequencer.kill()
        self.nodes.wait(lambda: self.nodes.sequencer() is not self.sequencer, "failover", RETURN_S)
        self.sequencer = self.nodes.sequencer()
        queue = self.remote_list(2 * MIB)
        self.client.send("LMOVE", queue, "working", "RIGHT", "LEFT")
        self.assertEqual(self.client.read(MOVE_S).plain(), b"last")


@unittest.skipUnless(shutil.which("sidekiq"), "sidekiq is not installed")
class SidekiqBacklog(FiveNodes):
    """QUORIS_BACKLOG_MB sets the size. From 1024 on, the nodes have the default size limit."""

    BYTES = int(os.environ.get("QUORIS_BACKLOG_MB", "16")) * MIB
    LIMIT = min(BYTES // 4, 256 * MIB)
    JOB_BYTES = 20_000

    def test_every_job_runs_once_while_more_are_enqueued(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="quoris-backlog-"))
        runs, log = (self.enterContext(open(os.path.join(folder, name), "a+", encoding="utf-8"))
                     for name in ("runs", "log"))
        script, key = os.path.join(PROGRAMS, "ruby/backlog.rb"), self.new_key()
        queue, backlog = key.removeprefix("queue:"), self.BYTES // self.JOB_BYTES
        jobs, deadline_s = backlog + backlog // 10, MOVE_S + self.BYTES // MIB
        environment = {**os.environ, "RUNS": runs.name,
                       "REDIS_URL": f"redis://127.0.0.1:{self.entrance.port}"}

        def enqueue(first, last):
            subprocess.run(["ruby", script, queue, *map(str, (first, last, self.JOB_BYTES))],
                           env=environment, check=True, timeout=deadline_s)

        enqueue(1, backlog)
        self.assertEqual(self.client.call("LLEN", key), backlog)
        worker = subprocess.Popen(["sidekiq", "-r", script, "-q", "urgent", "-q", queue],
                                  env=environment, stdout=log, stderr=log)
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)
        enqueue(backlog + 1, jobs)
        wait_until(lambda: self.client.call("LLEN", key) == 0, "the queue is empty", deadline_s)
        worker.terminate()
        worker.wait(MOVE_S)
        log.seek(0)
        self.assertEqual([match[0] for match in LOGGED_ERROR.finditer(log.read())], [])
        self.assertEqual(sorted(map(int, runs.read().split())), list(range(1, jobs + 1)))
        self.assertEqual(self.counter("pinned_partitions"), 1)
