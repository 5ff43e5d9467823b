"""The slots ports: cluster-aware clients go straight to primaries and replicas, while plain clients
use the usual port."""

import contextlib
import json
import os
import subprocess
import threading
import unittest
import warnings

import redis

from support.cluster import CUT_OFF_S, DOWN_S, JOIN_S, SHARDED, Cluster, ClusterTest
from support.fixtures.slots_ports import (KEYS, add_with_slots_ports, ask, check_direct_routing,
                                          connect, listed_ports, wait_listed)
from support.harness import PEERS, quoris_is_oracle, start_quoris
from support.node_packages import RUN_DEADLINE_S, install, script_command, script_environment
from support.ports import free_port
from support.resp import Closed
from support.tls_server import Certificates

SCRIPT_KEYS = 200  # KEYS of slots_port.cjs
GOES_ON_S = 20.0  # from a change of the cluster until every library makes progress


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no slots port")


def start(cluster, listed):
    for node in cluster.nodes:
        node.begin()
    cluster.wait_agreed(len(cluster.nodes), 2 * JOIN_S)
    cluster.wait_settled()
    cluster.wait_formed()
    wait_listed(cluster, listed)


def answered_reads(node):
    """The number of reads that this node has answered for its own clients."""
    counts = node.info("consistency")["consistency_reads_quorum"]
    return int(counts.split(",")[0].removeprefix("answered="))


def redirects(nodes):
    return sum(int(node.info("errorstats").get("errorstat_MOVED", "count=0").removeprefix("count="))
               for node in nodes)


def run_peer(name, *words):
    return subprocess.run([os.path.join(PEERS, name), *map(str, words)], capture_output=True,
                          text=True, timeout=RUN_DEADLINE_S, check=True).stdout


def need_node_packages(test):
    if reason := install():
        test.skipTest(reason)


def run_clients(test, port, task, *kinds):
    need_node_packages(test)
    done = subprocess.run(script_command("slots_port.cjs", port, task, *kinds), check=False,
                          env=script_environment(), capture_output=True, text=True,
                          timeout=RUN_DEADLINE_S)
    test.assertEqual(done.returncode, 0, done.stderr)
    return done.stdout


def redis_py_cluster(port, **options):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)  # read_from_replicas, since 5.3
        return redis.RedisCluster("127.0.0.1", port, decode_responses=True, **options)


class SharedCluster(unittest.TestCase):
    ZONES = "abc"

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(*SHARDED)
        cls.addClassCleanup(cls.cluster.remove)
        cls.nodes = [add_with_slots_ports(cls.cluster, "--rack", zone) for zone in cls.ZONES]
        cls.first = cls.nodes[0]
        start(cls.cluster, cls.nodes)

    def setUp(self):
        self.first.call("FLUSHALL")

    def test_every_master_accepts_a_change_of_functions_once(self):
        def on_each(*words):
            return {ask(node.slots_port, "FUNCTION", *words) for node in self.nodes}

        code = "#!lua name=shop\nredis.register_function('one', function() return 1 end)"
        exists = "ERR Library 'shop' already exists"
        self.assertEqual(on_each("LOAD", code), {"shop"})
        self.assertEqual(on_each("LOAD", code), {exists})
        dump = self.first.call("FUNCTION", "DUMP")
        self.assertEqual(on_each("DELETE", "shop"), {"OK"})
        self.assertEqual(on_each("DELETE", "shop"), {"ERR Library not found"})
        self.assertEqual(on_each("RESTORE", dump), {"OK"})
        self.first.call("FUNCTION", "LOAD", "REPLACE", code + " ")
        self.assertEqual(on_each("LOAD", code), {exists})
        self.assertIn(exists, self.nodes[1].reply("FUNCTION", "LOAD", code + " "))
        self.first.call("FUNCTION", "FLUSH")

    def test_glide_finds_all_keys(self):
        self.first.call("MSET", *[word for key in KEYS for word in (key, key)])
        for kind in ("glide", "glide-replicas"):
            self.assertEqual(run_clients(self, self.first.slots_port, "scan", kind).split(),
                             [str(len(KEYS))] * 2, kind)

    def test_libraries_need_no_redirect(self):
        before = redirects(self.nodes)
        kinds = ("glide", "glide-zone", "ioredis", "ioredis-replicas", "node-redis-replicas")
        run_clients(self, self.first.slots_port, "once", *kinds)
        self.assertEqual(self.first.call("DBSIZE"), SCRIPT_KEYS * len(kinds))
        self.assertEqual(redirects(self.nodes), before)

    def test_only_readonly_reads_are_served_by_replicas(self):
        for key in KEYS[:10]:
            self.first.call("SET", key, key)
            primary = self.cluster.primary_of(key)
            replicas = [each.split()[0] for each in self.first.ask("RING", "KEY", key)["replicas"]]
            moved = f"-MOVED {self.first.call('CLUSTER', 'KEYSLOT', key)} " \
                    f"127.0.0.1:{primary.slots_port}\r\n".encode()
            value = f"${len(key)}\r\n{key}\r\n".encode()
            for node in self.cluster.others(primary):
                for port in (node.slots_port, node.replica_port):
                    is_served = node.name in replicas or port == node.replica_port
                    with connect(port) as client:
                        self.assertEqual(client.raw("GET", key), moved)
                        client.call("READONLY")
                        self.assertEqual(client.raw("GET", key), value if is_served else moved)
                        self.assertEqual(client.raw("SET", key, "other"), moved)
                        client.call("READWRITE")
                        self.assertEqual(client.raw("GET", key), moved)


