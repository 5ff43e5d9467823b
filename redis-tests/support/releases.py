"""The server of the previous release, which scripts/older-release builds."""

import os
import unittest

from support.cluster import JOIN_S
from support.harness import ROOT

PREVIOUS_RELEASE = "0.6.0"
PREVIOUS_COMMIT = "fdd99b31"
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
