"""What transactions and SCAN cost in round trips between nodes, and blocking pops on slow links."""

import socket
import time

from support.cluster import text
from support.fixtures.transactions import SharedCluster, run_multi
from support.fixtures.transactions import setUpModule  # noqa: F401
from support.harness import wait_until

DELAY_MS = 30
ROUND_TRIP_S = 2 * DELAY_MS / 1000


class RoundTrips(SharedCluster):
    def assert_fewer_round_trips(self, limit, action):
        """A loaded machine only adds time, so one fast call is proof."""
        for node in self.nodes.nodes:
            node.call("FAULT", "DELAY", DELAY_MS, "TO", *[n.name for n in self.nodes.others(node)])
            self.addCleanup(node.call, "FAULT", "CLEAR")

        def is_fast():
            began = time.monotonic()
            action()
            return time.monotonic() - began < limit * ROUND_TRIP_S

        wait_until(is_fast, f"a call takes fewer than {limit} round trips")

    def test_a_multi_does_not_wait_for_votes_that_local_replicas_prove(self):
        self.assert_fewer_round_trips(
            5, lambda: run_multi(self.client, ("INCR", self.a), ("INCR", self.b)))

    def test_a_script_that_finds_a_key_needs_one_round_of_locks(self):
        script = "return redis.call('INCR', redis.call('GET', KEYS[1]))"
        self.client.call("SET", self.a, self.b)
        replies = []
        self.assert_fewer_round_trips(
            5, lambda: replies.append(self.client.call("EVAL", script, 1, self.a)))
        self.assertEqual(replies, list(range(1, len(replies) + 1)))

    def test_scan_asks_enough_partitions_at_once(self):
        self.client.pipeline([("SET", f"scanned:{number}", 1) for number in range(2000)])
        self.assert_fewer_round_trips(3, lambda: self.assertGreaterEqual(
            len(self.client.call("SCAN", 0, "COUNT", 1000)[1]), 1000))


class BlockingPops(SharedCluster):
    def wait_for(self, section, name, value):
        wait_until(lambda: self.entrance.info(section)[name] == str(value), f"{name} is {value}")

    def test_a_large_pool_takes_from_its_first_queue_although_that_is_reported_last(self):
        high, low = self.b, self.a
        workers = [self.connect(self.entrance) for _ in range(18)]
        for count, worker in enumerate(workers, 1):
            worker.send("BRPOP", high, low, 0)
            self.wait_for("clients", "blocked_clients", count)
        self.third.call("FAULT", "DELAY", 50, "TO", self.entrance.name)
        self.addCleanup(self.third.call, "FAULT", "CLEAR")
        run_multi(self.client, ("RPUSH", high, "urgent"), ("RPUSH", low, "routine"))
        self.assertEqual([text(worker.read().plain()) for worker in workers[:2]],
                         [[high, "urgent"], [low, "routine"]])

    def test_a_delayed_pop_is_cancelled_when_its_client_hangs_up(self):
        sequencer = self.nodes.sequencer()
        queue = self.key_at(self.entrance)
        sequencer.hold()
        try:
            with self.entrance.client() as worker:
                worker.send("BRPOP", queue, self.b, 0)
                self.wait_for("replication", "open_requests", 1)
            self.wait_for("replication", "open_requests", 0)
            self.client.call("RPUSH", queue, "job")
        finally:
            sequencer.release()
        self.assertEqual(run_multi(self.client, ("LLEN", queue), ("LLEN", self.b)).plain(), [1, 0])

    def test_a_client_that_only_ends_its_input_gets_its_element(self):
        queue = self.key_at(self.third)
        self.client.call("RPUSH", queue, "job")
        self.third.call("FAULT", "DELAY", 80, "TO", self.entrance.name)
        self.addCleanup(self.third.call, "FAULT", "CLEAR")
        worker = self.connect(self.entrance)
        worker.send("BLPOP", queue, 0)
        worker.socket.shutdown(socket.SHUT_WR)
        self.assertEqual(text(worker.read().plain()), [queue, "job"])
