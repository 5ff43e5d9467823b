"""Followers need no second full copy when memory is short, or when the disk backlogs fail."""

from pathlib import Path

from support.cluster import SHARDED
from support.fixtures.replicaof import info_of
from support.following import PATIENCE_S, FollowingTest, call, catch_up, follow, full_syncs
from support.harness import wait_until
from support.process_memory import peak_bytes
from support.resp import Closed

MB = 1 << 20
EVICTING = ("--maxmemory-policy", "allkeys-lru")


def fill(source, megabytes):
    with source.client() as client:
        client.pipeline([("SETRANGE", n, 65_000, "x") for n in range(16 * megabytes)])


def is_stored(source, size):
    """Above a twentieth of the memory, the input may not fit beside the buffers of a full sync."""
    try:
        return call(source, "SET", "large", bytes(size))
    except (ConnectionError, Closed):
        return False


def length_at(node):
    with node.client() as client:
        return client.ask("STRLEN", "large").value


class Standalone(FollowingTest):
    def node(self, *arguments):
        return self.site("--appendonly", "yes", *arguments)[0]

    def test_a_large_value_passes_between_full_caches(self):
        limits = ("--memory-limit", "128mb", "--maxmemory", "96mb", *EVICTING)
        source, standby = self.node(*limits), self.node(*limits)
        follow(standby, source)
        fill(source, 100)
        catch_up(standby, source)
        for size in (3 * MB, 4 * MB, 5 * MB, 10 * MB):  # the larger ones cost a full sync
            wait_until(lambda size=size: is_stored(source, size), "it is stored", PATIENCE_S)
            # LRU counts whole seconds, so the source may evict the value at once.
            wait_until(lambda: length_at(standby) == length_at(source), "it arrives", PATIENCE_S)
        self.assertLess(peak_bytes(standby.pid), 128 * MB)

    def test_a_full_cache_enlarges_its_reserve_before_a_large_write(self):
        source = self.node("--memory-limit", "256mb", "--maxmemory", "75%", *EVICTING)
        follower = self.redis()
        follow(follower, source)
        fill(source, 190)
        catch_up(follower, source)
        keys = call(source, "DBSIZE")
        call(source, "SET", "large", bytes(10 * MB))
        catch_up(follower, source)
        self.assertEqual(full_syncs([source]), 1)
        self.assertGreater(call(source, "DBSIZE"), keys * 0.8)

    def test_the_link_waits_for_the_memory_of_a_large_value(self):
        source = self.redis("--repl-backlog-size", "32mb")
        standby = self.node("--memory-limit", "64mb", "--replicaof", f"127.0.0.1 {source.port}")
        catch_up(standby, source)
        call(source, "SET", "large", bytes(20 * MB))
        wait_until(lambda: info_of(standby)["master_link_problem"].startswith("OOM"),
                   "the link pauses", PATIENCE_S)
        self.assertIn(b"standby-memory-full", call(standby, "INFO", "conditions"))
        self.assertLess(peak_bytes(standby.pid), 64 * MB)
        standby.kill()
        standby.arguments += ["--memory-limit", "256mb"]
        standby.launch()
        wait_until(lambda: "resumed replication" in standby.output(), "it resumes", PATIENCE_S)
        catch_up(standby, source)
        self.assertEqual(call(standby, "STRLEN", "large"), 20 * MB)
        self.assertEqual(full_syncs([source]), 1)

    def test_a_full_sync_replaces_a_transaction_that_never_fits(self):
        source = self.redis()
        standby = self.node("--memory-limit", "64mb", "--maxmemory", "48mb")
        follow(standby, source)
        catch_up(standby, source)
        with source.client() as client:
            client.pipeline([["MULTI"], *(("SET", n, bytes(65_000)) for n in range(200)), ["EXEC"]])
        self.assert_same(standby, source)
        self.assertEqual(full_syncs([source]), 2)


