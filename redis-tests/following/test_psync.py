"""PSYNC: Redis, Valkey and tools follow a node or a cluster."""

import contextlib
import glob
import os
import select
import shutil
import threading

from support.cluster import SHARDED
from support.datasets import all_types, expiring_fields
from support.fixtures.replicaof import info_of
from support.fixtures.tls import TlsTest
from support.following import (PATIENCE_S, FollowingTest, call, catch_up, follow, full_syncs,
                               wait_for_link)
from support.harness import wait_until
from support.peers import newest

LIBRARY = "#!lua name=library\nredis.register_function('one', function() return 1 end)"
SHORT_BACKLOG = ("--repl-backlog-size", "1mb", "--repl-backlog-disk-size", "0")
SMALL_BUFFER = ("--maxmemory", "100mb")  # leaves 2 MiB for followers
MEGABYTE = b"x" * (1 << 20)


def table_size(node, name):
    return int(info_of(node, "tables")[f"table_{name}"].split(",")[0].removeprefix("size="))


def write_megabytes(node, count):
    with node.client() as client:
        for _ in range(count):
            client.call("SET", "large", MEGABYTE)


class PsyncTest(FollowingTest):
    def synced(self, node):
        follower = self.raw_follower(node)
        self.assertEqual(follower.psync(), "+FULLRESYNC")
        follower.snapshot()
        follower.acknowledge()
        return follower


class Standalone(PsyncTest):
    def test_a_copy_under_writes_is_exact_and_transactions_stay_whole(self):
        nodes, redis = self.site(), self.redis()
        call(nodes[0], "FUNCTION", "LOAD", LIBRARY)
        stop = threading.Event()

        def write():
            with nodes[0].client() as client:
                client.call("SELECT", 3)
                while not stop.wait(0.002):
                    client.pipeline([("MULTI",), ("RPUSH", "a", 1), ("RPUSH", "b", 1), ("EXEC",)])

        def has_advanced():
            first, second = reader.call("EVAL_RO", "return {redis.call('LLEN', 'a'), "
                                        "redis.call('LLEN', 'b')}", 0)
            self.assertEqual(first, second)
            seen.add(first)
            return len(seen) > 10

        # The stream has selected its database before the copy begins.
        earlier, writer, seen = self.synced(nodes[0]), threading.Thread(target=write), set()
        writer.start()
        try:
            self.assertEqual(earlier.next_write(), [b"MULTI"])
            follow(redis, nodes[-1])
            with redis.client() as reader:
                reader.call("SELECT", 3)
                wait_until(has_advanced, "the follower advances", PATIENCE_S)
            self.assertEqual(call(nodes[-1], "CLIENT", "KILL", "TYPE", "replica"),
                             2 if len(nodes) == 1 else 1)
            catch_up(redis, nodes[0])
        finally:
            stop.set()
            writer.join()
        self.assert_same(redis, nodes[0])
        self.assertEqual(len(call(redis, "FUNCTION", "LIST")), 1)
        self.assertEqual(full_syncs(nodes), 2)
        self.check_status(nodes, redis)

    def check_status(self, nodes, redis):
        status = info_of(redis)

        def shows_follower(node):
            return any(int(port) == redis.port and int(offset) >= int(status["slave_repl_offset"])
                       for _, port, offset in call(node, "ROLE")[2])

        for node in nodes:
            wait_until(lambda node=node: shows_follower(node), "ROLE shows the ACK", PATIENCE_S)
            self.assertEqual(info_of(node)["master_replid"], status["master_replid"])
            self.assertIn(f"ip=127.0.0.1,port={redis.port},state=online", str(info_of(node)))
        self.assertIn(b" flags=S", call(nodes[-1], "CLIENT", "LIST", "TYPE", "replica"))
        addresses = call(nodes[-1], "REPLCONF", "quoris", 1).decode().split()
        self.assertEqual(addresses.pop(0), "QUORIS")
        self.assertCountEqual(addresses, [node.address for node in nodes if len(nodes) > 1])
        redis.kill()
        wait_until(lambda: not any(map(shows_follower, nodes)), "all nodes drop the follower")

    def test_a_standby_serves_followers(self):
        source, nodes, redis = self.redis(), self.site(), self.redis()
        follow(nodes[0], source)
        with source.client() as client:
            client.call("SELECT", 5)
            call(redis, "REPLICAOF", "127.0.0.1", nodes[-1].port)
            wait_until(lambda: client.call("RPUSH", "list", 1) and
                       info_of(redis)["master_link_status"] == "up", "the link is up", PATIENCE_S)
            client.call("RPUSH", "list", 2)
        self.assert_same(redis, source)
        self.assertEqual(call(redis, "DBSIZE"), call(source, "DBSIZE"))
        call(nodes[0], "REPLICAOF", "NO", "ONE")
        self.assert_same(redis, nodes[0])
        self.assertEqual(full_syncs(nodes), 1)