class FiveNodes(SharedCluster):
    """The slots of one master have different replicas."""

    ZONES = "abcab"


class ThreeNodes(SharedCluster):
    def configure(self, name, value):
        self.addCleanup(self.first.call, "CONFIG", "SET", name,
                        self.first.ask("CONFIG", "GET", name)[name])
        self.first.call("CONFIG", "SET", name, value)

    def test_each_port_names_ports_of_its_own_kind(self):
        for attribute in ("port", "slots_port", "replica_port"):
            port = getattr(self.first, attribute)
            wanted = {node.port if attribute == "port" else node.slots_port for node in self.nodes}
            lines = [line.split() for line in ask(port, "CLUSTER", "NODES").splitlines()]
            self.assertEqual({int(line[1].split(":")[1].split("@")[0]) for line in lines}, wanted)
            self.assertEqual(sum("master" in line[2] for line in lines),
                             1 if attribute == "port" else 3)
            shards = ask(port, "CLUSTER", "SHARDS")
            self.assertEqual({node[3] for shard in shards for node in shard[3]}, wanted)
        self.assertEqual(set.union(*listed_ports(self.first.port)),
                         {node.port for node in self.nodes})
        check_direct_routing(self, self.nodes)
        self.assertEqual(self.first.ask("MGET", *KEYS), KEYS)

    def test_no_address_or_id_is_both_master_and_replica(self):
        rows = ask(self.first.slots_port, "CLUSTER", "SLOTS")
        self.assertEqual({len(row) for row in rows}, {5})
        nodes = {(node[1], node[2], node[3][1]) for row in rows for node in row[2:]}
        self.assertEqual(len({identity for _, identity, _ in nodes}), 6)
        self.assertEqual({(port, zone) for port, _, zone in nodes},
                         {(port, zone) for node, zone in zip(self.nodes, self.ZONES)
                          for port in (node.slots_port, node.replica_port)})

    def test_the_mode_belongs_to_the_connection(self):
        self.cluster.wait_takes_transactions()
        self.configure("cluster-client-mode", "single")
        usual, slots = self.first.port, self.first.slots_port
        for words, on_usual, on_slots in (
                (["INFO", "server"], "redis_mode:standalone", "redis_mode:cluster"),
                (["INFO", "cluster"], "cluster_enabled:0", "cluster_enabled:1"),
                (["HELLO"], "standalone", "cluster"),
                (["CONFIG", "GET", "cluster-enabled"], "no", "yes"),
                (["READONLY"], "cluster support disabled", "OK"),
                (["MSET", "a", "1", "b", "2"], "OK", "CROSSSLOT"),
                (["SWAPDB", "1", "2"], "OK", "not allowed in cluster mode")):
            self.assertIn(on_usual, ask(usual, *words), words)
            self.assertIn(on_slots, ask(slots, *words), words)
        with connect(slots) as client:
            client.call("RESET")
            self.assertIn(b"CROSSSLOT", client.raw("MGET", "a", "b"))

    def test_a_replica_port_refuses_flushes_and_counts_no_subscribers(self):
        self.assertRegex(ask(self.first.replica_port, "FLUSHALL"), "^READONLY ")
        with connect(self.first.replica_port) as subscriber:
            subscriber.call("SUBSCRIBE", "news")
            counts = [ask(port, "PUBSUB", "NUMSUB", "news")[1] for node in self.nodes
                      for port in (node.slots_port, node.replica_port)]
        self.assertEqual(sum(counts), 1)

    def test_maxclients_covers_all_ports(self):
        self.configure("maxclients", "1")
        with connect(self.first.slots_port) as client:
            self.assertIn(b"max number of clients", client.read().raw)

    def test_a_failover_drill_leaves_the_slots_port_alone(self):
        master_port = int(self.first.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1])
        master = next(node for node in self.nodes if node.port == master_port)
        with connect(master.port) as plain, connect(master.slots_port) as direct:
            for client in (plain, direct):
                client.call("PING")
            self.assertEqual(ask(master.port, "SENTINEL", "FAILOVER", "mymaster"), "OK")

            def is_closed():
                try:
                    plain.call("DBSIZE")
                except (Closed, OSError):
                    return True
                return False

            self.cluster.wait(is_closed, "the plain client is disconnected", JOIN_S)
            self.assertEqual(direct.call("DBSIZE"), 0)
        master.hang_up()

    def test_status_and_info_show_the_ports(self):
        addresses = {node.name: f"127.0.0.1:{node.slots_port}" for node in self.nodes}
        status = json.loads(self.first.ask("STATUS"))
        self.assertEqual({node["id"]: node["slots_address"] for node in status["nodes"]}, addresses)
        self.assertEqual({member["name"]: member["slots-address"]
                          for member in self.first.members().values()}, addresses)
        info = self.first.info("cluster")
        self.assertEqual([int(info["cluster_" + name]) for name in
                          ("slots_port", "slots_replica_port", "nodes_with_slots_port")],
                         [self.first.slots_port, self.first.replica_port, 3])

    def test_glide_reads_in_its_own_zone(self):
        before = [answered_reads(node) for node in self.nodes]
        run_clients(self, self.first.slots_port, "once", "glide-zone")
        self.assertEqual([answered_reads(node) - count for node, count in zip(self.nodes, before)],
                         [0, SCRIPT_KEYS, 0])

    def test_redis_py_reads_from_replicas_and_flushes_all_masters(self):
        before = redirects(self.nodes)
        with contextlib.closing(
                redis_py_cluster(self.first.slots_port, read_from_replicas=True)) as client:
            self.assertEqual((len(client.get_primaries()), len(client.get_replicas())), (3, 3))
            for key in KEYS:
                client.set(key, key)
                self.assertEqual([client.get(key) for _ in range(3)], [key] * 3)
            self.assertEqual(sorted(client.scan_iter()), sorted(KEYS))
            client.flushall()
        self.assertEqual((self.first.call("DBSIZE"), redirects(self.nodes)), (0, before))

    def test_the_tools_of_redis(self):
        port = self.first.slots_port
        for key in KEYS[:5]:
            self.assertEqual(run_peer("redis-cli", "-c", "-p", port, "SET", key, key), "OK\n")
        report = run_peer("redis-cli", "--cluster", "check", f"127.0.0.1:{port}")
        for line in ("5 keys in 3 masters", "All nodes agree", "All 16384 slots covered"):
            self.assertIn(line, report)
        check_benchmark(self, self.nodes)


