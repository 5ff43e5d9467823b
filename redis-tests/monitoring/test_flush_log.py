"""The log says once who asked for each flush, however many partitions it empties."""

import re
import unittest

from support.cluster import ClusterTest
from support.harness import quoris_is_oracle, start_quoris, wait_until


@unittest.skipIf(quoris_is_oracle(), "Redis doesn't log flushes")
class FlushLog(ClusterTest):
    def check_log(self, nodes):
        def logged():
            text = "".join(node.output() for node in nodes)
            return sorted(re.findall(r'(FLUSH.*) by user "ann" from 127.0.0.1:\d+', text))

        with nodes[0].client() as client:
            client.call("ACL", "SETUSER", "ann", "on", ">word", "~*", "+@all", "-flushdb")
            client.call("AUTH", "ann", "word")
            self.assertTrue(client.ask("FLUSHDB").is_error)
            for name in ("FLUSHALL", "MULTI", "FLUSHALL", "EXEC"):
                client.call(name)
            client.call("EVAL", "redis.call('FLUSHALL')", 0)
        ways = ("called in a script", "queued in MULTI", "requested")
        wait_until(lambda: len(logged()) >= len(ways), "the lines are written")
        self.assertEqual(logged(), ["FLUSHALL " + way for way in ways])

    def test_one_node(self):
        node = start_quoris()
        self.addCleanup(node.stop)
        self.check_log([node])

    def test_a_cluster(self):
        cluster = self.cluster(2, "--partitions", "16")
        cluster.wait_settled()
        cluster.wait_takes_transactions()
        self.check_log([*cluster.others(cluster.sequencer()), cluster.sequencer()])


if __name__ == "__main__":
    unittest.main()
