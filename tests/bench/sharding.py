"""Projected throughput of sharded clusters, as a multiple of three nodes with one partition.

Run by `scripts/bench sharding`; not a test. A figure is the work per CPU second of the busiest
node's main thread. It projects N machines from one: each node would have a core of its own, and the
busiest would limit the cluster. Nodes are saturated by 64 clients each (saturation.py).

Quoris gets plain clients on all nodes, and keys without hash tags. Its sharded clusters have key
groups and `atomic-multi-key-commands never`, except the ungrouped one. N Valkey nodes are N / 3
primaries with two asynchronous replicas each. Their clients write hash tags, know each key's
primary, and send MGET and MSET key by key. All servers write a log. Needs cc, node and npm.
"""

import argparse
import binascii
import codecs
import collections
import contextlib
import functools
import hashlib
import itertools
import os
import random
import re
import resource
import statistics
import subprocess
import sys

from load import VALUE, in_tens, row
from cost import BinaryCluster, choices_of, positive, print_head
from saturation import Client, Rig, SlowClock
from deployments import AOF, SLOTS, ZIPF_EXPONENT, call, start_valkey_cluster
from support import harness, node_packages, peers
from support.harness import Server
import stages

CLIENTS_PER_NODE = 64
KEYS, QUEUES = 30_000, 200
SETTLE_S = 240
GROUPED = {"key-groups": "bull:*: user:*:", "atomic-multi-key-commands": "never"}

# `settings`: None if the cluster doesn't split.
Setup = collections.namedtuple("Setup", "label server nodes settings", defaults=[None])
UNSPLIT = Setup("3 unsplit nodes", "quoris", 3)
SETUPS = {
    "1": Setup("1 node", "quoris", 1),
    "3": Setup("3 sharded", "quoris", 3, GROUPED),
    "12": Setup("12 sharded", "quoris", 12, GROUPED),
    "12-ungrouped": Setup("12, without groups", "quoris", 12, {}),
    "valkey-3": Setup("Valkey, 3", "valkey", 3),
    "valkey-12": Setup("Valkey, 12", "valkey", 12),
}

draw = random.Random(1)


# --- work: generators for saturation.Client. `name` writes the text that related keys share. -----

def with_tag(text):
    return b"{%s}" % text


def key(number):
    return b"key:%d" % number


RECORDED_QUEUE, RECORDED_JOB = b"QUEUE_", b"JOB_____"
job_numbers = itertools.count()


@functools.cache
def bullmq_calls():
    """Returns the scripts and their arguments with which BullMQ adds, takes and completes a job."""
    if reason := node_packages.install():
        raise SystemExit(f"BullMQ is missing: {reason}")
    program = os.path.join(os.path.dirname(os.path.abspath(__file__)), "bullmq_job.cjs")
    server = Server(peers.newest("valkey").path)
    calls = []
    with contextlib.ExitStack() as stack:
        stack.callback(server.stop)
        monitor = stack.enter_context(server.client())
        monitor.call("MONITOR")
        subprocess.run(["node", program, str(server.port), RECORDED_QUEUE, RECORDED_JOB],
                       env=node_packages.script_environment(), check=True)
        while len(calls) < 3:
            words = [codecs.escape_decode(word)[0]
                     for word in re.findall(rb'"((?:[^"\\]|\\.)*)"', monitor.read().value)]
            if words[0].lower() == b"eval":
                calls.append((words[1], words[2:]))
    return calls


@functools.cache
def sha_of(script):
    return hashlib.sha1(script).hexdigest()


def bullmq(name, queues=QUEUES):
    """Names keep their length, since they also stand in MessagePack strings."""
    number = b"%04d" % draw.randrange(queues)
    queue = name(number).rjust(len(RECORDED_QUEUE), b"q")

    def replay(recorded, job):
        script, words = recorded
        return [["EVALSHA", sha_of(script), *(
            word.replace(RECORDED_QUEUE, queue).replace(RECORDED_JOB, job) for word in words)]]

    add, take, complete = bullmq_calls()
    yield replay(add, b"j%07d" % next(job_numbers))
    taken = yield replay(take, b"")
    completed = yield replay(complete, taken.plain()[1])
    assert completed.plain() == 0, completed


JOB_SCRIPT = b"""local id = redis.call('INCR', KEYS[1])
redis.call('HSET', ARGV[1] .. id, 'state', 'new')
return redis.call('LPUSH', KEYS[2], id)"""


def job_script(name):
    prefix = b"bull:%s:" % name(b"s%d" % draw.randrange(QUEUES))
    yield [["EVALSHA", sha_of(JOB_SCRIPT), 2, prefix + b"id", prefix + b"wait", prefix]]


