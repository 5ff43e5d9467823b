"""CPU per request in a cluster, summed over all nodes.

Run by `scripts/bench cost`; not a test. 50 connections send requests for random keys to one node.
The setups of a row run at the same time and get the load in turn. A figure is the median over the
rounds, and a ratio is the median of the rounds' ratios. Servers and load share the processors.

Parts:
  partitions  three nodes: 512 partitions over one, at its primary and forwarded by another node
  valkey      16 pipelined SETs, beside Valkey with two replicas and a WAIT 1 behind each 16
  nodes       SET at -P 16 in clusters of several sizes
  alone       the commands of `partitions` on a single node without persistence
"""

import argparse
import collections
import contextlib
import functools
import hashlib
import math
import os
import statistics
import sys
import unittest

from load import benchmark_command, in_tens, key_name, pipelined, row, run_benchmark
from support.cluster import SHARDED, Cluster  # load.py has set the path
from support.harness import QUORIS, Server, need_quoris
from replicated import CONNECTIONS, PATIENCE_S, started
from replication import WAIT, Peers, rounds
from support import peers

KEYS = 100_000
KEY, VALUE = "key:__rand_int__", "xxx"
PIPELINE = 16
WARM_UP_PIPELINES = 10 * CONNECTIONS
SCRIPT = ("-- " + "x" * 96 + "\n") * 300 + "return redis.call('GET', KEYS[1])"
SCRIPT_HASH = hashlib.sha1(SCRIPT.encode()).hexdigest()

# `limit`: the highest accepted CPU ratio of 512 partitions over one at its primary.
Command = collections.namedtuple("Command", "label pipeline words limit")
COMMANDS = {
    "set": Command(f"SET at -P {PIPELINE}", PIPELINE, ["SET", KEY, VALUE], 1.6),
    "get": Command(f"GET at -P {PIPELINE}", PIPELINE, ["GET", KEY], 1.8),
    "mget10": Command("MGET of 10", 1, ["MGET", *[KEY] * 10], 2.2),
    "mget100": Command("MGET of 100", 1, ["MGET", *[KEY] * 100], 2.4),
    "mset10": Command("MSET of 10", 1, ["MSET", *[KEY, VALUE] * 10], 2.0),
    "dbsize": Command("DBSIZE", 1, ["DBSIZE"], 2.5),
    "evalsha": Command("EVALSHA of 30 KB", 1, ["EVALSHA", SCRIPT_HASH, "1", KEY], None),
}

Result = collections.namedtuple("Result", "rate cpu_us")


class BinaryCluster(Cluster):
    """A cluster whose nodes all run `binary`. Unless the arguments differ, it logs as Redis and
    older releases do by default."""

    def __init__(self, binary, *arguments):
        super().__init__("--appendfsync", "everysec", *arguments)
        self.binary = binary

    def add(self, *arguments, **options):
        node = super().add(*arguments, **options)
        node.binary = self.binary
        return node


def start_cluster(stack, binary, count, *arguments):
    cluster = BinaryCluster(binary, *arguments)
    stack.callback(cluster.remove)
    started(cluster, count)
    cluster.wait_settled(PATIENCE_S)
    return cluster


def fill(server):
    """Stores the script and all keys, so that no read misses and no write adds a key."""
    with server.client() as client:
        client.call("SCRIPT", "LOAD", SCRIPT)
        for words in in_tens(["MSET"], ((key_name(number), VALUE) for number in range(KEYS))):
            pipelined(client, [words])


class Benchmark:
    """redis-benchmark at one server; each call is one measurement of about `seconds`.

    redis-benchmark takes a number of requests, not a duration, and the setups differ in speed by up
    to 100 times. So each run is sized by the rate of the run before it, first of a warm-up.
    """

    def __init__(self, command, server, pids, seconds):
        self.command, self.port, self.pids, self.seconds = command, server.port, pids, seconds
        self.pipelines = WARM_UP_PIPELINES
        self()

    def __call__(self):
        depth = self.command.pipeline
        requests = self.pipelines * depth
        words = benchmark_command(self.port, CONNECTIONS, KEYS, len(VALUE), depth, requests,
                                  *self.command.words)
        sample = run_benchmark(words, requests, self.pids)
        self.pipelines = max(WARM_UP_PIPELINES, int(sample.rate * self.seconds / depth))
        return Result(sample.rate, sample.cpu_us)


