"""Transactions across partitions, in what transcripts can't show: limits, concurrent clients,
scripts that find their keys, refusals, and what a transaction causes on other nodes."""

import hashlib
import itertools
import signal

from support.cluster import DOWN_S, SHARDED, ClusterTest, holders, text
from support.fixtures.transactions import SharedCluster, multi, repeating, run_multi
from support.fixtures.transactions import setUpModule  # noqa: F401
from support.harness import wait_until
from support.resp import encode

MIB = 1 << 20
PUSH = "redis.call('RPUSH', ARGV[1], ARGV[2]) return redis.call('LLEN', ARGV[1])"


class ThreeNodes(SharedCluster):
    # --- isolation ------------------------------------------------------------------------------

    def check_reads_are_whole(self, write):
        """`write(client, keys, value)` gives all keys the value, while MGET reads them."""
        keys = [self.key_at(node) for node in self.nodes.nodes for _ in range(2)]
        values, seen = itertools.count(), set()
        writers = [self.connect(node) for node in (self.sequencer, self.third)]
        readers = [self.connect(node) for node in self.nodes.nodes]

        def read():
            for reader in readers:
                for reply in reader.pipeline([("MGET", *keys)] * 3):
                    self.assertEqual(len(set(reply.plain())), 1, reply)
                    seen.add(reply.plain()[0])
            return len(seen) >= 100

        with repeating(*[lambda one=one: write(one, keys, next(values)) for one in writers]):
            wait_until(read, "the readers have seen many writes", 60)

    def test_mget_never_shows_half_of_a_multi(self):
        self.check_reads_are_whole(
            lambda client, keys, value: run_multi(client, *[("SET", key, value) for key in keys]))

    def test_mget_never_shows_half_of_an_mset(self):
        self.check_reads_are_whole(lambda client, keys, value: client.call(
            "MSET", *[word for key in keys for word in (key, value)]))

    def test_atomic_multi_key_commands_says_which_commands_use_the_sequencer(self):
        a, b = self.a, self.b
        commands = [("MSET", a, 1, b, 2), ("EXISTS", a, b), ("KEYS", a), ("DEL", a, b)]
        for setting, requests in (("never", 1), ("no", 1), ("writes", 3), ("yes", len(commands))):
            self.configure("atomic-multi-key-commands", setting)
            before = self.counter("requests")
            self.assertEqual([text(self.client.call(*words)) for words in commands],
                             ["OK", 2, [a], 2])
            self.assertEqual(self.counter("requests") - before, requests)

    # --- scripts --------------------------------------------------------------------------------

    def test_pipelined_scripts_that_find_their_keys_keep_their_order(self):
        """The declared key is in one partition and the list in another, so they are redirected."""
        count = 60
        replies = self.client.pipeline([("EVAL", PUSH, 1, self.a, self.b, number)
                                        for number in range(count)])
        self.assertEqual([reply.plain() for reply in replies], list(range(1, count + 1)))
        # From now on the script is known to need the sequencer, and other commands wait for it.
        replies = self.client.pipeline([
            ("EVAL", PUSH, 1, self.a, self.b, number) if number % 2 else ("RPUSH", self.b, number)
            for number in range(count, 2 * count)])
        self.assertEqual([reply.plain() for reply in replies],
                         list(range(count + 1, 2 * count + 1)))
        self.assertEqual(self.third.ask("LRANGE", self.b, 0, -1), list(map(str, range(2 * count))))

    def test_a_script_that_waits_behind_its_first_redirect_is_not_overtaken(self):
        """The declared key is at another node, so the redirect arrives after the pipeline."""
        declared, target = self.b, self.a
        push = ("EVAL", PUSH + " -- waits", 1, declared, target)
        self.client.pipeline([(*push, 0), ("LMOVE", declared, target, "LEFT", "LEFT"),
                              (*push, 1), ("RPUSH", target, 2)])
        self.assertEqual(self.third.ask("LRANGE", target, 0, -1), ["0", "1", "2"])

    def test_script_flush_hides_the_script_from_evalsha_wherever_it_has_run(self):
        for keys in ((), (self.a,), (self.b,), (self.a, self.b)):
            script = f"return 1 -- {keys}"
            for _ in range(2):
                evalsha = ("EVALSHA", self.client.call("SCRIPT", "LOAD", script), len(keys), *keys)
                self.assertEqual(self.client.call(*evalsha), 1)
                self.client.call("SCRIPT", "FLUSH")
                self.assertRegex(self.client.raw(*evalsha), b"^-NOSCRIPT")
                self.assertIn(b"*1\r\n-NOSCRIPT", run_multi(self.client, evalsha).raw)

    def test_a_script_may_choose_its_keys_by_chance_or_by_the_time(self):
        self.client.call("SADD", self.a, *range(1000))
        choices = ("redis.call('SPOP', KEYS[1])", "redis.call('SRANDMEMBER', KEYS[1])",
                   "math.random(1000000)", "table.concat(redis.call('TIME'))")
        for number, choice in enumerate(choices):
            with self.subTest(choice):
                prefix = f"chosen:{number}:"
                script = f"local key = ARGV[1] .. {choice} redis.call('INCR', key) return key"
                keys = [self.client.call("EVAL", script, 1, self.a, prefix) for _ in range(20)]
                self.assertGreater(len(set(keys)), 10)
                self.assertEqual(set(self.client.call("KEYS", prefix + "*")), set(keys))
                self.assertEqual(sum(map(int, self.values(*set(keys)))), len(keys))
        self.assertEqual(self.client.call("SCARD", self.a), 980)

    def test_a_script_reads_listed_keys_after_it_has_flushed_another_database(self):
        self.client.call("XADD", self.a, "1-1", "field", "value")
        script = ("redis.call('SELECT', 9) redis.call('FLUSHDB') redis.call('SELECT', 0) "
                  "local key = redis.call('KEYS', ARGV[1])[1] "
                  "return key and redis.call('XRANGE', key, '-', '+')")
        entries = self.entrance.ask("EVAL", script, 0, self.a)
        self.assertEqual(entries, [["1-1", ["field", "value"]]])

    def test_memory_usage_finds_a_key_that_its_script_does_not_declare(self):
        self.client.call("SET", self.a, "x" * 5000)
        for first in ("", "redis.call('KEYS', ARGV[1]) "):
            script = first + "return redis.call('MEMORY', 'USAGE', ARGV[1]) or 0"
            self.assertGreater(self.client.call("EVAL", script, 0, self.a), 5000)

    def test_a_script_finds_the_keys_of_a_slot_as_it_has_left_them(self):
        tag = f"{{{self.key_at(self.sequencer)}}}"
        slot = self.client.call("CLUSTER", "KEYSLOT", tag)
        self.client.call("SELECT", 7)
        for commands, names in (("call('GET', ARGV[1] .. 'a')", "ab"),
                                ("call('KEYS', '*')", "ab"),
                                ("call('RENAME', ARGV[1] .. 'a', ARGV[1] .. 'c')", "bc"),
                                ("call('FLUSHDB') call('SET', ARGV[1] .. 'd', 1)", "d")):
            self.client.call("FLUSHDB")
            self.client.call("MSET", tag + "a", 1, tag + "b", 1)
            script = (f"local call = redis.call {commands} "
                      "return {call('CLUSTER', 'COUNTKEYSINSLOT', ARGV[2]), "
                      "call('CLUSTER', 'GETKEYSINSLOT', ARGV[2], 10)}")
            count, keys = text(self.client.call("EVAL", script, 0, tag, slot))
            self.assertEqual((count, sorted(keys)), (len(names), [tag + one for one in names]))

    def test_repair_now_in_a_script_compares_no_uncommitted_state(self):
        key = self.key_at(self.sequencer)
        self.client.call("SET", key, 1)
        for command, declared in (("GET", 0), ("INCR", 0), ("INCR", 1)):
            script = (f"redis.call('{command}', KEYS[1] or ARGV[1]) "
                      "return redis.call('REPAIR', 'NOW')")
            self.assertEqual(self.client.call("EVAL", script, declared, key), 0)

    def test_evalsha_finds_a_script_that_its_transaction_loads(self):
        for keys in ((), (self.a,), (self.b,), (self.a, self.b)):
            script = f"return #KEYS -- {next(self.names)}"
            sha1 = hashlib.sha1(script.encode()).hexdigest()
            run = ("EVALSHA", sha1, len(keys), *keys)
            broken, loaded, result = run_multi(self.client, ("SCRIPT", "LOAD", "not Lua"),
                                               ("SCRIPT", "LOAD", script), run).value
            self.assertEqual((loaded.plain(), result.plain()), (sha1.encode(), len(keys)))
            self.assertRegex(broken.raw, b"^-ERR Error compiling")

    def test_a_function_that_never_repeats_its_keys_fails_alone(self):
        client = self.connect(self.sequencer)  # other nodes get a library a moment later
        client.call("FUNCTION", "LOAD", "#!lua name=restless\nlocal runs = 0 "
                    "redis.register_function('restless', function() runs = runs + 1 "
                    "return redis.call('GET', 'restless:' .. runs) end)")
        failed, done = client.pipeline([("FCALL", "restless", 0), ("MSETNX", self.a, 1, self.b, 1)])
        self.assertRegex(failed.raw, b"^-ERR nothing was done.*keeps finding new keys")
        self.assertEqual(done.plain(), 1)

    def test_a_script_at_the_sequencer_is_killed_from_another_node(self):
        self.configure("busy-reply-threshold", 50)
        for first, option in (("GET", ()), ("INCR", ("FORCE",))):
            script = f"redis.call('{first}', KEYS[1]) redis.call('{first}', KEYS[2]) "
            self.client.send("EVAL", script + "while true do end", 2, self.a, self.b)
            wait_until(lambda: self.sequencer.reply("PING").startswith("-BUSY"), "it is busy")
            wait_until(lambda option=option: self.third.reply("SCRIPT", "KILL", *option)
                       == "+OK\r\n", "the script is killed")
            self.assertRegex(self.client.read().raw, b"^-ERR .*killed")
            self.assertEqual(self.values(), [None, None])
        self.assertEqual(self.client.call("MSETNX", self.a, 1, self.b, 1), 1)

    def test_a_reply_does_not_wait_for_a_script_that_begins_in_its_turn(self):
        self.configure("busy-reply-threshold", 50)
        caller, other = self.connect(self.sequencer), self.connect(self.sequencer)
        other.call("PING")
        self.sequencer.process.send_signal(signal.SIGSTOP)  # so that one turn reads both commands
        other.send("PING")
        caller.send("EVAL", "while true do end", 0)
        self.sequencer.process.send_signal(signal.SIGCONT)
        try:
            self.assertRegex(other.read().raw, rb"^(\+PONG|-BUSY)")
        finally:
            wait_until(lambda: self.sequencer.reply("PING").startswith("-BUSY"), "it is busy")
            self.assertEqual(self.sequencer.reply("SCRIPT", "KILL"), "+OK\r\n")
        self.assertRegex(caller.read().raw, b"^-ERR .*killed")

    # --- refusals -------------------------------------------------------------------------------

    def test_a_transaction_over_the_size_limit_fails_alone(self):
        self.configure("transaction-size-limit", MIB)
        a, b, large = self.a, self.b, self.key_at(self.sequencer)
        small = multi(("INCR", a), ("INCR", b))
        too_large = (multi(("INCR", a), ("SET", large, "x" * 2 * MIB)),
                     [("EVAL", "redis.call('INCR', KEYS[1]) "
                       "redis.call('SET', KEYS[2], ('x'):rep(ARGV[1]))", 2, a, large, 2 * MIB)])
        for done, request in enumerate(too_large):
            replies = self.client.pipeline([*small, *request, *small])
            self.assertRegex(replies[-len(small) - 1].raw,
                             b"^-ERR nothing was done.*transaction-size-limit")
            self.assertEqual(replies[len(small) - 1].plain(), [2 * done + 1] * 2)
            self.assertEqual(replies[-1].plain(), [2 * done + 2] * 2)
        self.assertEqual(self.values(a, b, large), ["4", "4", None])

    def test_a_full_primary_refuses_the_whole_transaction(self):
        self.client.call("MSET", self.a, 1, self.b, 1)
        self.client.pipeline([("MULTI",), ("INCR", self.a), ("INCR", self.b)])
        self.configure("maxmemory", 1, [self.third])
        self.assertRegex(self.client.raw("EXEC"), b"^-EXECABORT .*OOM")
        self.assertIn(b"OOM", self.client.raw("COPY", self.a, self.b, "REPLACE"))
        self.assertEqual(run_multi(self.client, ("GETDEL", self.a), ("GETDEL", self.b)).plain(),
                         [b"1", b"1"])

    def test_multi_refuses_to_queue_a_write_for_a_full_node(self):
        def replies():
            return [reply.raw.split()[0] for reply in self.client.pipeline(
                multi(("SET", self.b, 1), ("RENAME", self.a, self.b), ("DEL", self.b)))]
        refused = [b"+OK", b"-OOM", b"+QUEUED", b"+QUEUED", b"-EXECABORT"]
        self.configure("maxmemory", 1, [self.entrance])
        self.assertEqual(replies(), refused)
        self.entrance.call("CLUSTER", "CONFIG", "LOCAL", "maxmemory", 0)
        wait_until(lambda: replies()[-1] == b"*3", "there is room again")
        self.configure("maxmemory", 1, [self.third])
        wait_until(lambda: replies() == refused, "the entrance knows of the full node")
        self.third.call("CLUSTER", "CONFIG", "LOCAL", "maxmemory", 0)
        wait_until(lambda: replies()[-1] == b"*3", "there is room again")

    def test_min_replicas_to_write_of_one_primary_refuses_the_whole_transaction(self):
        self.client.call("SET", self.a, 1)
        self.addCleanup(self.third.call, "CONFIG", "SET", "min-replicas-to-write", 0)
        self.third.call("CONFIG", "SET", "min-replicas-to-write", 3)
        self.assertIn(b"NOREPLICAS", run_multi(self.client, ("INCR", self.a), ("INCR", self.b)).raw)
        self.assertIn(b"NOREPLICAS", self.client.raw("RENAME", self.a, self.b))
        self.assertEqual(run_multi(self.client, ("GET", self.a), ("GET", self.b)).plain(),
                         [b"1", None])

    # --- what other clients notice --------------------------------------------------------------

    def test_each_key_that_is_changed_or_deleted_is_invalidated(self):
        a, b = self.a, self.b
        self.client.call("RPUSH", a, "x")
        readers = [self.connect(node, 3) for node in self.nodes.nodes]
        for reader in readers:
            reader.call("CLIENT", "TRACKING", "ON")
        for request in ([("RENAME", a, b)], [("LMOVE", b, a, "LEFT", "LEFT")],
                        multi(("DEL", a), ("SET", b, 1))):
            for reader in readers:
                reader.call("EXISTS", a, b)
            self.client.pipeline(request)
            for reader in readers:
                self.assertCountEqual([text(reader.read_push().plain()) for _ in range(2)],
                                      [["invalidate", [a]], ["invalidate", [b]]], request)

    def test_events_and_messages_come_once_although_the_script_runs_again(self):
        self.configure("notify-keyspace-events", "K$")
        listener = self.connect(self.third, 3)
        listener.send("PSUBSCRIBE", "*")
        listener.read_push()
        script = ("redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', 'news', 'sent') "
                  "redis.call('INCR', ARGV[1])")
        before = self.counter("reruns")
        self.client.call("EVAL", script, 1, self.a, self.b)
        self.assertGreater(self.counter("reruns"), before)
        self.client.call("EVAL", "redis.call('PUBLISH', 'news', 'end')", 0)
        self.assertEqual([text(listener.read_push().plain())[2:] for _ in range(4)],
                         [[f"__keyspace@0__:{self.a}", "set"], ["news", "sent"],
                          [f"__keyspace@0__:{self.b}", "incrby"], ["news", "end"]])

    def block(self, node, *words):
        def blocked():
            return int(node.info("clients")["blocked_clients"])
        client, before = self.connect(node), blocked()
        client.send(*words)
        wait_until(lambda: blocked() > before, "the client is blocked")
        return client

    def test_blocked_clients_see_only_the_end_of_a_transaction(self):
        a, b, c = self.a, self.b, self.key_at(self.sequencer)
        on_one = self.block(self.sequencer, "BLPOP", a, 0)
        on_two = self.block(self.third, "BRPOP", c, b, 0)
        run_multi(self.client, ("RPUSH", a, "undone"), ("RPUSH", c, "moved"), ("DEL", a),
                  ("LMOVE", c, a, "LEFT", "LEFT"), ("RPUSH", b, "pushed"))
        self.assertEqual(text(on_one.read().plain()), [a, "moved"])
        self.assertEqual(text(on_two.read().plain()), [b, "pushed"])


