"""A node that restarts while another member is down keeps multi-key writes atomic."""

from support.cluster import ClusterTest


class AtomicAfterRestart(ClusterTest):
    def test_the_first_mset_is_a_transaction_although_a_member_was_never_met(self):
        cluster = self.cluster(3, "--partitions", "16")
        _, restarted, absent = cluster.nodes
        absent.terminate()
        restarted.kill()
        restarted.start()
        cluster.wait(lambda: restarted.reply("MSET", "x", 1, "y", 1) == "+OK\r\n", "MSET works", 30)
        batches = [int(node.info("everything")["transaction_batches"]) for node in cluster.up]
        self.assertGreater(sum(batches), 0)
