"""The transcripts in cases/ through a cluster: a test per section and protocol.

The oracle stays a single redis-server: Redis 7.0, except for `!newer` sections. Keys have no hash
tags, so in the sharded clusters most commands on several keys are transactions across partitions.
The Balanced classes put the connections of a section on different nodes; the others use one node.
"""

import glob
import os
import re
import unittest

from support.cluster import SHARDED, Cluster
from support.cluster_entrance import BARRIER, Balancer, Entrance
from support.harness import need_oracle, start_oracle
from support.oracles import FALLBACK, has_newer_oracle, start_newest_oracle
from support.transcript import CASES, CaseFile, Player

# Differences that every cluster has: its mode, replicas, and a log that can't be turned off.
EXPECTED = re.compile(
    r"^line \d+: .*(\bWAIT(AOF)? |appendonly|no-cluster|cluster-enable|MYSHARDID|ACL SAVE)"
    r"|\n +quoris .*mode\\r\\n\$7\\r\\ncluster")

# These files and sections depend on the node that runs a command. With one partition they are
# played at its primary.
ABOUT_A_NODE = {"config", "connection", "protocol", "pubsub_resp3", "server", "tracking",
                "tracking_resp3", "ACL LOG"}

# Sections that no cluster passes.
# docs/internals/upstream-tests.md and docs/compatibility.md say why.
NOT_IN_A_CLUSTER = {
    # They wait for their write to commit, and then follow the reply, as in Redis 7.2.
    "pubsub_resp3": {"events of one's own commands come before the reply"},
    "tracking": {"messages go to another connection", "a transaction sees its own changes first",
                 "a client that is closed keeps nothing"},
    "tracking_resp3": {"messages come between replies", "a command that waits is answered first"},
}

NOT_WITH_PARTITIONS = {
    # Logs and statistics are those of one node.
    "acl": {"ACL LOG"},
    "server": {"SLOWLOG keeps commands", "SLOWLOG trims arguments", "INFO",
               "INFO errorstats counts by code"},
    # The first key in the command's order is served, as in Redis 7.2.
    "blocking": {"one that waits for many keys gets the one that was filled first",
                 # Each primary sends its own events and invalidations.
                 "keyspace events of those who are served"},
    "tracking": {"messages to prefixes", "one's own changes are left out on demand",
                 "what was asked for key by key", "scripts", "a client that is away"},
    "tracking_resp3": {"one's own changes come behind the reply", "prefixes",
                       "another connection takes the messages"},
}

# CLIENT KILL with these filters closes only the connections of its own node (docs/clients.md).
NOT_BALANCED = {"acl": {"logging in"}, "pubsub": {"CLIENT KILL TYPE pubsub"}}


class ClusterPlayer(Player):
    """Lets a command that will block reach its keys before the transcript goes on."""

    def settle(self):
        self.admin.ours.pipeline(BARRIER)

    def _do_silent(self, words):
        if self.has_blocking_commands:
            self.settle()
        super()._do_silent(words)

    def play(self, section):
        self.has_blocking_commands = any(
            re.match(r"!send (@\d+ )?(B[LRZ]|XREAD)", line) for _, line in section.lines)
        super().play(section)


class BalancedPlayer(ClusterPlayer):
    def settle(self):
        self.servers[0].settle()

    def _play_line(self, line):
        if "PUBLISH" in line.upper():
            self.servers[0].share_subscriptions()
        super()._play_line(line)


