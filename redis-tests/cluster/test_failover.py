"""One node of three is lost: clients of the other two see a pause, no error and exact replies.

Each client works on keys of its own, so every reply is known in advance. A command that is lost,
runs twice or runs out of order changes a reply.
"""

from support.cluster import SHARDED
from support.fixtures.failover import FailoverTest, kill


# A workload returns its round `n` (from 1) on keys that begin with `key`: (command, reply) pairs.


# In these, one command blocks until the command behind it has come from another connection.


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


class OnlyPrimary(FailoverTest):
    def test_it_is_killed_and_its_successor_is_frozen(self):
        self.start()
        self.lose_primary(kill)
        self.lose_primary(freeze)
        self.assert_no_failures()


class OneAfterAnother(FailoverTest):
    def test_a_killed_follower_a_frozen_leader_and_a_follower_that_is_cut_off(self):
        self.start(*SHARDED)
        self.lose_follower(kill)
        self.lose_leader(freeze)
        self.lose_follower(cut_off)
        self.assert_no_failures()


class Restart(FailoverTest):
    def test_a_killed_primary_that_starts_again_at_once(self):
        self.start(*SHARDED)
        self.lose_follower(restart)
        self.assert_no_failures()


class Soak(FailoverTest):
    def start(self, *arguments):
        """A node has to regain its partitions after each fault, although it is flapping."""
        super().start("--degraded-latency", "0", *arguments)

    def test_every_fault_at_the_leader_and_at_a_follower(self):
        self.start(*SHARDED)
        for fault in (kill, restart, freeze, cut_off):
            self.lose_leader(fault)
            self.lose_follower(fault)
        self.assert_no_failures()

    def test_the_primary_of_the_only_partition(self):
        self.start()
        for fault in (kill, kill, restart, freeze, cut_off):
            self.lose_primary(fault)
        self.assert_no_failures()