def multi_on(first, second):
    yield [["MULTI"], ["HSET", b"user:%s:cart" % first, "item", VALUE],
           ["INCR", b"user:%s:visits" % second], ["EXEC"]]


def user_multi(name):
    user = name(b"%d" % draw.randrange(KEYS))
    return multi_on(user, user)


def unrelated_multi(_name):
    return multi_on(*(b"%d" % number for number in draw.sample(range(KEYS), 2)))


ZIPF_SUMS = list(itertools.accumulate((rank + 1) ** -ZIPF_EXPONENT for rank in range(KEYS)))


def get_or_set(name):
    return ["GET", name] if draw.random() < 0.9 else ["SET", name, VALUE]


def cache(_name):
    """Zipf keys: 10% MGET and 2% MSET of ten, and otherwise nine GETs for each SET."""
    names = [key(number) for number in draw.choices(range(KEYS), cum_weights=ZIPF_SUMS, k=10)]
    kind = draw.random()
    if kind < 0.10:
        yield [["MGET", *names]]
    elif kind < 0.12:
        yield [["MSET", *itertools.chain.from_iterable((name, VALUE) for name in names)]]
    else:
        yield [get_or_set(names[0])]


def sessions(_name):
    yield [get_or_set(key(draw.randrange(KEYS)))]


def pipelined_sets(_name):
    yield [["SET", key(draw.randrange(KEYS)), VALUE] for _ in range(16)]


# `units`: of each client in a measurement. A quarter as many warm the servers up.
Workload = collections.namedtuple("Workload", "label work units is_for_valkey", defaults=[8, True])
WORKLOADS = {
    "bullmq": Workload(f"BullMQ's scripts, {QUEUES} queues", bullmq, 4),
    "scripts": Workload("small job scripts", job_script),
    "multi": Workload("MULTI on one user's keys", user_multi),
    "cache": Workload("a cache with MGET and MSET", cache),
    "get": Workload("90% GET", sessions),
    "set": Workload("SET at `-P 16`", pipelined_sets),
    "one-queue": Workload("BullMQ's scripts, one queue", functools.partial(bullmq, queues=1), 4),
    "unrelated": Workload("MULTI on unrelated keys", unrelated_multi, is_for_valkey=False),
}


# --- servers ------------------------------------------------------------------------------------

def start_quoris(stack, binary, setup):
    clock = SlowClock(stack)
    if setup.nodes == 1:
        nodes = [Server(binary, *AOF, environment=clock.environment)]
        stack.callback(nodes[0].kill)
    else:
        cluster = BinaryCluster(binary, *AOF, "--save", "", "--degraded-latency", "0",
                                "--auto-split", "no", "--strict-order", "no")
        stack.callback(cluster.remove)
        nodes = [cluster.add() for _ in range(setup.nodes)]
        for node in nodes:
            node.environment.update(clock.environment)
            node.begin()
        cluster.wait_agreed(setup.nodes, SETTLE_S)
        if setup.settings is not None:
            split(cluster, setup.settings)
        cluster.wait_settled(SETTLE_S)
        cluster.wait_takes_transactions()
    clock.begin()
    return nodes, [Client([node.port], lambda commands, port=node.port: {port: commands})
                   for _ in range(CLIENTS_PER_NODE) for node in nodes]


def split(cluster, settings):
    for node, setting in itertools.product(cluster.nodes, settings.items()):
        node.call("CONFIG", "SET", *setting)
    cluster.wait(lambda: cluster.nodes[0].ask("CLUSTER", "SPLIT"), "the split", SETTLE_S)
    cluster.wait(lambda: all(node.info("cluster")["cluster_split_state"] == "split"
                             for node in cluster.nodes), "all nodes have split", SETTLE_S)


def route_by_slot(port_of_slot, commands):
    """Does what a client library for Redis Cluster does."""
    def port_of(name):
        tag = re.search(rb"\{([^}]+)\}", name)
        return port_of_slot[binascii.crc_hqx(tag[1] if tag else name, 0) % SLOTS]

    first = commands[0]
    if first[0] == "MULTI":
        return {port_of(commands[1][1]): commands}
    if first[0] == "EVALSHA":
        return {port_of(first[3]): commands}
    if first[0] == "MGET":
        commands = [["GET", name] for name in first[1:]]
    if first[0] == "MSET":
        commands = [["SET", *pair] for pair in zip(first[1::2], first[2::2])]
    parts = collections.defaultdict(list)
    for command in commands:
        parts[port_of(command[1])].append(command)
    return parts


