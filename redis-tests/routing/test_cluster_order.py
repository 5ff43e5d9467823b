"""The order of one connection's commands over a slow link, atomic MSET, and `strict-order`."""

import itertools
import os
import subprocess
import unittest

from support.cluster import SHARDED, Cluster
from support.harness import QUORIS, quoris_is_oracle, start_quoris, wait_until
from support.resp import encode

DELAY_MS = 50
ROUNDS = 3
NUMBERS = itertools.count()


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no links between nodes")


class ThreeNodes(unittest.TestCase):
    """A producer at `entrance` pipelines two writes, the first of them over a slow link."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(*SHARDED)
        cls.addClassCleanup(cls.cluster.remove)
        cls.cluster.start(3)
        cls.cluster.wait_takes_transactions()
        cls.cluster.wait_takes_streams()
        cls.near = cls.cluster.sequencer()
        cls.entrance, cls.far = cls.cluster.others(cls.near)

    def connect(self, node):
        client = node.client()
        self.addCleanup(client.close)
        return client

    def relaxed(self, node):
        client = self.connect(node)
        client.call("CONSISTENCY", "ORDER", "RELAXED")
        return client

    def key_at(self, node):
        return next(key for key in map("key:{}".format, NUMBERS)
                    if self.cluster.primary_of(key) is node)

    def overtakes(self, producer, second, await_second):
        """Pipelines an HSET and `second`. Returns True if the HSET has not taken effect when
        `await_second` returns."""
        first, reader = self.key_at(self.far), self.connect(self.far)
        self.entrance.call("FAULT", "DELAY", DELAY_MS, "TO", self.far.name)
        try:
            producer.send_raw(encode(["HSET", first, "field", "value"]) + encode(second))
            await_second()
            is_missing = reader.call("EXISTS", first) == 0
            self.assertEqual([producer.read().is_error for _ in range(2)], [False, False])
            return is_missing
        finally:
            self.entrance.call("FAULT", "CLEAR")

    def overtakes_with_key(self, producer, name, *arguments):
        """The second write creates a key, or deletes one."""
        key, watcher = self.key_at(self.near), self.connect(self.near)
        existed = int(name in ("DEL", "UNLINK"))
        if existed:
            watcher.call("SET", key, "lock")

        def await_change():
            wait_until(lambda: watcher.call("EXISTS", key) != existed, f"{name} takes effect")

        words = [name, *arguments, key] if name == "EVAL" else [name, key, *arguments]
        return self.overtakes(producer, words, await_change)

    def assert_strict(self, producer):
        for _ in range(ROUNDS):
            self.assertFalse(self.overtakes_with_key(producer, "SET", "value"))

    def assert_not_strict(self, producer):
        wait_until(lambda: self.overtakes_with_key(producer, "SET", "value"), "a SET overtakes")

    # --- ranks ----------------------------------------------------------------------------------

    def test_a_worker_finds_the_job_that_it_pops(self):
        producer, worker = self.relaxed(self.entrance), self.connect(self.near)
        for node in self.cluster.nodes:
            queue = self.key_at(node)
            worker.send("BRPOP", queue, 0)
            self.assertFalse(self.overtakes(producer, ["LPUSH", queue, "job"], worker.read))

    def test_a_subscriber_finds_what_was_announced(self):
        producer, subscriber = self.relaxed(self.entrance), self.connect(self.near)
        subscriber.call("SUBSCRIBE", "news")
        for _ in range(ROUNDS):
            self.assertFalse(self.overtakes(producer, ["PUBLISH", "news", "x"], subscriber.read))

    def test_writes_of_higher_rank_wait(self):
        producer = self.relaxed(self.entrance)
        writes = (["DEL"], ["UNLINK"], ["EVAL", "redis.call('SET', KEYS[1], 1)", 1],
                  ["RPUSH", "job"], ["ZADD", 1, "job"], ["XADD", "*", "job", 1])
        self.assertEqual([one[0] for one in writes if self.overtakes_with_key(producer, *one)], [])

    # --- commands of the client's node ----------------------------------------------------------

    def slow_down(self):
        self.entrance.call("FAULT", "DELAY", DELAY_MS, "TO", self.far.name)
        self.addCleanup(self.entrance.call, "FAULT", "CLEAR")

    def test_migrate_moves_what_a_held_write_has_written(self):
        target = start_quoris()
        self.addCleanup(target.stop)
        slow, key = self.key_at(self.far), self.key_at(self.near)
        producer = self.relaxed(self.entrance)
        producer.call("RPUSH", key, "old")
        self.slow_down()
        producer.pipeline([("SET", slow, 1), ("RPUSH", key, "new"),
                           ("MIGRATE", "127.0.0.1", target.port, key, 0, 5000)])
        self.assertEqual(producer.call("EXISTS", key), 0)
        self.assertEqual(self.connect(target).call("LRANGE", key, 0, -1), [b"old", b"new"])

    def test_a_function_is_deleted_after_the_transaction_that_calls_it(self):
        producer = self.relaxed(self.entrance)
        library = "#!lua name=short\nredis.register_function('one', function() return 1 end)"
        producer.call("FUNCTION", "LOAD", library)
        slow, key = self.key_at(self.far), self.key_at(self.near)
        wait_until(lambda: not producer.ask("FCALL", "one", 0).is_error, "the function is known")
        self.slow_down()
        replies = producer.pipeline([
            ("SET", slow, 1), ("MULTI",), ("FCALL", "one", 1, key), ("SET", slow, 2), ("EXEC",),
            ("FUNCTION", "DELETE", "short")])
        self.assertEqual(replies[-2].plain(), [1, b"OK"])

    def test_client_kill_drops_the_rest_of_a_held_pipeline(self):
        producer, killer = self.relaxed(self.entrance), self.connect(self.entrance)
        counter, other = self.key_at(self.far), self.key_at(self.near)
        client_id = producer.call("CLIENT", "ID")
        self.slow_down()
        # SORT can't go to the sequencer, so each round waits for the slow link.
        slow = self.key_at(self.far)
        one_round = [("MULTI",), ("INCR", counter), ("INCR", other), ("EXEC",),
                     ("SORT", slow, "STORE", slow)]
        producer.send_raw(b"".join(map(encode, one_round * 100)))
        wait_until(lambda: killer.call("GET", counter) is not None, "the pipeline has begun")
        killer.call("CLIENT", "KILL", "ID", client_id)
        wait_until(lambda: int(self.entrance.info("replication")["open_requests"]) == 0,
                   "the pipeline has ended")
        rounds = killer.call("MGET", counter, other)
        self.assertEqual(rounds[0], rounds[1])
        self.assertLess(int(rounds[0]), 100)

    # --- atomic writes --------------------------------------------------------------------------

    def test_racing_writes_leave_no_mix(self):
        keys = [f"field:{number}" for number in range(12)]
        one, other = self.connect(self.entrance), self.connect(self.far)
        for number in range(300):
            one.send("MSET", *itertools.chain(*((key, f"one {number}") for key in keys)))
            if number % 3 == 0:
                other.send("MSET", *itertools.chain(*((key, "other") for key in keys)))
            else:
                other.send("DEL" if number % 3 == 1 else "UNLINK", *keys)
            self.assertEqual(one.read().raw, b"+OK\r\n")
            self.assertIn(other.read().plain(), (b"OK", 0, len(keys)))
            self.assertEqual(len(set(one.call("MGET", *keys))), 1, f"round {number}")

    # --- strict-order ---------------------------------------------------------------------------

    def test_the_default_is_strict_at_quorum_and_above(self):
        producer = self.connect(self.entrance)
        for read, write in (("QUORUM", "QUORUM"), ("ALL", "ALL"), ("ONE", "STRONG")):
            producer.call("CONSISTENCY", "READ", read, "WRITE", write)
            self.assert_strict(producer)
        producer.call("CONSISTENCY", "ONE")
        self.assert_not_strict(producer)
        producer.call("CONSISTENCY", "ORDER", "STRICT")
        self.assert_strict(producer)

    def test_the_order_of_a_connection(self):
        producer = self.relaxed(self.entrance)
        self.assertEqual(producer.call("CONSISTENCY", "ORDER"), b"RELAXED")
        self.assert_not_strict(producer)
        self.assert_strict(self.connect(self.entrance))
        producer.call("CONSISTENCY", "ORDER", "DEFAULT")
        self.assertEqual(producer.call("CONSISTENCY", "ORDER"), b"DEFAULT")
        self.assert_strict(producer)

    def test_nothing_overtakes_the_first_call_of_a_script_with_an_undeclared_key(self):
        producer, watcher = self.connect(self.entrance), self.connect(self.near)
        declared, undeclared, ready = map(self.key_at, (self.far, self.near, self.near))
        self.slow_down()
        script = f"redis.call('SET', '{undeclared}', 1)"
        producer.send_raw(encode(["EVAL", script, 1, declared]) + encode(["RPUSH", ready, 1]))
        watcher.call("BLPOP", ready, 0)
        self.assertEqual(watcher.call("GET", undeclared), b"1")

    def transactions(self):
        return int(self.near.info("transactions")["transaction_requests"])

    def test_flushes_and_keys_are_transactions_but_dbsize_is_none(self):
        client = self.connect(self.entrance)
        client.call("SELECT", 3)
        for words, count in ((["DBSIZE"], 0), (["KEYS", "*"], 1), (["FLUSHDB"], 1),
                             (["SWAPDB", 3, 4], 1)):
            before = self.transactions()
            client.call(*words)
            self.assertEqual(self.transactions() - before, count, words)

    def test_a_large_swap_is_refused_unless_the_order_is_relaxed(self):
        client = self.connect(self.entrance)
        client.call("SELECT", 5)
        for number in range(10):
            client.call("SET", number, bytes(1 << 20))
        self.assertRegex(client.raw("SWAPDB", 5, 6), b"^-ERR nothing was done: .* RELAXED")
        self.assertEqual(client.call("DBSIZE"), 10)
        self.relaxed(self.entrance).call("SWAPDB", 5, 6)
        self.assertEqual(client.call("DBSIZE"), 0)
        client.call("FLUSHALL")

    def test_an_oversized_mset_is_refused_and_an_oversized_delete_stays_whole(self):
        for node in self.cluster.nodes:
            usual = node.ask("CONFIG", "GET", "transaction-size-limit")["transaction-size-limit"]
            self.addCleanup(node.call, "CONFIG", "SET", "transaction-size-limit", usual)
            node.call("CONFIG", "SET", "transaction-size-limit", "1mb")
        client, keys = self.connect(self.entrance), [f"{n:0300}" for n in range(4000)]
        mset = ["MSET", *itertools.chain(*((key, 1) for key in keys))]
        self.assertRegex(client.raw(*mset), b"^-ERR nothing was done: .* transaction-size-limit")
        self.assertEqual(client.call("EXISTS", *keys), 0)
        for name in "DEL", "UNLINK":
            self.relaxed(self.entrance).call(*mset)
            before = self.transactions()
            self.assertEqual(client.call(name, *keys), len(keys))
            self.assertEqual(self.transactions() - before, 1)

    def test_an_import_does_not_use_the_sequencer(self):
        source = start_quoris()
        self.addCleanup(source.stop)
        filler = self.connect(source)
        filler.call("SELECT", 7)
        filler.call("MSET", *range(400))
        dump = os.path.join(source.folder, "export.rdb")
        subprocess.run([QUORIS, "export", "--from", f"127.0.0.1:{source.port}", "--rdb", dump],
                       check=True, capture_output=True)
        before = self.transactions()
        subprocess.run([QUORIS, "import", dump, "--to", self.entrance.address, "--replace"],
                       check=True, capture_output=True)
        self.assertEqual(self.transactions(), before)
        client = self.connect(self.entrance)
        client.call("SELECT", 7)
        self.assertEqual(client.call("DBSIZE"), 200)

    def log_in(self, rule):
        """Returns a connection of a user that was made at another node."""
        user = f"user{next(NUMBERS)}"
        self.far.call("ACL", "SETUSER", user, "on", ">secret", "~*", "+@all", rule)
        self.assertIn(rule, next(line for line in self.far.ask("ACL", "LIST") if user in line))
        client = self.connect(self.entrance)
        wait_until(lambda: not client.ask("AUTH", user, "secret").is_error, "the user is known")
        return client

    def test_strict_order_of_a_user(self):
        self.assert_not_strict(self.log_in("strict-order=no"))
        self.assert_strict(self.connect(self.entrance))

    def set_for_the_cluster(self, value):
        self.far.call("CONFIG", "SET", "strict-order", value)
        wait_until(lambda: self.entrance.ask("CONFIG", "GET", "strict-order")
                   == {"strict-order": value}, "the setting reaches the other nodes")

    def test_strict_order_of_the_cluster(self):
        older = self.connect(self.entrance)
        older.call("PING")
        self.set_for_the_cluster("no")
        self.addCleanup(self.set_for_the_cluster, "auto")
        self.assert_not_strict(self.connect(self.entrance))
        self.assert_strict(older)
        self.assert_strict(self.log_in("strict-order=yes"))

    def test_a_wrong_order_is_refused(self):
        for words in (["CONSISTENCY", "ORDER", "LOOSE"],
                      ["CONFIG", "SET", "strict-order", "maybe"],
                      ["ACL", "SETUSER", "nobody", "strict-order=maybe"]):
            self.assertRegex(self.entrance.reply(*words), "^-ERR ", words)
