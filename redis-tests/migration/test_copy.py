"""`quoris copy`: status 0 means that both sides are equal, whatever has happened meanwhile."""

import contextlib
import os
import re
import select
import signal
import socket
import socketserver
import subprocess
import tempfile
import threading
import unittest

from support.datasets.all_types import FAR_MS, fill, fill_streams
from support.datasets.contents import contents, without_seen_times
from support.fixtures.bank import DEADLINE_S
from support.fixtures.redis_cluster import RedisCluster
from support.fixtures.sentinel_port import RealSentinel
from support.fixtures.tools import ToolTest, call, url
from support.harness import (QUORIS, clean_environment, quoris_is_oracle, start_oracle,
                             start_quoris, wait_until)
from support.peers import newest, peers
from support.ports import free_port
from support.tls_server import Certificates, TlsServer

LIBRARY = "#!lua name=%s\nredis.register_function('answer', function() return 42 end)"
FORBIDDEN = ("SYNC", "PSYNC", "REPLCONF", "REPLICAOF", "CONFIG", "MIGRATE", "DEBUG", "MONITOR")
FAILING = "BITFIELD %s OVERFLOW FAIL INCRBY u8 80 -1"
# The permissions that docs/migration.md lists.
READER = "~* &* +@read +@connection +@pubsub +info +time +cluster +function|list"
WRITER = READER + " +@write +@transaction"


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no such commands")


def without(*commands):
    return [word for command in commands for word in ("--rename-command", command, "")]


def write(site, *lines):
    with site.client() as client:
        for line in lines:
            client.call(*line.split())


def seed(site):
    write(site, *(f"SET key:{number} {number} PXAT {FAR_MS}" for number in range(40)),
          "XADD queue 1-1 job a", "XADD queue 2-1 job b", "XGROUP CREATE queue group 0",
          "XREADGROUP GROUP group ann STREAMS queue >")


def change(site):
    write(site, *(f"DEL key:{number}" for number in range(10)),
          *(f"INCR key:{number}" for number in range(10, 20)), f"PEXPIREAT key:20 {FAR_MS + 1}")


def everything(site):
    is_sharded = isinstance(site, RedisCluster)
    with site.client() as client:
        found = without_seen_times(contents(client, range(1 if is_sharded else 16)))
    found["functions"] = {
        frozenset(library[-1] for library in call(master, "FUNCTION", "LIST", "WITHCODE"))
        for master in (site.masters() if is_sharded else [site])}
    return found


def stream_without_counters(server, key):
    with server.client() as client:
        info = client.call("XINFO", "STREAM", key, "FULL", "COUNT", 0)
    stream = dict(zip(info[::2], info[1::2]))
    groups = [dict(zip(group[::2], group[1::2])) for group in stream[b"groups"]]
    return stream[b"entries"], stream[b"last-generated-id"], [
        (group[b"name"], group[b"last-delivered-id"], group[b"pending"],
         [consumer[1] for consumer in group[b"consumers"]]) for group in groups]


@contextlib.contextmanager
def with_shifted_clock(server, shift_s):
    """Yields the address of a proxy that changes the replies to TIME."""
    class Relay(socketserver.BaseRequestHandler):
        def handle(self):
            with socket.create_connection(("127.0.0.1", server.port)) as behind:
                other = {self.request: behind, behind: self.request}
                while data := (ready := select.select(other, [], [])[0][0]).recv(1 << 16):
                    other[ready].sendall(re.sub(rb"(?<=^\*2\r\n\$10\r\n)\d{10}",
                                                lambda now: b"%d" % (int(now[0]) + shift_s), data))

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as proxy:
        threading.Thread(target=proxy.serve_forever, args=(0.01,)).start()
        try:
            yield "%s:%d" % proxy.server_address
        finally:
            proxy.shutdown()


