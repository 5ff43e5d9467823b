"""With one partition, every node shows all keys, but keys and commands are counted once."""

import unittest

from support.cluster import Cluster, ClusterTest
from support.harness import quoris_is_oracle, wait_until


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no spares")


class ThreeReplicasAndASpare(ClusterTest):
    @classmethod
    def setUpClass(cls):
        cls.shared = Cluster("--partitions", "1")
        cls.addClassCleanup(cls.shared.remove)
        cls.shared.start(4)
        cls.shared.wait_settled()

    def test_info_keyspace_agrees_with_dbsize(self):
        nodes = self.shared.nodes
        for count, node in enumerate(nodes, 1):
            node.ask("CONSISTENCY", "ALL", "SET", node.name, 1)
            for asked in nodes:
                self.assertEqual(asked.ask("DBSIZE"), count)
                self.assertEqual(asked.info("keyspace"),
                                 {"db0": f"keys={count},expires=0,avg_ttl=0"})
        self.assertEqual(sum(int(line.split()[1]) for node in nodes
                             for line in node.ask("METRICS").splitlines()
                             if line.startswith("redis_db_keys{")), len(nodes))

    def test_a_command_is_shown_and_counted_once(self):
        nodes = self.shared.nodes
        for node in nodes:
            with node.client() as client, node.client() as worker, \
                    self.shared.primary_of("jobs").client() as monitor:
                monitor.call("MONITOR")
                worker.send("BLPOP", "jobs", 0)
                wait_until(lambda: node.info("clients")["blocked_clients"] == "1", "it blocks")
                client.pipeline([("MULTI",), ("LPUSH", "jobs", 1), ("EXEC",)])
                self.assertEqual(worker.read().plain(), [b"jobs", b"1"])
                client.call("UNLINK", "jobs")
                shown = b""
                while b"UNLINK" not in shown:
                    shown += monitor.read().plain()
                self.assertEqual([shown.count(b"BLPOP"), shown.count(b"LPUSH")], [1, 1], shown)
        for name in ("blpop", "multi", "lpush", "exec"):
            lines = [node.info("commandstats").get("cmdstat_" + name, "calls=0") for node in nodes]
            calls = sum(int(line.split(",")[0].removeprefix("calls=")) for line in lines)
            self.assertEqual(calls, len(nodes), name)


if __name__ == "__main__":
    unittest.main()
