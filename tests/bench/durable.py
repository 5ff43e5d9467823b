"""Three nodes with the default fsync policy, beside other servers that give the same guarantee.

Run by `scripts/bench durable`; not a test. TMPDIR must be on a real disk. README.md has the method.

Parts:
  rates     one writer's latency, and the rates of many clients, on the real disk and on slow ones:
            beside Valkey and Redis with WAITAOF, etcd, and a Valkey that waits for nothing
  distance  requests and BullMQ with 0.5 and 2 ms between the nodes, beside one Redis
"""

import collections
import contextlib
import functools
import os
import statistics
import subprocess
import sys
import tempfile
import time
import unittest
from argparse import Namespace
from collections.abc import Callable

from load import VALUE, row, set_keys
from cost import Series, in_turn, main, print_head
from deployments import call, encoded
from distance import FAR_HOST, distance
from etcd import Etcd
from replicated import PATIENCE_S, Rounds, Said
from replication import Peers
from slow_disk import SlowCluster, SlowDisk
from support import node_packages, peers
from support.cluster import Cluster, Node
from support.harness import QUORIS, Server, wait_until
from support.resp import Client
from transactions import checked, series_of
from workloads import options_parser

NO_SNAPSHOTS = ("--save", "", "--auto-aof-rewrite-percentage", "0")
KEYS = range(100_000, 200_000)  # the numbers that quoris_rounds puts for __key__
SET = encoded("SET", "key:000000123456", VALUE.decode()).replace("123456", "__key__")
GET = encoded("GET", "key:000000123456").replace("123456", "__key__")
WAITAOF_REPLIES = 3  # an array of two
# A lone client of a peer often waits for a replica's periodic report. It gives up early, which
# favours the peer, so that a measurement has enough samples for a median.
LONE_TIMEOUT_MS = 20
ROUND_TRIPS_MS = (0.5, 2)

Load = collections.namedtuple("Load", "label clients depth reads_in_ten")
LOADS = (Load("SET, 1 client", 1, 1, 0), Load("SET, 50 clients", 50, 1, 0),
         Load("SET, 500 clients", 500, 1, 0), Load("SET, 50 clients, `-P 16`", 50, 16, 0),
         Load("90% GET, 50 clients", 50, 1, 9))
Setup = Callable[[Load, float], Said]


# A write as a round of quoris_rounds: steps with tabs between them.
def plain(load: Load) -> str:
    return f"{load.depth} {SET * load.depth}"


def waitaof(load: Load) -> str:
    return encoded("WAITAOF", "1", "1", str(LONE_TIMEOUT_MS if load.clients == 1 else 0))


def with_waitaof(load: Load) -> str:
    return f"{load.depth + WAITAOF_REPLIES} {SET * load.depth}{waitaof(load)}"


def then_waitaof(load: Load) -> str:
    return f"{plain(load)}\t{WAITAOF_REPLIES} {waitaof(load)}"


def measure(port: int, write: Callable[[Load], str], load: Load, seconds: float) -> Said:
    choices = [f"1 {GET}"] * load.reads_in_ten + [write(load)] * (10 - load.reads_in_ten)
    text = "&" + "|".join(choices)
    said = checked(Rounds([port], seconds, 0, text, connections=load.clients).result())
    return said._replace(rate=said.rate * load.depth)


def filled(port: int) -> int:
    set_keys(port, KEYS.stop, first=KEYS.start)
    return port


def start_peers(stack: contextlib.ExitStack, disk: SlowDisk, name: str, policy: str) -> int:
    """Starts a primary with two replicas, and returns its port."""
    def start(*arguments: str) -> Server:
        return Server(peers.newest(name).path, *arguments, *NO_SNAPSHOTS,
                      "--repl-diskless-sync-delay", "0", environment=disk.environment)

    replicated = Peers(policy, start)
    stack.callback(replicated.remove)
    with replicated.servers[0].client() as client:
        wait_until(lambda: client.call("SET", "k", "v") and
                   client.call("WAITAOF", 1, 2, 2000) == [1, 2], "replicas log", PATIENCE_S)
    return filled(replicated.port)


def real_fsync_ms() -> float:
    durations = []
    with tempfile.TemporaryFile(buffering=0) as file:
        for _ in range(100):
            began = time.monotonic()
            file.write(VALUE)
            os.fdatasync(file.fileno())
            durations.append(time.monotonic() - began)
    return statistics.median(durations) * 1000


def speed(ways: list[Series], load: Load) -> float:
    """Requests a second in the better way. For one client, this follows from the median latency."""
    return max(1e6 / way.median("p50_us") if load.clients == 1 else way.median("rate")
               for way in ways)


def cell(per_second: float, load: Load) -> str:
    return f"{1000 / per_second:.2f} ms" if load.clients == 1 else f"{round(per_second, -2):,.0f}"