def start_valkey(stack, setup):
    """Its clocks can stay, since it suspects a node only after 15 s."""
    servers, targets = start_valkey_cluster(stack, peers.newest("valkey"), setup.nodes)
    for server in servers:
        call(server, "CONFIG", "SET", "hz", "1", "auto-aof-rewrite-percentage", "0")
    route = functools.partial(route_by_slot,
                              {slot: port for port, slots in targets.items() for slot in slots})
    return servers, [Client(targets, route) for _ in range(CLIENTS_PER_NODE * setup.nodes)]


class Subject:
    """A running set-up that has all keys and scripts."""

    def __init__(self, stack, binary, setup):
        is_valkey = setup.server == "valkey"
        started = start_valkey(stack, setup) if is_valkey else start_quoris(stack, binary, setup)
        self.rig, self.name = Rig(stack, *started), with_tag if is_valkey else bytes
        for server in self.rig.servers:
            for script in (JOB_SCRIPT, *(script for script, _ in bullmq_calls())):
                call(server, "SCRIPT", "LOAD", script)
        fills = list(in_tens(["MSET"], ([key(number), VALUE] for number in range(KEYS))))
        commands = itertools.cycle(fills)

        def fill():
            yield [next(commands)]

        self.rig.measure(fill, 1 + len(fills) // len(self.rig.clients))

    def measure(self, workload):
        """Returns the CPU microseconds of each node per unit. Small clusters do more units."""
        work = functools.partial(workload.work, self.name)
        self.rig.measure(work, workload.units // 4)
        return self.rig.measure(work, workload.units * (2 if len(self.rig.servers) <= 3 else 1))


# --- tables -------------------------------------------------------------------------------------

Figure = collections.namedtuple("Figure", "total_us busiest_us")


def measure_setup(setup, options, profiles):
    """Returns a Figure for each workload that it can run, and adds to `profiles` if asked to."""
    figures = {}
    with contextlib.ExitStack() as stack:
        subject = Subject(stack, options.binary, setup)
        for workload in options.workloads:
            if setup.server == "valkey" and not workload.is_for_valkey:
                continue
            rounds = [subject.measure(workload) for _ in range(options.rounds)]
            figure = Figure(*(statistics.median(map(of, rounds)) for of in (sum, max)))
            figures[workload], label = figure, f"{setup.label}: {workload.label}"
            print(f"{label}: {figure.busiest_us:.1f} us", file=sys.stderr, flush=True)
            if options.stages and setup.server == "quoris":
                shares = stages.profile(subject.rig.servers,
                                        functools.partial(subject.measure, workload))
                profiles[label] = {stage: part * figure.total_us for stage, part in shares.items()}
    return figures


def print_table(title, workloads, columns, text_of):
    print_head(title, "workload", *columns)
    for workload in workloads:
        row(workload.label, *(text_of(workload, column[workload]) if workload in column
                              else "refused" for column in columns.values()))


def main(options):
    harness.QUORIS = options.binary  # the harness checks that it exists
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    print(f"{options.binary} beside {peers.newest('valkey')}; medians of {options.rounds} rounds.")
    profiles = {}
    unsplit = measure_setup(UNSPLIT, options, profiles)
    columns = {setup.label: measure_setup(setup, options, profiles) for setup in options.setups}
    print_table(f"Multiples of {UNSPLIT.label}:", options.workloads, columns,
                lambda workload, own: f"{unsplit[workload].busiest_us / own.busiest_us:.2f}")
    print_table("CPU microseconds per request, pipeline or job, of all nodes / the busiest:",
                options.workloads, {UNSPLIT.label: unsplit, **columns},
                lambda _, own: f"{own.total_us:.0f} / {own.busiest_us:.1f}")
    if profiles:
        stages.print_table(profiles)


def parse_options():
    parser = argparse.ArgumentParser(prog="scripts/bench sharding", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", type=os.path.abspath, default=harness.QUORIS, metavar="PROGRAM",
                        help="the Quoris to measure (the release build)")
    parser.add_argument("--setups", type=choices_of(SETUPS), default=",".join(SETUPS),
                        help="the columns (%(default)s)")
    parser.add_argument("--workloads", type=choices_of(WORKLOADS), default=",".join(WORKLOADS),
                        help="the rows (%(default)s)")
    parser.add_argument("--rounds", type=positive(int), default=1, help="(%(default)s)")
    parser.add_argument("--stages", action="store_true",
                        help="also print the cost by stage; needs perf")
    options = parser.parse_args()
    if not os.access(options.binary, os.X_OK):
        parser.error(f"{options.binary} is not an executable file")
    return options


if __name__ == "__main__":
    sys.exit(main(parse_options()))
