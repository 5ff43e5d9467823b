"""Projected throughput of a cluster, as a multiple of a standalone node with its log.

Run by `scripts/bench scale`; not a test. A figure is the requests per CPU second of the busiest
node's main thread, divided by the same for the standalone node. It projects N machines from one:
each node would have a core of its own, and the busiest would limit the cluster. The servers of a
row and the standalone node get the load in turn, and a figure is the median of the rounds' ratios.

The load is 50 connections per node, random keys and 32-byte values, at QUORUM. It comes from
redis-benchmark, or from quoris_rounds where the keys must follow a distribution or belong to one
node. Everything runs under SCHED_BATCH, so that a server is not preempted by those it wakes.

N Valkey nodes are N / 3 primaries with two asynchronous replicas each, all with their AOF.
"""

import argparse
import binascii
import collections
import contextlib
import functools
import itertools
import os
import random
import socket
import statistics
import subprocess
import sys
import tempfile
import time

from load import VALUE, benchmark_command, key_name, row
from cost import add_beside_option, choices_of, positive, print_head, start_cluster
from support.cluster import SHARDED
from support.harness import Server, need_quoris, wait_until  # load.py has set the path
from support.ports import free_port
from replicated import CONNECTIONS, PATIENCE_S, Rounds
from replication import Peers
from support import peers
import scale_chart
import stages

KEYS = 100_000
SLOTS = 16384
ZIPF_EXPONENT = 0.99
WARM_UP_PIPELINES = 10 * CONNECTIONS
FILL_CONNECTIONS = 20
AOF = ("--appendonly", "yes", "--appendfsync", "everysec")

# `clients`: "one" address, "all" nodes, or "aware" of each key's primary.
Setup = collections.namedtuple("Setup", "label server nodes clients")
SETUPS = {
    "3-one": Setup("3 nodes, one address", "quoris", 3, "one"),
    "3-all": Setup("3 nodes, clients on all", "quoris", 3, "all"),
    "12-all": Setup("12 nodes, clients on all", "quoris", 12, "all"),
    "3-aware": Setup("3 nodes, cluster-aware clients", "quoris", 3, "aware"),
    "12-aware": Setup("12 nodes, cluster-aware clients", "quoris", 12, "aware"),
    "alone": Setup("1 node", "quoris", 1, "one"),
    "valkey-1": Setup("Valkey, 1 node", "valkey", 1, "one"),
    "valkey-3": Setup("Valkey, a primary and 2 replicas", "valkey", 3, "one"),
    "valkey-12": Setup("Valkey Cluster, 4 primaries and 8 replicas", "valkey", 12, "aware"),
}

Load = collections.namedtuple("Load", "label pipeline command")
LOADS = {
    "get": Load("GET -P 16", 16, "GET"),
    "set": Load("SET -P 16", 16, "SET"),
    "get1": Load("GET -P 1", 1, "GET"),
    "set1": Load("SET -P 1", 1, "SET"),
    "zipf": Load("90 % GET, Zipf, -P 16", 16, None),
}

# `servers`: all processes. `targets`: the slots that each port is asked for; None means all.
Deployment = collections.namedtuple("Deployment", "servers targets")


# --- servers ------------------------------------------------------------------------------------

def start_alone(stack, binary):
    server = Server(binary, *AOF)
    stack.callback(server.stop)
    return Deployment([server], {server.port: None})


def slots_by_port(server):
    targets = collections.defaultdict(set)
    with server.client() as client:
        for first, last, primary, *_ in client.call("CLUSTER", "SLOTS"):
            targets[primary[1]].update(range(first, last + 1))
    return dict(targets)


def start_quoris_cluster(stack, binary, setup):
    mode = "slots" if setup.clients == "aware" else "any"
    nodes = start_cluster(stack, binary, setup.nodes, *SHARDED, *AOF,
                          "--cluster-client-mode", mode).nodes
    if setup.clients == "aware":
        return Deployment(nodes, slots_by_port(nodes[0]))
    asked = nodes[:1] if setup.clients == "one" else nodes
    return Deployment(nodes, {node.port: None for node in asked})


def call(server, *words):
    with server.client() as client:
        return client.call(*words)