class CopyTest(ToolTest):
    def redis_6(self):
        if peers()[0].version != (6, 2):
            self.skipTest("no Redis 6.2: run scripts/peers others")
        return self.server(peers()[0].start)

    def redis(self, *arguments):
        server = self.server(start_oracle, *arguments)
        seed(server)
        return server

    def begin(self, *words, **environment):
        self.log = self.enterContext(tempfile.TemporaryFile())
        self.tool = self.enterContext(subprocess.Popen(
            [QUORIS, *words], stdout=self.log, stderr=self.log,
            env={**clean_environment(), **environment}))
        self.addCleanup(self.tool.kill)

    def said(self):
        return os.pread(self.log.fileno(), 1 << 20, 0).decode(errors="replace")

    def wait(self, holds, what):
        wait_until(lambda: self.tool.poll() is not None or holds(), what, DEADLINE_S, 0.05)
        self.assertIsNone(self.tool.poll(), self.said())

    def follow(self, source, target, *flags):
        self.begin("copy", url(source), url(target), "--follow", *flags)
        self.wait(lambda: "\nready: " in self.said(), "it is ready")

    def check_flows(self, source, target, key="flow"):
        token = os.urandom(8)
        call(source, "SET", key, token)
        self.wait(lambda: call(target, "GET", key) == token, "a write arrives")

    @contextlib.contextmanager
    def frozen(self):
        self.tool.send_signal(signal.SIGSTOP)
        yield
        self.tool.send_signal(signal.SIGCONT)

    def check_ends(self, status, says):
        wait_until(lambda: self.tool.poll() is not None, "it ends", 2 * DEADLINE_S, 0.05)
        self.assertEqual(self.tool.returncode, status, self.said())
        self.assertIn(says, self.said())

    def repeat_until_it_ends(self, server, line):
        with server.client() as client:
            wait_until(lambda: client.call(*line.split()) and self.tool.poll() is not None,
                       "it ends", DEADLINE_S, 0.01)

    def check_equal(self, source, target):
        one, other = everything(source), everything(target)
        self.assertEqual([key for key in {*one, *other} if one.get(key) != other.get(key)], [])

    def finish(self, source, target):
        self.tool.terminate()
        self.check_ends(0, "verified: both sides are equal")
        self.check_equal(source, target)

    def copy(self, source, target, *flags, **outcome):
        return self.quoris("copy", url(source), url(target), *flags, **outcome).decode()