class ClusterCases:
    """A subclass says which cluster it is, and gets its tests from add_tests()."""

    NODES = 3
    ARGUMENTS = SHARDED
    PROTOCOLS = (2, 3)
    LEFT_OUT = (NOT_IN_A_CLUSTER, NOT_WITH_PARTITIONS)
    AT_SEQUENCER = False
    PLAYER = ClusterPlayer

    @classmethod
    def setUpClass(cls):
        need_oracle()
        cls.nodes = Cluster(*cls.ARGUMENTS, "--enable-debug-command", "yes")
        cls.addClassCleanup(cls.nodes.remove)
        cls.nodes.start(cls.NODES)
        cls.nodes.wait_takes_transactions()
        cls.oracle = start_oracle("--enable-debug-command", "yes")
        cls.addClassCleanup(cls.oracle.stop)
        cls.newer_oracle = start_newest_oracle("--enable-debug-command", "yes")
        cls.addClassCleanup(cls.newer_oracle.stop)

    def is_at_sequencer(self, name, section):
        return self.AT_SEQUENCER

    def entrance(self, name, section):
        node = self.nodes.sequencer()  # asked each time, because another node may have taken over
        if not self.is_at_sequencer(name, section):
            node = self.nodes.others(node)[-1]
        return Entrance(self.nodes, node)

    @classmethod
    def plays(cls, name, section):
        return not any(section.title in titles.get(name, ()) for titles in cls.LEFT_OUT)

    def play(self, name, section, protocol):
        if section.needs == "newer" and not has_newer_oracle():
            self.skipTest(FALLBACK)
        oracle = self.newer_oracle if section.needs == "newer" else self.oracle
        entrance = self.entrance(name, section)
        self.addCleanup(entrance.close)
        player = self.PLAYER(entrance, oracle, protocol)
        player.play(section)
        for server in (entrance, oracle):  # the section may have ended before it did so itself
            with server.client() as client:
                client.ask("CLIENT", "UNPAUSE")
        differences = [one for one in player.differences if not EXPECTED.search(one)]
        if differences:
            self.fail("\n  ".join([f"{len(differences)} differences", *differences]))

    @classmethod
    def add_tests(cls, name, cases):
        protocols = [one for one in cases.protocols if one in cls.PROTOCOLS] or cases.protocols
        for place, section in enumerate(cases.sections):
            if not cls.plays(name, section):
                continue
            title = re.sub(r"\W+", "_", section.title).strip("_")
            for protocol in protocols:
                def test(self, section=section, protocol=protocol):
                    self.play(name, section, protocol)

                setattr(cls, f"test_{name}_{place:02}_{title}_RESP{protocol}", test)


class OnePartition(ClusterCases, unittest.TestCase):
    ARGUMENTS = ()
    LEFT_OUT = (NOT_IN_A_CLUSTER,)

    def is_at_sequencer(self, name, section):
        return not ABOUT_A_NODE.isdisjoint({name, section.title})


class ThreeNodes(ClusterCases, unittest.TestCase):
    PROTOCOLS = (2,)


class FiveNodes(ClusterCases, unittest.TestCase):
    NODES, PROTOCOLS = 5, (3,)


class ThreeNodesAtSequencer(ClusterCases, unittest.TestCase):
    PROTOCOLS, AT_SEQUENCER = (3,), True


class FiveNodesAtSequencer(ClusterCases, unittest.TestCase):
    NODES, PROTOCOLS, AT_SEQUENCER = 5, (2,), True


class Balanced:
    PLAYER = BalancedPlayer

    def entrance(self, name, section):
        """The player's own connection comes first, so the section's first one is at the primary."""
        primary = self.nodes.sequencer()
        first, *rest = self.nodes.others(primary)
        return Balancer(self.nodes, [first, primary, *rest])

    @classmethod
    def plays(cls, name, section):
        has_several = any(re.search(r"(^| )@[2-9]", line) for _, line in section.lines)
        return (has_several and ABOUT_A_NODE.isdisjoint({name, section.title})
                and super().plays(name, section))


class BalancedOnePartition(Balanced, ClusterCases, unittest.TestCase):
    ARGUMENTS, PROTOCOLS = (), (2,)
    LEFT_OUT = (NOT_IN_A_CLUSTER, NOT_BALANCED)


class BalancedSharded(Balanced, ClusterCases, unittest.TestCase):
    PROTOCOLS = (3,)
    LEFT_OUT = (*ClusterCases.LEFT_OUT, NOT_BALANCED)


def add_all_tests():
    for path in sorted(glob.glob(os.path.join(CASES, "*.txt"))):
        cases = CaseFile(path)
        if cases.arguments:  # these need servers of their own
            continue
        for each in ClusterCases.__subclasses__():
            each.add_tests(os.path.basename(path)[:-4], cases)


add_all_tests()
