"""One node of three is lost: clients of the other two see a pause, no error and exact replies.

Each client works on keys of its own, so every reply is known in advance. A command that is lost,
runs twice or runs out of order changes a reply.
"""

import collections
import hashlib
import itertools
import threading
import time

from cluster import RETURN_S, ClusterTest
from resp import DEADLINE_S, Closed, encode

DEPTH = 4  # rounds of a workload in one pipeline, for each partition
ROUNDS = 5  # of each client, in each phase of an outage
IDLE_S = 0.05  # between rounds while a node returns, which leaves it the CPU


# A workload returns its round `n` (from 1) on keys that begin with `key`: (command, reply) pairs.

def increments(key, n):
    return [(("INCR", key), n)]


def reads_before_writes(key, n):
    """The retry of a command that changed nothing must not see the write behind it."""
    return [(("GET", key), b"%d" % (n - 1) if n > 1 else None),
            (("INCR", key), n),
            (("SET", key + "lock", n, "NX"), b"OK"),
            (("SET", key + "lock", 0, "NX"), None),
            (("GETDEL", key + "lock"), b"%d" % n)]


def pops(key, n):
    first, second = b"%da" % n, b"%db" % n
    return [(("RPUSH", key, first, second), 2),
            (("LPOP", key), first),
            (("BLPOP", key, 0), [key.encode(), second]),
            (("LPOP", key), None)]


def transactions(key, n):
    return [(("MULTI",), b"OK"),
            (("INCR", key), b"QUEUED"),
            (("DECR", key + "other"), b"QUEUED"),
            (("EXEC",), [n, -n])]


def scripts(key, n):
    script = "return {redis.call('INCR', KEYS[1]), redis.call('INCRBY', KEYS[1], 2)}"
    by_hash = ("EVALSHA", hashlib.sha1(script.encode()).hexdigest())
    call = ("EVAL", script) if n % 4 == 1 else by_hash
    return [((*call, 1, key), [3 * n - 2, 3 * n])]


def group_reads(key, n, *options):
    entry = b"%d-0" % n
    create = [(("XGROUP", "CREATE", key, "group", 0, "MKSTREAM"), b"OK")] if n == 1 else []
    return [*create,
            (("XADD", key, entry, "field", "value"), entry),
            (("XREADGROUP", "GROUP", "group", "reader", "COUNT", 1, *options, "STREAMS", key, ">"),
             [[key.encode(), [[entry, [b"field", b"value"]]]]]),
            (("XACK", key, "group", entry), 1)]


# In these, one command blocks until the command behind it has come from another connection.

def blocked_pops(key, n):
    return [(("BLPOP", key, 0), [key.encode(), b"%d" % n]), (("RPUSH", key, n), 1)]


def blocked_group_reads(key, n):
    *create, add, read, acknowledge = group_reads(key, n, "BLOCK", 0)
    return [*create, read, add, acknowledge]


class Worker(threading.Thread):
    """Runs one workload, one command at a time. After a failure it goes on with new keys."""

    prefixes = itertools.count()
    depth = 1

    def __init__(self, workload, nodes, tags):
        super().__init__(name=f"{type(self).__name__} {workload.__name__}", daemon=True)
        self.workload, self.nodes, self.tags = workload, nodes, tags
        self.rounds, self.longest_pause_s, self.idle_s = 0, 0.0, 0.0
        self.answered_at = time.monotonic()
        self.failures = []
        self.stopping = threading.Event()

    def exchange(self, commands, client, _other):
        """Yields the index and the reply of each command."""
        for index, command in enumerate(commands):
            yield index, client.ask(*command)

    def run(self):
        while not self.stopping.is_set():
            try:
                with self.nodes[0].client() as client, self.nodes[1].client() as other:
                    self.run_until_failure(client, other)
            except (OSError, Closed, AssertionError) as error:
                self.failures.append(f"no reply: {error!r}")
                return

    def run_until_failure(self, client, other):
        prefix = next(self.prefixes)
        for first in itertools.count(1, self.depth):
            steps = [step for n in range(first, first + self.depth) for tag in self.tags
                     for step in self.workload(f"{tag}{prefix}:", n)]
            for index, reply in self.exchange([step[0] for step in steps], client, other):
                command, expected = steps[index]
                if reply.plain() != expected:
                    got = reply.value.decode() if reply.is_error else reply.plain()
                    self.failures.append(f"{command[0]}: {got}" if reply.is_error else
                                         f"{command}: {got}, but expected {expected}")
                    return
            self.longest_pause_s = max(self.longest_pause_s, time.monotonic() - self.answered_at)
            self.rounds += 1
            if self.stopping.wait(self.idle_s):
                return
            self.answered_at = time.monotonic()


class Pipelining(Worker):
    depth = DEPTH

    def exchange(self, commands, client, _other):
        client.send_raw(b"".join(map(encode, commands)))
        for index in range(len(commands)):
            yield index, client.read()