class OnePartition(Standalone):
    NODES = 3

    def test_a_follower_gets_only_committed_writes_and_resumes_at_another_node(self):
        owner, *others = self.site()
        follower = self.synced(owner)
        call(owner, "SET", "", "committed")
        self.assertEqual(follower.next_write(), [b"SET", b"", b"committed"])
        with owner.client() as client:
            for node in others:
                node.hold()
            written = client.raw("CONSISTENCY", "ONE", "SET", "", "uncommitted")
            read = client.ask("GET", "")
            self.assertTrue(read.is_error, (written, read.raw, owner.tail()))
        owner.kill()
        self.assertNotIn(b"uncommitted", follower.input.read())
        for node in others:
            node.release()
        wait_until(lambda: others[0].reply("SET", "", "later").startswith("+OK"), "a failover",
                   PATIENCE_S)
        resumed = self.raw_follower(others[1])
        self.assertEqual(resumed.psync(like=follower), "+CONTINUE")
        wait_until(lambda: resumed.next_write()[-1] == b"later", "the stream goes on")


class Sharded(OnePartition):
    SHAPE = SHARDED


class Resuming(PsyncTest):
    def test_after_a_crash_of_a_standalone_node(self):
        (node,), redis = self.site("--appendonly", "yes"), self.redis()
        follow(redis, node)
        catch_up(redis, node)
        call(node, "INCR", "counter")
        node.kill()
        node.start()
        follow(redis, node)
        self.assert_same(redis, node)
        self.assertEqual(full_syncs([node]), 0)

    def test_after_the_split_and_a_restart_of_all_nodes(self):
        cluster, redis = self.cluster(3), self.redis()
        node = cluster.nodes[-1]
        follow(redis, node)

        def write_until(holds, what):
            wait_until(lambda: node.reply("INCR", os.urandom(1).hex()) and holds(), what,
                       PATIENCE_S)

        write_until(lambda: node.reply("CLUSTER", "SPLIT").startswith("+"), "the split begins")
        write_until(lambda: int(info_of(node)["partitions_led"]) > 1, "partitions have moved")
        self.assert_same(redis, node)
        self.assertEqual(full_syncs(cluster.nodes), 1)
        for member in cluster.nodes:
            member.kill()
        for member in cluster.nodes:
            member.begin()
        cluster.wait_agreed(3)
        self.assert_same(redis, node)
        self.assertEqual(full_syncs(cluster.nodes), 0)