def start_valkey_cluster(stack, valkey, count):
    servers, bus_ports = [], [free_port() for _ in range(count)]
    for port in bus_ports:
        servers.append(valkey.start(*AOF, "--cluster-enabled", "yes", "--cluster-port", str(port),
                                    "--repl-diskless-sync-delay", "0"))
        stack.callback(servers[-1].stop)
    primaries = servers[:count // 3]
    share = SLOTS // len(primaries)
    for number, primary in enumerate(primaries):
        call(primary, "CLUSTER", "ADDSLOTSRANGE", number * share, (number + 1) * share - 1)
    for server in servers[1:]:
        call(server, "CLUSTER", "MEET", "127.0.0.1", servers[0].port, bus_ports[0])
    for replica, primary in zip(servers[len(primaries):], itertools.cycle(primaries)):
        name = call(primary, "CLUSTER", "MYID")
        wait_until(lambda: name in call(replica, "CLUSTER", "NODES"), "nodes meet", PATIENCE_S)
        call(replica, "CLUSTER", "REPLICATE", name)
    wait_until(lambda: all(b"cluster_state:ok" in call(each, "CLUSTER", "INFO") and
                           call(each, "INFO", "replication").count(b"state=online") == 2
                           for each in primaries), "two replicas each", PATIENCE_S)
    return Deployment(servers, slots_by_port(primaries[0]))


def start(stack, binary, setup):
    if setup.nodes == 1:
        return start_alone(stack, binary)
    if setup.server == "quoris":
        return start_quoris_cluster(stack, binary, setup)
    if setup.clients == "aware":
        return start_valkey_cluster(stack, peers.Peer(binary), setup.nodes)
    replicated = Peers("everysec", lambda *arguments: Server(
        binary, *arguments, "--repl-diskless-sync-delay", "0"))
    stack.callback(replicated.remove)
    return Deployment(replicated.servers, {replicated.port: None})


# --- load ---------------------------------------------------------------------------------------

def encoded(*words):
    return f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)


@functools.cache
def commands_of(name):
    """(slot, RESP) of the command for each key. Without a name, a sample of the Zipf mix."""
    if name is not None:
        value = [VALUE.decode()] if name == "SET" else []
        return [(binascii.crc_hqx(key.encode(), 0) % SLOTS, encoded(name, key, *value))
                for key in map(key_name, range(KEYS))]
    draw = random.Random(1)
    numbers = draw.choices(range(KEYS), [(rank + 1) ** -ZIPF_EXPONENT for rank in range(KEYS)],
                           k=KEYS)
    return [commands_of("GET" if draw.random() < 0.9 else "SET")[number] for number in numbers]


def commands_for(name, slots):
    return [text for slot, text in commands_of(name) if slots is None or slot in slots]


def fill(deployment):
    """Stores all keys, so that no read misses and no write adds a key."""
    ports = list(deployment.targets.items())
    for port, slots in ports[:1] if ports[0][1] is None else ports:
        commands = commands_for("SET", slots)
        with contextlib.ExitStack() as stack:
            streams = [stack.enter_context(socket.create_connection(("127.0.0.1", port)))
                       for _ in range(FILL_CONNECTIONS)]
            shares = [commands[first::FILL_CONNECTIONS] for first in range(FILL_CONNECTIONS)]
            for stream, share in zip(streams, shares):
                stream.sendall("".join(share).encode())
            for stream, share in zip(streams, shares):
                replies = b"+OK\r\n" * len(share)
                assert stream.recv(len(replies), socket.MSG_WAITALL) == replies


class Meter:
    """One load on one deployment. Each call returns the CPU microseconds per request of each
    server's main thread, over about `seconds`."""

    def __init__(self, stack, deployment, load, seconds, uses_rounds):
        self.deployment, self.load, self.seconds = deployment, load, seconds
        self.pipelines = WARM_UP_PIPELINES
        self.files = self.write_files(stack) if uses_rounds else None
        self()

    def write_files(self, stack):
        """The commands for each port, as quoris_rounds reads them."""
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="quoris-scale-"))
        files = []
        for port, slots in self.deployment.targets.items():
            if slots is None and files:
                break
            files.append(os.path.join(folder, str(port)))
            with open(files[-1], "w", encoding="ascii") as file:
                file.write("\n".join(commands_for(self.load.command, slots))
                           .replace("\r\n", r"\r\n"))
        return files

    def run_rounds(self):
        """One process per port. A single one would be the bottleneck, and no queue would form."""
        processes = [Rounds([port], self.seconds, self.load.pipeline, "@" + name)
                     for port, name in zip(self.deployment.targets, itertools.cycle(self.files))]
        results = [process.result() for process in processes]
        assert not any(said.errors for said in results)
        return sum(said.rounds for said in results) * self.load.pipeline

    def run_benchmarks(self):
        """redis-benchmark takes a number of requests, so each run is sized by the one before."""
        requests, began = self.pipelines * self.load.pipeline, time.monotonic()
        processes = [
            subprocess.Popen(benchmark_command(port, CONNECTIONS, KEYS, len(VALUE),
                                               self.load.pipeline, requests,
                                               "-t", self.load.command), stdout=subprocess.DEVNULL)
            for port in self.deployment.targets]
        assert not any([process.wait() for process in processes]), "redis-benchmark has failed"
        factor = self.seconds / (time.monotonic() - began)
        self.pipelines = max(WARM_UP_PIPELINES, int(self.pipelines * factor))
        return requests * len(processes)

    def __call__(self):
        servers = self.deployment.servers
        before = [server.cpu_s() for server in servers]
        requests = self.run_rounds() if self.files else self.run_benchmarks()
        return [(server.cpu_s() - earlier) * 1e6 / requests
                for server, earlier in zip(servers, before)]