class Servers(CopyTest):
    def test_changes_that_no_feed_names_and_writes_to_the_target(self):
        source = self.redis()
        with source.client() as client:
            fill(client)
        call(source, "FUNCTION", "LOAD", LIBRARY % "old")
        self.follow(source, self.target)
        write(source, "SWAPDB 4 9")
        self.wait(lambda: "ready: " in self.said().partition("swapped")[2], "it is ready again")
        write(self.target, "SET stray 1", "DEL key:30")
        write(source, "XACK queue group 1-1", "FUNCTION FLUSH", "SELECT 7", "SET first 1")
        call(source, "FUNCTION", "LOAD", LIBRARY % "new")
        change(source)
        self.finish(source, self.target)

    def test_a_failed_bitfield_pads_keys_without_a_notification(self):
        source = self.redis()
        write(source, "BITFIELD stock SET u8 0 5", "SELECT 3", "SET key:1 1")
        self.follow(source, self.target)
        self.assertNotIn("BITFIELD", self.said())
        write(source, FAILING % "new", FAILING % "stock", "SELECT 3", FAILING % "key:1")
        self.finish(source, self.target)
        self.assertEqual(call(self.target, "GET", "new"), bytes(11))
        self.assertNotIn("comparing again", self.said())

    def test_a_failed_bitfield_at_quoris_and_at_the_target(self):
        source, target = self.target, self.server(start_oracle)
        self.follow(source, target)
        write(source, FAILING % "new")
        self.wait(lambda: call(target, "EXISTS", "new"), "Quoris announces the key")
        write(target, FAILING % "stray")
        self.finish(source, target)

    def test_no_overflow_fail_skips_the_check_of_lengths(self):
        source = self.redis()
        self.follow(source, self.target, "--no-overflow-fail")
        write(source, "BITFIELD stock SET u8 80 5")
        self.finish(source, self.target)
        self.assertNotIn(b"cmdstat_strlen", call(source, "INFO", "commandstats"))

    def test_a_bitfield_that_keeps_failing_rules_out_status_0(self):
        source = self.redis()
        self.follow(source, self.target)
        write(source, FAILING % "new")
        self.wait(lambda: "string lengths after BITFIELD" in self.said(), "it tells of the pause")
        self.tool.terminate()
        self.repeat_until_it_ends(source, FAILING % "new")
        self.check_ends(1, "keeps running BITFIELD")

    def test_a_lost_feed_and_a_restarted_target(self):
        source = self.redis()
        self.follow(source, self.target)
        with self.frozen():
            self.assertEqual(call(source, "CLIENT", "KILL", "TYPE", "pubsub"), 1)
            change(source)
        self.wait(lambda: everything(source) == everything(self.target), "it catches up")
        self.target.kill()
        self.target.launch()
        self.finish(source, self.target)

    def test_a_backlog_beyond_its_limit_causes_a_comparison(self):
        source = self.redis("--client-output-buffer-limit", "pubsub 0 0 0")
        self.follow(source, self.target)
        call(source, "EVAL", """
            redis.call('INCR', 'key:1')
            for i = 1, 64 do
              local name = string.rep('z', 2^20) .. i
              redis.call('SET', name, 1)
              redis.call('DEL', name)
            end""", 0)
        self.finish(source, self.target)
        self.assertIn("changes faster than keys are copied", self.said())

    def test_a_source_that_restarts_empty_erases_nothing(self):
        source = self.redis()
        self.follow(source, self.target)
        with self.frozen():
            write(source, "INCR key:1")
            source.kill()
            source.launch()
        self.check_ends(2, "only 0 of 41 keys left")
        self.assertNotIn("--overwrite", self.said())
        self.copy(source, self.target, "--overwrite", status=2, says="the source is empty")
        self.assertEqual(call(self.target, "DBSIZE"), 41)

    def test_a_second_signal_aborts_and_overwrite_resumes(self):
        source = self.redis()
        self.follow(source, self.target)
        os.kill(source.pid, signal.SIGSTOP)
        self.addCleanup(source.kill)
        self.tool.terminate()
        self.wait(lambda: "a second signal" in self.said(), "it has the first signal")
        self.tool.terminate()
        self.check_ends(2, "aborted")
        os.kill(source.pid, signal.SIGCONT)
        change(source)
        self.copy(source, self.target, "--overwrite")
        self.check_equal(source, self.target)

    def test_writers_that_go_on_rule_out_status_0(self):
        source = self.redis()
        self.begin("copy", url(source), url(self.target))
        self.repeat_until_it_ends(source, "INCR busy")
        self.check_ends(1, 'key "busy"')

    def test_large_values_are_read_in_pages(self):
        source, words = self.redis(), [os.urandom(10_000) for _ in range(1000)]
        pairs = [word for pair in enumerate(words) for word in pair]
        for command in (("SET", b"".join(words)), ("RPUSH", *words), ("SADD", *words),
                        ("HSET", *pairs), ("ZADD", *pairs)):
            call(source, command[0], command[0], *command[1:])
            call(source, "PEXPIREAT", command[0], FAR_MS)
        for word in words:
            call(source, "XADD", "log", "*", "field", word)
        self.follow(source, self.target)
        self.assertIn(b"cmdstat_zadd", call(self.target, "INFO", "commandstats"))
        self.wait(lambda: call(source, "RPUSH", "RPUSH", 1) and 'hot keys: "RPUSH"' in self.said(),
                  "it names the hot key")
        self.finish(source, self.target)

    def test_each_version_there_and_back(self):
        for peer in peers():
            with self.subTest(str(peer)):
                source, target = self.server(peer.start), self.server()
                write(source, f"SET timed 1 PXAT {FAR_MS}", "SADD set a", "ZADD zset 0.1 a",
                      "RPUSH list a", "HSET hash a 1 b 2")
                if peer.version >= (7, 4):
                    write(source, f"HPEXPIREAT hash {FAR_MS} FIELDS 1 a")
                self.follow(source, target)
                self.check_flows(source, target)
                self.tool.terminate()
                self.check_ends(0, "equal, with 6 keys")
                write(target, "DEL flow", "HSET hash c 3", "SADD set b", "RPUSH list b")
                self.copy(target, source, "--overwrite", says="equal, with 5 keys")
                self.assertEqual(call(source, "HMGET", "hash", "a", "c"), [b"1", b"3"])
                if peer.version >= (7, 0):
                    self.check_equal(source, target)

    def test_streams_go_to_redis_6(self):
        source, old = self.target, self.redis_6()
        seed(source)
        with source.client() as client:
            fill_streams(client)
        write(source, "XGROUP CREATE unused group $ MKSTREAM", "XDEL queue 2-1",
              f"PEXPIREAT queue {FAR_MS}")
        for _ in range(30):  # too large for a transaction
            call(source, "XADD", "log", "*", "field", os.urandom(100_000))
        self.copy(source, old, says="equal, with 45 keys")
        for key in ("queue", "stream", "empty stream", "unused", "log"):
            self.assertTrue(
                stream_without_counters(old, key) == stream_without_counters(source, key), key)
        self.assertGreater(call(old, "TTL", "queue"), 0)
        self.quoris("backup", "--data-only", "--from", url(source), self.backup)
        self.quoris("restore", self.backup, "--to", url(self.redis_6()), says="verified 45 keys")

    def test_an_unsupported_value_is_named(self):
        source = self.server(newest("redis").start)
        write(source, "SET plain 1", "VADD vectors VALUES 2 1 0 a")
        said = self.copy(source, self.target, status=1, says='key "vectors": can\'t be copied')
        self.assertIn("the target lacks VADD (1 call)", said)
        self.assertEqual(call(self.target, "KEYS", "*"), [b"plain"])


