"""What ordered pipelines and atomic multi-key writes cost.

Run by `scripts/bench pipelines`; not a test. The setups of a row run at the same time and get the
load in turn. `quoris sim --scenario round-trips` measures the first part in simulated time.

Parts:
  trips        latency in round trips between nodes, on three and five nodes with FAULT DELAY 10 on
               every link: means for one client that is not at the sequencer, with random keys
  writes       CPU of three nodes per MSET and DEL of several keys; at most 1.5 times the baseline's
  multiplexed  ioredis with 200 callers on one connection; at least 0.9 of the baseline's rate
  order        the default order beside `strict-order no` on three and six nodes: the CPU of all
               nodes, and round trips as in `trips`
"""

import argparse
import collections
import functools
import itertools
import os
import random
import statistics
import subprocess
import sys
import time
import unittest

from load import cpu_ns, key_name, pipelined, row
from cost import (COMMANDS, KEY, Benchmark, Command, Result, Series, add_beside_option, choices_of,
                  fill, in_turn, main, positive, print_head, print_rates, start_cluster)
from support import node_packages
from support.cluster import SHARDED

DELAY_MS = 10
PAUSE_S = 6 * DELAY_MS / 1000  # the cluster finishes the previous pipeline's work in this time
KEYS = 4000  # of each prefix
LISTS = 200
CALLERS = 200
FINDS_KEY = "return redis.call('INCR', redis.call('GET', KEYS[1]))"

# In a word, {a}, {b} and {c} are numbers of random keys, and {x} is that of a random list.
Pipeline = collections.namedtuple("Pipeline", "label limit repeats commands")
SET = ("SET", "string:{a}", "v")
MULTI = [("MULTI",), ("SET", "string:{b}", "v"), ("SET", "string:{c}", "v"), ("EXEC",)]
PIPELINES = (
    Pipeline("100 SET", 3, 100, [SET]),
    Pipeline("MULTI of two keys", 4.5, 1, MULTI),
    Pipeline("a script that finds a key", 4.5, 1, [("EVAL", FINDS_KEY, "1", "pointer:{a}")]),
    Pipeline("50 x (SET, PUBLISH)", 5, 50, [SET, ("PUBLISH", "channel", "v")]),
    Pipeline("50 x (MULTI of two keys, SET)", 10, 50, [*MULTI, SET]),
    Pipeline("50 x MULTI in one slot", 3, 50,
             [("MULTI",), ("LPUSH", "log:{a}", "v"), ("LTRIM", "log:{a}", "0", "9"), ("EXEC",)]),
    Pipeline("50 x (RPOPLPUSH, GET)", 10, 50,
             [("RPOPLPUSH", "list:{x}", "done:{b}"), ("GET", "string:{a}")]),
    Pipeline("100 x (HSET, LPUSH)", 6, 100,
             [("HSET", "job:{a}", "f", "v"), ("LPUSH", "jobs", "{a}")]),
    Pipeline("100 x (LPUSH k, LTRIM k)", 6, 100,
             [("LPUSH", "log:{a}", "v"), ("LTRIM", "log:{a}", "0", "9")]),
    Pipeline("SCAN COUNT 1000", 3, 1, [("SCAN", "0", "COUNT", "1000")]))


def start_entrance(stack, binary, count):
    """A cluster with relaxed order, and a node of it that is not the sequencer."""
    cluster = start_cluster(stack, binary, count, *SHARDED, "--strict-order", "no")
    cluster.wait_takes_transactions()
    return cluster, cluster.others(cluster.sequencer())[0]


def delayed_client(stack, binary, count):
    cluster, node = start_entrance(stack, binary, count)
    client = stack.enter_context(node.client())
    pipelined(client, (("SET", f"string:{i}", "v") for i in range(KEYS)))
    pipelined(client, (("SET", f"pointer:{i}", f"counter:{i}") for i in range(KEYS)))
    pipelined(client, (("RPUSH", f"list:{i}", *"v" * 16) for i in range(LISTS)))
    for sender, receiver in itertools.permutations(cluster.nodes, 2):
        sender.call("FAULT", "DELAY", DELAY_MS, "TO", receiver.name)
    return client


def count_trips(client, pipeline):
    commands = []
    for _ in range(pipeline.repeats):
        numbers = {name: random.randrange(KEYS if name < "x" else LISTS) for name in "abcx"}
        commands += [[word.format(**numbers) for word in words] for words in pipeline.commands]
    time.sleep(PAUSE_S)
    begin = time.monotonic()
    pipelined(client, commands)
    return (time.monotonic() - begin) * 1000 / (2 * DELAY_MS)


def trips(stack, options):
    columns = {}
    for count in (3, 5):
        for name, binary in options.binaries.items():
            client = delayed_client(stack, binary, count)
            count_trips(client, PIPELINES[2])  # the node learns that the script needs the sequencer
            columns[f"{count} nodes, {name}"] = [
                statistics.mean(count_trips(client, pipeline) for _ in range(options.rounds))
                for pipeline in PIPELINES]
            stack.close()
    print_head("Round trips between nodes, means:", "one pipeline", *columns, "3 nodes: at most")
    for pipeline, *means in zip(PIPELINES, *columns.values()):
        row(pipeline.label, *(f"{mean:.1f}" for mean in means), pipeline.limit)