# --- tables -------------------------------------------------------------------------------------

Figure = collections.namedtuple("Figure", "multiple total_us")


def measure(deployments, reference, setup, load, options):
    """A Figure for each deployment, and its cost by stage if that is wanted."""
    uses_rounds = setup.clients == "aware" or load.command is None
    with contextlib.ExitStack() as stack:
        alone, *meters = [Meter(stack, each, load, options.seconds, uses_rounds)
                          for each in (reference, *deployments)]
        rounds = [[] for _ in meters]
        for _ in range(options.rounds):
            alone_us = max(alone())
            for meter, results in zip(meters, rounds):
                costs_us = meter()
                results.append((alone_us / max(costs_us), sum(costs_us)))
        profiles = [stages.profile(meter, options.rounds) for meter in meters if options.stages]
    figures = [Figure(*map(statistics.median, zip(*results))) for results in rounds]
    return figures, [{stage: share * figure.total_us for stage, share in shares.items()}
                     for figure, shares in zip(figures, profiles)]


def main(options):
    need_quoris()
    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    print_head(f"Multiples of one node, and in brackets the CPU microseconds of all main threads "
               f"per request; medians of {options.rounds} rounds of about {options.seconds:g} s:",
               "set-up", "binary", *(load.label for load in options.loads))
    multiples, profiles = {}, {}
    with contextlib.ExitStack() as outer:
        reference = start_alone(outer, options.binaries["this"])
        fill(reference)
        for setup in options.setups:
            binaries = options.binaries
            if setup.server == "valkey":
                valkey = peers.newest("valkey")
                binaries = {str(valkey): valkey.path}
            with contextlib.ExitStack() as stack:
                deployments = [start(stack, binary, setup) for binary in binaries.values()]
                for deployment in deployments:
                    fill(deployment)
                columns = []
                for load in options.loads:
                    figures, costs = measure(deployments, reference, setup, load, options)
                    columns.append(figures)
                    multiples[setup, load] = figures[0].multiple
                    for name, cost in zip(binaries, costs):
                        profiles[f"{setup.label}: {load.label}, {name}"] = cost
            for name, figures in zip(binaries, zip(*columns)):
                row(setup.label, name,
                    *(f"{each.multiple:.2f} ({each.total_us:.1f})" for each in figures))
    if profiles:
        stages.print_table(profiles)
    if options.chart:
        write_chart(options.chart, multiples)


CHART_LINES = {
    "Quoris, cluster-aware clients": ("alone", "3-aware", "12-aware"),
    "Quoris, plain clients on all nodes": ("alone", "3-all", "12-all"),
    "Valkey, 2 replicas per primary": ("valkey-1", "valkey-3", "valkey-12"),
}
CHART_LOADS = (LOADS["get"], LOADS["set"])


def write_chart(path, multiples):
    panels = {load.label: {name: {SETUPS[each].nodes: multiples[SETUPS[each], load]
                                  for each in line} for name, line in CHART_LINES.items()}
              for load in CHART_LOADS}
    with open(path, "w", encoding="utf-8") as file:
        file.write(scale_chart.svg(panels))


def parse_options():
    parser = argparse.ArgumentParser(prog="scripts/bench scale", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--setups", type=choices_of(SETUPS), default=",".join(SETUPS),
                        help="the rows (%(default)s)")
    parser.add_argument("--loads", type=choices_of(LOADS), default=",".join(LOADS),
                        help="the columns (%(default)s)")
    parser.add_argument("--rounds", type=positive(int), default=3, help="(%(default)s)")
    parser.add_argument("--seconds", type=positive(float), default=0.4,
                        help="of one measurement (%(default)s)")
    parser.add_argument("--stages", action="store_true",
                        help="also print the cost of a request by stage; needs perf")
    parser.add_argument("--chart", metavar="FILE", help="write the chart as SVG")
    add_beside_option(parser)
    options = parser.parse_args()
    charted = {SETUPS[name] for line in CHART_LINES.values() for name in line}
    if options.chart and not (charted <= set(options.setups) and
                              set(CHART_LOADS) <= set(options.loads)):
        parser.error("--chart needs the loads get and set, and all set-ups but 3-one")
    return options


if __name__ == "__main__":
    sys.exit(main(parse_options()))
