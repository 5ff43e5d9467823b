"""Transactions and scripts across partitions, beside a cluster that has not split.

Run by `scripts/bench transactions`; not a test. The setups of a row run at the same time and get
the load in turn. A figure is the median over the rounds, and a ratio is the median of the rounds'
ratios. CPU is the sum over all nodes. Servers and load share the processors.

Parts, on three nodes unless stated otherwise:
  rates    50 clients, spread over the nodes: MULTI of two random keys, transfers between hot keys
  bullmq   jobs per second at a concurrency of 50, through a node that is not the sequencer
  latency  one client: MULTI of two random keys, beside a forwarded SET
  single   SET and GET while no transaction runs; --beside compares them with another binary
  mixed    the p99 of SET while transactions run on other keys
  queues   five nodes: a queue that the sequencer has no replica of, with few and with many jobs
  workers  the time from LPUSH to the reply of BRPOP, beside idle workers; also on one node
"""

import argparse
import collections
import contextlib
import functools
import hashlib
import itertools
import os
import resource
import selectors
import socket
import statistics
import subprocess
import sys
import time
import unittest

from load import cpu_ns, in_tens, pipelined, row
from cost import (Series, add_beside_option, choices_of, in_turn, main, positive, print_head,
                  start_cluster)
from support.cluster import SHARDED
from support.harness import QUORIS, Server
from replicated import CONNECTIONS, Rounds
from support import node_packages

HOT_KEYS = 10
SHORT_QUEUE = 1000
STEADY_SETS = 2000  # per second, while their p99 is measured
STEADY_TRANSACTIONS = 1000  # per second
WORKER_SHAPES = ((60, 5), (4000, 5), (60, 250), (4000, 250))  # workers, queues
WORKER_TIMEOUT_S = 2
JOBS_PER_SECOND = 50

# `replies`: the lines of one round's replies. Connections take the `texts` in turn.
Load = collections.namedtuple("Load", "replies texts")
Result = collections.namedtuple("Result", "rate cpu_us p50_us p99_us")


def lines(*commands):
    return "".join(command + "\r\n" for command in commands)


def transactions_of(pairs):
    """Six lines of replies: OK, QUEUED twice, and an array of two."""
    return Load(6, [lines("MULTI", *pair, "EXEC") for pair in pairs])


RANDOM_KEYS = transactions_of([("SET a:__key__ xxx", "SET b:__key__ xxx")])
TRANSFERS = transactions_of(
    (f"DECRBY hot:{payer} 1", f"INCRBY hot:{(payer + distance) % HOT_KEYS} 1")
    for distance in range(1, HOT_KEYS) for payer in range(HOT_KEYS))
SETS = Load(1, [lines("SET plain:__key__ xxx")])
GETS = Load(1, [lines("GET plain:__key__")])

# Takes the oldest job and marks it. Like BullMQ's scripts, it does not declare the job's key.
TAKE = """
local job = redis.call(ARGV[1], KEYS[1])
if type(job) == 'table' then job = job[1] end
return redis.call('HSET', 'job:' .. job, 'state', 'active')
"""
TAKE_HASH = hashlib.sha1(TAKE.encode()).hexdigest()

# `entry`: the arguments of `push` for a job's number.
Queue = collections.namedtuple("Queue", "label push pop entry")
QUEUES = (Queue("list", "LPUSH", "RPOP", lambda job: (job,)),
          Queue("sorted set", "ZADD", "ZPOPMIN", lambda job: (job, job)))


def start_sharded_cluster(stack, count):
    cluster = start_cluster(stack, QUORIS, count, *SHARDED)
    cluster.wait_takes_transactions()
    return cluster


def start_both_clusters(stack):
    """Three sharded nodes, and three with default settings."""
    return start_sharded_cluster(stack, 3), start_cluster(stack, QUORIS, 3)


def cpu_us(cluster):
    return sum(map(cpu_ns, cluster.pids())) / 1000


def start_load(nodes, load, seconds, **shape):
    return Rounds([node.port for node in nodes], seconds, load.replies, *load.texts, **shape)


def checked(said):
    if said.errors or not said.rounds:
        sys.exit(f"the load got {said.errors} errors in {said.rounds} rounds")
    return said


def measure(cluster, load, options, nodes=None, **shape):
    """One run of `load`, by default at all nodes; `shape` goes to Rounds."""
    before = cpu_us(cluster)
    said = checked(start_load(nodes or cluster.nodes, load, options.seconds, **shape).result())
    return Result(said.rate, (cpu_us(cluster) - before) / said.rounds, said.p50_us, said.p99_us)


def series_of(function, *arguments, **shape):
    return Series(functools.partial(function, *arguments, **shape))