def check_benchmark(test, nodes):
    """redis-benchmark --cluster reaches all of these nodes, without a redirect."""
    moved, reads = redirects(nodes), [answered_reads(node) for node in nodes]
    report = run_peer("redis-benchmark", "--cluster", "-p", nodes[0].slots_port, "-t", "set,get",
                      "-n", 600, "-c", 2 * len(nodes), "-r", 1000, "-q")
    test.assertIn(f"Cluster has {len(nodes)} master nodes", report)
    test.assertEqual(redirects(nodes), moved)
    test.assertTrue(all(answered_reads(node) > count for node, count in zip(nodes, reads)))


class PythonLoad(threading.Thread):
    """The task `load` of slots_port.cjs, with a client of redis-py."""

    def __init__(self, name, create):
        super().__init__(name=name)
        self.create, self.client = create, create()
        self.is_over, self.stale_reads = threading.Event(), []

    def run(self):
        number = 0
        while not self.is_over.wait(0.01):
            key = f"{self.name}:{number}"
            try:
                self.client.set(key, self.name)
                if self.client.get(key) != self.name:
                    self.stale_reads.append(key)
                number += 1
                self.client.set(f"{self.name}:done", number)
            except (redis.RedisError, redis.exceptions.RedisClusterException) as error:
                # redis-py 4.3 can fail for good in its own code when it reloads the topology.
                if "cannot pickle" in str(error):
                    self.client = self.create()

    def stop(self):
        self.is_over.set()
        self.join()
        self.client.close()


