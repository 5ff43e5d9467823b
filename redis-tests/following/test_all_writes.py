"""Redis 7.0, Valkey, Redis 8 and Quoris follow every kind of write, and `quoris verify` finds them
equal. RANDOM_SEED chooses other commands, and RANDOM_ROUNDS more of them."""

import os
import random
import signal

from support.cluster import SHARDED
from support.fixtures.replicaof import info_of
from support.fixtures.saving import LOG
from support.fixtures.tools import ToolTest, url
from support.following import PATIENCE_S, FollowingTest, call, catch_up, follow, full_syncs
from support.generators.random_collections import Command
from support.generators.random_writes import COPY_BY_RESTORE, Features, RandomWrites
from support.harness import wait_until
from support.peers import newest
from support.resp import Closed, Refused, encode

SEED = int(os.environ.get("RANDOM_SEED", "1"))
ROUNDS = int(os.environ.get("RANDOM_ROUNDS", "2"))
COMMANDS = 400  # in a round


def is_serving(node):
    try:
        return call(node, "DBSIZE") >= 0
    except (OSError, Closed, Refused):
        return False


class AsyncFlushWrites(RandomWrites):
    """Redis 8 asks for a full sync if it loses any source during a synchronous flush."""

    def flush(self):
        return Command([super().flush().words[0], b"ASYNC"])


class AllWritesTest(FollowingTest, ToolTest):
    def start_followers(self, source):
        """Returns each with the features that it knows."""
        followers = {self.redis(): Features.REDIS_7,
                     self.redis(binary=newest("valkey").path): Features.FIELD_TTLS,
                     self.redis(binary=newest("redis").path): Features.REDIS_8,
                     self.target: Features.MODULES}
        for follower in followers:
            follow(follower, source)
        return followers

    def verify(self, source, followers):
        for follower in followers:
            catch_up(follower, source)
            self.quoris("verify", url(source), url(follower), "--tolerance=0")


