"""The manual's way back from a split: a standby with one partition takes over."""

from concurrent.futures import ThreadPoolExecutor

from support.cluster import LEAVE_S
from support.datasets.contents import contents
from support.following import PATIENCE_S, FollowingTest, catch_up, follow


def write_until_demoted(node):
    """Returns the number of acknowledged transactions, whose two keys are in different slots."""
    script = "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])"
    count = 0
    with node.client() as client:
        while True:
            client.send("EVAL", script, 2, "a", "b")
            reply = client.read(PATIENCE_S)
            if b"READONLY" in reply.raw:
                return count
            if not reply.is_error:
                count = reply.plain()


class ReturnToOnePartition(FollowingTest):
    def test_the_new_cluster_has_every_write(self):
        old = self.cluster(3)
        source = old.nodes[0]
        source.call("MSET", *(word for i in range(2000) for word in (f"key:{i}", i)))
        old.wait(lambda: source.reply("CLUSTER", "SPLIT") == "+OK\r\n", "the split", LEAVE_S)
        old.wait_settled(PATIENCE_S)
        new = self.cluster(3, "--auto-split", "no")
        target = new.nodes[0]
        follow(target, source)
        catch_up(target, source)

        pool = ThreadPoolExecutor()
        self.addCleanup(pool.shutdown, wait=False)
        writer = pool.submit(write_until_demoted, old.nodes[1])
        old.wait(lambda: source.ask("EXISTS", "b") == 1, "the application writes", PATIENCE_S)
        source.call("FAILOVER", "TIMEOUT", PATIENCE_S * 1000)
        count = str(writer.result(PATIENCE_S))
        catch_up(source, target)
        with source.client() as before, target.client() as after:
            self.assertEqual(contents(after), contents(before))
        for node in old.nodes:
            node.kill()

        self.assertEqual(target.ask("MGET", "a", "b", "key:1999"), [count, count, "1999"])
        new.start(1)
        spare = new.nodes[-1]
        plan = spare.ask("CLUSTER", "PLAN")
        self.assertEqual(plan["partitions"], 1)
        self.assertIn("spares hold no data", plan["split-detail"])
        new.wait(lambda: any("spares hold no data" in node.output() for node in new.nodes),
                 "the log explains the spare", PATIENCE_S)
        self.assertEqual(spare.ask("INCR", "key:1999"), 2000)
