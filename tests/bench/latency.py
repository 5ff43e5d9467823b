"""One client's latency and a node's idle CPU, on three nodes beside Valkey with two replicas.

Run by `scripts/bench latency`; not a test. Both sides log with `appendfsync everysec` and take no
snapshots. Servers and client share the processors. A run takes about 90 seconds.

Parts:
  requests  one connection sends a request as soon as the last one is answered; the setups take
            turns. Valkey's client is at the primary, and sends WAIT 1 together with each SET
  idle      CPU time of all threads and wake-ups of the main thread, while there is no client
"""

import argparse
import collections
import os
import statistics
import sys
import time

from load import VALUE, cpu_ns, row
from cost import add_beside_option, in_turn, main, print_head
from replicated import Rounds
from deployments import call, encoded
from support import harness, peers
from transactions import checked, series_of
from workloads import options_parser, start_quoris, start_valkey

# The time in which the servers finish what their start has left to do.
SETTLE_S = 5

Request = collections.namedtuple("Request", "replies text")
SET = Request(1, encoded("SET", "key", VALUE.decode()))
SET_AND_WAIT = Request(2, SET.text + encoded("WAIT", "1", "0"))
GET = Request(1, encoded("GET", "key"))

# The SETs come first, so that the GETs find the key.
Case = collections.namedtuple("Case", "label level ours theirs")
CASES = (Case("SET", "quorum", SET, SET_AND_WAIT),
         Case("GET at QUORUM", "quorum", GET, GET),
         Case("GET at STRONG", "strong", GET, GET))

Usage = collections.namedtuple("Usage", "mean_ms busiest_ms wake_ups")


def measure_request(server, request, options):
    load = Rounds([server.port], options.seconds, request.replies, request.text, connections=1)
    return checked(load.result())


def set_level(cluster, level):
    """Sets the consistency level of new connections."""
    for node in cluster.nodes:
        call(node, "CONFIG", "SET", "consistency", level)


def requests(stack, options):
    valkey = start_valkey(stack).servers[0]
    clusters = {name: start_quoris(stack, binary, options)
                for name, binary in options.binaries.items()}
    print_head(f"Latency in microseconds, beside {peers.newest('valkey')}:", "request", "binary",
               "p50", "p99", "Valkey: p50", "p99", "ratio of p50")
    for case in CASES:
        theirs, ours = series_of(measure_request, valkey, case.theirs, options), {}
        for name, (cluster, primary) in clusters.items():
            set_level(cluster, case.level)
            for where, node in ("the primary", primary), ("a replica", cluster.others(primary)[0]):
                ours[where, name] = series_of(measure_request, node, case.ours, options)
        in_turn([theirs, *ours.values()], options)
        for (where, name), series in ours.items():
            row(f"{case.label}, at {where}", name,
                *(f"{each.median(field):.0f}" for each in (series, theirs)
                  for field in ("p50_us", "p99_us")), series.over(theirs, "p50_us"))


def measure_idle(servers, options):
    def counters():
        return [(cpu_ns(server.pid), server.wake_ups()) for server in servers]

    before = counters()
    time.sleep(options.idle_seconds)
    cpu_ms, wake_ups = [], []
    for (cpu_before, wake_ups_before), (cpu_after, wake_ups_after) in zip(before, counters()):
        cpu_ms.append((cpu_after - cpu_before) / 1e6 / options.idle_seconds)
        wake_ups.append((wake_ups_after - wake_ups_before) / options.idle_seconds)
    return Usage(statistics.mean(cpu_ms), max(cpu_ms), statistics.mean(wake_ups))


def idle(stack, options):
    theirs = series_of(measure_idle, start_valkey(stack).servers, options)
    setups = {name: series_of(measure_idle, start_quoris(stack, binary, options)[0].nodes, options)
              for name, binary in options.binaries.items()}
    setups[str(peers.newest("valkey"))] = theirs
    time.sleep(SETTLE_S)
    in_turn(setups.values(), options)
    print_head("An idle node, per second:", "server", "CPU ms: mean", "the busiest node",
               "wake-ups", "mean CPU over Valkey's")
    for name, series in setups.items():
        row(name, f"{series.median('mean_ms'):.1f}", f"{series.median('busiest_ms'):.1f}",
            f"{series.median('wake_ups'):.0f}", series.over(theirs, "mean_ms"))


PARTS = {part.__name__: part for part in (requests, idle)}


def parse_options():
    parser = options_parser("latency", __doc__, PARTS)
    parser.set_defaults(rounds=11, seconds=0.3)
    parser.add_argument("--binary", metavar="PROGRAM", type=os.path.abspath, default=harness.QUORIS,
                        help="the Quoris binary (%(default)s)")
    add_beside_option(parser)
    # A whole number of seconds, so that each measurement includes the same periodic work.
    options = parser.parse_args(namespace=argparse.Namespace(idle_seconds=1))
    harness.QUORIS = options.binaries["this"] = options.binary
    return options


if __name__ == "__main__":
    sys.exit(main(parse_options()))