class Selections(CopyTest):
    def test_one_application_moves_while_the_others_write(self):
        source, target, flags = self.redis(), self.target, ("--db", "3", "--match", "shop:*")
        write(source, "SET shop:0 1", "SELECT 3", "MSET shop:1 1 shop:2 1 blog:1 1")
        write(target, "SET shop:1 own", "SELECT 3", "MSET shop:stale 1 wiki:1 1")
        call(source, "FUNCTION", "LOAD", LIBRARY % "shared")
        call(target, "FUNCTION", "LOAD", LIBRARY % "own")
        self.copy(source, target, "--match", "shp:*", status=2, says="select no key")
        self.copy(source, target, *flags, status=2, says="has 1 selected key already")
        self.follow(source, target, *flags, "--overwrite")
        write(source, "SET shop:1 other", "SELECT 3", "RENAME shop:2 blog:2", "SET shop:3 1")
        write(target, "SELECT 3", "SET wiki:2 1")
        self.tool.terminate()
        self.repeat_until_it_ends(source, "INCR shop:0")
        self.check_ends(0, "functions are not copied")
        with target.client() as client:
            self.assertEqual(client.call("MGET", "shop:0", "shop:1"), [None, b"own"])
            self.assertEqual([each[1] for each in client.call("FUNCTION", "LIST")], [b"own"])
            client.call("SELECT", 3)
            self.assertCountEqual(client.call("KEYS", "*"), b"shop:1 shop:3 wiki:1 wiki:2".split())


