"""Random sessions (test_random.py) through one node of a cluster, beside a single Redis.

Replies, keyspace events and the keys at the end must agree. Statistics and MONITOR are not
compared, because each node has its own. In the Balanced classes several clients block, each on
another node.
"""

import collections
import dataclasses
import unittest

from support.cluster import SHARDED, Cluster
from support.cluster_entrance import BARRIER, Entrance
from support.compare import Pair
from support.generators.cluster_words import ClusterWords
from support.generators.random_commands import SessionMaker
from support.generators.session_player import Difference, Play, Sessions
from support.harness import need_oracle, start_oracle


def replace_queued_hellos(steps):
    """In a cluster a queued HELLO runs after the data commands (docs/compatibility.md)."""
    in_multi = set()
    for step in steps:
        for command in step.commands:
            if command.name == b"MULTI":
                in_multi.add(step.connection)
            elif command.name in (b"EXEC", b"DISCARD") and len(command.words) == 1:
                in_multi.discard(step.connection)
            elif command.name == b"HELLO" and step.connection in in_multi:
                command.words, command.how = [b"PING"], "exact"


class ClusterSessionMaker(SessionMaker):
    WORDS = ClusterWords
    QUIET_PERCENT = 0  # nothing tells when a command without a reply has ended


class ClusterPlay(Play):
    ORDERS_EVENTS = False  # each primary sends its own

    def _answered(self, pair, command):
        if pair.theirs.silent():
            self.admin.ours.pipeline(BARRIER)
            return super()._answered(pair, command)
        self._judge(command, *pair.read())
        return True

    def _compare_counters(self):
        pass

    def _compare_events(self):
        self._both("CONFIG", "SET", "notify-keyspace-events", "")
        self.listener.theirs.send("PING")
        theirs = []
        while b"pmessage" in (event := self.listener.theirs.read(pushes=True)).raw:
            theirs.append(event.raw)
        missing = collections.Counter(theirs)
        for wanted in theirs:
            event = self.listener.ours.read(pushes=True).raw
            if self.ORDERS_EVENTS and event != wanted:
                raise Difference(f"EVENTS\n    quoris {event}\n    redis  {wanted}")
            missing[event] -= 1
            if missing[event] < 0:
                raise Difference(f"EVENTS\n    only in quoris {event}")
        self.admin.ours.pipeline(BARRIER)
        self.listener.ours.send("PING")
        if b"pmessage" in (event := self.listener.ours.read(pushes=True).raw):
            raise Difference(f"EVENTS\n    only in quoris {event}")


class OnePartitionPlay(ClusterPlay):
    ORDERS_EVENTS = True


class BalancedPlay(ClusterPlay):
    def _connect_for_step(self):
        nodes = self.servers[0].cluster.nodes
        return Pair(nodes[len(self.ids) % len(nodes)], self.servers[1], 2)

    def _wait(self, wait):
        super()._wait(dataclasses.replace(wait, waiters=3 * wait.waiters,
                                          how_ended=3 * [wait.how_ended[0] or []]))

    def _answered(self, pair, command):
        for client in self.servers[0].others:
            client.pipeline(BARRIER)
        return super()._answered(pair, command)


class ClusterSessions(Sessions):
    PLAY = ClusterPlay
    ROUNDS = 10
    SHAPE = SHARDED

    @classmethod
    def setUpClass(cls):
        need_oracle()
        # In this mode HELLO and ROLE answer as a single Redis does.
        nodes = Cluster(*cls.SHAPE, "--cluster-client-mode", "single", *cls.ARGUMENTS)
        cls.addClassCleanup(nodes.remove)
        nodes.start(cls.NODES)
        nodes.wait_takes_transactions()
        node = nodes.others(nodes.sequencer())[-1]
        node.hang_up()  # a session counts the node's connections
        cls.quoris = Entrance(nodes, node)
        cls.addClassCleanup(cls.quoris.close)
        cls.oracle = start_oracle(*cls.ARGUMENTS)
        cls.addClassCleanup(cls.oracle.stop)

    def make_session(self, seed, steps):
        session = ClusterSessionMaker(seed, steps).session
        session.monitor = False
        replace_queued_hellos(session.steps)
        return session


class OnePartition(ClusterSessions, unittest.TestCase):
    NODES, SEED, SHAPE, PLAY = 3, 10_000, (), OnePartitionPlay


class ThreeNodes(ClusterSessions, unittest.TestCase):
    NODES, SEED = 3, 30_000


class FiveNodes(ClusterSessions, unittest.TestCase):
    NODES, SEED = 5, 50_000


class BalancedOnePartition(ClusterSessions, unittest.TestCase):
    NODES, SEED, SHAPE, PLAY = 3, 20_000, (), BalancedPlay


class BalancedSharded(ClusterSessions, unittest.TestCase):
    NODES, SEED, PLAY = 3, 40_000, BalancedPlay


class Soak(ClusterSessions, unittest.TestCase):
    NODES, SEED, ROUNDS = 5, 70_000, 150
