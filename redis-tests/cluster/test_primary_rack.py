"""`primary-rack` keeps the primaries and the clients' master in one zone while it is healthy."""

from support.cluster import ClusterTest

PATIENCE_S = 30
KEYS = [f"key-{number}" for number in range(24)]


class OnePartition(ClusterTest):
    def test_primaries_leave_the_rack_only_while_it_is_down_drilled_or_draining(self):
        cluster = self.cluster(0, "--appendonly", "yes")
        for rack in ("west", "north", "east"):
            cluster.add("--rack", rack).begin()
        cluster.wait_agreed(3)
        cluster.wait_settled()
        west, _, east = cluster.nodes

        def leading_ports():
            master = west.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
            return {master and int(master[1]), *(cluster.primary_of(key).port for key in KEYS)}

        def wait_for_east():
            cluster.wait(lambda: leading_ports() == {east.port}, "east leads all", PATIENCE_S)

        self.assertIn("no member is in that rack",
                      west.reply("CONFIG", "SET", "primary-rack", "south"))
        west.call("CONFIG", "SET", "primary-rack", "east")
        wait_for_east()
        east.kill()
        for key in KEYS:
            west.call("SET", key, "written without east")
        east.begin("--shutdown-drain-time", "60000")
        wait_for_east()
        self.assertEqual(set(east.call("MGET", *KEYS)), {b"written without east"})

        with east.client() as application:
            application.call("PING")
            cluster.wait(lambda: "OK" in west.reply("SENTINEL", "FAILOVER", "mymaster"), "a drill",
                         PATIENCE_S)
            self.assertEqual(application.read_to_end(), b"")
        wait_for_east()

        east.process.terminate()
        cluster.wait(lambda: east.port not in leading_ports(), "east leads none", PATIENCE_S)
        self.assertTrue(east.running)
        east.kill()


class Sharded(OnePartition):
    SHAPE = ("--partitions", "8")
