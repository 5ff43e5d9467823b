"""Three nodes under a steady mixed load, to show that nothing grows with age.

Run by `scripts/bench soak`; not a test. The load is a full cache, a job queue, and short
connections that track, subscribe, watch and abandon a wait, all with ever new names. Twice per
period a new node joins and the third node leaves. The figures are those of the two nodes that stay.
A standby and a continuous backup follow, and begin at the first node that leaves.

Exits with 1 if a request fails, a follower needs a second full copy, or a figure's median in the
last third of the run exceeds its median in the middle third by more than its tolerance. The first
third is the warm-up.
"""

import argparse
import contextlib
import itertools
import os
import random
import statistics
import sys
import time

from background import Errors, repeating
from cost import positive, print_head
from followed import Followers
from load import cpu_ns, row
from support.cluster import SHARDED, Cluster

PERIODS = 15
PATIENCE_S = 60
# The disk backlog must be full after the warm-up.
SETTINGS = ("--maxmemory", "48mb", "--maxmemory-policy", "volatile-lru",
            "--repl-backlog-disk-size", "64mb")
TOLERANCES = {"resident MB": 0.05, "heap MB": 0.03, "disk MB": 0.2, "descriptors": 0.1,
              "CPU per request, us": 0.25}


class Load:
    def __init__(self, nodes):
        self.nodes, self.errors, self.requests = nodes, Errors(), 0
        self.numbers = itertools.count()

    def send(self, client, *commands):
        self.requests += len(commands)
        return self.errors.pipeline(client, commands)

    def use_cache(self, client):
        commands = []
        for number in itertools.islice(self.numbers, 50):
            value = b"v" * random.choice((50, 500, 3000))
            commands += [("SET", f"page:{number}", value, "EX", random.choice((5, 3600))),
                         ("GET", f"page:{number - random.randrange(50_000)}")]
        self.send(client, *commands)

    def add_job(self, client):
        job = f"job:{next(self.numbers)}"
        self.send(client, ["MULTI"], ["HSET", job, "state", "new"], ["LPUSH", "jobs", job],
                  ["XADD", "events", "MAXLEN", 1000, "*", "job", job], ["EXEC"])

    def run_job(self, client):
        job, = self.send(client, ["BLMOVE", "jobs", "active", "RIGHT", "LEFT", 1])
        if job.value and not job.is_error:
            self.send(client, ["DEL", job.value], ["LREM", "active", 1, job.value],
                      ["PUBLISH", "done", job.value])

    def visit(self):
        name = f"session:{next(self.numbers)}"
        with random.choice(self.nodes).client(3) as client:
            self.send(client, ["CLIENT", "TRACKING", "ON"], ["GET", name], ["WATCH", name])
            client.send("SUBSCRIBE", name)
            client.send("BLPOP", *(f"{{{name}}}:{queue}" for queue in range(10)), 0)
            time.sleep(0.05)


def replace_third_node(cluster):
    old = cluster.others(*cluster.nodes[:2])[0]
    cluster.add().begin()
    cluster.wait_agreed(4, PATIENCE_S)
    cluster.nodes[0].call("CLUSTER", "LEAVE", old.name)
    old.wait_for_the_end(PATIENCE_S)
    old.wipe()
    cluster.wait_settled(PATIENCE_S)


def disk_bytes(node):
    total = 0
    for entry in os.scandir(node.data):
        with contextlib.suppress(FileNotFoundError):
            total += entry.stat().st_size
    return total


def sample(node):
    return (node.rss_bytes() / 2**20, int(node.info("memory")["used_memory"]) / 2**20,
            disk_bytes(node) / 2**20, len(os.listdir(f"/proc/{node.pid}/fd")))


def run_period(cluster, load, seconds):
    """Returns the period's mean of each figure."""
    def cpu_us():
        return sum(cpu_ns(node.pid) for node in load.nodes) / 1000

    cpu_before, requests_before, samples = cpu_us(), load.requests, []
    for _ in range(2):
        end = time.monotonic() + seconds / 2
        replace_third_node(cluster)
        while not samples or time.monotonic() < end:
            time.sleep(1)
            samples += map(sample, load.nodes)
    return [*map(statistics.mean, zip(*samples)),
            (cpu_us() - cpu_before) / (load.requests - requests_before)]


def main():
    parser = argparse.ArgumentParser(prog="scripts/bench soak", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=positive(float), default=30, help="(%(default)s)")
    period_s = parser.parse_args().minutes * 60 / PERIODS
    periods = []
    with contextlib.ExitStack() as stack:
        cluster = Cluster(*SHARDED, *SETTINGS)
        stack.callback(cluster.remove)
        cluster.start(3)
        followers = Followers(stack, cluster.nodes[2], *SETTINGS)
        load = Load(cluster.nodes[:2])
        for action, node, pause_s in ((load.use_cache, 0, 0.1), (load.add_job, 0, 0.1),
                                      (load.run_job, 1, 0)):
            client = stack.enter_context(load.nodes[node].client())
            stack.enter_context(repeating(lambda run=action, own=client: run(own), pause_s))
        stack.enter_context(repeating(load.visit, 0.05))
        print_head("Means of the two nodes that stay", "minute", *TOLERANCES)
        for number in range(1, PERIODS + 1):
            periods.append(run_period(cluster, load, period_s))
            row(f"{number * period_s / 60:.1f}", *(f"{figure:.1f}" for figure in periods[-1]))
        copies = followers.further_copies(cluster.nodes[0])
    third = PERIODS // 3
    growths = [statistics.median(series[-third:]) / statistics.median(series[third:-third]) - 1
               for series in zip(*periods)]
    row("growth", *(f"{growth:+.1%}" for growth in growths))
    print(f"\n{load.requests:,} requests; errors: {dict(load.errors) or 'none'}")
    print(f"Full copies after the first: {copies}")
    is_level = all(growth <= most for growth, most in zip(growths, TOLERANCES.values()))
    return 0 if is_level and not load.errors and not copies else 1


if __name__ == "__main__":
    sys.exit(main())
