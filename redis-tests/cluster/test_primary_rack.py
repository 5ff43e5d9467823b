"""`primary-rack` keeps the primaries and the clients' master in one zone while it is healthy."""

from support.cluster import ClusterTest
from support.harness import wait_until
from support.resp import Closed

PATIENCE_S = 30
KEYS = [f"key-{number}" for number in range(24)]


class OnePartition(ClusterTest):
    def setUp(self):
        self.nodes = self.cluster(0, "--appendonly", "yes")
        for rack in ("west", "north", "east"):
            self.nodes.add("--rack", rack).begin()
        self.nodes.wait_agreed(3)
        self.nodes.wait_settled()
        self.west, _, self.east = self.nodes.nodes
        self.west.call("CONFIG", "SET", "primary-rack", "east")
        self.wait_for_east()

    def leading_ports(self):
        master = self.west.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
        return {master and int(master[1]), *(self.nodes.primary_of(key).port for key in KEYS)}

    def wait_for_east(self):
        self.nodes.wait(lambda: self.leading_ports() == {self.east.port}, "east leads", PATIENCE_S)

    def test_primaries_leave_the_rack_only_while_it_is_down_or_draining(self):
        west, east = self.west, self.east
        self.assertIn("no member is in that rack",
                      west.reply("CONFIG", "SET", "primary-rack", "south"))
        east.kill()
        for key in KEYS:
            west.call("SET", key, "written without east")
        east.begin("--shutdown-drain-time", "60000")
        self.wait_for_east()
        self.assertEqual(set(east.call("MGET", *KEYS)), {b"written without east"})

        east.process.terminate()
        self.nodes.wait(lambda: east.port not in self.leading_ports(), "east resigns", PATIENCE_S)
        self.assertTrue(east.running)
        east.kill()


class Sharded(OnePartition):
    SHAPE = ("--partitions", "8")

    def test_a_drill_disconnects_clients_before_the_master_returns(self):
        with self.east.client() as application:
            application.call("GET", "missing")
            self.west.call("SENTINEL", "FAILOVER", "mymaster")
            with self.assertRaises(Closed):
                wait_until(lambda: application.call("GET", "missing"), "it is closed", PATIENCE_S)
        self.wait_for_east()
