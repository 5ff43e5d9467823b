"""Every tool against a server in trouble: it does its job, or it fails and names the cause."""

import os
import signal
import socket
import subprocess
import unittest

from support.fixtures.bank import DEADLINE_S
from support.fixtures.redis_cluster import RedisCluster
from support.fixtures.tools import ToolTest, call, url
from support.harness import QUORIS, clean_environment, quoris_is_oracle, start_quoris, wait_until
from support.ports import free_port
from support.tls_server import Certificates, TlsServer

KEYS = 300
FAILURE = {"backup": 1, "export": 1, "restore": 1, "import": 1, "verify_from": 2, "verify_to": 2,
           "status": 2, "copy_to": 2}
# The cells of a server that answers reads, and lacks some of the source's keys.
READABLE = {"backup": (0, "backed up"), "export": (0, "exported"),
            "verify_from": (1, "only in the target"), "verify_to": (1, "missing in the target")}


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no such commands")


def failures(cause, tools=tuple(FAILURE)):
    return {tool: (FAILURE[tool], cause) for tool in tools}


class Matrix(ToolTest):
    def setUp(self):
        super().setUp()
        self.source, self.dump = self.server(), self.folder / "dump.rdb"
        with self.source.client() as client:
            client.pipeline([("SET", f"key:{number}", "x" * 20_000) for number in range(KEYS)])
        self.quoris("backup", "--from", url(self.source), self.backup)
        self.quoris("export", "--from", url(self.source), "--rdb", self.dump)

    def check(self, port, cells, timeout_s=DEADLINE_S):
        """Runs the tools at once. A cell is an exit status and a pattern for the output."""
        address, output = f"127.0.0.1:{port}", self.folder / str(port)
        output.mkdir(exist_ok=True)
        words = {"backup": ("backup", "--from", address, output / "backup"),
                 "export": ("export", "--from", address, "--rdb", output / "dump.rdb"),
                 "restore": ("restore", self.backup, "--replace", "--to", address),
                 "import": ("import", self.dump, "--replace", "--to", address),
                 "verify_from": ("verify", address, url(self.source), "--rechecks=0"),
                 "verify_to": ("verify", self.backup, address, "--rechecks=0"),
                 "copy_to": ("copy", url(self.source), address, "--overwrite"),
                 "status": ("status", address)}
        running = {}
        for tool in cells:
            running[tool] = self.enterContext(subprocess.Popen(
                [QUORIS, *words[tool], f"--timeout={timeout_s:.0f}"], env=clean_environment(),
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
            self.addCleanup(running[tool].kill)
        for tool, (status, pattern) in cells.items():
            said = running[tool].communicate(timeout=2 * DEADLINE_S)[0][-2000:]
            self.assertEqual(running[tool].returncode, status, f"{tool}: {said}")
            self.assertRegex(said, pattern, tool)
        for tool, file in (("backup", "backup/quoris-backup.zst"), ("export", "dump.rdb")):
            if tool in cells:
                self.assertEqual((output / file).exists(), cells[tool][0] == 0, tool)

    def test_an_export_replaces_a_file_only_on_request(self):
        self.dump.write_text("last night")
        export = ("export", "--from", url(self.source), "--rdb", self.dump)
        self.quoris(*export, status=1, says="already exists")
        self.assertEqual(self.dump.read_text(), "last night")
        self.quoris(*export, "--overwrite")
        self.assertTrue(self.dump.read_bytes().startswith(b"REDIS"))

    def test_an_address_in_the_style_of_redis_cli(self):
        for tool, status in (("backup", 1), ("export", 1), ("restore", 1), ("import", 1),
                             ("leave", 1), ("verify", 2), ("copy", 2), ("status", 3)):
            self.quoris(tool, "-h", "127.0.0.1", "-p", str(self.source.port), status=status,
                        says="-h takes no host")

    def test_loading(self):
        node = self.cluster().add(seeds=[f"127.0.0.1:{free_port()}"])
        node.begin()
        wait_until(lambda: node.info("persistence").get("loading") == "1", "it waits", DEADLINE_S)
        self.check(node.port, {**failures("(?i)loading"), "status": (2, "warning joining: ")},
                   timeout_s=2)

    def test_syncing(self):
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        listener.settimeout(DEADLINE_S)
        call(self.target, "REPLICAOF", *listener.getsockname())
        link, dump = self.enterContext(listener.accept()[0]), self.dump.read_bytes()
        replies = {b"PING": b"+PONG\r\n", b"REPLCONF": b"+OK\r\n", b"CLUSTER": b"-ERR no\r\n",
                   b"HELLO": b"-ERR no\r\n"}
        with link.makefile("rb") as handshake:
            while (word := handshake.readline().strip()) not in (b"PSYNC", b""):
                link.sendall(replies.get(word, b""))
        link.sendall(b"+FULLRESYNC %s 0\r\n$%d\r\n%s" % (b"a" * 40, len(dump), dump[:100_000]))
        with self.target.client() as client:
            wait_until(lambda: client.ask("DBSIZE").is_error, "it loads", DEADLINE_S)
        self.check(self.target.port, {**failures("(?i)loading"), "copy_to": (2, "standby")},
                   timeout_s=2)

    def test_full(self):
        call(self.target, "CONFIG", "SET", "maxmemory", 1)
        self.check(self.target.port, {**READABLE, "restore": (1, "OOM"), "import": (3, "OOM"),
                                      "copy_to": (2, "OOM"), "status": (1, "maxmemory is reached")})

    def test_another_member_is_full_or_evicts(self):
        nodes = self.cluster(2, "--partitions", "16")
        nodes.wait_settled()
        first, second = nodes.nodes
        second.call("CLUSTER", "CONFIG", "LOCAL", "maxmemory", 1)
        wait_until(lambda: b"full=1" in first.call("INFO"), "the first node knows", DEADLINE_S)
        self.check(first.port, {"status": (1, f"{second.name}: maxmemory is reached")})
        for node in nodes.nodes:
            node.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        limit = int(second.info("memory")["used_memory"]) + 2**21
        second.call("CLUSTER", "CONFIG", "LOCAL", "maxmemory", limit)
        wait_until(lambda: b"full=1" not in first.call("INFO"), "it has room", DEADLINE_S)
        self.check(first.port, {"restore": (1, "has evicted|OOM")})

    def test_evicting(self):
        cache = self.server(start_quoris, "--maxmemory", "5mb", "--maxmemory-policy", "allkeys-lru")
        for tool in ("restore", "import"):
            said = rf"lacks \d+ of {KEYS} keys: .* has evicted.*\n.*Fix the cause"
            self.check(cache.port, {tool: (1, said)})
        self.check(cache.port, {"copy_to": (2, "has evicted")})
        self.check(cache.port, {"status": (0, "^healthy")})
        self.check(cache.port, READABLE)

    def test_writes_are_paused(self):
        call(self.target, "CLIENT", "PAUSE", 600_000, "WRITE")
        self.check(self.target.port, {**READABLE, "status": (1, "CLIENT PAUSE")})
        self.check(self.target.port, failures("CLIENT PAUSE", ("restore", "import")), timeout_s=1)

    def test_paused(self):
        self.addCleanup(self.target.kill)
        call(self.target, "CLIENT", "PAUSE", 600_000, "ALL")
        self.check(self.target.port, failures("doesn't answer.*CLIENT PAUSE"), timeout_s=1)

    def test_frozen(self):
        self.addCleanup(self.target.kill)
        os.kill(self.target.pid, signal.SIGSTOP)
        self.check(self.target.port, failures("doesn't answer.*frozen"), timeout_s=1)

    def test_without_a_majority(self):
        first, *others = self.cluster(3, "--partitions", "16", "--request-timeout", "1500").nodes
        for node in others:
            node.kill()
        wait_until(lambda: first.info("cluster")["cluster_state"] == "fail", "it knows", DEADLINE_S)
        cells = failures("UNAVAILABLE|NOPRIMARY|majority")
        cells |= failures("there is no leader|majority", ["status"])
        self.check(first.port, cells, timeout_s=3)

    def test_one_shard_of_a_redis_cluster(self):
        shards = RedisCluster(self)
        self.check(shards.port, {**failures("one shard of a Redis Cluster", ("backup", "export")),
                                 "status": (3, "one node of a Redis Cluster")})
        for tool in ("restore", "import", "copy_to"):
            for node in shards.nodes:
                call(node, "FLUSHALL")
            self.check(shards.port, {tool: (0, f"verified.* {KEYS} keys")})
            self.assertEqual(len(shards.call("KEYS", "*")), KEYS)
        self.check(shards.port, dict.fromkeys(("verify_from", "verify_to"), (0, f"{KEYS} keys")))
        call(shards.nodes[0], "FLUSHALL")
        self.quoris("restore", self.backup, "--to", url(shards), status=1, says="already")
        call(shards.nodes[0], "ACL", "SETUSER", "default", "-info", "-cluster")
        self.check(shards.port, failures("one shard of a Redis Cluster", ("backup", "export")))

    def test_the_wrong_kind_of_port(self):
        http_port, bus_port, certificates = free_port(), free_port(), Certificates()
        self.addCleanup(certificates.remove)
        certificates.make("server", by="ca")
        server = self.server(TlsServer, certificates, "--http-port", str(http_port),
                             "--cluster-port", str(bus_port), "--appendonly", "yes")
        self.check(http_port, failures("this is an HTTP port"))
        for port, cause in ((server.tls_port, "speaks TLS"), (bus_port, "is the cluster port")):
            self.check(port, {**failures(cause), "status": (3, cause)})


if __name__ == "__main__":
    unittest.main()