class UnderLoad(ClusterTest):
    SHAPE = SHARDED

    def test_libraries_go_on_through_a_failover_and_a_join(self):
        need_node_packages(self)
        cluster = self.cluster()
        first, victim, third = [add_with_slots_ports(cluster, "--rack", zone) for zone in "abc"]
        start(cluster, cluster.nodes)
        kinds = ["glide", "glide-zone", "ioredis", "ioredis-replicas"]
        script = self.enterContext(subprocess.Popen(
            script_command("slots_port.cjs", first.slots_port, "load", *kinds),
            env=script_environment(), stderr=subprocess.PIPE, text=True))
        self.addCleanup(script.kill)
        loads = [PythonLoad("plain", lambda: redis.Redis(port=third.port, decode_responses=True)),
                 PythonLoad("redis-py", lambda: redis_py_cluster(first.slots_port)),
                 PythonLoad("redis-py-replicas",
                            lambda: redis_py_cluster(first.slots_port, read_from_replicas=True))]
        for load in loads:
            load.start()
            self.addCleanup(load.stop)
        kinds += [load.name for load in loads]

        def progress():
            if script.poll() is not None:
                self.fail(script.stderr.read())
            return {kind: int(first.call("GET", f"{kind}:done") or 0) for kind in kinds}

        def wait_for_progress(what):
            before = cluster.wait(progress, "the counters are read", DOWN_S)
            for kind in kinds:
                cluster.wait(lambda kind=kind: progress()[kind] >= before[kind] + 30,
                             f"{kind} goes on {what}", GOES_ON_S, between_s=0.1)

        wait_for_progress("at the start")
        victim.kill()
        wait_listed(cluster, [first, third])
        wait_for_progress("after a failover")
        victim.begin()
        add_with_slots_ports(cluster, "--rack", "b").begin()
        cluster.wait_agreed(4, 4 * JOIN_S)
        cluster.wait_settled(4 * JOIN_S)
        wait_listed(cluster, cluster.nodes)
        wait_for_progress("after a join")
        for kind, count in progress().items():
            self.assertEqual(first.ask("MGET", *[f"{kind}:{n}" for n in range(count)]),
                             [kind] * count)
        self.assertEqual([key for load in loads for key in load.stale_reads], [])
        script.kill()
        for load in loads:
            load.stop()
        check_benchmark(self, cluster.nodes)