class EachShape:
    def run_round(self, node, commands, victim=None):
        """Kills the victim while the second half of the commands runs, and restarts it."""
        first, second = commands[:len(commands) // 2], commands[len(commands) // 2:]
        with node.client() as client:
            client.pipeline(first)
            client.send_raw(b"".join(encode(words) for words in second))
            client.read(PATIENCE_S)
            if victim:
                victim.kill()
            if victim is not node:
                for _ in second[1:]:
                    client.read(PATIENCE_S)
        if victim:
            victim.launch()
            wait_until(lambda: is_serving(victim), "the node is back", PATIENCE_S)

    def test_followers_stay_equal_without_another_full_sync(self):
        rng = random.Random(SEED)
        nodes = self.site(*LOG)
        source, victims = nodes[-1], nodes[:2]
        followers = self.start_followers(source)
        for features in Features:
            for number in range(ROUNDS):
                victim = victims[features % len(victims)] if number == 0 else None
                writes = (AsyncFlushWrites if victim else RandomWrites)(rng, features)
                self.run_round(source, writes.commands(COMMANDS), victim)
                self.verify(source, followers)
            self.assertEqual(full_syncs([source]), 0 if source in victims else len(Features),
                             "\n".join(server.output() for server in (source, *followers)))
            unportable = int(info_of(source)["repl_unportable_commands"])
            self.assertEqual(unportable > 0, features > Features.REDIS_7)
            oldest = min(followers, key=followers.get)
            oldest.kill()
            del followers[oldest]

    def test_a_text_beyond_the_memory_costs_a_full_sync_and_no_write(self):
        (source, *_), follower = self.site("--memory-limit", "128mb"), self.redis()
        with source.client() as client:
            client.pipeline([("XADD", "s", "*", "f", "v")] * 2000)
            follow(follower, source)
            # Each XADD repeats the key, which makes 1 GB.
            client.call("RESTORE", "k" * 500_000, 0, client.call("DUMP", "s"))
            wait_until(lambda: full_syncs([source]) == 2, "a full sync begins", PATIENCE_S)
            self.verify(source, [follower])
            client.call("EVAL", COPY_BY_RESTORE, 2, "s", "t" * 500_000)
        self.verify(source, [follower])
        self.assertEqual(full_syncs([source]), 3)


class OneNode(EachShape, AllWritesTest):
    pass


class OnePartition(EachShape, AllWritesTest):
    NODES = 3


class Sharded(OnePartition):
    SHAPE = SHARDED


class SpecialCases(AllWritesTest):
    def test_a_late_follower_keeps_what_was_saved_from_expiry(self):
        source, = self.site()
        oldest, *followers = self.start_followers(source)
        oldest.kill()
        for follower in followers:
            os.kill(follower.pid, signal.SIGSTOP)
            self.addCleanup(follower.kill)
        with source.client() as client:
            client.pipeline(line.split() for line in (
                "MULTI", "HSETEX h PX 50 FIELDS 4 a 1 b 2 c 3 d 4", "COPY h copy", "RENAME h moved",
                "HPERSIST moved FIELDS 1 a", "HEXPIRE moved 1000 FIELDS 1 b", "HDEL moved c",
                "HEXPIRE copy 1000 FIELDS 1 a", "HSETEX timed PX 50 FIELDS 1 a 1",
                "EXPIRE timed 1000", "HPERSIST timed FIELDS 1 a", "SET s a PX 50", "APPEND s b",
                "COPY s gone", "MOVE s 1", "SELECT 1", "PERSIST s", "EXEC"))
        wait_until(lambda: not call(source, "EXISTS", "gone"), "the TTLs have passed")
        for follower in followers:
            os.kill(follower.pid, signal.SIGCONT)
        self.verify(source, followers)

    def test_a_follower_s_cached_count_does_not_go_stale(self):
        (source,), follower = self.site(), self.redis()
        follow(follower, source)
        call(source, "PFADD", "other", "x", "y")
        for words in (("PFADD", "p", "a"), ("PFADD", "p", "b"), ("PFMERGE", "p", "other"),
                      ("PFADD", "p", *range(5000)), ("PFADD", "p", *range(6000))):
            call(source, *words)
            catch_up(follower, source)
            self.assertEqual(call(follower, "PFCOUNT", "p"), call(source, "PFCOUNT", "p"))

    def test_evictions_and_large_values_reach_the_follower(self):
        (source,), follower = self.site("--maxmemory-policy", "volatile-random"), self.redis()
        follow(follower, source)
        with source.client() as client:
            client.call("SET", "large", random.Random(SEED).randbytes(33 << 20))
            client.pipeline([("SETEX", number, 1000, "value") for number in range(100)])
            client.call("CONFIG", "SET", "maxmemory", 1)
            wait_until(lambda: client.call("DBSIZE") == 1, "the keys are evicted")
            client.call("CONFIG", "SET", "maxmemory", 0)
        self.verify(source, [follower])
        self.assertEqual(full_syncs([source]), 1)

    def test_a_reused_idempotent_id_adds_its_entry_on_every_follower(self):
        source, = self.site()
        followers = self.start_followers(source)
        for follower in followers:
            os.kill(follower.pid, signal.SIGSTOP)  # so that it can't expire the ID in between
            self.addCleanup(follower.kill)
        call(source, "XADD", "s", 1, "field", "value")
        call(source, "XIDMPRECORD", "s", "producer", "id", "1-0")
        add = ("XADD", "s", "IDMP", "producer", "id", "*", "field", "value")
        wait_until(lambda: call(source, *add) != b"1-0", "the ID expires")
        call(source, "XADD", "s", "IDMP", "another", "id", "*", "field", "value")
        for follower, features in followers.items():
            os.kill(follower.pid, signal.SIGCONT)
            catch_up(follower, source)
            self.assertEqual(call(follower, "XLEN", "s"), 3)
            if features >= Features.REDIS_8:
                info = call(follower, "XINFO", "STREAM", "s")
                self.assertGreater(info[info.index(b"iids-tracked") + 1], 0)

    def test_hints_reach_the_follower_when_they_are_applied(self):
        cluster, follower = self.cluster(3), self.redis()
        source, _, isolated = cluster.primary_first()
        follow(follower, source)
        call(source, "RPUSH", "replaced", "a")
        call(source, "SET", "deleted", "a")
        cluster.cut_off(isolated)
        with isolated.client() as client:
            client.call("CONSISTENCY", "ANY")
            client.call("SET", "replaced", "b", "EX", 1000)
            client.call("DEL", "deleted")
        self.assertEqual(call(source, "EXISTS", "deleted"), 1)
        isolated.call("FAULT", "CLEAR")
        wait_until(lambda: call(source, "MGET", "replaced", "deleted") == [b"b", None],
                   "the hints are applied", PATIENCE_S)
        self.verify(source, [follower])
        self.assertEqual(full_syncs([source]), 1)
