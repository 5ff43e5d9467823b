"""A cluster splits under load: clients see a pause, no error and exact replies."""

import itertools

from support.cluster import AUTO_SPLIT, LEAVE_S
from support.fixtures import failover
from support.fixtures.failover import Blocking, FailoverTest, Pipelining, Worker


def across_slots(key, n):
    first, second, third = (f"{{{tag}}}{key}" for tag in "abc")
    return [(("MSET", first, n, second, -n), b"OK"),
            (("RENAME", first, third), b"OK"),
            (("MGET", first, second, third), [None, b"%d" % -n, b"%d" % n])]


def confirmed_writes(key, n):
    return [(("CONSISTENCY", "ONE", "INCR", key), n), (("WAIT", 2, 0), 2)]


def hinted_writes(key, n):
    return [(("CONSISTENCY", "ANY", "SET", key, n), b"OK"), (("GET", key), b"%d" % n)]


def fill(client, count, value="value"):
    keys = [b"key:%d" % i for i in range(count)]
    client.call("MSET", *(word for key in keys for word in (key, value)))
    return set(keys)


class SplitTest(FailoverTest):
    def wait_split(self):
        self.nodes.wait(lambda: all("divided this node's keys" in node.output()
                                    for node in self.nodes.up), "all nodes fork", LEAVE_S)

    def split(self):
        self.nodes.wait(lambda: self.nodes.up[0].call("CLUSTER", "SPLIT"), "the split", LEAVE_S)
        self.wait_split()

    def connect(self, index, protocol=2):
        client = self.nodes.nodes[index].client(protocol)
        self.addCleanup(client.close)
        return client


class UnderLoad(SplitTest):
    def test_a_fourth_node_splits_the_cluster_without_an_error(self):
        self.start(*AUTO_SPLIT)
        workloads = (failover.reads_before_writes, failover.pops, failover.transactions,
                     failover.scripts, failover.group_reads, across_slots, hinted_writes)
        kinds = [*itertools.product((Worker, Pipelining), workloads), (Worker, confirmed_writes),
                 (Blocking, failover.blocked_pops), (Blocking, failover.blocked_group_reads)]
        orders = itertools.cycle(itertools.permutations(self.nodes.up, 2))
        workers = [kind(workload, next(orders), ["{x}", "{y}"]) for kind, workload in kinds]
        for worker in workers:
            self.addCleanup(worker.stopping.set)
            worker.start()
        self.wait_for_rounds(workers)
        self.nodes.begin(1)
        self.wait_split()
        self.wait_for_rounds(workers)
        for worker in workers:
            worker.stopping.set()
        for worker in workers:
            worker.join()
            self.failures.update(f"{worker.name}, {text}" for text in worker.failures)
        self.assert_no_failures()


class OpenState(SplitTest):
    def test_cursors_caches_and_blocked_clients(self):
        self.nodes = self.cluster(3)
        client, worker, cache = self.connect(0), self.connect(1), self.connect(2, 3)
        keys = fill(client, 3000)
        cursor, found = client.call("SCAN", 0, "COUNT", 1500)
        worker.call("SELECT", 5)
        worker.send("BLPOP", "urgent", "later", 0)
        cache.call("CLIENT", "TRACKING", "ON")
        cache.call("GET", "key:1")
        self.split()
        while cursor != b"0":
            cursor, more = client.call("SCAN", cursor, "COUNT", 1000)
            found += more
        self.assertEqual(set(found), keys)
        self.assertEqual(cache.read_push().plain(), [b"invalidate", None])
        client.call("SELECT", 5)
        client.call("RPUSH", "later", "job")
        self.assertEqual(worker.read().plain(), [b"later", b"job"])

    def test_a_cluster_client_gets_crossslot_before_the_split_too(self):
        self.nodes = self.cluster(3, "--auto-split", "no", "--cluster-client-mode", "slots")
        commands = [("MGET", "a", "b"), ("RENAME", "a", "b"), ("SORT", "a", "BY", "w*"),
                    ("MULTI",), ("SET", "a", 1), ("SET", "b", 1), ("EXEC",),
                    ("MULTI",), ("DEL", "a", "b"), ("EXEC",), ("MGET", "{a}1", "{a}2")]

        def replies():
            with self.nodes.primary_of("a").client() as client:
                return [reply.raw for reply in client.pipeline(commands)]

        before = replies()
        self.assertEqual(sum(reply.startswith(b"-CROSSSLOT") for reply in before), 5)
        self.split()
        self.nodes.wait(lambda: replies() == before, "the same replies", LEAVE_S)


class Restarts(SplitTest):
    def test_snapshots_across_the_split_a_restart_of_all_and_a_later_join(self):
        self.nodes = self.cluster(3)
        client = self.connect(0)
        keys = fill(client, 20000, "v" * 200)
        for node in self.nodes.up[:2]:
            node.call("BGSAVE")
        self.split()
        self.nodes.wait(lambda: self.nodes.up[0].call("SAVE"), "a second snapshot", LEAVE_S)
        client.call("DEL", keys.pop())
        for node in self.nodes.nodes:
            node.kill()
        for node in self.nodes.nodes:
            node.begin()
        self.nodes.wait_agreed(3)
        newcomer, = self.nodes.begin(1)
        self.nodes.wait(lambda: newcomer.ask("DBSIZE") == len(keys), "the join", LEAVE_S)
        self.assertEqual(newcomer.call("EXISTS", *keys), len(keys))
