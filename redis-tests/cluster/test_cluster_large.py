"""A newcomer takes large values of each type while clients change them: no node is taken for down,
and in the end it has them as the others do."""

import threading
import unittest

from support.cluster import JOIN_S, LEAVE_S, SHARDED, ClusterTest
from support.resp import Closed

ELEMENTS = 100_000
AT_ONCE = 1_000
VALUE = "x" * 280  # so each key has some 30 MB
COPIES_S = 40.0


def element(number):
    return f"element {number:08} {VALUE}"


# Adds elements of these numbers.
def to_string(numbers):
    return ("APPEND", "string", "".join(element(number) for number in numbers))


def to_list(numbers):
    return ("RPUSH", "list", *map(element, numbers))


def to_set(numbers):
    return ("SADD", "set", *map(element, numbers))


def to_hash(numbers):
    return ("HSET", "hash", *(word for number in numbers for word in (element(number), number)))


def to_zset(numbers):
    return ("ZADD", "zset",
            *(word for number in numbers for word in (number % 99, element(number))))


# What clients do to them meanwhile, at both ends and in the middle.
CHANGES = [
    lambda i: ("SETRANGE", "string", i * 7_919 % (ELEMENTS * 290), f"<{i}>"),
    lambda i: to_string([i]),
    lambda i: ("LPUSH", "list", f"first {i}"),
    lambda i: ("RPOP", "list"),
    lambda i: ("LSET", "list", i * 7_919 % ELEMENTS // 2, f"middle {i}"),
    lambda i: to_set([ELEMENTS + i]),
    lambda i: ("SREM", "set", element(i * 7_919 % ELEMENTS)),
    lambda i: ("HSET", "hash", element(i * 7_919 % ELEMENTS), f"new {i}"),
    lambda i: ("HDEL", "hash", element(i * 104_729 % ELEMENTS)),
    lambda i: ("ZADD", "zset", i % 99, element(i * 7_919 % ELEMENTS)),
    lambda i: ("ZPOPMIN", "zset"),
    lambda i: ("XADD", "stream", "*", "name", f"new {i}"),
    lambda i: ("XTRIM", "stream", "MAXLEN", ELEMENTS),
    lambda i: ("XREADGROUP", "GROUP", "workers", f"consumer {i % 9}", "COUNT", 3, "STREAMS",
               "stream", ">"),
]

# All of each, sorted where it has no order.
LOOKS = {
    "string": (("GET", "string"), lambda value: value),
    "list": (("LRANGE", "list", 0, -1), lambda value: value),
    "set": (("SMEMBERS", "set"), sorted),
    "hash": (("HGETALL", "hash"), lambda value: sorted(zip(value[::2], value[1::2]))),
    "zset": (("ZRANGE", "zset", 0, -1, "WITHSCORES"), lambda value: value),
    "stream": (("XRANGE", "stream", "-", "+"), lambda value: value),
    "group": (("XPENDING", "stream", "workers", "-", "+", 1_000_000),
              lambda value: [(entry[0], entry[1], entry[3]) for entry in value]),
}


class Changer(threading.Thread):
    """Changes all of them until it is told to stop."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.client = node.client()
        self.changes, self.errors = 0, []
        self.is_over = threading.Event()

    def run(self):
        while not self.is_over.is_set() and not self.errors:
            words = CHANGES[self.changes % len(CHANGES)](self.changes)
            try:
                reply = self.client.ask(*words).raw
            except (OSError, Closed) as error:
                reply = b"-" + repr(error).encode()
            # A machine that is busy for seconds costs a node its lease: nothing was done.
            if reply.startswith(b"-") and b"cannot reach a majority" not in reply:
                self.errors.append((words[0], reply))
            self.changes += 1
        self.client.close()

    def end(self):
        self.is_over.set()
        self.join(30)


class Large(ClusterTest):
    SHAPE = SHARDED

    def fill(self, node):
        client = node.client()
        for first in range(0, ELEMENTS, AT_ONCE):
            numbers = range(first, first + AT_ONCE)
            for add in (to_string, to_list, to_set, to_hash, to_zset):
                client.call(*add(numbers))
            client.pipeline([("XADD", "stream", "*", "name", element(number))
                             for number in numbers])
        client.call("XGROUP", "CREATE", "stream", "workers", "0")
        client.call("XREADGROUP", "GROUP", "workers", "first", "COUNT", 20_000, "STREAMS", "stream",
                    ">")
        client.close()

    def contents(self, node):
        client = node.client()
        found = {}
        for name, (words, arranged) in LOOKS.items():
            found[name] = arranged(client.call(*words))
        client.close()
        return found

    def watch(self, cluster, lost):
        """Notes who takes whom for down; True when nothing moves any more."""
        for node in cluster.up:
            lost.update((node.name, *state) for state in node.states()
                             if state[1] == "DOWN")
        return all((node.ask("CLUSTER", "PLAN") or {}).get("state") == "settled"
                   for node in cluster.up)

    def test_a_newcomer_takes_large_values_that_change(self):
        cluster = self.cluster(2)
        first, second = cluster.nodes
        cluster.wait_takes_streams()
        self.fill(first)
        changer = Changer(second)
        changer.start()
        lost = set()
        newcomer = cluster.add()
        newcomer.begin()
        cluster.wait(lambda: newcomer.state_of("n3") == "ALIVE", "it is let in", JOIN_S)
        cluster.wait(lambda: self.watch(cluster, lost), "it has its copies", COPIES_S)
        changer.end()
        self.assertEqual(changer.errors, [])
        self.assertGreater(changer.changes, len(CHANGES))
        self.assertEqual(lost, set())

        # Alone it answers from what it took.
        before = self.contents(first)
        for node in (first, second):
            self.assertEqual(newcomer.ask("CLUSTER", "LEAVE", node.name), "OK")
            self.assertEqual(node.wait_for_the_end(LEAVE_S), 0)
        after = self.contents(newcomer)
        for name, value in before.items():
            self.assertTrue(after[name] == value, f"{name} is another one")


if __name__ == "__main__":
    unittest.main()
