"""Pipelines at the primary of the only partition, whose commands share one request."""

import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

from support.cluster import ClusterTest
from support.resp import encode

PATIENCE_S = 30.0
ROUNDS_IN_FLIGHT = 8


def round_of(key, number):
    """Returns (command, reply) pairs. A lost, repeated or reordered command changes a reply."""
    base = 3 * number
    return [(("INCR", key), base + 1), (("GET", key), b"%d" % (base + 1)),
            (("MULTI",), b"OK"), (("INCR", key), b"QUEUED"), (("GET", key), b"QUEUED"),
            (("EXEC",), [base + 2, b"%d" % (base + 2)]),
            (("SETNX", key, 0), 0), (("INCR", key), base + 3)]


def counter(node, name):
    return int(node.info("everything")[name])


class SegmentTest(ClusterTest):
    def setUp(self):
        self.nodes = self.cluster(3, "--partitions", "1")
        self.nodes.wait_settled()
        self.nodes.wait_takes_streams()
        self.primary = self.nodes.primary_of("any")
        self.others = self.nodes.others(self.primary)

    def stream(self, key, stop):
        """Sends rounds without waiting for the earlier ones, and checks every reply."""
        with self.primary.client() as client:
            sent = checked = 0
            while checked < sent or not stop.is_set():
                while sent < checked + ROUNDS_IN_FLIGHT and not stop.wait(0.002):
                    client.send_raw(b"".join(encode(words) for words, _ in round_of(key, sent)))
                    sent += 1
                for words, reply in round_of(key, checked):
                    self.assertEqual(client.read(PATIENCE_S).plain(), reply, words)
                checked += 1
            self.assertEqual(client.call("GET", key), b"%d" % (3 * sent))

    @contextlib.contextmanager
    def streaming(self):
        stop = threading.Event()
        with ThreadPoolExecutor() as pool:
            clients = [pool.submit(self.stream, f"key:{i}", stop) for i in range(3)]
            try:
                self.nodes.wait(lambda: counter(self.primary, "request_segments") > 50,
                                "clients are running", PATIENCE_S)
                yield
            finally:
                stop.set()
            for client in clients:
                client.result()

    def wait_replaced(self, observer):
        def is_replaced():
            primary = observer.ask("RING", "KEY", "any")["primary"]
            return primary.split()[0] != self.primary.name
        self.nodes.wait(is_replaced, "another node is the primary", PATIENCE_S)


class Segments(SegmentTest):
    def test_a_pipeline_with_multi_blocks_is_one_request(self):
        commands, replies = zip(*round_of("key", 0), *round_of("key", 1), strict=True)
        with self.primary.client() as client:
            self.assertEqual([reply.plain() for reply in client.pipeline(commands)], list(replies))
            before = [counter(self.primary, name)
                      for name in ("request_segments", "request_segment_commands")]
            client.pipeline(commands)
        self.assertEqual(counter(self.primary, "request_segments"), before[0] + 1)
        self.assertEqual(counter(self.primary, "request_segment_commands"), before[1] + 10)

    def test_xread_without_block_and_keys_share_a_request(self):
        steps = [(("XADD", "s", 1, "f", "v"), b"1-0"),
                 (("XREAD", "STREAMS", "s", 1), None), (("KEYS", "s"), [b"s"])]
        commands, replies = zip(*steps, strict=True)
        before = counter(self.primary, "request_segment_commands")
        with self.primary.client() as client:
            self.assertEqual([reply.plain() for reply in client.pipeline(commands)], list(replies))
        self.assertEqual(counter(self.primary, "request_segment_commands"), before + len(steps))

    def test_a_long_pipeline_returns_to_segments_behind_an_ordinary_request(self):
        self.primary.call("FAULT", "DELAY", 20, "TO", "ALL")
        commands = [("CONSISTENCY", "QUORUM", "INCR", "key"), *[("INCR", "key")] * 2999]
        with self.primary.client() as client:
            replies = [reply.plain() for reply in client.pipeline(commands)]
        self.assertEqual(replies, list(range(1, 3001)))
        self.assertGreater(counter(self.primary, "request_segment_commands"), 2700)

    def freeze_primary(self):
        """Returns the number of segments that have expanded."""
        self.primary.call("FAULT", "DELAY", 20, "TO", "ALL")
        with self.streaming():
            self.primary.hold()
            try:
                self.wait_replaced(self.others[0])
            finally:
                self.primary.release()
            self.wait_replaced(self.primary)
        return counter(self.primary, "request_segments_expanded")

    def test_the_clients_of_a_frozen_primary_get_exact_replies(self):
        # No segment expands if the replicas had received them all before the signal came.
        for _ in range(3):
            if self.freeze_primary() > 0:
                return
            self.nodes.remove()
            self.setUp()
        self.fail("no segment has expanded")


class Handover(SegmentTest):
    def test_the_clients_of_a_degraded_primary_get_exact_replies(self):
        with self.streaming():
            self.primary.call("FAULT", "DELAY", 120, "TO", "ALL")
            self.wait_replaced(self.others[0])