def rates(stack, options):
    clusters = start_both_clusters(stack)
    print_head(f"{CONNECTIONS} clients", "transaction", "512 partitions: per second", "CPU, us",
               "1 partition: per second", "CPU, us", "ratio of rates", "of CPU")
    for label, load in (("MULTI of two random keys", RANDOM_KEYS),
                        (f"transfer between {HOT_KEYS} hot keys", TRANSFERS)):
        many, one = both = [series_of(measure, cluster, load, options) for cluster in clusters]
        in_turn(both, options)
        row(label, *many.cells(), *one.cells(), *many.ratio_cells(one))


def measure_bullmq(cluster, options, node=None):
    node = node or cluster.others(cluster.sequencer())[0]
    script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "bullmq.cjs")
    rate = subprocess.run(["node", script, str(node.port), str(CONNECTIONS), str(options.seconds)],
                          env=node_packages.script_environment(), stdout=subprocess.PIPE,
                          check=True).stdout
    node.call("FLUSHALL")
    return Result(float(rate), None, None, None)


def bullmq(stack, options):
    if reason := node_packages.install():
        raise unittest.SkipTest(reason)
    clusters = start_both_clusters(stack)
    many, one = both = [series_of(measure_bullmq, cluster, options) for cluster in clusters]
    in_turn(both, options)
    print_head("BullMQ, jobs per second", "concurrency", "512 partitions", "1 partition", "ratio")
    row(CONNECTIONS, *(f"{each.median('rate'):,.0f}" for each in both), many.over(one, "rate"))


def latency(stack, options):
    cluster = start_sharded_cluster(stack, 3)
    sequencer = cluster.sequencer()
    other = cluster.others(sequencer)[0]
    key = next(key for key in map("plain:{}".format, itertools.count())
               if cluster.primary_of(key) is not other)
    setups = {label: series_of(measure, cluster, load, options, [node], connections=1)
              for label, load, node in (
                  ("forwarded SET", Load(1, [lines(f"SET {key} xxx")]), other),
                  ("MULTI of two random keys, at the sequencer", RANDOM_KEYS, sequencer),
                  ("MULTI of two random keys, at another node", RANDOM_KEYS, other))}
    in_turn(setups.values(), options)
    print_head("One client", "request", "p50, us", "p99, us", "p50 over a forwarded SET's")
    for label, series in setups.items():
        row(label, f"{series.median('p50_us'):.0f}", f"{series.median('p99_us'):.0f}",
            series.over(setups["forwarded SET"], "p50_us"))


def single(stack, options):
    clusters = {name: start_cluster(stack, binary, 3, *SHARDED)
                for name, binary in options.binaries.items()}
    print_head(f"Single keys without transactions, {CONNECTIONS} clients", "command", "binary",
               "per second", "CPU, us", "this over it: rate", "CPU")
    for label, load in (("SET", SETS), ("GET", GETS)):
        setups = {name: series_of(measure, cluster, load, options)
                  for name, cluster in clusters.items()}
        in_turn(setups.values(), options)
        for name, series in setups.items():
            row(label, name, *series.cells(), *setups["this"].ratio_cells(series))


def measure_sets_during(cluster, load, rate, options):
    """Steady SETs while `load` runs at `rate`; 0 is as fast as it can."""
    background = start_load(cluster.nodes, load, 2 * options.seconds + 60, rate=rate)
    try:
        return measure(cluster, SETS, options, rate=STEADY_SETS)
    finally:
        checked(background.end())


def mixed(stack, options):
    cluster = start_sharded_cluster(stack, 3)
    quiet = series_of(measure, cluster, SETS, options, rate=STEADY_SETS)
    setups = {"nothing": quiet}
    # The last row shows how much of the p99 is only the wait for a processor.
    for label, load, rate in (
            (f"{STEADY_TRANSACTIONS:,} transactions a second", RANDOM_KEYS, STEADY_TRANSACTIONS),
            ("transactions at full rate", RANDOM_KEYS, 0), ("other SETs at full rate", SETS, 0)):
        setups[label] = series_of(measure_sets_during, cluster, load, rate, options)
    in_turn(setups.values(), options)
    print_head(f"{STEADY_SETS:,} SETs a second on other keys", "meanwhile", "p50, us", "p99, us",
               "p99 over the first row's")
    for label, series in setups.items():
        row(label, f"{series.median('p50_us'):.0f}", f"{series.median('p99_us'):.0f}",
            series.over(quiet, "p99_us"))


def remote_key(cluster, prefix):
    """A key of which the sequencer has no replica."""
    sequencer = cluster.sequencer()
    for key in map(f"{prefix}:{{}}".format, itertools.count()):
        place = sequencer.ask("RING", "KEY", key)
        if sequencer.name not in [each.split()[0]
                                  for each in (place["primary"], *place["replicas"])]:
            return key


