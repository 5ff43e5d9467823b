"""What befalls a cluster whose nodes have a network of their own.

Each fault takes the cluster, the node that it aims at, and a random.Random. It returns the nodes
that may be unavailable meanwhile, and a function that ends it.
"""

import itertools
import os
import shutil
import time

from support.cluster import LEAVE_S
from support.power_cut import PowerCut

FLICKERS = 8
FLICKER_S = (0.05, 0.6)
OUTAGE_S = 3.0  # of a fault during which no progress is promised; longer than a failover


def prepare_power_cuts(node):
    """REQUIRES: it has no data, and does not run."""
    side = os.path.join(node.folder, "side")
    shutil.rmtree(side, ignore_errors=True)
    os.mkdir(node.data)
    node.power = PowerCut(node.data, side)
    node.environment.update(node.power.environment())


def kill(cluster, node, draw):
    node.kill()
    return [node], node.begin


def hold(cluster, node, draw):
    node.hold()
    return [node], node.release


def cut_off(cluster, node, draw):
    cluster.network.cut(node.place)
    return [node], lambda: cluster.network.mend(node.place)


def cut_power(cluster, node, draw):
    """Of all nodes at once: what they had not synced is gone."""
    return cluster.nodes, switch_off(cluster.nodes, None)


def tear(cluster, node, draw):
    """Like cut_power, but any part of what was not synced is gone."""
    return cluster.nodes, switch_off(cluster.nodes, draw)


def tear_one(cluster, node, draw):
    return [node], switch_off([node], draw)


def switch_off(nodes, draw):
    for node in nodes:
        node.kill()
    for node in nodes:
        node.power.cut(draw)
        node.environment.update(node.power.environment())

    def start():
        for node in nodes:
            node.begin()

    return start


def split(cluster, node, draw):
    """Into a majority, and a minority with the node."""
    few = [node, *draw.sample(cluster.others(node), (len(cluster.nodes) - 1) // 2 - 1)]
    return few, separate(cluster, itertools.product(few, cluster.others(*few)))


def bridge(cluster, node, draw):
    """Two halves reach each other only through one node, which is not this one."""
    others = draw.sample(cluster.others(node), len(cluster.nodes) - 2)
    middle = len(others) // 2
    mend = separate(cluster, itertools.product([node, *others[:middle]], others[middle:]))
    time.sleep(OUTAGE_S)
    return cluster.nodes, mend


def isolate_all(cluster, node, draw):
    mend = separate(cluster, itertools.combinations(cluster.nodes, 2))
    time.sleep(OUTAGE_S)
    return cluster.nodes, mend


def disturb(cluster, node, draw):
    """The node's messages are lost, late and duplicated."""
    for rule in (("DROP", 20), ("DELAY", 60, 40), ("DUPLICATE", 2)):
        node.call("FAULT", *rule)
    time.sleep(OUTAGE_S)
    return cluster.nodes, lambda: node.call("FAULT", "CLEAR")


def deafen(cluster, node, draw):
    """One node is heard and hears nobody."""
    return [node], lose(cluster, [(other, node) for other in cluster.others(node)])


def silence(cluster, node, draw):
    """One node hears the others, and nobody hears it."""
    return [node], lose(cluster, [(node, other) for other in cluster.others(node)])


def flicker(cluster, node, draw):
    """Nodes are cut off for moments: commands and their answers are under way then."""
    for _ in range(FLICKERS):
        _, mend = cut_off(cluster, draw.choice(cluster.nodes), draw)
        time.sleep(draw.uniform(*FLICKER_S))
        mend()
    return [], lambda: None


def replace(cluster, node, draw):
    """A node leaves, and joins again without any data."""
    node.is_wanted = False
    node.ask("CLUSTER", "LEAVE")
    node.wait_for_the_end(LEAVE_S)
    node.wipe()
    prepare_power_cuts(node)
    node.seeds = [cluster.others(node)[0].cluster_address]
    return [node], node.begin


def separate(cluster, pairs):
    return lose(cluster, [way for one, other in pairs for way in ((one, other), (other, one))])


def lose(cluster, ways):
    """What the first node of each pair sends to the second one vanishes."""
    for sender, receiver in ways:
        cluster.network.lose(sender.place, receiver.place)

    def mend():
        for sender, receiver in ways:
            cluster.network.mend_between(sender.place, receiver.place)

    return mend


USUAL = (kill, hold, cut_off, cut_power)
ALL = (*USUAL, tear, tear_one, split, bridge, isolate_all, disturb, deafen, silence, flicker,
       replace)