def writes(stack, options):
    setups = {name: start_entrance(stack, binary, 3) for name, binary in options.binaries.items()}
    print_head("Through one of three nodes; the CPU may be 1.5 times the baseline's:",
               "command", "binary", "requests/s", "CPU of all nodes per request, us")
    for command in (COMMANDS["mset10"], Command("DEL of 5", 1, ["DEL", *[KEY] * 5], None)):
        def measure(node, benchmark):
            fill(node)  # a DEL that finds no key changes nothing, and costs less
            return benchmark()

        by_binary = {
            name: Series(functools.partial(
                measure, node, Benchmark(command, node, cluster.pids(), options.seconds)))
            for name, (cluster, node) in setups.items()}
        in_turn(by_binary.values(), options)
        print_rates(command.label, by_binary)


def measure_multiplexed(cluster, node, options):
    script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "multiplexed.cjs")
    before = sum(map(cpu_ns, cluster.pids()))
    rate, total = subprocess.run(
        ["node", script, str(node.port), str(CALLERS), str(options.seconds)], check=True,
        env=node_packages.script_environment(), stdout=subprocess.PIPE).stdout.split()
    return Result(float(rate), (sum(map(cpu_ns, cluster.pids())) - before) / 1000 / int(total))


def multiplexed(stack, options):
    if reason := node_packages.install():
        raise unittest.SkipTest(reason)
    by_binary = {
        name: Series(functools.partial(measure_multiplexed, *start_entrance(stack, binary, 3),
                                       options))
        for name, binary in options.binaries.items()}
    in_turn(by_binary.values(), options)
    print_head("A mixed workload on one connection; the rate must be 0.9 of the baseline's:",
               "client", "binary", "commands/s", "CPU of all nodes per command, us")
    print_rates(f"ioredis, {CALLERS} callers", by_binary)


ORDERS = ("no", "auto")
# `limit`: the goal for the CPU time of the default order over that of relaxed order.
ORDERED = (Command("16 GET", 16, ["GET", KEY], 1.3),
           Command("MGET of 10", 1, ["MGET", *[KEY] * 10], 1.3),
           Command("a lone GET", 1, ["GET", KEY], 1.0),
           Command("a lone SET", 1, ["SET", KEY, "v"], 1.0),
           Command("16 SET in one slot", 16, ["SET", "{tag}" + KEY, "v"], 1.0),
           Command("16 SET", 16, ["SET", KEY, "v"], None))


def in_order(node, value, measure):
    """Measures with this value of strict-order, which applies to new connections."""
    node.call("CONFIG", "SET", "strict-order", value)
    return measure()


def trips_of(node, command, rounds):
    samples = []
    with node.client() as client:
        for _ in range(rounds):
            commands = [[word.replace(KEY, key_name(random.randrange(KEYS)))
                         for word in command.words] for _ in range(command.pipeline)]
            time.sleep(PAUSE_S)
            begin = time.monotonic()
            pipelined(client, commands)
            samples.append((time.monotonic() - begin) * 1000 / (2 * DELAY_MS))
    return f"{statistics.median(samples):.1f}"


def order(stack, options):
    for count in (3, 6):
        cluster, node = start_entrance(stack, next(iter(options.binaries.values())), count)
        fill(node)
        costs = []
        for command in ORDERED:
            relaxed, strict = both = [Series(functools.partial(
                in_order, node, value, Benchmark(command, node, cluster.pids(), options.seconds)))
                for value in ORDERS]
            in_turn(both, options)
            costs.append([*(f"{one.median('cpu_us'):.1f}" for one in both),
                          strict.over(relaxed, "cpu_us"), command.limit or ""])
        for sender, receiver in itertools.permutations(cluster.nodes, 2):
            sender.call("FAULT", "DELAY", DELAY_MS, "TO", receiver.name)
        print_head(f"{count} nodes, medians:", "requests", "us per command: relaxed", "default",
                   "ratio", "goal", "round trips: relaxed", "default")
        for command, cost in zip(ORDERED, costs):
            measure = functools.partial(trips_of, node, command, 3 * options.rounds)
            row(command.label, *cost, *(in_order(node, value, measure) for value in ORDERS))
        stack.close()


PARTS = {part.__name__: part for part in (trips, writes, multiplexed, order)}


def parse_options():
    parser = argparse.ArgumentParser(prog="scripts/bench pipelines", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", type=choices_of(PARTS), default=",".join(PARTS),
                        help="comma-separated (all)")
    parser.add_argument("--rounds", type=positive(int), default=9, help="(%(default)s)")
    parser.add_argument("--seconds", type=positive(float), default=1,
                        help="of one measurement of CPU time (%(default)s)")
    add_beside_option(parser)
    return parser.parse_args()


if __name__ == "__main__":
    sys.exit(main(parse_options()))
