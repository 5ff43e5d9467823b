"""Racks and hosts as failure domains, and Valkey's availability-zone."""

from support.cluster import DOWN_S, JOIN_S, LEAVE_S, ClusterTest
from support.harness import start_quoris


class Zones(ClusterTest):
    def start_in_order(self, cluster):
        for count, node in enumerate(cluster.nodes, 1):
            node.begin()
            cluster.wait_agreed(count, JOIN_S)
        cluster.wait_settled()

    def wait_survives(self, cluster, domain, answer):
        field = f"survives-{domain}-loss"
        cluster.wait(lambda: cluster.nodes[-1].ask("CLUSTER", "PLAN")[field] == answer,
                     f"{field} is {answer}", LEAVE_S)

    def test_the_zone_of_the_first_nodes_can_be_lost(self):
        cluster = self.cluster(0, "--partitions", "16")
        last = [cluster.add("--availability-zone", zone) for zone in "aabc"][-1]
        self.start_in_order(cluster)
        self.wait_survives(cluster, "rack", "yes")
        for line in ('survives_domain_loss{domain="rack"} 1', 'failure_domains{domain="rack"} 3',
                     'survives_domain_loss{domain="host"} 0'):
            cluster.wait(lambda line=line: line in last.ask("METRICS"), line, JOIN_S)
        preview = last.ask("CLUSTER", "PLAN", "LEAVE", "n3")
        self.assertEqual((preview["racks"], preview["survives-rack-loss"]), (2, "no"))
        self.assertRegex(preview["warnings"][0], "loss of rack 'a' .* at least 3 racks")
        shard, = last.ask("CLUSTER", "SHARDS")
        self.assertEqual({field for node in shard["nodes"] for field in node},
                         {"id", "port", "ip", "endpoint", "role", "replication-offset", "health"},
                         "go-redis rejects unknown fields")
        slots, = last.ask("CLUSTER", "SLOTS")
        self.assertCountEqual([node[3]["availability-zone"] for node in slots[2:]], "aabc")

        for node in cluster.nodes[:2]:
            node.kill()
        cluster.wait(lambda: all(last.ask("SET", key, 1) for key in range(50)), "writes", DOWN_S)
        self.wait_survives(cluster, "rack", "no")

    def test_replicas_leave_a_shared_host_when_asked(self):
        cluster = self.cluster(0, "--partitions", "16", "--spread-replicas", "no")
        for host in "1123":
            cluster.add("--host-id", f"host{host}")
        self.start_in_order(cluster)
        first = cluster.nodes[0]
        plan = first.ask("CLUSTER", "PLAN")
        self.assertEqual((plan["hosts"], plan["survives-host-loss"]), (3, "no"))
        self.assertRegex(plan["warnings"][0], "host 'host1' .* spread-replicas yes")
        first.call("CONFIG", "SET", "spread-replicas", "yes")
        self.wait_survives(cluster, "host", "yes")
        self.assertEqual(first.ask("CLUSTER", "PLAN", "JOIN", "n5")["survives-host-loss"], "yes")

    def test_addresses_of_one_machine_are_one_host(self):
        cluster = self.cluster(0, "--partitions", "1")
        for host in "123":
            cluster.add().host = f"127.0.0.{host}"
        self.start_in_order(cluster)
        first = cluster.nodes[0]
        cluster.wait(lambda: first.ask("CLUSTER", "PLAN")["hosts"] == 1, "one host", JOIN_S)
        self.assertEqual(first.ask("CLUSTER", "PLAN")["survives-host-loss"], "no")

    def test_a_single_node_reports_its_zone(self):
        server = start_quoris()
        self.addCleanup(server.stop)
        with server.client(3) as client:
            for zone in (b"eu-west-1a", b""):
                client.call("CONFIG", "SET", "availability-zone", zone)
                self.assertEqual(client.call("CONFIG", "GET", "rack"), {b"rack": zone})
                self.assertIn(b"\navailability_zone:%s\r" % zone, client.ask("INFO").raw)
                self.assertEqual(client.call("HELLO").get(b"availability_zone"), zone or None)
