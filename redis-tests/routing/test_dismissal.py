"""How a node closes its clients' connections in a stop, a drill and at a site's demotion."""

import unittest

from support.cluster import JOIN_S
from support.fixtures.sentinel_port import start_with_sentinels
from support.following import PATIENCE_S, FollowingTest, follow
from support.harness import quoris_is_oracle, wait_until


@unittest.skipIf(quoris_is_oracle(), "Redis has no sentinel port")
class Dismissal(FollowingTest):
    def test_a_stop_delivers_the_replies_of_a_client_that_reads_late(self):
        cluster = start_with_sentinels(self.addCleanup)
        master = cluster.master()
        other = cluster.others(master)[0]
        page = b"x" * 500_000  # more than the client's socket takes, less than the node's
        other.call("SET", "page", page)
        client = self.enterContext(master.client())
        client.send_raw(b"GET page\r\nINCR orders\r\n")
        cluster.wait(lambda: other.ask("GET", "orders") == "1", "both have run", PATIENCE_S)
        master.is_wanted = False
        master.process.terminate()
        wait_until(lambda: "to read their last replies" in master.output() or not master.running,
                   "only the client is left", PATIENCE_S)
        client.send("PING")  # a closed socket would answer with a reset
        self.assertEqual([client.read().value for _ in range(2)], [page, 1])
        self.assertEqual(client.read_to_end(), b"")
        self.assertEqual(master.wait_for_the_end(PATIENCE_S), 0)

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
