"""A SET's p99 on three durable nodes while they write snapshots, over its usual p99.

Run by `scripts/bench snapshots`; not a test. The clients are at the primary, and send SETs at a
steady rate, so that a stall counts for every SET that it delays. The nodes share one disk and the
processors, which separate machines would not. A run takes about two minutes.

Cases:
  BGSAVE     at the primary, or at a replica
  automatic  the logs of all nodes make a snapshot due at once; the time between the snapshots is
             left out
"""

import argparse
import contextlib
import statistics
import sys
import time
from typing import Callable, NamedTuple

from load import VALUE, row
from cost import positive, print_head, start_cluster
from replicated import PATIENCE_S, Rounds
from support import harness
from transactions import checked

GOAL = 2.0
VALUE_BYTES = 200
FILL = "for n = ARGV[1], ARGV[2] do redis.call('SET', 'fill:' .. n, string.rep('v', ARGV[3])) end"
FILLED_AT_ONCE = 10_000
SAVING = "rdb_bgsave_in_progress"
POLL_S = 0.02
LOAD_MIN_S = 0.2  # for the load generator to start
SET = f"SET key:__key__ {VALUE.decode()}\r\n"


class Sample(NamedTuple):
    p99_us: float
    seconds: float
    at_once: int  # the most nodes that were writing a snapshot


class Bench:
    def __init__(self, stack: contextlib.ExitStack, options: argparse.Namespace) -> None:
        self.options = options
        self.cluster = start_cluster(stack, options.binary, 3, "--appendonly", "yes",
                                     "--appendfsync", "always", "--partitions", "1", "--save", "",
                                     "--auto-aof-rewrite-percentage", "0",
                                     "--auto-aof-rewrite-min-size", "1mb")
        self.nodes = self.cluster.primary_first()
        self.clients = [stack.enter_context(node.client()) for node in self.nodes]
        self.keys = options.megabytes * 2 ** 20 // VALUE_BYTES
        self.fill(self.keys)

    def fill(self, keys: int) -> None:
        for first in range(0, keys, FILLED_AT_ONCE):
            last = min(first + FILLED_AT_ONCE, keys) - 1
            self.clients[0].call("EVAL", FILL, 0, first, last, VALUE_BYTES)

    def field(self, name: str) -> list[int]:
        """Returns a field of INFO persistence for each node."""
        texts = (client.call("INFO", "persistence").decode() for client in self.clients)
        return [int(text.split(f"\n{name}:")[1].split()[0]) for text in texts]

    def measure(self, goes_on: Callable[[list[int]], bool]) -> Sample:
        """Applies the load while `goes_on` holds for the nodes' field SAVING."""
        began = time.monotonic()
        load = Rounds([self.nodes[0].port], PATIENCE_S, 1, SET, rate=self.options.rate)
        at_once = 1
        time.sleep(LOAD_MIN_S)
        while goes_on(saving := self.field(SAVING)):
            at_once = max(at_once, sum(saving))
            time.sleep(POLL_S)
        return Sample(checked(load.end()).p99_us, time.monotonic() - began, at_once)

    def usual(self) -> Sample:
        end = time.monotonic() + self.options.seconds
        return self.measure(lambda _: time.monotonic() < end)

    def on_request(self, *indexes: int) -> list[Sample]:
        samples = []
        for index in indexes:
            self.clients[index].call("BGSAVE")
            samples.append(self.measure(any))
        return samples

    def automatic(self) -> list[Sample]:
        """Returns a sample for each period in which some node was saving.

        Every node must have written a snapshot just before."""
        self.fill(self.keys * 12 // 100)
        before = self.field("rdb_saves")
        self.set_rewrite_percentage(10)
        samples = []
        deadline = time.monotonic() + PATIENCE_S
        while any(now == old for now, old in zip(self.field("rdb_saves"), before)):
            if time.monotonic() > deadline:
                sys.exit("a node has written no snapshot")
            if any(self.field(SAVING)):
                samples.append(self.measure(any))
            time.sleep(POLL_S)
        self.set_rewrite_percentage(0)
        return samples

    def set_rewrite_percentage(self, percentage: int) -> None:
        for client in self.clients:
            client.call("CONFIG", "SET", "auto-aof-rewrite-percentage", percentage)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/bench snapshots", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", metavar="PROGRAM", default=harness.QUORIS,
                        help="the Quoris binary (%(default)s)")
    parser.add_argument("--megabytes", type=positive(int), default=240,
                        help="of values (%(default)s)")
    parser.add_argument("--rate", type=positive(int), default=5000,
                        help="SETs a second (%(default)s)")
    parser.add_argument("--rounds", type=positive(int), default=5, help="(%(default)s)")
    parser.add_argument("--seconds", type=positive(float), default=2,
                        help="of one measurement without a snapshot (%(default)s)")
    return parser.parse_args()


def main() -> int:
    options = parse_options()
    harness.QUORIS = options.binary
    with contextlib.ExitStack() as stack:
        bench = Bench(stack, options)
        cases: dict[str, Callable[[], list[Sample]]] = {
            "BGSAVE at the primary": lambda: bench.on_request(0),
            "BGSAVE at a replica": lambda: bench.on_request(1, 2),
            "automatic": bench.automatic}
        usual: list[float] = []
        samples: dict[str, list[Sample]] = {name: [] for name in cases}
        for _ in range(options.rounds):
            for name, run in cases.items():
                usual.append(bench.usual().p99_us)
                samples[name] += run()
    usual_us = statistics.median(usual)
    print_head(f"{options.rate} SETs a second beside snapshots of {options.megabytes} MB; "
               f"the usual p99 is {usual_us / 1000:.2f} ms:",
               "snapshot", "seconds", "nodes at once", "p99, ms", "over the usual", "goal")
    ratios = []
    for name, own in samples.items():
        p99_us = statistics.median(sample.p99_us for sample in own)
        ratios.append(p99_us / usual_us)
        row(name, f"{statistics.median(sample.seconds for sample in own):.1f}",
            max(sample.at_once for sample in own), f"{p99_us / 1000:.2f}", f"{ratios[-1]:.1f}",
            f"{GOAL:g}" + (" missed" if ratios[-1] > GOAL else ""))
    return int(max(ratios) > GOAL)


if __name__ == "__main__":
    sys.exit(main())