class Protocol(PsyncTest):
    def test_only_a_known_position_resumes(self):
        node, = self.site()
        first = self.synced(node)
        for arguments, reply in (((first.id, first.offset + 1), "+CONTINUE " + first.id),
                                 ((first.id, first.offset + 10**9), "+FULLRESYNC"),
                                 ((first.id, 0), "+FULLRESYNC"),
                                 (("f" * 40, first.offset + 1), "+FULLRESYNC"),
                                 ((first.id, "next"), "-ERR value is not an integer")):
            follower = self.raw_follower(node)
            self.assertEqual(follower.ask("REPLCONF", "capa", "psync2", "capa", "future"), "+OK")
            self.assertIn(reply, follower.ask("PSYNC", *arguments))
        stats = info_of(node, "stats")
        self.assertEqual((stats["sync_partial_ok"], stats["sync_partial_err"]), ("1", "3"))
        self.assertIn("-ERR", follower.ask("REPLCONF", "ip-address", "a,port=1"))
        self.assertEqual(follower.ask("REPLCONF", "listening-port", 6379), "+OK")
        self.assertIn("must use PSYNC", follower.ask("SYNC"))

    def test_replies_stay_out_of_the_stream(self):
        node, = self.site()
        follower = self.raw_follower(node)
        for line in ("CLIENT REPLY OFF", "HELLO 3", "CLIENT TRACKING ON BCAST"):
            follower.send(*line.split())
        follower.psync()
        follower.snapshot()
        follower.send("PING")
        wait_until(lambda: b"cmd=ping" in call(node, "CLIENT", "LIST", "TYPE", "replica"), "PING")
        call(node, "SET", "key", 1)
        self.assertEqual(follower.next_write(), [b"SET", b"key", b"1"])

    def test_a_follower_can_neither_subscribe_nor_change_its_user(self):
        node, = self.site()
        for words in (("SUBSCRIBE", "news"), ("RESET",), ("AUTH", "default", "")):
            self.synced(node).send(*words)
            wait_until(lambda: table_size(node, "followers") == 0, f"{words} closes it")
        with node.client(3) as client:
            client.send("SUBSCRIBE", "news")
            client.read_push()
            self.assertIn(b"subscriber", client.ask("PSYNC", "?", -1).value)

    def test_revoking_psync_closes_a_follower(self):
        node, = self.site()
        self.synced(node)
        for rule, followers in (("-sync", "1"), ("-psync", "0")):
            call(node, "ACL", "SETUSER", "default", rule)
            self.assertEqual(info_of(node)["connected_slaves"], followers)

    def test_a_copy_has_expired_keys_until_they_are_removed(self):
        node, = self.site("--enable-debug-command", "yes")
        call(node, "DEBUG", "SET-ACTIVE-EXPIRE", 0)
        call(node, "SET", "expired", 1, "PX", 1)
        call(node, "BLPOP", "nothing", 0.01)
        follower = self.raw_follower(node)
        follower.psync()
        self.assertIn(b"expired", follower.snapshot())
        self.assertIsNone(call(node, "GET", "expired"))
        self.assertEqual(follower.next_write(), [b"UNLINK", b"expired"])

    def test_a_failed_copy_is_an_error_reply(self):
        node, = self.site()
        call(node, "XADD", "stream", "IDMP", "producer", 1, "*", "field", 1)
        valkey = self.raw_follower(node)
        valkey.ask("REPLCONF", "version", "9.1.0")
        self.assertRegex(valkey.ask("PSYNC", "?", -1), "^-NOMASTERLINK .*idempotent producers")
        write_megabytes(node, 1)
        moved = shutil.move(node.folder, node.folder + "-moved")
        self.addCleanup(shutil.move, moved, node.folder)
        self.assertRegex(self.raw_follower(node).ask("PSYNC", "?", -1), "^-NOMASTERLINK .*spill-")
        wait_until(lambda: table_size(node, "full_copies") + table_size(node, "export_bytes") == 0,
                   "nothing is left of the copies")

    def test_each_server_gets_a_format_that_it_reads(self):
        node, = self.site()
        with node.client() as client:
            all_types.fill(client)
            client.call("SELECT", 0)
            old = self.redis()
            follow(old, node)
            self.assertEqual(call(old, "DBSIZE"), client.call("DBSIZE"))
            call(old, "REPLICAOF", "NO", "ONE")
            client.call("FLUSHALL")
            expiring_fields.fill(client)
        for name in ("redis", "valkey"):
            follower = self.redis(binary=newest(name).path)
            follow(follower, node)
            self.assert_same(follower, node)
        call(old, "REPLICAOF", "127.0.0.1", node.port)
        wait_until(lambda: "RDB format version 12" in old.output(), "Redis 7.0 refuses the file")
        self.assertTrue(old.running)