class Series:
    """The results of one setup, one per round."""

    def __init__(self, measure):
        self.measure, self.results = measure, []

    def values(self, field):
        return [getattr(result, field) for result in self.results]

    def median(self, field):
        return statistics.median(self.values(field))

    def over(self, other, field):
        """Pairs the rounds, so that a disturbance changes one ratio and not the median."""
        pairs = zip(self.values(field), other.values(field))
        return f"{statistics.median(ours / theirs for ours, theirs in pairs):.2f}"

    def cells(self):
        return f"{self.median('rate'):,.0f}", f"{self.median('cpu_us'):.2f}"

    def ratio_cells(self, other):
        return self.over(other, "rate"), self.over(other, "cpu_us")


def in_turn(all_series, options):
    for _ in range(options.rounds):
        for series in all_series:
            series.results.append(series.measure())


def print_head(title, *cells):
    print(f"\n{title}\n")
    row(*cells)
    row(*["---"] * len(cells))


def print_rates(label, by_binary):
    """Rate and CPU of each binary, and their ratios if there are two."""
    for name, series in by_binary.items():
        row(label, name, *series.cells())
    if "beside" in by_binary:
        row(label, "this / beside", *by_binary["this"].ratio_cells(by_binary["beside"]))


def partition_setups(stack, binary):
    """(node that gets the load, its cluster) for 512 partitions, one at its primary, forwarded."""
    many = start_cluster(stack, binary, 3, *SHARDED)
    one = start_cluster(stack, binary, 3, "--partitions", "1")
    fill(many.nodes[0])
    primary = one.primary_of(KEY)
    fill(primary)
    other = one.others(primary)[0]
    other.call("SCRIPT", "LOAD", SCRIPT)
    return [(many.nodes[0], many), (primary, one), (other, one)]


def partitions(stack, options):
    setups = {name: partition_setups(stack, binary) for name, binary in options.binaries.items()}
    print_head("CPU of three nodes per request, in microseconds, by number of partitions:",
               "command", "binary", "512", "1, at its primary", "1, forwarded",
               "512 over 1 at its primary", "at most", "512 over 1 forwarded")
    for command in options.commands:
        table = {name: [Series(Benchmark(command, node, cluster.pids(), options.seconds))
                        for node, cluster in each] for name, each in setups.items()}
        in_turn([series for column in zip(*table.values()) for series in column], options)
        for _, (primary, one), _ in setups.values():
            assert one.primary_of(KEY) is primary, "the primary changed during the measurement"
        for name, (many, local, forwarded) in table.items():
            row(command.label, name, *(f"{each.median('cpu_us'):.2f}" for each in table[name]),
                many.over(local, "cpu_us"), command.limit or "", many.over(forwarded, "cpu_us"))
        if "beside" in table:
            pairs = zip(table["this"], table["beside"])
            row(command.label, "this / beside",
                *(ours.over(theirs, "cpu_us") for ours, theirs in pairs), "", "", "")


def pipelined_sets(port, pids, options, waits):
    """Rate and CPU per SET. redis-benchmark can't put a WAIT behind a pipeline."""
    text = rf"SET key:__key__ {VALUE}\r\n" * PIPELINE + WAIT * waits
    rate, cpu_us, *_ = rounds(port, pids, PIPELINE + waits, math.ceil(options.seconds), text)
    return Result(rate * PIPELINE, cpu_us / PIPELINE)


def valkey(stack, options):
    peer = peers.newest("valkey")
    replicated = Peers("everysec", peer.start)
    stack.callback(replicated.remove)
    theirs = Series(
        functools.partial(pipelined_sets, replicated.port, replicated.pids(), options, 1))
    ours = {}
    for name, binary in options.binaries.items():
        cluster = start_cluster(stack, binary, 3, *SHARDED, "--appendfsync", "everysec")
        ours[name] = Series(
            functools.partial(pipelined_sets, cluster.nodes[0].port, cluster.pids(), options, 0))
    for series in (*ours.values(), theirs):
        series.measure()  # a warm-up that also creates the keys
    in_turn([*ours.values(), theirs], options)
    print_head(f"{PIPELINE} pipelined SETs through one of three servers; the rate should be at "
               f"least that of {peer}:", "server", "binary", "SETs/s", "CPU per SET, us")
    print_rates("quoris", ours)
    row(f"{peer} with WAIT 1", "", *theirs.cells())
    for name, series in ours.items():
        row(f"quoris / {peer}", name, *series.ratio_cells(theirs))


