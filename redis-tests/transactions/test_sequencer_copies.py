"""Work across slots runs on the sequencer, but copies no more to it than memory allows."""

import itertools

from support.cluster import JOIN_S, LEAVE_S, ClusterTest

MIB = 1 << 20
SHAPE = ("--partitions", "64", "--replication-buffer-limit", "1mb", "--repl-backlog-size", "1mb")


def borrowed_bytes(cluster):
    return sum(int(node.info("transactions")["transaction_borrowed_bytes"]) for node in cluster.up)


def run_between_writes(client, *command):
    replies = client.pipeline([("SET", "a", 1), ("SET", "b", 1), command, ("SET", "c", 1)])
    return replies[2].plain()


class Copies(ClusterTest):
    def test_commands_on_a_part_of_a_string_run_at_its_primary(self):
        cluster = self.cluster(3, *SHAPE, "--replication-factor", "1")
        sequencer = cluster.sequencer()
        key = next(key for key in itertools.count() if cluster.primary_of(key) is not sequencer)
        client = self.enterContext(sequencer.client())
        client.call("SETRANGE", key, MIB - 1, "x")
        for command, reply in ((("APPEND", key, "y"), MIB + 1), (("STRLEN", key), MIB + 1),
                               (("SETRANGE", key, 0, "z"), MIB + 1),
                               (("GETRANGE", key, -2, -1), b"xy"), (("SUBSTR", key, 0, 0), b"z")):
            self.assertEqual(run_between_writes(client, *command), reply)
        self.assertLess(borrowed_bytes(cluster), MIB)

    def test_a_pipeline_of_any_types_takes_few_batches_and_fetches_nothing(self):
        cluster = self.cluster(3, *SHAPE, "--replication-factor", "1")
        sequencer = cluster.sequencer()
        client = self.enterContext(sequencer.client())
        writes = [(name, f"{name}:{number}", *arguments) for number in range(20)
                  for name, *arguments in (("HINCRBY", "field", 1), ("RPUSH", "item"),
                                           ("APPEND", "x"), ("JSON.ARRAPPEND", ".", 1))]
        for number in range(20):
            client.call("JSON.SET", f"JSON.ARRAPPEND:{number}", "$", "[]")
        for count in (1, 2):
            before = int(sequencer.info("transactions")["transaction_batches"])
            self.assertEqual({reply.plain() for reply in client.pipeline(writes)}, {count})
            batches = int(sequencer.info("transactions")["transaction_batches"]) - before
            self.assertIn(batches, range(1, 5))
        self.assertEqual(borrowed_bytes(cluster), 0)

    def test_a_returning_sequencer_waits_for_its_own_replica(self):
        cluster = self.cluster(3, *SHAPE, "--memory-limit", "256mb")
        sequencer = cluster.sequencer()
        entrance = cluster.others(sequencer)[0]
        sequencer.kill()
        cluster.wait(lambda: entrance.call("MSET", "a", 1, "b", 1), "it is replaced", JOIN_S)
        client = self.enterContext(entrance.client())
        key = max(range(100), key=lambda key: entrance.ask("RING", "KEY", key)["partition"])
        for field in range(8):
            client.call("HSET", key, field, bytes(MIB))
        for number in range(300):
            client.call("SET", f"filler:{number}", bytes(200_000))
        sequencer.begin()
        counts = itertools.count(1)

        def is_in_sync():
            self.assertEqual(run_between_writes(client, "HINCRBY", key, "count", 1), next(counts))
            return "in_sync=64" in sequencer.info("replication").get("replicas_here", "")

        cluster.wait(is_in_sync, "it has all replicas", 3 * LEAVE_S, 0)
        self.assertLess(borrowed_bytes(cluster), 8 * MIB)

    def test_a_value_whose_copies_would_not_fit_is_pinned(self):
        cluster = self.cluster(3, "--partitions", "64", "--replication-factor", "1",
                               "--memory-limit", "128mb")
        sequencer = cluster.sequencer()
        key = next(key for key in itertools.count() if cluster.primary_of(key) is not sequencer)
        client = self.enterContext(sequencer.client())
        for _ in range(400):
            client.call("RPUSH", key, *[bytes(1000)] * 100)
        client.socket.settimeout(60)
        replies = client.pipeline([("MULTI",), ("MSET", "a", 1, "b", 2), ("LLEN", key), ("EXEC",)])
        self.assertEqual(replies[-1].plain(), [b"OK", 40_000])
        self.assertLess(borrowed_bytes(cluster), MIB)

    def test_a_value_that_fits_is_fetched_if_its_partition_cannot_move(self):
        cluster = self.cluster(3, *SHAPE, "--replication-factor", "1")
        sequencer = cluster.sequencer()
        key = next(key for key in itertools.count() if cluster.primary_of(key) is not sequencer)
        sequencer.call("CLUSTER", "REBALANCE", "PAUSE")
        sequencer.call("HSET", key, "large", bytes(2 * MIB), "next", "")
        sequencer.call("SET", "", "found")
        script = "return redis.call('GET', redis.call('HGET', KEYS[1], 'next'))"
        for _ in range(2):  # the second call goes directly to the sequencer
            self.assertEqual(sequencer.call("EVAL", script, 1, key), b"found")

    def test_batches_fit_into_the_replication_buffer(self):
        cluster = self.cluster(3, *SHAPE)
        client = self.enterContext(cluster.others(cluster.sequencer())[0].client())
        replies = client.pipeline([("SET", key, bytes(60_000)) for key in range(200)])
        self.assertEqual({reply.raw for reply in replies}, {b"+OK\r\n"})
