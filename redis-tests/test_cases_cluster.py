"""The transcripts in cases/ once more, with three nodes in Quoris's place: a test per section and
protocol. The oracle stays a single redis-server: Redis 7.0, except for `!newer` sections.

The cluster has one partition, so any keys go together. Its data is asked by way of a node that has
to pass each command on; what a node tells of itself, by way of the one that runs them.

CASES_NODES: how many nodes (3).
"""

import glob
import os
import re
import unittest

from cluster import Cluster
from harness import need_oracle, start_oracle
from oracles import FALLBACK, has_newer_oracle, start_newest_oracle
from resp import as_bytes
from test_cases import CASES
from transcript import CaseFile, Player

NODES = int(os.environ.get("CASES_NODES", "3"))

# What a cluster doesn't have, or has otherwise: its mode, replicas, a log that can't be turned off,
# scripts that a node forgets and others know.
NOT_IN_A_CLUSTER = re.compile(
    r"\b(HELLO|WAIT|WAITAOF|appendonly|no-cluster|SCRIPT FLUSH)\b"
    r"|cluster-enabled", re.IGNORECASE)

# In these files and sections it counts where a command runs: in settings, figures, pauses, what a
# script was refused, and events of one's own commands, which come before the reply only there.
ABOUT_A_NODE = {"config", "connection", "protocol", "pubsub_resp3", "server", "tracking",
                "tracking_resp3", "ACL LOG", "DEBUG in scripts, if that is allowed"}

# Clients that keep values hear of the changes of a transaction, or of a FLUSHALL behind it, in one
# message there, and of what a command that waits takes before its reply; connections between nodes
# are clients too. test_cluster_tracking.py has more.
OTHERWISE_IN_A_CLUSTER = {
    "messages go to another connection", "a transaction sees its own changes first",
    "a client that is closed keeps nothing", "a command that waits is answered first",
}


def is_setting(words):
    return [as_bytes(word).upper() for word in words[:2]] == [b"CONFIG", b"SET"]


class Entrance:
    """A node in the place of a server: settings are made on the other nodes too."""

    def __init__(self, node, others):
        self.node = node
        self.others = [other.client() for other in others]

    def close(self):
        for other in self.others:
            other.close()

    def client(self, protocol=2):
        client = self.node.client(protocol)
        send = client.send

        def send_to_all(*words):
            if is_setting(words):
                for other in self.others:
                    other.ask(*words)
            send(*words)

        client.send = send_to_all
        return client


class ClusterCases(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        need_oracle()
        cls.nodes = Cluster("--partitions", "1", "--enable-debug-command", "yes")
        cls.addClassCleanup(cls.nodes.remove)
        cls.nodes.start(NODES)
        cls.oracle = start_oracle("--enable-debug-command", "yes")
        cls.addClassCleanup(cls.oracle.stop)
        cls.newer_oracle = start_newest_oracle("--enable-debug-command", "yes")
        cls.addClassCleanup(cls.newer_oracle.stop)

    def entrance(self, is_primary):
        """Asked each time, for another node may have taken over."""
        nodes = self.nodes.nodes
        primary = self.nodes.primary_of("any")
        node = next(node for node in nodes[::-1] if (node is primary) == is_primary)
        return Entrance(node, [other for other in nodes if other is not node])

    def play(self, section, protocol, by_primary):
        if section.needs == "newer" and not has_newer_oracle():
            self.skipTest(FALLBACK)
        oracle = self.newer_oracle if section.needs == "newer" else self.oracle
        entrance = self.entrance(by_primary)
        self.addCleanup(entrance.close)
        player = Player(entrance, oracle, protocol)
        player.play(section)
        for server in (entrance, oracle):  # the section may have ended before it did so itself
            with server.client() as client:
                client.ask("CLIENT", "UNPAUSE")
        if player.differences:
            self.fail("\n  ".join([f"{len(player.differences)} differences", *player.differences]))


def sections_of(path):
    """Each up to its first line that makes no sense in a cluster: later ones may build on it."""
    is_tracking = "tracking" in os.path.basename(path)  # a cluster's SWAPDB invalidates all keys
    for place, section in enumerate(CaseFile(path).sections):
        if section.title in OTHERWISE_IN_A_CLUSTER:
            continue
        stop = next((at for at, (_, line) in enumerate(section.lines)
                     if NOT_IN_A_CLUSTER.search(line) or (is_tracking and "SWAPDB" in line)),
                    len(section.lines))
        section.lines = section.lines[:stop]
        if section.lines:
            yield place, section


def add_tests(path):
    name, cases = os.path.basename(path)[:-4], CaseFile(path)
    if cases.arguments:  # servers of their own
        return
    for place, section in sections_of(path):
        title = re.sub(r"\W+", "_", section.title).strip("_")
        for protocol in cases.protocols:
            def test(self, section=section, protocol=protocol):
                self.play(section, protocol, not ABOUT_A_NODE.isdisjoint({name, section.title}))

            setattr(ClusterCases, f"test_{name}_{place:02}_{title}_RESP{protocol}", test)


for case_path in sorted(glob.glob(os.path.join(CASES, "*.txt"))):
    add_tests(case_path)