class Changes(ClusterTest):
    SHAPE = SHARDED

    def test_a_member_without_a_slots_port_has_a_proxy_until_it_restarts_with_one(self):
        cluster = self.cluster()
        listed = [add_with_slots_ports(cluster) for _ in range(2)]
        third = cluster.add()
        start(cluster, listed)
        check_direct_routing(self, listed)
        self.assertEqual(len(ask(listed[0].slots_port, "CLUSTER", "NODES").splitlines()), 2)
        for has_ports in (True, True, False):  # the ports are added, changed and removed
            third.terminate()
            third.slots_port, third.replica_port = free_port(), free_port()
            third.begin(*(["--slots-port", str(third.slots_port), "--slots-replica-port",
                           str(third.replica_port)] if has_ports else []))
            cluster.wait_agreed(3)
            cluster.wait_settled()
            nodes = cluster.nodes if has_ports else listed
            wait_listed(cluster, nodes)
            check_direct_routing(self, nodes)

    def test_an_isolated_node_sends_libraries_to_another_slots_port(self):
        cluster = self.cluster()
        node, *others = [add_with_slots_ports(cluster) for _ in range(3)]
        start(cluster, cluster.nodes)
        with connect(node.slots_port) as library:
            library.call("CLIENT", "SETINFO", "LIB-NAME", "node-redis")
            cluster.cut_off(node)
            self.assertRegex(ask(node.slots_port, "SET", "key", "value"), "^CLUSTERDOWN ")
            moved = [f"-MOVED 0 127.0.0.1:{other.slots_port}\r\n".encode() for other in others]
            cluster.wait(lambda: library.raw("DBSIZE") in moved, "a redirect", 3 * CUT_OFF_S)
            self.assertEqual(library.read_to_end(), b"")
        wait_listed(cluster, others)

    def test_announced_ports_replace_the_real_ones(self):
        cluster = self.cluster()
        add_with_slots_ports(cluster, "--cluster-announce-slots-port", "7101",
                             "--cluster-announce-slots-replica-port", "7201")
        node = add_with_slots_ports(cluster)
        for each in cluster.nodes:
            each.begin()
        cluster.wait_agreed(2, 2 * JOIN_S)
        wanted = {7101, node.slots_port}, {7201, node.replica_port}
        cluster.wait(lambda: all(listed_ports(each.slots_port) == wanted for each in cluster.nodes),
                     "the announced ports are listed", 2 * JOIN_S)

    def test_tls_clients_get_only_tls_ports_and_plain_clients_only_plain_ones(self):
        certificates = Certificates()
        self.addCleanup(certificates.remove)
        certificates.make("server", by="ca")
        cluster = self.cluster(0, "--tls-auth-clients", "no", *certificates.settings("server"))
        ports = [free_port() for _ in range(5)]
        plain = add_with_slots_ports(cluster)
        both = add_with_slots_ports(cluster, "--tls-slots-port", str(ports[0]),
                                    "--tls-slots-replica-port", str(ports[1]))
        start(cluster, [plain, both])
        encrypted = cluster.add("--port", "0", "--tls-port", str(ports[4]),
                                "--tls-cluster", "no", "--tls-slots-port",
                                str(ports[2]), "--tls-slots-replica-port", str(ports[3]))
        encrypted.begin()

        def tls_client():
            return contextlib.closing(redis_py_cluster(
                ports[0], read_from_replicas=True, ssl=True, ssl_check_hostname=False,
                ssl_ca_certs=certificates.path("ca.crt")))

        def is_settled():
            with tls_client() as client:
                told = {node.port for node in client.get_nodes()}
            return told == set(ports[:4]) and both.ask("CLUSTER", "PLAN")["state"] == "settled"

        cluster.wait(is_settled, "the TLS ports are listed", 3 * JOIN_S, between_s=0.2)
        check_direct_routing(self, [plain, both])
        with tls_client() as client:
            self.assertEqual([client.get(key) for key in KEYS], KEYS)
            self.assertEqual(sorted(client.scan_iter()), sorted(KEYS))
        self.assertIn("this port speaks TLS", ask(ports[0], "PING"))

    def test_bad_settings_are_refused(self):
        port = str(free_port())
        for arguments, error in (
                (["--slots-replica-port", port], "slots-replica-port needs slots-port"),
                (["--tls-slots-port", port], "tls-slots-port needs a certificate"),
                (["--slots-port", port, "--slots-replica-port", port], f"127.0.0.1:{port}"),
                (["--slots-port", port, "--port", "0"], "port and tls-port are both 0")):
            status, output = self.cluster().add(*arguments).run_to_the_end()
            self.assertEqual(status, 1, output)
            self.assertIn(error, output)

    def test_a_standalone_node_refuses_the_setting(self):
        with self.assertRaisesRegex(AssertionError, "has settings of a cluster: slots-port"):
            start_quoris("--slots-port", str(free_port())).stop()


del ClusterTest, SharedCluster

if __name__ == "__main__":
    unittest.main()
