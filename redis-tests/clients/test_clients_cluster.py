"""Clients as people use them on clusters of three and five: redis-py, ioredis and node-redis,
plain, as cluster clients and by way of Sentinel, with default settings."""

import subprocess
import threading
import unittest

import redis
from redis.sentinel import Sentinel

from support.cluster import AUTO_SPLIT, Cluster, ClusterTest
from support.fixtures.sentinel_port import ClusterWithSentinelPorts
from support.harness import wait_until
from support.node_packages import RUN_DEADLINE_S, install, script_command, script_environment

KEYS = {f"key:{number}": str(number) for number in range(300)}

# From the death of a client's node until its next write is done.
GOES_ON_S = 10.0


def start_script(name, *ports):
    return subprocess.Popen(
        script_command(name, *ports), env=script_environment(),
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


class SideBySide(unittest.TestCase):
    """All of them on one cluster."""

    NODES = 3

    @classmethod
    def setUpClass(cls):
        cls.nodes = Cluster(*AUTO_SPLIT)
        cls.addClassCleanup(cls.nodes.remove)
        cls.nodes.start(cls.NODES)

    def setUp(self):
        self.plain = [self.connect(redis.Redis, node) for node in self.nodes.nodes]
        self.routing = self.connect(redis.RedisCluster, self.nodes.nodes[1])
        self.plain[0].flushall()

    def connect(self, kind, node, **options):
        client = kind(host="127.0.0.1", port=node.port, decode_responses=True, **options)
        self.addCleanup(client.close)
        return client

    def test_every_client_sees_all_keys(self):
        for key, value in KEYS.items():
            self.routing.set(key, value)
        for client in [*self.plain, self.routing]:
            self.assertEqual(client.dbsize(), len(KEYS))
            self.assertEqual(sorted(client.scan_iter("key:*", count=50)), sorted(KEYS))
            self.assertEqual(sorted(client.keys()), sorted(KEYS))
        self.assertEqual(self.plain[2].mget(list(KEYS)), list(KEYS.values()))
        self.routing.flushall()
        self.assertEqual({client.dbsize() for client in self.plain}, {0})

    def test_replicas_answer(self):
        self.plain[2].mset(KEYS)
        reader = self.connect(redis.RedisCluster, self.nodes.nodes[0], read_from_replicas=True)
        self.assertEqual([reader.get(key) for key in KEYS], list(KEYS.values()))

    def test_pipelines_and_transactions(self):
        for client in [*self.plain, self.routing]:
            pipe = client.pipeline(transaction=False) if client in self.plain else client.pipeline()
            for key in KEYS:
                pipe.incr(key)
            self.assertEqual(len(set(pipe.execute())), 1)
        for client in self.plain:
            with client.pipeline() as pipe:
                pipe.set("{t}a", 1).incr("{t}a").get("{t}a")
                self.assertEqual(pipe.execute(), [True, 2, "2"])
        with self.plain[0].pipeline() as pipe:
            pipe.watch("{t}a")
            self.plain[1].set("{t}a", 5)
            pipe.multi()
            pipe.incr("{t}a")
            with self.assertRaises(redis.WatchError):
                pipe.execute()

    def test_messages_reach_subscribers_of_all_nodes(self):
        subscribers = [client.pubsub(ignore_subscribe_messages=True) for client in self.plain]
        for subscriber in subscribers:
            subscriber.subscribe("news")
            self.assertIsNone(subscriber.get_message(timeout=5))  # it is subscribed
        self.routing.publish("news", "hello")
        for subscriber in subscribers:
            message = wait_until(lambda each=subscriber: each.get_message(timeout=1), "a message")
            self.assertEqual(message["data"], "hello")
            subscriber.close()

    def test_an_item_pushed_at_one_node_is_popped_at_another(self):
        popped = []
        waiting = [threading.Thread(target=lambda each=client: popped.append(
            each.blpop("queue", timeout=10))) for client in self.plain]
        for thread in waiting:
            thread.start()
        items = "abcde"[:self.NODES]
        self.routing.rpush("queue", *items)
        for thread in waiting:
            thread.join()
        self.assertEqual(sorted(popped), [("queue", item) for item in items])

    def test_an_item_moves_to_where_it_is_wanted(self):
        moved = []
        thread = threading.Thread(target=lambda: moved.append(
            self.plain[0].blmove("{q}from", "{q}to", 10)))
        thread.start()
        wait_until(lambda: any(client.info("clients")["blocked_clients"]
                               for client in self.plain), "it waits")
        self.plain[1].rpush("{q}from", "item")
        thread.join()
        self.assertEqual(moved, ["item"])
        self.assertEqual(self.plain[2].lrange("{q}to", 0, -1), ["item"])
        self.assertFalse(self.plain[2].exists("{q}from"))

    def test_keys_of_several_slots_work_together(self):
        self.nodes.wait_takes_transactions()
        client = self.plain[0]
        client.rpush("a", 3, 1, 2)
        client.mset({"w_1": "z", "w_2": "y", "w_3": "x"})
        self.assertEqual(client.sort("a", by="w_*", alpha=True), ["3", "2", "1"])
        self.assertEqual(client.lmove("a", "b"), "3")
        self.assertEqual(client.blpop(["c", "b", "a"], 1), ("b", "3"))
        self.assertTrue(client.rename("a", "b"))
        self.assertFalse(client.msetnx({"a": 1, "b": 2}))
        self.assertEqual(self.plain[1].lrange("b", 0, -1), ["1", "2"])
        self.assertFalse(self.plain[2].exists("a"))

    def test_a_transaction_has_the_levels_of_its_connection(self):
        for client in self.plain:
            with client.pipeline() as pipe:
                pipe.set("a", 1)
                pipe.execute_command("CONSISTENCY", "ALL", "SET", "a", 2)
                with self.assertRaisesRegex(redis.ResponseError, "inside a transaction"):
                    pipe.execute()
            self.assertIsNone(client.get("a"))

    def test_commands_know_the_key_at_every_node(self):
        self.plain[0].mset({"{a}1": 1, "{a}2": 2})
        self.plain[1].rpush("{a}l", 2, 1)
        for client in self.plain:
            self.assertGreater(client.memory_usage("{a}1"), 0)
            self.assertEqual(client.object("encoding", "{a}1"), "int")
            self.assertEqual(client.sort("{a}l", get="{a}*"), ["1", "2"])
            cursor, keys = client.scan()
            self.assertEqual((cursor, sorted(keys)), (0, ["{a}1", "{a}2", "{a}l"]))
            with self.assertRaisesRegex(redis.ResponseError, "numkeys should be greater than 0"):
                client.execute_command("LMPOP", 0, "{a}l", "LEFT")

    def test_clients_of_node(self):
        if reason := install():
            self.skipTest(reason)
        ports = [node.port for node in self.nodes.nodes]
        script = start_script("cluster_side_by_side.cjs", *ports[1:])
        output, _ = script.communicate(timeout=RUN_DEADLINE_S)
        self.assertEqual(script.returncode, 0, output)


class SideBySideOnFive(SideBySide):
    """The cluster has split, and no node has all keys."""

    NODES = 5

    def test_in_slots_mode_keys_of_several_slots_are_refused(self):
        client = self.plain[0]
        client.rpush("a", 3, 1)
        client.zadd("z", {"x": 1})
        self.addCleanup(client.config_set, "cluster-client-mode", "any")
        client.config_set("cluster-client-mode", "slots")
        for request in ("RENAME a b", "COPY a b", "LMOVE a b LEFT LEFT", "SORT a STORE b",
                        "SORT a BY w_*", "SORT_RO a GET w_*", "LMPOP 2 a b LEFT",
                        "ZUNIONSTORE b 1 z", "ZINTERSTORE b 2 z z", "SUNIONSTORE b s",
                        "MSETNX a 1 b 2", "BLMOVE a b LEFT LEFT 1", "BLPOP a b 1"):
            with self.subTest(request), self.assertRaisesRegex(redis.ResponseError, "CROSSSLOT"):
                client.execute_command(*request.split())
        self.assertEqual(sorted(self.plain[1].keys()), ["a", "z"])


class Failover(ClusterTest):
    """The node that a client uses is killed; the client finds another."""

    CLUSTER = ClusterWithSentinelPorts

    def setUp(self):
        self.nodes = self.cluster(3)
        self.ports = [node.port for node in self.nodes.nodes]

    def kill(self, port):
        next(node for node in self.nodes.nodes if node.port == port).kill()

    def test_sentinel_of_redis_py(self):
        sentinel = Sentinel([node.sentinel for node in self.nodes.nodes], decode_responses=True)
        master = sentinel.master_for("mymaster")
        master.set("k", "kept")
        _, port = sentinel.discover_master("mymaster")
        self.kill(port)

        def goes_on():
            try:
                return master.set("after", "1")
            except redis.RedisError:
                return False

        wait_until(goes_on, "the next write", GOES_ON_S)
        self.assertEqual(master.get("k"), "kept")
        self.assertNotEqual(sentinel.discover_master("mymaster")[1], port)

    def test_sentinel_of_ioredis(self):
        if reason := install():
            self.skipTest(reason)
        script = start_script("sentinel.cjs", *self.ports)
        self.addCleanup(script.stdin.close)
        self.addCleanup(script.stdout.close)
        first = script.stdout.readline()
        self.assertTrue(first.strip().isdigit(), first)
        self.kill(int(first))
        output, _ = script.communicate("killed\n", timeout=RUN_DEADLINE_S)
        self.assertEqual(script.returncode, 0, output)
        self.assertLess(int(output) / 1000, GOES_ON_S)


del ClusterTest

if __name__ == "__main__":
    unittest.main()