class SlowFollowers(PsyncTest):
    def test_a_frozen_follower_costs_one_buffer_and_is_closed_behind_the_backlog(self):
        node, = self.site(*SHORT_BACKLOG, *SMALL_BUFFER)
        follower = self.synced(node)
        wait_until(lambda: table_size(node, "full_copies") == 0, "the copy is removed")
        write_megabytes(node, 60)
        call(node, "CONFIG", "SET", "maxmemory-clients", "400kb")  # must close nobody
        fields = call(node, "CLIENT", "LIST", "TYPE", "replica").decode().split()
        self.assertLess(int(dict(field.split("=") for field in fields)["omem"]), 2_400_000)
        self.assertLess(len(follower.input.read()), 30 << 20)
        self.assertIn("raise repl-backlog-size", node.output())

    def test_a_copy_keeps_up_with_megabytes_of_writes_per_turn(self):
        node, = self.site(*SHORT_BACKLOG, "--enable-debug-command", "yes")
        self.raw_follower(node).psync()
        with node.client() as client:
            client.call("SET", "large", MEGABYTE * 2)
            # Each sleep ends the client's share of the turn.
            client.pipeline([("BITOP", "OR", "copy", "large"), ("DEBUG", "SLEEP", 0.002)] * 20)
        wait_until(lambda: table_size(node, "full_copy_file_bytes") > 42 << 20, "it has all writes")

    def test_followers_share_a_copy_that_outlasts_the_backlog(self):
        node, = self.site(*SHORT_BACKLOG)
        followers = [self.raw_follower(node) for _ in range(3)]
        for follower in followers:
            follower.psync()
        write_megabytes(node, 40)
        self.assertEqual(table_size(node, "full_copies"), 1)
        followers[0].snapshot()
        for _ in range(40):
            self.assertTrue(followers[0].next_write()[2] == MEGABYTE)
        files = os.path.join(node.folder, "spill-*")
        self.assertTrue(glob.glob(files))
        call(node, "CONFIG", "SET", "repl-timeout", 1)
        wait_until(lambda: not glob.glob(files), "silent followers lose their files")
        wait_until(lambda: table_size(node, "followers") == 0, "they are closed")

    def test_the_limit_on_kept_writes_doubles_after_it_was_reached(self):
        node, = self.site(*SHORT_BACKLOG, "--client-output-buffer-limit", "replica 12mb 0 0")
        for limit in (12, 24):
            follower = self.raw_follower(node)
            follower.psync()
            write_megabytes(node, 30)
            line = f"further writes for its followers after {limit << 20} bytes"
            wait_until(lambda line=line: line in node.output(), "the limit is reached")
            follower.close()
            wait_until(lambda: table_size(node, "full_copies") == 0, "the copy is removed")

    def test_stalled_copies_give_way_to_a_new_follower(self):
        node, = self.site(*SMALL_BUFFER, "--client-output-buffer-limit", "replica 16mb 0 0")
        *stalled, new = (self.raw_follower(node) for _ in range(3))
        for follower in stalled:
            follower.psync()
            write_megabytes(node, 10)
        new.send("PSYNC", "?", -1)

        def has_reply():
            for follower in stalled:
                with contextlib.suppress(OSError):
                    follower.socket.sendall(b"\n")
            self.assertLessEqual(table_size(node, "full_copies"), 2)
            return select.select([new.socket], [], [], 0)[0] and new.socket.recv(1) == b"+"

        self.assertFalse(has_reply())
        call(node, "CONFIG", "SET", "repl-timeout", 1)
        wait_until(has_reply, "the third follower is served")
        self.assertIn("it has stalled", node.output())


class Secured(TlsTest):
    def test_tls_and_a_minimal_user(self):
        node = self.server()
        call(node, "ACL", "SETUSER", "follower", "on", ">secret", "+psync", "+replconf", "+ping")
        call(node, "ACL", "SETUSER", "default", "-psync")
        write_megabytes(node, 1)
        for name in ("redis", "valkey"):
            follower = self.server("--tls-replication", "yes", "--masteruser", "follower",
                                   "--masterauth", "secret", binary=newest(name).path)
            call(follower, "REPLICAOF", "127.0.0.1", node.tls_port)
            wait_for_link(follower)
            catch_up(follower, node)
            self.assertEqual(call(follower, "STRLEN", "large"), len(MEGABYTE))
        self.assertEqual(call(node, "ACL", "LOG"), [])
