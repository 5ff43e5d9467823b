"""`restore`, `import` and `copy` report success only for keys that survive a power cut."""

import errno
import os
import time

from support.cluster import RETURN_S, Cluster
from support.fixtures.tools import ToolTest, call, url
from support.harness import start_oracle, start_quoris, wait_until
from support.power_cut import PowerCut

KEYS = 600
SLOW_FSYNC_MS = 20


class Durable(ToolTest):
    def setUp(self):
        super().setUp()
        self.source = self.target
        with self.source.client() as client:
            client.pipeline([("SET", f"text:{i}", i) for i in range(KEYS // 2)])
            client.pipeline([("HSET", f"hash:{i}", "field", i) for i in range(KEYS // 2)])
        self.powers = {}

    def wire(self, server, data):
        os.mkdir(data)
        self.powers[server] = PowerCut(data, os.path.join(server.folder, "side"))
        server.environment.update(self.powers[server].environment())

    def start_target(self, start, policy):
        server = start("--appendonly", "yes", "--appendfsync", policy, started=False)
        self.addCleanup(server.stop)
        data = os.path.join(server.folder, "data")
        server.arguments += ["--dir", data]
        self.wire(server, data)
        server.start()
        return server

    def start_sharded(self, policy):
        cluster = Cluster("--partitions", "16", "--appendfsync", policy)
        self.addCleanup(cluster.remove)
        for _ in range(3):
            node = cluster.add()
            self.wire(node, node.data)
            node.begin()
        cluster.wait_agreed(3, 4 * RETURN_S)
        cluster.wait_settled(4 * RETURN_S)
        cluster.wait_formed()
        return cluster

    def cut_power(self, *servers):
        for server in servers:
            server.kill()
        for server in servers:
            self.powers[server].cut()
            server.environment.update(self.powers[server].environment())

    def load(self, tool, target, **expected):
        if tool == "copy":
            return self.quoris("copy", url(self.source), url(target), **expected)
        path = self.folder / f"{tool}-{target.port}"
        saving = ("backup",) if tool == "restore" else ("export", "--rdb")
        self.quoris(*saving, path, "--from", url(self.source))
        return self.quoris(tool, path, "--to", url(target), **expected)

    def check_survives(self, tool, start, policy):
        target = self.start_target(start, policy)
        self.assertNotIn(b"on the target's disk", self.load(tool, target))
        self.cut_power(target)
        target.start()
        wait_until(lambda: b"loading:0" in call(target, "INFO", "persistence"), "it has loaded")
        self.assertEqual(call(target, "DBSIZE"), KEYS)

    def test_each_tool_asks_for_an_fsync(self):
        for tool in ("restore", "import", "copy"):
            with self.subTest(tool):
                self.check_survives(tool, start_quoris, "no")

    def test_redis_under_each_weaker_policy(self):
        for policy in ("everysec", "no"):
            with self.subTest(policy):
                self.check_survives("import", start_oracle, policy)

    def test_a_sharded_cluster(self):
        cluster = self.start_sharded("no")
        self.load("restore", cluster.nodes[0])
        self.cut_power(*cluster.nodes)
        for node in cluster.nodes:
            node.begin()
        cluster.wait(lambda: cluster.nodes[0].ask("DBSIZE") == KEYS, "all are back", 4 * RETURN_S)

    def test_a_failed_fsync_is_no_success(self):
        target = self.start_target(start_quoris, "no")
        self.quoris("backup", "--from", url(self.source), self.backup)
        self.powers[target].fail("sync", errno.EIO)
        self.quoris("restore", self.backup, "--to", url(target), "--timeout", "1", status=1,
                    says="not known to be on the target's disk")
        target.kill()

    def test_a_user_who_may_not_ask_gets_no_success(self):
        target = self.start_target(start_quoris, "no")
        call(target, "ACL", "SETUSER", "default", "-waitaof")
        self.load("copy", target, status=2, says="'waitaof'")
        self.assertEqual(call(target, "DBSIZE"), 0)
        for tool in ("restore", "import"):
            call(target, "FLUSHALL")
            self.load(tool, target, status=1, says="not known to be on the target's disk")

    def test_keys_share_their_fsyncs(self):
        cluster = self.start_sharded("always")
        for power in self.powers.values():
            power.fail("sync", wait_ms=SLOW_FSYNC_MS)
        began = time.monotonic()
        self.load("restore", cluster.nodes[0])
        self.assertLess(time.monotonic() - began, KEYS * SLOW_FSYNC_MS / 1000 / 2)