def rates(stack: contextlib.ExitStack, options: Namespace) -> None:
    def setups(port: int, *writes: Callable[[Load], str]) -> list[Setup]:
        return [functools.partial(measure, port, write) for write in writes]

    disk, etcd = SlowDisk(stack), Etcd(stack, KEYS)
    cluster = SlowCluster(stack, disk, *NO_SNAPSHOTS)
    columns = {"Quoris": setups(filled(cluster.primary_first()[0].port), plain)}
    for name in ("valkey", "redis"):
        columns[str(peers.newest(name)).capitalize()] = setups(
            start_peers(stack, disk, name, "always"), with_waitaof, then_waitaof)
    columns[etcd.name] = [lambda load, seconds: etcd.measure(
        load.clients * load.depth, load.reads_in_ten / 10, seconds)]
    columns["volatile Valkey"] = setups(start_peers(stack, disk, "valkey", "everysec"), plain)
    print_head("Median latency of one client, and requests a second of many:", "fsync", "load",
               *columns, "Quoris over the better of Valkey and Redis")
    for fsync_ms in options.disks:
        disk.set_fsync_ms(fsync_ms)
        label = f"{fsync_ms:g} ms" if fsync_ms else f"real, {real_fsync_ms():.2f} ms"
        for load in LOADS:
            # Go programs make system calls without libc, so the model cannot slow etcd's disk.
            series = {name: [series_of(setup, load, options.seconds) for setup in ways]
                      for name, ways in columns.items() if name != etcd.name or not fsync_ms}
            in_turn([way for ways in series.values() for way in ways], options)
            speeds = {name: speed(ways, load) for name, ways in series.items()}
            ours, valkey, redis, *_ = speeds.values()
            row(label if load is LOADS[0] else "", load.label,
                *(cell(speeds[name], load) if name in speeds else "" for name in columns),
                f"{ours / max(valkey, redis):.1f}")


def ping_ms(host: str, port: int) -> float:
    durations = []
    with Client((host, port)) as client:
        for _ in range(200):
            began = time.monotonic()
            client.call("PING")
            durations.append(time.monotonic() - began)
    return statistics.median(durations) * 1000


def relay_delay_s(round_trip_ms: float, echo_port: int) -> float:
    """The delay with which the relay, including its own time, adds `round_trip_ms`."""
    with distance([echo_port], round_trip_ms / 1000):
        added_ms = ping_ms(FAR_HOST, echo_port) - ping_ms("127.0.0.1", echo_port)
    return max(0, 2 * round_trip_ms - added_ms) / 1000


def start_distant(stack: contextlib.ExitStack, delay_s: float | None) -> Node:
    """Starts three nodes that reach each other through the relay, and returns the primary."""
    cluster = Cluster(*NO_SNAPSHOTS, *(() if delay_s is None else ("--announce-host", FAR_HOST)))
    stack.callback(cluster.remove)
    first, *others = nodes = [cluster.add() for _ in range(3)]
    if delay_s is not None:
        stack.enter_context(distance([node.cluster_port for node in nodes], delay_s))
        for node in others:
            node.seeds = [f"{FAR_HOST}:{first.cluster_port}"]
    for node in nodes:
        node.may_serve_alone = False
        node.begin()
    cluster.wait_agreed(3, PATIENCE_S)
    cluster.wait_settled(PATIENCE_S)
    return cluster.primary_first()[0]


Duration = collections.namedtuple("Duration", "ms")


def request_time(command: str, level: str, server: Server, seconds: float) -> Duration:
    if isinstance(server, Node):
        server.call("CONFIG", "SET", "consistency", level)
    text = command.replace("__key__", str(KEYS.start))
    return Duration(checked(Rounds([server.port], seconds, 1, text, connections=1).result()).p50_us
                    / 1000)


def job_time(concurrency: int, server: Server, seconds: float) -> Duration:
    script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "bullmq.cjs")
    rate = subprocess.check_output(["node", script, *map(str, (server.port, concurrency, seconds))],
                                   env=node_packages.script_environment())
    call(server, "FLUSHALL")
    return Duration(1000 / float(rate))


# The SET comes first, so that the GETs find their key.
TASKS = {"SET": functools.partial(request_time, SET, "quorum"),
         "GET at STRONG": functools.partial(request_time, GET, "strong"),
         "GET at QUORUM": functools.partial(request_time, GET, "quorum"),
         "a BullMQ job, concurrency 1": functools.partial(job_time, 1),
         "a BullMQ job, concurrency 50": functools.partial(job_time, 50)}


def distances(stack: contextlib.ExitStack, options: Namespace) -> None:
    if reason := node_packages.install():
        raise unittest.SkipTest(reason)
    redis = peers.newest("redis").start()
    stack.callback(redis.stop)
    delays_s = [relay_delay_s(round_trip_ms, redis.port) for round_trip_ms in ROUND_TRIPS_MS]
    primaries = [start_distant(stack, delay_s) for delay_s in (None, *delays_s)]
    print_head("Milliseconds, and in brackets the multiple of the time on one Redis without a log:",
               "task", "one Redis", "Quoris on loopback",
               *(f"{round_trip_ms} ms apart" for round_trip_ms in ROUND_TRIPS_MS))
    for label, task in TASKS.items():
        theirs, *ours = both = [series_of(task, server, options.seconds)
                                for server in (redis, *primaries)]
        in_turn(both, options)
        row(label, f"{theirs.median('ms'):.2f}",
            *(f"{each.median('ms'):.2f} ({float(each.over(theirs, 'ms')):.1f})" for each in ours))


PARTS = {"rates": rates, "distance": distances}


def parse_options() -> Namespace:
    parser = options_parser("durable", __doc__, PARTS)
    parser.set_defaults(rounds=3, seconds=0.5, binaries={"this": QUORIS})
    parser.add_argument("--disks", metavar="MS", type=float, nargs="+", default=[0, 1, 5],
                        help="the times of an fsync in rates; 0 is the real disk (0 1 5)")
    options = parser.parse_args()
    if options.partitions:
        parser.error("this benchmark measures the default of one partition")
    return options


if __name__ == "__main__":
    sys.exit(main(parse_options()))