class Blocking(Worker):
    def exchange(self, commands, client, other):
        blocked = None
        for index, command in enumerate(commands):
            if command[0] in ("BLPOP", "XREADGROUP"):
                client.send(*command)
                blocked = index
                continue
            yield index, other.ask(*command)
            if blocked is not None:
                yield blocked, client.read()
                blocked = None


def is_in_sync(node):
    counts = dict(pair.split("=") for pair in node.info("replication")["replicas_here"].split(","))
    return counts["in_sync"] == counts["replicas"]


def kill(node, _others):
    node.kill()
    return node.begin


def restart(node, _others):
    """As a supervisor does it: the node is back before it is replaced."""
    node.kill()
    node.begin()
    return lambda: None


def freeze(node, _others):
    node.hold()
    return node.release


def cut_off(node, others):
    node.call("FAULT", "PARTITION", *[other.name for other in others])
    return lambda: node.call("FAULT", "CLEAR")


class FailoverTest(ClusterTest):
    def start(self, *arguments):
        self.nodes = self.cluster(3, *arguments)
        self.nodes.wait_takes_streams()
        self.failures = collections.Counter()
        self.victim = None

    def wait_in_sync(self):
        """Returns the Raft leader."""
        self.nodes.wait_agreed(3)
        self.nodes.wait_settled()
        self.nodes.wait(lambda: all(map(is_in_sync, self.nodes.up)), "all replicas are in sync",
                        RETURN_S)
        return self.nodes.wait_agreed(3)

    def start_workers(self):
        """All use keys whose primary is the victim; pipelines also use the other primaries."""
        tags = {self.nodes.primary_of(tag): tag for tag in (f"{{{i}}}" for i in range(64))}
        own = [tags.get(self.victim) or next(iter(tags.values()))]
        workloads = (increments, reads_before_writes, pops, transactions, scripts, group_reads)
        kinds = [*((Worker, workload, own) for workload in workloads),
                 *((Pipelining, workload, list(tags.values())) for workload in workloads),
                 (Blocking, blocked_pops, own), (Blocking, blocked_group_reads, own)]
        orders = itertools.cycle(itertools.permutations(self.nodes.others(self.victim)))
        workers = [kind(workload, next(orders), used) for kind, workload, used in kinds]
        for worker in workers:
            self.addCleanup(worker.stopping.set)
            worker.start()
        return workers

    def wait_for_rounds(self, workers):
        goals = {worker: worker.rounds + ROUNDS for worker in workers}
        self.nodes.wait(lambda: all(worker.rounds >= goal or not worker.is_alive()
                                    for worker, goal in goals.items()),
                        "all clients make progress", 2 * DEADLINE_S)

    def lose(self, fault, choose):
        """One outage under load, from the fault until the node is in sync again."""
        leader = self.wait_in_sync()
        self.victim = choose(leader)
        workers = self.start_workers()
        self.wait_for_rounds(workers)
        bring_back = fault(self.victim, self.nodes.others(self.victim))
        self.wait_for_rounds(workers)
        for worker in workers:
            worker.idle_s = IDLE_S
        bring_back()
        self.wait_in_sync()
        self.wait_for_rounds(workers)
        for worker in workers:
            worker.stopping.set()
        outage = f"{fault.__name__} of {'the leader' if self.victim is leader else 'a follower'}"
        for worker in workers:
            worker.join()
            self.failures.update(f"{outage}, {worker.name}, {text}" for text in worker.failures)
        print(f"{outage}: longest pause {max(each.longest_pause_s for each in workers):.2f} s")

    def lose_leader(self, fault):
        self.lose(fault, lambda leader: leader)

    def lose_follower(self, fault):
        """Never the node that has just returned: that one has to take over now."""
        self.lose(fault, lambda leader: self.nodes.others(leader, self.victim)[0])

    def assert_no_failures(self):
        if self.failures:
            self.fail("\n".join(f"{count} x {text}" for text, count in self.failures.items()))


class OneAfterAnother(FailoverTest):
    def test_a_killed_follower_a_frozen_leader_and_a_follower_that_is_cut_off(self):
        self.start()
        self.lose_follower(kill)
        self.lose_leader(freeze)
        self.lose_follower(cut_off)
        self.assert_no_failures()


class Restart(FailoverTest):
    def test_a_killed_primary_that_starts_again_at_once(self):
        self.start()
        self.lose_follower(restart)
        self.assert_no_failures()


class Soak(FailoverTest):
    def start(self, *arguments):
        """A node has to regain its partitions after each fault, although it is flapping."""
        super().start("--degraded-latency", "0", *arguments)

    def test_every_fault_at_the_leader_and_at_a_follower(self):
        self.start()
        for fault in (kill, restart, freeze, cut_off):
            self.lose_leader(fault)
            self.lose_follower(fault)
        self.assert_no_failures()

    def test_the_primary_of_the_only_partition(self):
        self.start("--partitions", "1")
        for fault in (kill, kill, restart, freeze, cut_off):
            self.lose(fault, lambda _leader: self.nodes.primary_of("any"))
        self.assert_no_failures()
