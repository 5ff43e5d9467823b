"""Three nodes under 10 and 100 times the load that saturates them.

Run by `scripts/bench overload`; not a test. Each connection sends a pipeline, reads its replies and
begins again. Meanwhile a light client sends one request of the same kind at a time. The peak is the
best rate of a workload at any load. Servers and load share the processors.

Exits with 1 if a request fails, the light client waits for a second, or the rate of the rows with
600 connections is below 80 % of the peak.
"""

import argparse
import collections
import contextlib
import hashlib
import re
import sys
import time

from load import row
from cost import choices_of, positive, print_head
from support.harness import need_quoris
from transactions import Load, lines, start_load, start_sharded_cluster

SCRIPT = "for _, key in ipairs(KEYS) do redis.call('INCR', key) end return 1"
SCRIPT_HASH = hashlib.sha1(SCRIPT.encode()).hexdigest()

# One request: its commands, the lines of its replies, and how often it calls INCR.
Workload = collections.namedtuple("Workload", "label commands replies increments")
WORKLOADS = {
    "command": Workload("INCR", ["INCR a:__key__"], 1, 1),
    "script": Workload("script, one slot", [f"EVALSHA {SCRIPT_HASH} 1 a:__key__"], 1, 1),
    "multi": Workload("MULTI, two slots",
                      ["MULTI", "INCR a:__key__", "INCR b:__key__", "EXEC"], 6, 2),
    "cross-script": Workload("script, two slots",
                             [f"EVALSHA {SCRIPT_HASH} 2 a:__key__ b:__key__"], 1, 2),
}
MANY = 600
SHAPES = ((60, 10), (60, 100), (MANY, 10), (MANY, 100))  # connections, pipeline depth
WARM_UP_S = 0.5
LIGHT_PAUSE_S = 0.02
PATIENCE_S = 60

Result = collections.namedtuple("Result", "rate errors slowest_s memory")


def increments(cluster):
    stats = (node.info("commandstats").get("cmdstat_incr", "calls=0") for node in cluster.nodes)
    return sum(int(re.match(r"calls=(\d+)", one)[1]) for one in stats)


def run_light_client(client, workload, seconds):
    """Returns the latency of each request, and the number of errors."""
    commands = [line.replace("__key__", "light").split() for line in workload.commands]
    latencies, errors = [], 0
    end = time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        errors += sum(reply.raw.startswith(b"-") for reply in client.pipeline(commands))
        latencies.append(time.monotonic() - began)
        time.sleep(LIGHT_PAUSE_S)
    return latencies, errors


def is_idle(node):
    return int(node.info("clients")["connected_clients"]) < 10


def measure(cluster, workload, connections, depth, seconds):
    load = Load(workload.replies * depth, [lines(*workload.commands) * depth])
    with cluster.others(cluster.sequencer())[0].client() as light:
        heavy = start_load(cluster.nodes, load, seconds + PATIENCE_S, connections=connections)
        try:
            first, first_errors = run_light_client(light, workload, WARM_UP_S)
            before, began = increments(cluster), time.monotonic()
            rest, errors = run_light_client(light, workload, seconds)
            rate = (increments(cluster) - before) / workload.increments / (time.monotonic() - began)
            memory = max(int(node.info("memory")["used_memory"]) for node in cluster.nodes)
        finally:
            said = heavy.end()
    cluster.wait(lambda: all(map(is_idle, cluster.nodes)), "the load has ended", PATIENCE_S)
    return Result(rate, said.errors + first_errors + errors, max(first + rest), memory)


def report(cluster, workload, seconds):
    """Prints the workload's rows, and returns whether they meet the targets."""
    results = [measure(cluster, workload, *shape, seconds) for shape in SHAPES]
    peak = max(result.rate for result in results)
    is_met = True
    for (connections, depth), result in zip(SHAPES, results):
        row(workload.label, f"{connections} x {depth}", f"{result.rate:,.0f}",
            f"{result.rate / peak:.0%}", str(result.errors), f"{result.slowest_s * 1000:.0f}",
            f"{result.memory / 1e6:.0f}")
        is_slow = connections == MANY and result.rate < 0.8 * peak
        is_met = is_met and not (result.errors or result.slowest_s >= 1 or is_slow)
    return is_met


def main():
    parser = argparse.ArgumentParser(prog="scripts/bench overload", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--workloads", type=choices_of(WORKLOADS), default=",".join(WORKLOADS),
                        help="comma-separated (%(default)s)")
    parser.add_argument("--seconds", type=positive(int), default=3,
                        help="of one measurement (%(default)s)")
    options = parser.parse_args()
    need_quoris()
    with contextlib.ExitStack() as stack:
        cluster = start_sharded_cluster(stack, 3)
        for node in cluster.nodes:
            node.call("SCRIPT", "LOAD", SCRIPT)
        print_head("Overload on three nodes", "request", "connections x depth", "per second",
                   "of peak", "errors", "light client, slowest, ms", "largest node, MB")
        met = [report(cluster, workload, options.seconds) for workload in options.workloads]
    return 0 if all(met) else 1


if __name__ == "__main__":
    sys.exit(main())
