"""What applications send, on three nodes beside Valkey with two asynchronous replicas.

Run by `scripts/bench workloads`; not a test. Both sides log with `appendfsync everysec` and take no
snapshots; Quoris runs at QUORUM. The setups get the load in turn, under SCHED_BATCH, from 50
connections that each send the next pipeline as soon as the last one is answered.

Parts:
  requests  pipelines per CPU second of the busiest node's main thread, as a multiple of Valkey's:
            with all clients at the master that Sentinel names, and spread over the nodes
  bullmq    BullMQ at the master, at a concurrency of 50
"""

import argparse
import collections
import contextlib
import os
import random
import statistics
import sys
import tempfile
import unittest

from load import VALUE, key_name, row
from cost import (add_beside_option, choices_of, in_turn, main, positive, print_head,
                  start_cluster)
from replicated import Rounds
from deployments import (AOF, KEYS, Deployment, call, commands_of, encoded, fill,
                         start_replicated_valkey)
from support import node_packages, peers
from transactions import checked, measure_bullmq, series_of

PIPELINES = 20_000  # per workload; the load draws from them
JOB = ("local id = redis.call('INCR', KEYS[1]) redis.call('HSET', 'job:' .. id, 'a', 1) "
       "return redis.call('LPUSH', KEYS[2], id)")

draw = random.Random(1)


def keys(count):
    return [key_name(draw.randrange(KEYS)) for _ in range(count)]


def commands(name, count):
    return "".join(text for _, text in draw.choices(commands_of(name), k=count))


def mset():
    return encoded("MSET", *(word for key in keys(10) for word in (key, VALUE.decode())))


def multi():
    first, second = keys(2)
    return (encoded("MULTI") + encoded("HSET", "h" + first, "f", VALUE.decode()) +
            encoded("INCR", "n" + second) + encoded("EXEC"))


# `replies` counts an array's header and each of its elements.
Workload = collections.namedtuple("Workload", "label replies make_pipeline")
WORKLOADS = {
    "cache": Workload("90 % GET", 1, lambda: commands(None, 1)),
    "cache16": Workload("90 % GET at -P 16", 16, lambda: commands(None, 16)),
    "set16": Workload("SET at -P 16", 16, lambda: commands("SET", 16)),
    "mget": Workload("MGET of 10", 11, lambda: encoded("MGET", *keys(10))),
    "mset": Workload("MSET of 10", 1, mset),
    "multi": Workload("MULTI of HSET and INCR", 6, multi),
    "script": Workload("a job script", 1, lambda: encoded("EVAL", JOB, "2", "id", "wait")),
}

Result = collections.namedtuple("Result", "cpu_us")


def start_valkey(stack):
    deployment = start_replicated_valkey(stack, peers.newest("valkey").path)
    for server in deployment.servers:
        call(server, "CONFIG", "SET", "save", "", "auto-aof-rewrite-percentage", "0")
    return deployment


def start_quoris(stack, binary, options):
    """Returns the cluster and its master."""
    layout = ("--partitions", str(options.partitions)) if options.partitions else ()
    cluster = start_cluster(stack, binary, 3, *AOF, "--save", "", *layout)
    port = int(call(cluster.nodes[0], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1])
    return cluster, next(node for node in cluster.nodes if node.port == port)


@contextlib.contextmanager
def pipelines_file(workload):
    with tempfile.NamedTemporaryFile("w", prefix="quoris-workload-") as file:
        for _ in range(PIPELINES):
            print(workload.make_pipeline().replace("\r\n", r"\r\n"), file=file)
        file.flush()
        yield file.name


def measure(deployment, workload, path, options):
    before = [server.cpu_s() for server in deployment.servers]
    said = checked(Rounds(deployment.targets, options.seconds, workload.replies,
                          "%" + path).result())
    busiest_s = max(server.cpu_s() - start_s for server, start_s in zip(deployment.servers, before))
    return Result(busiest_s * 1e6 / said.rounds)


def requests(stack, options):
    valkey, columns = start_valkey(stack), {}
    fill(valkey)
    for name, binary in options.binaries.items():
        cluster, master = start_quoris(stack, binary, options)
        for where, nodes in (("at the master", [master]), ("on all nodes", cluster.nodes)):
            columns[f"{name}, {where}"] = Deployment(cluster.nodes, {n.port: None for n in nodes})
        fill(columns[f"{name}, at the master"])
    print_head(f"Multiples of {peers.newest('valkey')}, and in brackets the CPU microseconds per "
               "pipeline:", "workload", "Valkey", *columns)
    table = []
    for workload in options.workloads:
        with pipelines_file(workload) as path:
            theirs, *ours = both = [series_of(measure, each, workload, path, options)
                                    for each in (valkey, *columns.values())]
            in_turn(both, options)
        table.append([float(theirs.over(each, "cpu_us")) for each in ours])
        row(workload.label, f"({theirs.median('cpu_us'):.1f})",
            *(f"{multiple:.2f} ({each.median('cpu_us'):.1f})"
              for multiple, each in zip(table[-1], ours)))
    row("geometric mean", "", *(f"{statistics.geometric_mean(each):.2f}" for each in zip(*table)))


def bullmq(stack, options):
    if reason := node_packages.install():
        raise unittest.SkipTest(reason)
    setups = {}
    for name, binary in options.binaries.items():
        cluster, master = start_quoris(stack, binary, options)
        setups[name] = series_of(measure_bullmq, cluster, options, master)
    in_turn(setups.values(), options)
    print_head("BullMQ:", "binary", "jobs per second", "this one's multiple")
    for name, series in setups.items():
        row(name, f"{series.median('rate'):,.0f}", setups["this"].over(series, "rate"))


PARTS = {part.__name__: part for part in (requests, bullmq)}


def options_parser(name, description, parts):
    parser = argparse.ArgumentParser(prog=f"scripts/bench {name}", description=description,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", type=choices_of(parts), default=",".join(parts),
                        help="comma-separated (all)")
    parser.add_argument("--partitions", type=positive(int), help="(each binary's default)")
    parser.add_argument("--rounds", type=positive(int), default=5, help="(%(default)s)")
    parser.add_argument("--seconds", type=positive(float), default=1,
                        help="of one measurement of CPU (%(default)s)")
    return parser


def run(parser, **fixed_options):
    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    sys.exit(main(parser.parse_args(namespace=argparse.Namespace(**fixed_options))))


def workloads_parser():
    parser = options_parser("workloads", __doc__, PARTS)
    parser.add_argument("--workloads", type=choices_of(WORKLOADS), default=",".join(WORKLOADS),
                        help="comma-separated (%(default)s)")
    add_beside_option(parser)
    return parser


if __name__ == "__main__":
    run(workloads_parser())
