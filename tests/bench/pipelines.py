"""What ordered pipelines and atomic multi-key writes cost.

Run by `scripts/bench pipelines`; not a test. The setups of a row run at the same time and get the
load in turn. `quoris sim --scenario round-trips` measures the first part in simulated time.

Parts:
  trips        latency in round trips between nodes, on three and five nodes with FAULT DELAY 10 on
               every link: means for one client that is not at the sequencer, with random keys
  writes       CPU of three nodes per MSET and DEL of several keys; at most 1.5 times the baseline's
  multiplexed  ioredis with 200 callers on one connection; at least 0.9 of the baseline's rate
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

from load import cpu_ns, pipelined, row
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


PARTS = {part.__name__: part for part in (trips, writes, multiplexed)}


def parse_options():
    parser = argparse.ArgumentParser(prog="scripts/bench pipelines", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", type=choices_of(PARTS), default=",".join(PARTS),
                        help="comma-separated (all)")
    parser.add_argument("--rounds", type=positive(int), default=9, help="(%(default)s)")
    parser.add_argument("--seconds", type=positive(float), default=1,
                        help="of one measurement in writes and multiplexed (%(default)s)")
    add_beside_option(parser)
    return parser.parse_args()


if __name__ == "__main__":
    sys.exit(main(parse_options()))
