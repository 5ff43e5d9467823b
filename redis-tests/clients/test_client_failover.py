"""redis-py, ioredis and node-redis, in Cluster and Sentinel mode, leave a master that is alive but
unfit, or replaced by SENTINEL FAILOVER. Each library gets the master as its first address."""

import contextlib
import re
import subprocess
import threading
import unittest

import redis
from redis.sentinel import Sentinel

from support import node_packages
from support.cluster import SHARDED, ClusterTest
from support.fixtures.sentinel_port import ClusterWithSentinelPorts

START_S = 30
DEGRADED_S = 30
FAILOVER_S = 10
PAUSE_S = 0.2


class Libraries(ClusterTest):
    CLUSTER = ClusterWithSentinelPorts  # redis-py asks SENTINEL MASTERS, which a data port refuses

    def setUp(self):
        self.nodes = self.cluster(3)
        port = int(self.nodes.up[0].ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1])
        self.master = next(node for node in self.nodes.up if node.port == port)
        self.others = self.nodes.others(self.master)
        self.ports = [node.port for node in (self.master, *self.others)]
        self.writers = set()

    def start_node_writers(self):
        if reason := node_packages.install():
            self.skipTest(reason)
        command = node_packages.script_command("failover_writers.cjs", *self.ports)
        process = subprocess.Popen(command, env=node_packages.script_environment())
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.addCleanup(lambda: self.assertIsNone(process.poll(), "a library has crashed"))
        self.writers |= {f"{library}-{mode}"
                         for library in ("ioredis", "ioredis-5", "node-redis", "node-redis-5")
                         for mode in ("cluster", "sentinel")}

    def start_python_writer(self, name, connect):
        client, done = connect(client_name=name), threading.Event()

        def write():
            while not done.wait(PAUSE_S):
                with contextlib.suppress(redis.RedisError):
                    client.incr(name)

        thread = threading.Thread(target=write)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(done.set)
        self.writers.add(name)

    def start_writers(self, with_redis_py_4=False):
        """redis-py 4 announces no library name, and its RedisCluster survives no failover."""
        self.start_node_writers()
        if with_redis_py_4 or redis.VERSION[0] > 4:
            sentinel = Sentinel([node.sentinel for node in (self.master, *self.others)])
            self.start_python_writer("redis-py-sentinel",
                                     lambda **name: sentinel.master_for("mymaster", **name))
        if redis.VERSION[0] > 4:
            self.start_python_writer(
                "redis-py-cluster",
                lambda **name: redis.RedisCluster("127.0.0.1", self.master.port, **name))
        self.wait_for_writes([self.master], START_S)

    def wait_for_writes(self, nodes, within_s):
        """Each writer sends its command to one of these nodes, and then its counter grows."""
        missing, counts = set(self.writers), {}

        def all_write():
            for node in nodes:
                for name in re.findall(r" name=(\S+) .* cmd=incr", node.ask("CLIENT", "LIST")):
                    count = node.reply("GET", name)
                    if count.startswith("$") and counts.setdefault(name, count) != count:
                        missing.discard(name)
            return not missing

        try:
            self.nodes.wait(all_write, "all libraries write", within_s, PAUSE_S)
        except AssertionError as error:
            raise AssertionError(f"no writes from {sorted(missing)}: {error}") from None

    def test_the_master_is_isolated(self):
        self.start_writers(with_redis_py_4=True)
        self.master.call("FAULT", "PARTITION", *[node.name for node in self.others])
        self.wait_for_writes(self.others, FAILOVER_S)

    def test_the_master_is_degraded(self):
        self.start_writers()
        self.master.call("FAULT", "DELAY", 100)
        members = self.others[0].members
        self.nodes.wait(lambda: "slow" in [member["degraded"] for member in members().values()],
                        "it is degraded", DEGRADED_S)
        self.wait_for_writes(self.others, FAILOVER_S)

    def test_a_drill_moves_the_master_and_its_clients(self):
        self.start_writers(with_redis_py_4=True)
        asked, visited = self.others[0], {self.master}
        for _ in range(2):
            self.assertEqual(asked.ask("SENTINEL", "FAILOVER", "mymaster"), "OK")
            port = int(asked.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1])
            master = next(node for node in self.nodes.up if node.port == port)
            self.assertNotIn(master, visited)
            visited.add(master)
            self.wait_for_writes([master], FAILOVER_S)
        self.assertEqual(self.master.reply("SET", "new", "connection"), "+OK\r\n")

    def test_a_drill_that_is_refused(self):
        def refusal(name="mymaster"):
            return self.master.reply("SENTINEL", "FAILOVER", name).strip()

        self.assertEqual(refusal("other"), "-ERR No such master with that name")
        for node in self.others:
            node.kill()
        self.nodes.wait(lambda: "NOQUORUM" in self.master.reply("SENTINEL", "CKQUORUM", "mymaster"),
                        "the other nodes are suspect", FAILOVER_S)
        self.assertEqual(refusal(), "-NOGOODSLAVE No suitable replica to promote")
        self.master.call("CONFIG", "SET", "cluster-client-mode", "slots")
        self.assertIn("needs cluster-client-mode any", refusal())
        self.master = self.cluster(0, "--partitions", "1").start(1)
        self.assertEqual(refusal(), "-NOGOODSLAVE No suitable replica to promote")


class Sharded(Libraries):
    SHAPE = SHARDED


del ClusterTest

if __name__ == "__main__":
    unittest.main()
