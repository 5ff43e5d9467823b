"""How a node closes its clients' connections in a drill and at a site's demotion."""

import unittest

from support.cluster import JOIN_S
from support.fixtures.sentinel_port import start_with_sentinels
from support.following import FollowingTest, follow
from support.harness import quoris_is_oracle


@unittest.skipIf(quoris_is_oracle(), "Redis has no sentinel port")
class Dismissal(FollowingTest):
    def test_a_drill_answers_clients_before_it_is_announced(self):
        cluster = start_with_sentinels(self.addCleanup, password="own")
        master = cluster.master()
        other = next(node for node in cluster.up if node is not master)
        events, operator = (self.enterContext(cluster.connect(other)) for _ in range(2))
        events.call("SUBSCRIBE", "+switch-master")
        writer, worker, admin = (self.enterContext(master.client()) for _ in range(3))
        worker.send("BLPOP", "jobs", 0)
        admin.call("PING")
        writer.call("INCR", "n")
        operator.send("SENTINEL", "FAILOVER", "mymaster")
        events.read()
        for client in (writer, worker):
            client.socket.settimeout(0.001)
            self.assertEqual(client.read_to_end(), b"")
        self.assertEqual(other.ask("RPUSH", "jobs", "a"), 1)
        self.assertEqual(master.reply("LLEN", "jobs"), ":1\r\n")
        self.assertEqual(admin.raw("PING"), b"+PONG\r\n")

    def test_node_redis_is_dismissed_again_before_its_held_write_runs(self):
        cluster = start_with_sentinels(self.addCleanup, password="own")
        # A slow machine may send the write only after the hold, and then it rightly runs.
        self.assertTrue(any(self.drops_held_write(cluster, f"n{n}") for n in range(5)))

    def drops_held_write(self, cluster, key):
        master = cluster.master()
        other = next(node for node in cluster.up if node is not master)
        writer = self.enterContext(master.client())
        operator = self.enterContext(cluster.connect(other))
        writer.call("INCR", "warm")
        operator.send("SENTINEL", "FAILOVER", "mymaster")
        self.assertEqual(writer.read_to_end(), b"")
        node_redis, plain = (self.enterContext(master.client()) for _ in range(2))
        node_redis.call("CLIENT", "SETINFO", "LIB-NAME", "node-redis")
        node_redis.send("INCRBY", key, 10)
        self.assertGreater(plain.call("INCR", key), 0)
        cluster.wait_settled(JOIN_S)
        return plain.call("GET", key) == b"1" and node_redis.read_to_end() == b""

    def test_a_demoted_site_closes_the_connections_of_applications(self):
        cluster = start_with_sentinels(self.addCleanup)
        master, successor = cluster.master(), self.redis()
        follow(successor, master)
        application = self.enterContext(master.client())
        application.call("INCR", "n")
        self.assertEqual(master.ask("FAILOVER"), "OK")
        self.assertEqual(application.read_to_end(), b"")
