"""Servers of earlier releases, which scripts/older-release builds."""

import os
import unittest

from support.cluster import JOIN_S
from support.harness import ROOT


def older_release(version):
    """Returns the path of its binary, or skips the test."""
    binary = os.path.join(ROOT, f"build/older/quoris-{version}")
    if not os.path.exists(binary):
        raise unittest.SkipTest(f"release {version} is not built: run scripts/older-release"
                                f" {version} in a clone with the full git history")
    return binary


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
