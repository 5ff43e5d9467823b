"""Peak resident memory and pauses of a full cache, with `maxmemory 75%` and allkeys-lru.

Run by `scripts/bench limits`; not a test. Three nodes hold a hash with a third of the limit, two
strings with a twentieth each, and strings of 100 bytes to 100 KB. Each step first replaces the
large strings. Throughout, a client adds small strings, and changes the hash and the large strings
in place. While a node is absent, all small strings are replaced.

Each shape runs again with a standby and a continuous backup, which must need no second full copy.
The large strings then have a fortieth of the limit, because their journal entries must fit the
cache's reserve. With many partitions they have a hundredth (docs/memory.md).

A cell shows the highest peak of any node as a share of the limit, and the CPU time of the longest
event loop turn during the background work. The limit is declared with `memory-limit`, and not
enforced, so that an excess is measured. Exits with 1 if a peak exceeds it or a request fails.
"""

import argparse
import contextlib
import itertools
import random
import subprocess
import sys
import tempfile
import time

from background import Errors, repeating
from cost import node_counts, print_head
from followed import Followers
from load import row
from support.cluster import Cluster
from support.harness import QUORIS
from support.process_memory import peak_bytes, reset_peak

PATIENCE_S = 900
SMALL_SIZES = [100] * 40 + [1000] * 40 + [4000] * 14 + [16_000] * 5 + [100_000]
FIELD_BYTES = 1000
LARGE_KEYS = ("large:0", "large:1")


def wait(holds):
    end = time.monotonic() + PATIENCE_S
    while not holds():
        assert time.monotonic() < end, "the step did not end"
        time.sleep(0.2)


class Cache:
    def __init__(self, cluster, limit, large_bytes, pace_s):
        self.cluster, self.limit, self.pace_s = cluster, limit, pace_s
        self.errors, self.numbers = Errors(), itertools.count()
        self.noise = random.randbytes(large_bytes)
        self.fields = limit // 3 // 1040  # with its name and its slot in the table

    def write_small(self, client):
        commands = [("SET", f"page:{next(self.numbers)}", self.noise[:size])
                    for size in SMALL_SIZES]
        commands += [("SETRANGE", key, 0, next(self.numbers)) for key in LARGE_KEYS]
        commands += [("HSET", "hash", random.randrange(self.fields), self.noise[:FIELD_BYTES])]
        self.errors.pipeline(client, commands)

    def replace_small(self):
        began, rounds = time.monotonic(), self.limit // 2 // sum(SMALL_SIZES)
        with self.cluster.nodes[1].client() as client:
            for done in range(rounds):
                time.sleep(max(0, began + self.pace_s * done / rounds - time.monotonic()))
                self.write_small(client)

    def replace_large(self):
        for key, node in zip(LARGE_KEYS, self.cluster.nodes):
            with node.client() as client:
                self.errors.pipeline(client, [("SET", key, self.noise)])

    def fill(self):
        with self.cluster.nodes[1].client() as client:
            for first in range(0, self.fields, 200):
                pairs = ((field, self.noise[:FIELD_BYTES]) for field in range(first, first + 200))
                self.errors.pipeline(client, [("HSET", "hash", *itertools.chain(*pairs))])
        self.replace_small()

    def snapshot(self):
        def are_idle():
            return all(node.info("persistence")[field] == "0" for node in self.cluster.up
                       for field in ("rdb_bgsave_in_progress", "aof_rewrite_in_progress"))

        wait(are_idle)
        for node in self.cluster.up:
            node.reply("BGSAVE")  # refused if an automatic snapshot has just begun
        wait(are_idle)

    def backup(self):
        with tempfile.TemporaryDirectory(prefix="quoris-bench-") as folder:
            subprocess.run([QUORIS, "backup", "--from", self.cluster.nodes[0].address, folder],
                           check=True, stdout=subprocess.DEVNULL)

    def absence(self):
        self.cluster.nodes[2].kill()
        self.replace_small()

    def come_back(self):
        self.start_and_sync(self.cluster.nodes[2])

    def join(self):
        self.start_and_sync(self.cluster.add())
        # With one partition, the new node gets data only when another node leaves.
        if self.cluster.nodes[0].ask("CONFIG", "GET", "partitions")["partitions"] == "1":
            self.cluster.nodes[0].call("CLUSTER", "LEAVE", self.cluster.nodes[2].name)
            wait(lambda: not self.cluster.nodes[2].running)

    def start_and_sync(self, node):
        def is_healthy():
            status = subprocess.run([QUORIS, "status", self.cluster.nodes[0].address],
                                    stdout=subprocess.DEVNULL, check=False)
            return status.returncode == 0

        node.begin()
        wait(lambda: node.info("persistence").get("loading") == "0")
        node.call("LATENCY", "LOOP", "RESET")  # it served no client while it was loading
        wait(lambda: self.cluster.agreed(len(self.cluster.nodes)))
        wait(lambda: self.cluster.nodes[0].ask("CLUSTER", "PLAN")["state"] == "settled")
        wait(is_healthy)

    def measure(self, step):
        """Returns the highest peak as a share of the limit, and the longest turn in ms."""
        for node in self.cluster.up:
            reset_peak(node.pid)
        self.replace_large()
        time.sleep(1 + self.limit / 2**30)  # the slower replica receives them too
        for node in self.cluster.up:
            node.call("LATENCY", "LOOP", "RESET")
        step(self)
        assert self.cluster.nodes[0].call("HLEN", "hash") >= self.fields, "the hash was evicted"
        return (max(peak_bytes(node.pid) for node in self.cluster.up) / self.limit,
                max(node.ask("LATENCY", "LOOP")["max"] for node in self.cluster.up) / 1000)