def fill_queue(cluster, queue, jobs):
    """Returns the queue's load, and the seconds that its first transaction took."""
    key = remote_key(cluster, f"{queue.push}:{jobs}")
    with cluster.primary_of(key).client() as client:
        pipelined(client, in_tens([queue.push, key], map(queue.entry, range(jobs))))
        client.call("SCRIPT", "LOAD", TAKE)
        begin = time.monotonic()
        client.call("EVALSHA", TAKE_HASH, 1, key, queue.pop)
        first_s = time.monotonic() - begin
    # Twelve random digits: a new member of a sorted set, so that its length stays the same.
    push = " ".join([queue.push, key, *queue.entry("__key____key__")])
    return Load(2, [lines(push, f"EVALSHA {TAKE_HASH} 1 {key} {queue.pop}")]), first_s


def queues(stack, options):
    cluster = start_sharded_cluster(stack, 5)
    print_head(f"Five nodes: {CONNECTIONS} clients each add a job, then take one with a script",
               "queue", "waiting jobs", "first script, ms", "jobs per second", "CPU, us",
               "over the short queue: rate", "CPU")
    for queue in QUEUES:
        filled = {jobs: fill_queue(cluster, queue, jobs) for jobs in (SHORT_QUEUE, options.jobs)}
        setups = {jobs: series_of(measure, cluster, load, options)
                  for jobs, (load, _) in filled.items()}
        in_turn(setups.values(), options)
        for jobs, series in setups.items():
            row(queue.label, f"{jobs:,}", f"{filled[jobs][1] * 1000:.0f}", *series.cells(),
                *series.ratio_cells(setups[SHORT_QUEUE]))


def job_waits_ms(nodes, worker_count, queue_count, seconds):
    """Workers repeat BRPOP on all queues. Each job carries the time at which it was pushed."""
    names = [f"jobs:{number}" for number in range(queue_count)]
    pop = lines(f"BRPOP {' '.join(names)} {WORKER_TIMEOUT_S}").encode()
    waits = []
    with contextlib.ExitStack() as stack:
        idle = stack.enter_context(selectors.DefaultSelector())

        def connect(node):
            return stack.enter_context(socket.create_connection(("127.0.0.1", node.port)))

        def serve_until(end):
            while (left := end - time.monotonic()) > 0:
                for worker, _ in idle.select(left):
                    reply = worker.fileobj.recv(4096)
                    if reply.startswith(b"*2"):
                        waits.append((time.monotonic() - float(reply.split()[-1])) * 1000)
                    worker.fileobj.sendall(pop)

        begin = time.monotonic()
        for number in range(worker_count):  # their timeouts are spread evenly
            worker = connect(nodes[number % len(nodes)])
            worker.sendall(pop)
            idle.register(worker, selectors.EVENT_READ)
            serve_until(begin + WORKER_TIMEOUT_S * number / worker_count)
        producer = connect(nodes[0])
        producer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for job in range(seconds * JOBS_PER_SECOND):
            queue = names[job * 7 % queue_count]
            producer.sendall(lines(f"LPUSH {queue} {time.monotonic()}").encode())
            serve_until(time.monotonic() + 1 / JOBS_PER_SECOND)
    with nodes[0].client() as client:
        client.call("FLUSHALL")  # a late job would count in the next measurement
    return waits


def workers(stack, options):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    print_head(f"{JOBS_PER_SECOND} jobs a second: a job's wait in ms, median and p90", "binary",
               "workers", "queues", "one node", "three nodes")
    for name, binary in options.binaries.items():
        single_node = Server(binary)
        stack.callback(single_node.stop)
        cluster = start_cluster(stack, binary, 3, *SHARDED)
        cluster.wait_takes_transactions()
        for shape in WORKER_SHAPES:
            deciles = [statistics.quantiles(job_waits_ms(nodes, *shape, options.seconds), n=10)
                       for nodes in ([single_node], cluster.nodes)]
            row(name, *shape, *(f"{each[4]:.2f}, {each[8]:.2f}" for each in deciles))
        stack.close()


PARTS = {part.__name__: part for part in (rates, bullmq, latency, single, mixed, queues, workers)}


def parse_options():
    parser = argparse.ArgumentParser(prog="scripts/bench transactions", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", type=choices_of(PARTS), default=",".join(PARTS),
                        help="comma-separated (all)")
    parser.add_argument("--rounds", type=positive(int), help="(5)")
    parser.add_argument("--seconds", type=positive(int), help="of one measurement (3)")
    parser.add_argument("--jobs", type=positive(int), default=1_000_000,
                        help="in a long queue (%(default)s)")
    parser.add_argument("--quick", action="store_true",
                        help="3 rounds of 1 s: all parts take less than three minutes")
    add_beside_option(parser)
    options = parser.parse_args()
    options.rounds = options.rounds or (3 if options.quick else 5)
    options.seconds = options.seconds or (1 if options.quick else 3)
    return options


if __name__ == "__main__":
    sys.exit(main(parse_options()))
