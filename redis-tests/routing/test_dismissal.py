"""How a node closes its clients' connections in a drill and at a site's demotion."""

import unittest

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
        self.assertEqual(master.ask("LLEN", "jobs"), 1)
        self.assertEqual(admin.raw("PING"), b"+PONG\r\n")

    def test_a_demoted_site_closes_the_connections_of_applications(self):
        cluster = start_with_sentinels(self.addCleanup)
        master, successor = cluster.master(), self.redis()
        follow(successor, master)
        application = self.enterContext(master.client())
        application.call("INCR", "n")
        self.assertEqual(master.ask("FAILOVER"), "OK")
        self.assertEqual(application.read_to_end(), b"")