class Services(CopyTest):
    """Imitations: a Redis without the commands that managed services forbid."""

    def test_tls_and_a_user_on_each_side(self):
        certificates = Certificates()
        self.addCleanup(certificates.remove)
        certificates.make("server", by="ca")
        source = self.redis(*without(*FORBIDDEN, "MGET"))
        target = self.server(TlsServer, certificates, "--tls-auth-clients", "no")
        write(source, f"ACL SETUSER reader on >one {READER}")
        write(target, f"ACL SETUSER writer on >two {WRITER}")
        call(source, "FUNCTION", "LOAD", LIBRARY % "library")
        self.begin("copy", url(source, "reader:one@"), "--follow",
                   f"rediss://writer:two@127.0.0.1:{target.tls_port}",
                   "--cacert", certificates.path("ca.crt"))
        self.wait(lambda: "\nready: " in self.said(), "it is ready")
        change(source)
        self.finish(source, target)
        self.assertNotIn("full comparison", self.said())

    def test_each_side_has_its_own_ca_name_and_client_certificate(self):
        servers, flags = [], []
        for side in ("source", "target"):
            certificates = Certificates()
            self.addCleanup(certificates.remove)
            certificates.make("server", by="ca", extensions=[f"subjectAltName=DNS:{side}.test"])
            servers.append(self.server(TlsServer, certificates))
            flags += [f"--{side}-sni={side}.test", *(
                f"--{side}-{flag}={certificates.path(file)}" for flag, file in
                (("cacert", "ca.crt"), ("cert", "server.crt"), ("key", "server.key")))]
        seed(servers[0])
        urls = [f"rediss://127.0.0.1:{server.tls_port}" for server in servers]
        self.copy(*servers, *flags, status=2, says="--source-sni needs a rediss:// URL")
        self.quoris("copy", *urls, *flags, "--source-insecure", "--target-sni=other.test",
                    "--timeout=2", status=2, says="target: ")
        self.quoris("copy", *urls, *flags, "--sni=other.test", says="equal, with 41 keys")

    def test_keyspace_events_replace_tracking(self):
        source = self.redis(*without(*FORBIDDEN, "CLIENT", "MEMORY"),
                            "--notify-keyspace-events", "KAm")
        write(source, "SELECT 1", "SET flushed 1")
        self.follow(source, self.target)
        self.check_flows(source, self.target)
        write(source, "XACK queue group 1-1", "SELECT 1", "FLUSHDB")
        self.finish(source, self.target)
        self.assertNotIn(b"cmdstat_flush", call(self.target, "INFO", "commandstats"))

    def test_follow_is_refused_unless_a_probe_proves_the_events(self):
        source = self.redis(*without("CLIENT"))
        before = everything(source)
        self.copy(source, self.target, "--follow", status=2, says="no keyspace event for del, hset")
        write(source, "CONFIG SET notify-keyspace-events EA", f"ACL SETUSER ann on >word {READER}")
        # Without MULTI and DEL, a probe that went on would leave its key behind.
        for rights, refused in (("+set", "a transaction"), ("+@transaction", "the probe key")):
            write(source, f"ACL SETUSER ann {rights}")
            self.quoris("copy", url(source, "ann:word@"), url(self.target), "--follow", status=2,
                        says=f"{refused}: NOPERM")
            self.assertEqual(everything(source), before)
        self.assertEqual(call(self.target, "DBSIZE"), 0)

    def test_events_that_are_switched_off_meanwhile(self):
        source = self.redis(*without("CLIENT"), "--notify-keyspace-events", "EA")
        self.follow(source, self.target)
        write(source, "CONFIG SET notify-keyspace-events Eg")
        self.wait(lambda: "ready: " in self.said().partition("events off")[2], "it is ready again")
        change(source)
        self.finish(source, self.target)

    def test_without_a_feed_it_copies_only_once(self):
        source = self.redis(*without(*FORBIDDEN, "CLIENT"), "--notify-keyspace-events", "Eg$lsht")
        self.copy(source, self.target, "--follow", status=2, says="no keyspace event for zadd;")
        self.assertEqual(call(self.target, "DBSIZE"), 0)
        self.copy(source, self.target, says="equal, with 41 keys")
        self.check_equal(source, self.target)