class FiveNodes(SharedCluster):
    NODES = 5

    def remote_list(self, length):
        """A new list in a partition of which the sequencer has no replica."""
        key = next(key for key in self.names
                   if self.sequencer.name not in holders(self.entrance, key))
        step = min(length, 10_000)
        push = encode(("RPUSH", key, *[f"job:{number:05}" for number in range(step)]))
        for _ in range(length // step):
            self.client.send_raw(push)
            self.client.read()
        self.addCleanup(self.client.call, "DEL", key)
        return key

    def test_a_long_list_is_fetched_only_once(self):
        length, moves = 1_000_000, 50
        source = self.remote_list(length)
        # A short remote list would be fetched whole for each move.
        target = self.key_at(self.sequencer)
        before = self.counter("borrowed_bytes")
        self.assertEqual(self.client.call("LMOVE", source, target, "LEFT", "RIGHT"), b"job:00000")
        fetched = self.counter("borrowed_bytes")
        self.assertGreater(fetched - before, length)
        for number in range(1, moves + 1):
            self.assertEqual(self.client.call("LMOVE", source, target, "LEFT", "RIGHT"),
                             b"job:%05d" % number)
        self.assertLess(self.counter("borrowed_bytes") - fetched, 100 * moves)
        for number in range(moves):
            self.client.call("LPUSH", source, number)
            self.assertEqual(self.client.call("LMOVE", source, target, "LEFT", "RIGHT"),
                             b"%d" % number)
        self.assertLess(self.counter("borrowed_bytes") - fetched, 300 * moves)
        self.assertEqual(self.client.call("LLEN", source), length - moves - 1)

    def test_a_script_gets_many_remote_keys_if_it_declares_them_or_reads_them_first(self):
        jobs = [f"job:{number}" for number in range(2000)]
        self.client.pipeline([("HSET", job, "owner", "ann") for job in jobs])
        declared = ("for _, job in ipairs(KEYS) do "
                    "redis.call('INCR', 'jobs:' .. redis.call('HGET', job, 'owner')) end")
        read_first = ("local owners = {} for i, job in ipairs(ARGV) do "
                      "owners[i] = redis.call('HGET', job, 'owner') end "
                      "for i = 1, #ARGV do redis.call('INCR', 'jobs:' .. owners[i]) end")
        self.assertIsNone(self.client.call("EVAL", declared, len(jobs), *jobs))
        self.assertIsNone(self.client.call("EVAL", read_first, 0, *jobs))
        self.assertEqual(self.values("jobs:ann"), [str(2 * len(jobs))])


class NodeDown(ClusterTest):
    SHAPE = SHARDED

    def test_a_script_that_only_publishes_is_not_repeated_after_a_failover(self):
        cluster = self.cluster(3, "--pubsub-disconnect-on-loss", "no")
        cluster.wait_takes_transactions()
        sequencer = cluster.sequencer()
        entrance, third = cluster.others(sequencer)
        publish = "redis.call('PUBLISH', 'news', ARGV[1]) return ARGV[1]"
        with entrance.client() as client, third.client(3) as listener:
            listener.send("SUBSCRIBE", "news")
            listener.read_push()
            # The message reaches the listener, but the reply dies with the sequencer.
            sequencer.call("FAULT", "DELAY", 2000, "TO", entrance.name)
            client.send("EVAL", publish, 0, "first")
            self.assertEqual(listener.read_push().plain()[2], b"first")
            sequencer.kill()
            self.assertEqual(client.read().plain(), b"first")
            client.call("EVAL", publish, 0, "second")
            self.assertEqual(listener.read_push().plain()[2], b"second")

    def test_a_transaction_at_all_is_refused_and_one_at_quorum_runs(self):
        cluster = self.cluster(3)
        cluster.wait_takes_transactions()
        entrance, lost = cluster.others(cluster.sequencer())
        increments = ("INCR", "a"), ("INCR", "b")
        with entrance.client() as at_all, entrance.client() as at_quorum:
            at_all.call("CONSISTENCY", "ALL")
            self.assertEqual(run_multi(at_all, *increments).plain(), [1, 1])
            lost.kill()
            cluster.wait(lambda: cluster.all_say(lost.name, "DOWN"), "it is down", DOWN_S)
            self.assertEqual(run_multi(at_quorum, *increments).plain(), [2, 2])
            self.assertRegex(run_multi(at_all, *increments).raw, b"^-UNAVAILABLE")
            self.assertEqual(run_multi(at_quorum, *increments).plain(), [3, 3])
            # Each refused command counts once at the client's node, however many requests it made.
            for words in (("INCR", "a"), ("MSET", "a", 1, "b", 2, "c", 3), ("RENAME", "a", "b")):
                self.assertRegex(at_all.raw(*words), b"^-UNAVAILABLE")
            self.assertEqual(entrance.info("errorstats").get("errorstat_UNAVAILABLE"), "count=4")
