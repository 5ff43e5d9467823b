"""What the parts of `scripts/bench replication` share: clusters that are ready, load on them."""

import collections
import os
import subprocess

import load  # noqa: F401: sets the path
from support.harness import ROOT

CONNECTIONS = 50
PATIENCE_S = 60.0

Said = collections.namedtuple("Said", "rounds rate p50_us p99_us errors")


def is_settled(node):
    plan = node.ask("CLUSTER", "PLAN") or {}
    return plan.get("state") == "settled"


def started(cluster, count):
    cluster.begin(count)
    cluster.wait_agreed(count, PATIENCE_S)
    cluster.wait(lambda: is_settled(cluster.nodes[0]), "settled", PATIENCE_S)


class Rounds:
    """quoris_rounds: connections to these ports that send the texts, each until its replies are
    there. `rate`: rounds a second; 0: as many as there can be."""

    def __init__(self, ports, seconds, replies, *texts, rate=0, connections=CONNECTIONS):
        self.process = subprocess.Popen(
            [os.path.join(ROOT, "build/release/quoris_rounds"), "-r", str(rate),
             ",".join(map(str, ports)), str(connections), str(seconds), str(replies), *texts],
            stdout=subprocess.PIPE, text=True)

    def result(self):
        """Waits for the end of it."""
        output, _ = self.process.communicate()
        assert output, "a connection was closed"
        count, took_s, p50, p99, errors = output.split()
        return Said(int(count), int(count) / float(took_s), int(p50), int(p99), int(errors))

    def end(self):
        self.process.terminate()
        return self.result()
