"""Programs that check a node's role follow a failover: HAProxy, ioredis and redis-rb."""

import os
import unittest

from support.applications import PROGRAMS
from support.applications.installed import works
from support.applications.job_places import JobTest
from support.cluster import ClusterTest
from support.fixtures.haproxy import (HAPROXY, NO_HAPROXY, configuration_for_redis,
                                      manuals_configuration, start_haproxy)
from support.fixtures.sentinel_port import start_with_sentinels
from support.following import PATIENCE_S
from support.harness import quoris_is_oracle
from support.node_packages import install, script_command, script_environment
from support.resp import Client, Closed


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no sentinel port")


class ReplicaReaders(ClusterTest, JobTest):
    def setUp(self):
        self.nodes = start_with_sentinels(self.addCleanup)
        self.master = self.nodes.master()
        self.ports = [str(node.sentinel[1])
                      for node in (self.master, *self.nodes.others(self.master))]

    def strike(self):
        self.master.kill()

    def test_ioredis(self):
        if reason := install():
            self.skipTest(reason)
        self.run_job(script_command("sentinel_replicas.cjs", *self.ports), script_environment())

    def test_redis_rb(self):
        if not works("ruby", "-e", "require 'redis'"):
            self.skipTest("ruby-redis is not installed")
        self.run_job(["ruby", os.path.join(PROGRAMS, "ruby/sentinel_replicas.rb"), *self.ports],
                     os.environ)


@unittest.skipUnless(HAPROXY, NO_HAPROXY)
class BehindHaproxy(ClusterTest):
    """Runs the configurations in docs/clients.md, with faster checks."""

    def start_proxy(self, cluster, configuration):
        configuration = configuration.replace("inter 1s", "inter 200ms")
        self.port = start_haproxy(self.addCleanup, cluster.nodes, configuration)

    def write_through_proxy(self):
        """Returns the port of the node that took a write, or None."""
        try:
            with Client(("127.0.0.1", self.port)) as client:
                client.call("INCR", "writes")
                return int(client.call("CONFIG", "GET", "port")[1])
        except (OSError, Closed):
            return None

    def await_backends(self, cluster, *nodes):
        cluster.wait(lambda: {self.write_through_proxy() for _ in range(6)}
                     == {node.port for node in nodes}, "HAProxy uses the nodes", PATIENCE_S, 0.1)

    def test_it_keeps_the_clients_of_a_draining_node_but_not_of_a_frozen_one(self):
        cluster = start_with_sentinels(self.addCleanup, "--shutdown-drain-time", "600000",
                                       has_http=True)
        self.start_proxy(cluster, manuals_configuration())
        self.await_backends(cluster, *cluster.nodes)
        node, *others = cluster.others(cluster.master()) + [cluster.master()]
        clients = [self.enterContext(Client(("127.0.0.1", self.port))) for _ in range(6)]
        client = next(each for each in clients
                      if int(each.call("CONFIG", "GET", "port")[1]) == node.port)
        node.process.terminate()
        self.await_backends(cluster, *others)
        self.assertIsNone(client.call("BLPOP", "absent", 1), "it outlasts five checks")
        node.hold()
        self.assertEqual(client.read_to_end(), b"")

    def test_a_slow_script_cuts_no_client(self):
        cluster = start_with_sentinels(self.addCleanup, has_http=True)
        self.start_proxy(cluster, manuals_configuration(checks_role=True))
        self.await_backends(cluster, cluster.master())
        client = self.enterContext(Client(("127.0.0.1", self.port)))
        # The node is not ready after a second, so ten or more checks find it busy.
        self.assertEqual(client.call("EVAL", "local began = redis.call('TIME')[1] "
                                     "while redis.call('TIME')[1] - began < 4 do end return 1",
                                     1, "key"), 1)

    def test_with_a_sentinel_port_it_follows_the_master(self):
        cluster = start_with_sentinels(self.addCleanup, has_http=True)
        self.start_proxy(cluster, manuals_configuration(checks_role=True))
        old = cluster.master()
        self.await_backends(cluster, old)
        old.kill()
        self.await_backends(cluster, cluster.master())

    def test_without_one_it_drops_an_isolated_node(self):
        cluster = self.cluster(3)
        self.start_proxy(cluster, configuration_for_redis())
        self.await_backends(cluster, *cluster.nodes)
        lost, *others = cluster.primary_first()
        cluster.cut_off(lost)
        self.await_backends(cluster, *others)
        lost.ask("FAULT", "CLEAR")
        self.await_backends(cluster, *cluster.nodes)