class Member(Standalone):
    def node(self, *arguments):
        return self.cluster(1, *arguments).nodes[0]

    def test_a_full_sync_replaces_a_value_whose_copies_never_fit(self):
        source = self.redis()
        standby = self.node("--memory-limit", "96mb", "--maxmemory", "64mb")
        follow(standby, source)
        fill(source, 30)
        catch_up(standby, source)
        call(source, "SET", "large", bytes(8 * MB))
        wait_until(lambda: length_at(standby) == 8 * MB, "it arrives", PATIENCE_S)
        self.assertEqual(full_syncs([source]), 2)

    def test_a_large_write_does_not_time_out_while_tiny_keys_are_evicted(self):
        limits = ("--memory-limit", "256mb", "--maxmemory", "75%", "--request-timeout", "1500")
        source = self.node(*limits, *EVICTING)
        follower = self.redis()
        follow(follower, source)
        with source.client() as client:
            client.pipeline([("MSET", *(word for n in range(first, first + 500) for word in (n, 1)))
                             for first in range(0, 500_000, 500)])
        fill(source, 150)
        catch_up(follower, source)
        call(source, "SET", "large", bytes(6 * MB))
        wait_until(lambda: length_at(follower) == 6 * MB, "it arrives", PATIENCE_S)

    def test_the_link_takes_its_memory_from_clients(self):
        source = self.redis()
        standby = self.node("--memory-limit", "128mb")
        follow(standby, source)
        call(source, "SET", "small", bytes(100_000))
        catch_up(standby, source)
        self.enterContext(standby.client()).socket.sendall(b"GET small\r\n" * 700)
        wait_until(lambda: int(info_of(standby, "memory")["mem_clients_normal"]) > 55 * MB,
                   "the replies pile up", PATIENCE_S)
        call(source, "SET", "large", bytes(10 * MB))
        catch_up(standby, source)
        self.assertEqual(info_of(standby, "stats")["evicted_clients"], "1")

    def test_a_waiting_link_frees_the_previous_value(self):
        source = self.redis()
        standby = self.node("--memory-limit", "96mb", "--repl-backlog-size", "64kb")
        follow(standby, source)
        with source.client() as client:
            client.pipeline([("SET", "large", bytes(11 * MB)), ("DEL", "large")] * 2)
        catch_up(standby, source)
        self.assertEqual(full_syncs([source]), 1)


class SpecialCases(FollowingTest):
    def test_a_value_that_the_journal_cannot_hold_is_applied(self):
        source = self.redis("--repl-backlog-size", "1mb")
        standby, = self.site("--memory-limit", "64mb", "--appendonly", "yes",
                             "--replicaof", f"127.0.0.1 {source.port}")
        catch_up(standby, source)
        call(source, "APPEND", "once", "x")
        call(source, "SET", "large", bytes(11 * MB))
        catch_up(standby, source)
        self.assertIn("could not be journalled", standby.output())
        standby.kill()
        standby.start()
        self.assert_same(standby, source)
        self.assertEqual(full_syncs([source]), 1)

    def test_a_cache_keeps_room_for_the_large_writes_that_it_has_seen(self):
        source, = self.site("--memory-limit", "192mb", "--maxmemory", "75%", *EVICTING)
        follower = self.redis()
        follow(follower, source)
        call(source, "SET", "large", bytes(5 * MB))
        wait_until(lambda: info_of(source, "memory")["mem_budget_reserve"]
                   .startswith(f"used={24 * MB},"), "it reserves a sixth", PATIENCE_S)
        fill(source, 140)
        catch_up(follower, source)
        call(source, "SET", "large", bytes(5 * MB))
        catch_up(follower, source)
        self.assertEqual(full_syncs([source]), 1)

    def test_maxmemory_may_equal_the_memory_limit(self):
        limits = ("--memory-limit", "24mb", "--maxmemory", "24mb", *EVICTING)
        (source,), (standby,) = self.site(*limits), self.site(*limits)
        follow(standby, source)
        with source.client() as client:
            for turn in range(70):
                client.pipeline([["MULTI"], *(("SET", f"{turn}:{n}", bytes(4000))
                                              for n in range(100)), ["EXEC"]])
        catch_up(standby, source)
        self.assertEqual(full_syncs([source]), 1)

    def test_the_link_does_not_wait_for_room_that_maxmemory_gives_to_keys(self):
        source = self.redis()
        standby, = self.site("--memory-limit", "64mb", "--maxmemory", "64mb")
        follow(standby, source)
        fill(source, 45)
        call(source, "SET", "large", bytes(3 * MB))
        catch_up(standby, source)
        self.assertEqual(full_syncs([source]), 1)


class Sharded(FollowingTest):
    SHAPE = SHARDED

    def test_a_failing_disk_backlog_does_not_stall_the_journal(self):
        source, = self.cluster(1, "--maxmemory", "48mb", "--repl-backlog-size", "1mb").nodes
        Path(source.data, "journal-new.tmp", "obstacle").mkdir(parents=True)
        follower = self.redis()
        follow(follower, source)
        wait_until(lambda: "disk backlog is incomplete" in source.output(), "it fails", PATIENCE_S)
        for _ in range(4):
            call(source, "SET", "key", bytes(400_000))
            catch_up(follower, source)
        self.assertEqual(full_syncs([source]), 1)