STEPS = {"fill": Cache.fill, "snapshot": Cache.snapshot, "backup": Cache.backup,
         "absence": Cache.absence, "return": Cache.come_back, "join": Cache.join}


def report(limit_mb, partitions, is_followed, pace_s):
    """Prints one row, and returns whether it meets the goal."""
    limit = limit_mb << 20
    settings = ("--memory-limit", f"{limit_mb}mb", "--maxmemory", "75%",
                "--maxmemory-policy", "allkeys-lru", "--restore-retention", "0",
                "--appendfsync", "everysec")
    with contextlib.ExitStack() as stack:
        cluster = Cluster(*settings, "--partitions", str(partitions))
        stack.callback(cluster.remove)
        cluster.start(3)
        followers = Followers(stack, cluster.nodes[2], *settings) if is_followed else None
        large_share = (100 if partitions > 1 else 40) if followers else 20
        cache = Cache(cluster, limit, limit // large_share, pace_s)
        client = stack.enter_context(cluster.nodes[0].client())
        with repeating(lambda: cache.write_small(client), 0.05):
            results = [cache.measure(step) for step in STEPS.values()]
        copies = followers.further_copies(cluster.nodes[0]) if followers else 0
    row(f"{limit_mb} MB", partitions, *(f"{peak:.0%}, {ms:.0f} ms" for peak, ms in results),
        cache.errors.total(), copies if followers else "no followers")
    for text, count in cache.errors.items():
        print(f"{count} times: {text}", file=sys.stderr)
    return not cache.errors and not copies and all(peak < 1 for peak, _ in results)


def main():
    parser = argparse.ArgumentParser(prog="scripts/bench limits", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--limits", type=node_counts, default="256,1024,4096",
                        help="in MB; each needs 5 times as much memory and 25 times as much disk "
                             "(%(default)s)")
    parser.add_argument("--partitions", type=node_counts, default="512,1", help="(%(default)s)")
    parser.add_argument("--pace", type=float, default=5, metavar="SECONDS",
                        help="the least time for writing half the limit; if the small keys turn "
                             "over within a second, LRU may evict the hash (%(default)s)")
    options = parser.parse_args()
    print_head("Peak resident memory and longest turn", "limit", "partitions", *STEPS, "errors",
               "further full copies")
    met = [report(*shape, options.pace)
           for shape in itertools.product(options.limits, options.partitions, (False, True))]
    return 0 if all(met) else 1


if __name__ == "__main__":
    sys.exit(main())
