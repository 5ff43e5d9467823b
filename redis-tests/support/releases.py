"""The server of the previous release, which scripts/older-release builds."""

import os
import shutil
import unittest

from support.cluster import DOWN_S, JOIN_S, LEAVE_S
from support.harness import ROOT

PREVIOUS_RELEASE = "0.7.0"
PREVIOUS_COMMIT = "7a5ee944"
PREVIOUS_BINARY = os.path.join(ROOT, f"build/older/quoris-{PREVIOUS_RELEASE}")


def older_release():
    """Returns the path of its binary, or skips the test."""
    if not os.path.exists(PREVIOUS_BINARY):
        raise unittest.SkipTest(f"release {PREVIOUS_RELEASE} is not built: run"
                                f" scripts/older-release {PREVIOUS_RELEASE} in a clone with the"
                                " full git history")
    return PREVIOUS_BINARY


def start_release(cluster, binary, count):
    """Starts the first nodes of a cluster, and returns the cluster when it serves."""
    for node in [cluster.add() for _ in range(count)]:
        node.binary = binary
        node.begin()
    cluster.wait_agreed(count, JOIN_S)
    cluster.wait_settled()
    cluster.wait_formed()
    cluster.wait_takes_transactions()
    return cluster


def roll_back(cluster, node):
    """Returns a member to the previous release, as docs/cluster.md says. It refills from the
    others, and has a new node number afterwards."""
    others = cluster.others(node)
    cluster.wait_settled()
    old_numbers = set(others[0].members())
    assert node.terminate() == 0, node.tail()
    aside = node.data + ".upgraded"
    shutil.rmtree(aside, ignore_errors=True)
    os.rename(node.data, aside)
    node.seeds = [other.cluster_address for other in others]
    node.binary = older_release()
    node.begin()
    cluster.wait(lambda: set(others[0].members()) - old_numbers, "it has joined", DOWN_S + LEAVE_S)
    cluster.wait_agreed(len(cluster.nodes), DOWN_S + 2 * LEAVE_S)
    cluster.wait_settled(LEAVE_S)
    cluster.wait(lambda: b"newcomer-waiting" not in node.call("INFO", "conditions"), "it is ready",
                 JOIN_S)