def nodes(stack, options):
    command = COMMANDS["set"]
    print_head(f"{command.label} through one node:",
               "nodes", "binary", "requests/s", "CPU of all nodes per request, us")
    for count in options.nodes:
        by_binary = {}
        for name, binary in options.binaries.items():
            cluster = start_cluster(stack, binary, count, *SHARDED)
            fill(cluster.nodes[0])
            by_binary[name] = Series(
                Benchmark(command, cluster.nodes[0], cluster.pids(), options.seconds))
        in_turn(by_binary.values(), options)
        print_rates(count, by_binary)
        stack.close()


def alone(stack, options):
    servers = {name: Server(binary) for name, binary in options.binaries.items()}
    for server in servers.values():
        stack.callback(server.stop)
        fill(server)
    print_head("A single node:", "command", "binary", "requests/s", "CPU per request, us")
    for command in options.commands:
        by_binary = {name: Series(Benchmark(command, server, [server.pid], options.seconds))
                     for name, server in servers.items()}
        in_turn(by_binary.values(), options)
        print_rates(command.label, by_binary)


PARTS = {part.__name__: part for part in (partitions, valkey, nodes, alone)}


def choices_of(table):
    """An argument type: comma-separated keys of `table`, parsed to its values."""
    def parse(text):
        if not set(text.split(",")) <= set(table):
            raise argparse.ArgumentTypeError(f"choose from {', '.join(table)}")
        return [table[name] for name in text.split(",")]
    return parse


def positive(number_type):
    def positive_number(text):
        if not 0 < number_type(text) < math.inf:
            raise ValueError(text)
        return number_type(text)
    return positive_number


def node_counts(text):
    return [positive(int)(count) for count in text.split(",")]


def add_beside_option(parser):
    """Sets `options.binaries`: paths by name."""
    def with_this_one(path):
        if not (os.path.isfile(path) and os.access(path, os.X_OK)):
            raise argparse.ArgumentTypeError(f"{path} is not an executable file")
        return {"this": QUORIS, "beside": os.path.abspath(path)}

    parser.add_argument("--beside", "--baseline", metavar="PROGRAM", dest="binaries",
                        type=with_this_one, default={"this": QUORIS},
                        help="another Quoris binary that takes turns with this one")


def parse_options():
    parser = argparse.ArgumentParser(prog="scripts/bench cost", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", type=choices_of(PARTS), default=",".join(PARTS),
                        help="comma-separated (all)")
    parser.add_argument("--commands", type=choices_of(COMMANDS), default=",".join(COMMANDS),
                        help="of partitions and alone (%(default)s)")
    parser.add_argument("--nodes", type=node_counts, default="3,12,30",
                        help="cluster sizes of nodes (%(default)s)")
    parser.add_argument("--rounds", type=positive(int), help="(5)")
    parser.add_argument("--seconds", type=positive(float),
                        help="of one measurement (2); valkey rounds up to whole seconds")
    parser.add_argument("--quick", action="store_true",
                        help="3 rounds of 0.4 s: a part takes about a minute or less")
    add_beside_option(parser)
    options = parser.parse_args()
    options.rounds = options.rounds or (3 if options.quick else 5)
    options.seconds = options.seconds or (0.4 if options.quick else 2)
    return options


def main(options):
    """Runs `options.parts`, and returns the exit status."""
    need_quoris()
    for name, binary in options.binaries.items():
        print(f"{name}: {binary}")
    print(f"Medians of {options.rounds} rounds of about {options.seconds:g} s.", flush=True)
    status = 0
    for part in options.parts:
        try:
            with contextlib.ExitStack() as stack:
                part(stack, options)
        except unittest.SkipTest as missing:
            print(f"{part.__name__} was not measured: {missing}", file=sys.stderr)
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main(parse_options()))