class Checks(CopyTest):
    def test_refusals_come_before_any_write(self):
        source, target = self.redis("--databases", "20"), self.target
        self.quoris("copy", url(source), status=2, says="name a source and a target")
        self.quoris("copy", url(source), f"localhost:{source.port}", "--overwrite", status=2,
                    says="the same server")
        write(source, f"ACL SETUSER ann on >word {READER} -dump")
        self.quoris("copy", url(source, "ann:word@"), url(target), status=2, says="source: DUMP")
        call(target, "FUNCTION", "LOAD", LIBRARY % "own")
        self.copy(source, target, status=2, says="has other functions already")
        write(target, "SELECT 5", "SET own 1")
        self.copy(source, target, status=2, says="has 1 key already")
        write(source, "SELECT 19", "SET far 1")
        self.copy(source, target, "--overwrite", status=2, says="database 19 has keys")
        self.assertEqual(call(target, "DBSIZE"), 0)
        call(target, "REPLICAOF", "127.0.0.1", free_port(), "FORCE")
        self.copy(source, target, "--overwrite", status=2, says="target: it is a replica")

    def test_a_sentinel_is_refused(self):
        for name in ("redis", "valkey"):
            sentinel = self.server(RealSentinel, newest(name).path)
            for tool in ("copy", "verify"):
                self.quoris(tool, url(sentinel), url(self.target), status=2,
                            says="a sentinel port has no keys")

    def test_functions_need_redis_7(self):
        source, old = self.redis(), self.redis_6()
        call(source, "FUNCTION", "LOAD", LIBRARY % "library")
        self.copy(source, old, status=2, says="WARNING: the source's functions need Redis 7.0")
        self.assertEqual(call(old, "DBSIZE"), 0)

    def test_a_target_in_use_is_refused(self):
        for target in (self.target, self.server(start_oracle, *without("CLIENT"))):
            self.begin("copy", url(self.redis()), url(target), "--overwrite")
            self.repeat_until_it_ends(target, "INCR busy")
            self.check_ends(2, "other clients are writing")
            self.assertEqual(call(target, "KEYS", "*"), [b"busy"])

    def test_a_wrong_clock_is_refused(self):
        source = self.redis()
        with with_shifted_clock(source, 30) as ahead:
            self.quoris("copy", ahead, url(self.target), status=2, says="ms apart")
        with with_shifted_clock(self.target, -30) as behind:
            self.quoris("copy", url(source), behind, status=2, says="ms apart")
        self.assertEqual(call(self.target, "DBSIZE"), 0)

    def test_missing_permissions_at_the_target_are_refused(self):
        source = self.redis()
        for command in ("set", "del", "scan", "multi", "exec"):
            write(self.target, f"ACL SETUSER ann reset on >word {WRITER} -{command}")
            self.quoris("copy", url(source), url(self.target, "ann:word@"), status=2,
                        says=f"run the '{command}' command")
        self.assertEqual(call(self.target, "DBSIZE"), 0)

    def test_a_replica_is_no_source(self):
        source = self.redis()
        call(source, "REPLICAOF", "127.0.0.1", self.server(start_oracle, *without("PSYNC")).port)
        self.copy(source, self.target, status=2, says="source: it is a replica")

    def test_a_full_target_rules_out_status_0(self):
        source = self.redis()
        call(source, "EVAL", "for i = 1, 200 do redis.call('SETRANGE', i, 50000, 1) end", 0)
        for policy, says in (("noeviction", "is refused: OOM"), ("allkeys-lru", "has evicted")):
            target = self.server(start_oracle, "--maxmemory", "5mb", "--maxmemory-policy", policy)
            self.copy(source, target, status=2, says=says)

    def test_a_new_database_that_the_target_lacks(self):
        source = self.redis("--databases", "20")
        self.follow(source, self.target)
        write(source, "SELECT 19", "SET far 1")
        self.tool.terminate()
        self.check_ends(2, "database 19 has keys")

    def test_check_lists_what_the_target_lacks(self):
        source = self.redis()
        self.copy(source, self.target, "--check", says="no warnings")
        self.assertEqual(call(self.target, "DBSIZE"), 0)
        write(source, "SETRANGE large 6000000 x")
        small = self.server(start_oracle, *without("XADD"), "--maxmemory", "4mb",
                            "--maxmemory-policy", "allkeys-lru")
        said = self.copy(source, small, "--check", status=1)
        for warning in ("the target lacks XADD (2 calls)", "maxmemory-policy", "the source uses"):
            self.assertIn(f"WARNING: {warning}", said)

    def test_check_compares_users_and_settings(self):
        source = self.redis()
        lines = ("CONFIG SET notify-keyspace-events Ex",
                 "ACL SETUSER shop on >word ~shop:* &news +@all -@dangerous")
        write(source, *lines)
        said = self.copy(source, self.target, "--check", status=1, says="notify-keyspace-events is")
        self.assertRegex(said, "WARNING: the user .shop. is missing")
        write(self.target, *lines)
        self.copy(source, self.target, "--check", says="no warnings")
        service = self.redis(*without("CONFIG", "ACL", "CLIENT"))
        said = self.copy(service, self.target, "--check", status=1)
        for words in ("the source's settings", "the source's users", "--follow needs"):
            self.assertIn(words, said)

    def test_a_password_in_the_environment_may_be_for_one_side(self):
        locked = self.server(start_quoris, "--requirepass", "word")
        for other in (self.target, self.server(start_oracle)):
            self.begin("verify", url(locked), url(other), REDISCLI_AUTH="word")
            self.check_ends(0, "no differences")
        self.begin("verify", url(self.target), url(locked), REDISCLI_AUTH="wrong")
        self.check_ends(2, "authentication failed")


