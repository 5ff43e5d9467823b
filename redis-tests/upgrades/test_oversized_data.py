"""Data beyond memory-limit survives a rolling upgrade that lowers the limit."""

from support.cluster import JOIN_S, KNOWN_S, ClusterTest
from support.harness import QUORIS
from support.releases import older_release, start_release

VALUE_BYTES = 900_000
KEYS = 60  # of which 48 MB have room for 25


class LoweredLimit(ClusterTest):
    def test_data_above_the_limit_loads_replicates_and_can_be_deleted(self):
        cluster = start_release(self.cluster(0, "--memory-limit", "256mb", "--partitions", "1"),
                                older_release(), 3)
        primary, first, second = cluster.primary_first()

        def write(keys):
            for key in keys:
                primary.call("SET", key, bytes(VALUE_BYTES))

        def start_upgraded(node):
            node.binary = QUORIS
            node.begin("--memory-limit", "48mb")
            cluster.wait_agreed(3)
            cluster.wait_settled(2 * JOIN_S)
            cluster.wait(lambda: int(node.info("memory")["used_memory"]) > KEYS * VALUE_BYTES,
                         "it has the data", JOIN_S)
            self.assertEqual(node.call("GET", KEYS - 1), bytes(VALUE_BYTES))

        write(range(20))
        self.assertEqual(first.terminate(), 0)
        write(range(20, KEYS))
        start_upgraded(first)
        for node in (second, primary):
            self.assertEqual(node.terminate(), 0)
            start_upgraded(node)
        first.kill()
        first.wipe()
        first.seeds = [second.cluster_address]
        start_upgraded(first)

        self.assertRegex(first.reply("SET", "new", 1), "^-OOM")
        first.call("CONSISTENCY", "ALL")
        self.assertEqual([first.call("DEL", key) for key in range(KEYS - 5)], [1] * (KEYS - 5))
        cluster.wait(lambda: first.call("SET", "new", 1), "it takes writes", KNOWN_S)
        self.assertEqual(second.call("DBSIZE"), 6)