class Clusters(CopyTest):
    def reshard_and_fail_over(self, cluster, source, target):
        first, second, empty, replica = cluster.nodes
        cluster.replicate(replica, first)
        seed(source)
        write(source, "SET {a}moved 1", "SET {a}stays 1")
        for master in cluster.masters() if source is cluster else [source]:
            call(master, "FUNCTION", "LOAD", LIBRARY % "library")
        self.follow(source, target)
        with cluster.moving("{a}moved", second, empty):
            call(source, "RPUSH", "{a}list", *[b"\r\n*1\r\n$3\r\n" * 10_000] * 20)
            call(source, "SET", "{a}text", b"\r\n*1\r\n$3\r\n" * 200_000)
            for key in ("{a}moved", "{a}stays", "{a}new"):
                self.check_flows(source, target, key)
            self.wait(lambda: call(target, "LLEN", "{a}list") == 20, "the list arrives")
        self.check_flows(source, target, "{a}stays")
        # The failover loses these writes.
        write(replica, "CONFIG SET masterauth wrong", "CLIENT KILL TYPE master")
        self.check_flows(source, target, "{b}lost")
        with self.frozen():
            cluster.fail_over(first, replica)
            change(source)
        self.check_flows(source, target, "{b}later")
        self.finish(source, target)

    def test_from_a_redis_cluster(self):
        cluster = RedisCluster(self, spares=2)
        self.reshard_and_fail_over(cluster, cluster, self.target)

    def test_refusals_with_a_redis_cluster(self):
        cluster = RedisCluster(self, spares=1)
        first, second, replica = cluster.nodes
        cluster.replicate(replica, first)
        self.copy(first, second, status=2, says="the same server or cluster")
        other = self.redis()
        write(other, "SELECT 1", "SET far 1")
        self.copy(other, cluster, status=2, says="database 1 has keys")
        self.assertEqual(call(cluster, "KEYS", "*"), [])
        # The replica misses all keys, and then takes over.
        write(replica, "CONFIG SET masterauth wrong", "CLIENT KILL TYPE master")
        seed(cluster)
        self.follow(cluster, self.target)
        with self.frozen():
            cluster.fail_over(first, replica)
        self.check_ends(2, "of 41 keys left")
        self.assertEqual(call(self.target, "DBSIZE"), 41)

    def test_into_a_valkey_cluster(self):
        cluster = RedisCluster(self, spares=2, start=newest("valkey").start)
        self.reshard_and_fail_over(cluster, self.server(), cluster)

    def test_a_slots_port_yields_all_keys(self):
        cluster = self.cluster(0, "--partitions", "16", "--replication-factor", "1")
        ports = [free_port(), free_port()]
        for port in ports:
            cluster.add("--slots-port", str(port)).begin()
        cluster.wait_agreed(2)
        cluster.wait_formed()
        cluster.wait_settled()
        self.copy(*cluster.nodes, status=2, says="the same server or cluster")
        source = cluster.nodes[0]
        seed(source)
        write(source, "ACL SETUSER bob on >word ~* +@read +select +info")
        self.quoris("verify", f"redis://bob:word@127.0.0.1:{ports[0]}", url(self.target),
                    status=2, says="only some slots")
        write(source, f"ACL SETUSER ann on >word {READER} +consistency +nodes", "SELECT 3",
              "SET other 1")
        self.begin("copy", f"redis://ann:word@127.0.0.1:{ports[0]}", url(self.target), "--follow")
        self.wait(lambda: "\nready: " in self.said(), "it is ready")
        change(source)
        write(cluster.nodes[1], *(FAILING % f"key:{number}" for number in range(35, 45)))
        self.finish(source, self.target)

    def test_quoris_clusters_lose_the_given_nodes(self):
        old, new = self.bank_cluster(3, factor=3), self.cluster(3)
        new.wait_settled()
        sources, targets = old.nodes, new.primary_first()
        seed(sources[0])
        with sources[0].client() as client:
            fill_streams(client)
        write(sources[0], 'JSON.SET json $ {"a":[1]}', "BF.ADD bloom a", "SELECT 2", "SET b 1")
        self.follow(sources[0], targets[0])
        for key in "abcdef":
            self.check_flows(sources[1], targets[1], key)
        sources[0].kill()
        targets[0].kill()
        change(sources[1])
        self.check_flows(sources[1], targets[1])
        write(sources[2], "SELECT 2", "FLUSHDB")
        self.finish(sources[1], targets[1])


if __name__ == "__main__":
    unittest.main()
