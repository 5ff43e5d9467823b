"""Three nodes beside Valkey with Sentinel: a table in docs/performance.md.

Run by `scripts/bench sentinel`; not a test. Needs root, for network namespaces. Each of three hosts
runs a server, for Valkey also a sentinel, and an application (sentinel_writer.py). All servers log
with `appendfsync everysec`. Valkey has `min-replicas-to-write 1`, and the timeouts of its Sentinel
manual's examples; a second column lowers them to one second.

Parts:
  faults    the master's processes are killed, or its host is cut off for 15 s. Each round has new
            servers. Errors and pauses are those of the applications on the two other hosts.
  queues    five libraries on their defaults push and pop jobs from a fourth host (queue_load.py),
            while the master is killed, or stopped as planned. Each round has new servers.
  requests  the throughput of `scripts/bench workloads`
"""

import collections
import contextlib
import functools
import json
import os
import statistics
import subprocess
import time
import unittest

from load import row
from cost import print_head
from replicated import PATIENCE_S
from deployments import AOF, call
from support import namespaces, peers
from support.applications import queue_load
from support.cluster import Cluster
from support.harness import QUORIS, ROOT, Server, wait_until
from support.resp import Client
from workloads import WORKLOADS, options_parser, requests, run

PYTHON = os.path.join(ROOT, "build/peers/python/usr/bin/python3")  # it has redis-py
WRITER = os.path.join(ROOT, "tests/bench/sentinel_writer.py")
CALM_S = 2
FAULT_S = 15
SENTINEL_PORT = 26379

Write = collections.namedtuple("Write", "member is_ok start end")
Outcome = collections.namedtuple("Outcome", "lost errors pause_s latency_ms")


class PlacedValkey(Server):
    """A Valkey server or sentinel in a network namespace."""

    def __init__(self, stack, place, port, *arguments, configuration=""):
        super().__init__(peers.newest("valkey").path, *arguments, started=False)
        self.place, self.host, self.port = place, place.address, port
        with open(os.path.join(self.folder, "valkey.conf"), "w", encoding="ascii") as file:
            file.write(f"port {port}\nbind {self.host}\nprotected-mode no\nunixsocket socket\n")
            file.write(configuration)
        stack.callback(self.stop)
        stack.callback(self.kill)  # a master would wait for its replicas
        assert self._start_on_port(), self.output()

    def _command(self):
        return [*self.place.command, self.binary, "valkey.conf", *map(str, self.arguments)]

    def client(self, protocol=2):
        return Client(os.path.join(self.folder, "socket"), protocol)


def start_valkey(down_after_s, max_lag_s, stack, network):
    """Returns the servers and their hosts' sentinels, beginning with the master's."""
    places = [network.plug_in() for _ in range(3)]
    master = places[0].address
    servers = [PlacedValkey(stack, place, 6379, *AOF, "--repl-diskless-sync-delay", 0,
                            "--min-replicas-to-write", 1, "--min-replicas-max-lag", max_lag_s,
                            *(() if place is places[0] else ("--replicaof", master, 6379)))
               for place in places]
    wait_until(lambda: call(servers[0], "INFO").count(b"state=online") == 2, "replicas", PATIENCE_S)
    configuration = (f"sentinel monitor mymaster {master} 6379 2\n"
                     f"sentinel down-after-milliseconds mymaster {down_after_s * 1000}\n"
                     "sentinel failover-timeout mymaster 60000\n")
    sentinels = [PlacedValkey(stack, place, SENTINEL_PORT, "--sentinel",
                              configuration=configuration) for place in places]
    wait_until(lambda: all(b"slaves=2,sentinels=3" in call(each, "INFO") for each in sentinels),
               "the sentinels know each other", PATIENCE_S)
    return servers, sentinels


def start_cluster(stack, network, *arguments):
    cluster = Cluster(*AOF, "--protected-mode", "no", *arguments, network=network)
    stack.callback(cluster.remove)
    cluster.start(3)
    cluster.wait_settled(PATIENCE_S)
    nodes = cluster.primary_first()
    return nodes, nodes


SYSTEMS = {"Quoris": start_cluster,
           "Valkey": functools.partial(start_valkey, 5, 10),
           "Valkey, 1 s timeouts": functools.partial(start_valkey, 1, 1)}


def start_writer(stack, number, sentinels):
    """The application asks its own host's sentinel first."""
    addresses = [f"{each.host}:{each.port}" for each in sentinels[number:] + sentinels[:number]]
    writer = subprocess.Popen(
        [*sentinels[number].place.command, PYTHON, WRITER, str(number), *addresses],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    stack.callback(writer.kill)
    assert writer.stdout.readline(), "an application did not start"
    return writer


def longest_pause_s(writes):
    ends = [write.end for write in writes if write.is_ok] + [writes[-1].end]
    return max(later - earlier for earlier, later in zip(ends, ends[1:]))


def members_after_healing(servers):
    """Waits until all running servers have the same members, and returns those."""
    def agreed():
        with contextlib.suppress(Exception):  # a server may be loading, or close the connection
            found = {frozenset(call(each, "SMEMBERS", "members"))
                     for each in servers if each.running}
            return len(found) == 1 and found.pop()
        return None
    return wait_until(agreed, "the servers agree", PATIENCE_S)


def measure(start, fault):
    with contextlib.ExitStack() as stack:
        network = namespaces.Network()
        stack.callback(network.remove)
        servers, sentinels = start(stack, network)
        writers = [start_writer(stack, number, sentinels) for number in range(3)]
        time.sleep(CALM_S)
        began = time.monotonic()
        if fault == "kill":
            servers[0].kill()
            sentinels[0].kill()
        else:
            network.cut(servers[0].place)
        time.sleep(FAULT_S)
        _, *survivors = all_writes = [
            [Write(*write) for write in json.loads(writer.communicate()[0])] for writer in writers]
        network.mend(servers[0].place)
        kept = members_after_healing(servers)
    acknowledged = [write for writes in all_writes for write in writes if write.is_ok]
    return Outcome(
        lost=sum(write.member.encode() not in kept for write in acknowledged),
        errors=sum(not write.is_ok for writes in survivors for write in writes),
        pause_s=max(map(longest_pause_s, survivors)),
        latency_ms=1000 * statistics.median(write.end - write.start for write in acknowledged
                                            if write.end < began))


def faults(_stack, options):
    if reason := namespaces.why_not():
        raise unittest.SkipTest(reason)
    print_head(f"Beside {peers.newest('valkey')}; medians, and the worst in brackets:",
               "", *SYSTEMS)
    for fault in ("kill", "partition"):
        rounds = [[measure(start, fault) for start in SYSTEMS.values()]
                  for _ in range(options.rounds)]
        for field, label, form in (("lost", "acknowledged writes lost", ",.0f"),
                                   ("errors", "errors", ",.0f"),
                                   ("pause_s", "seconds without a write", ".1f"),
                                   ("latency_ms", "ms per write before it", ".2f")):
            columns = [[getattr(outcome, field) for outcome in column] for column in zip(*rounds)]
            row(f"{fault}: {label}", *(f"{statistics.median(values):{form}} ({max(values):{form}})"
                                       for values in columns))


def new_master(servers, sentinels):
    """Waits until the running sentinels agree on another master than the first server."""
    def agreed():
        named = [call(each, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
                 for each in sentinels if each.running]
        return next((server for server in servers[1:]
                     if all(address and address[0] == server.host.encode() for address in named)),
                    None)
    return wait_until(agreed, "a new master", PATIENCE_S)


def stop_as_planned(servers, sentinels):
    """Quoris hands over by itself. Valkey first completes a coordinated failover."""
    if servers is not sentinels:
        call(sentinels[0], "SENTINEL", "FAILOVER", "mymaster", "COORDINATED")
        new_master(servers, sentinels)
        time.sleep(CALM_S)
        sentinels[0].process.terminate()
    servers[0].process.terminate()
    assert servers[0].ends_within(PATIENCE_S), servers[0].output()


def measure_queues(start, event):
    """Returns the outcome of each application, and the longest pause of the plain one."""
    with contextlib.ExitStack() as stack:
        network = namespaces.Network()
        stack.callback(network.remove)
        servers, sentinels = start(stack, network)
        applications = queue_load.start_applications(
            stack.callback, queue_load.newest_libraries(), "sentinel",
            [f"{each.host}:{SENTINEL_PORT}" for each in sentinels], network.plug_in().command)
        time.sleep(CALM_S)
        if event == "kill":
            servers[0].kill()
            sentinels[0].kill()
        else:
            stop_as_planned(servers, sentinels)
        time.sleep(CALM_S)
        queue_load.finish(applications)
        master = servers[1] if servers is sentinels else new_master(servers, sentinels)
        return [each.outcome(master) for each in applications], applications[0].longest_pause_s()


def queues(_stack, options):
    if reason := namespaces.why_not() or queue_load.why_not_newest():
        raise unittest.SkipTest(reason)
    systems = {**SYSTEMS, "Quoris": lambda stack, network: start_cluster(
        stack, network, "--sentinel-port", str(SENTINEL_PORT), "--cluster-client-mode", "single")}
    print_head(f"Beside {peers.newest('valkey')}; totals of {options.rounds} rounds:", "", *systems)
    for event in ("kill", "planned stop"):
        columns = list(zip(*([measure_queues(start, event) for start in systems.values()]
                             for _ in range(options.rounds))))
        for field, label in (("doubled_writes", "writes doubled"),
                             ("lost_jobs", "popped jobs lost"),
                             ("lost_writes", "acknowledged writes lost")):
            row(f"{event}: {label}", *(sum(len(getattr(outcome, field)) for outcomes, _ in column
                                           for outcome in outcomes) for column in columns))
        pauses = [[pause_s for _, pause_s in column] for column in columns]
        row(f"{event}: pause in seconds, median (longest)",
            *(f"{statistics.median(values):.2f} ({max(values):.2f})" for values in pauses))


PARTS = {part.__name__: part for part in (faults, queues, requests)}

if __name__ == "__main__":
    run(options_parser("sentinel", __doc__, PARTS), binaries={"Quoris": QUORIS},
        workloads=WORKLOADS.values())
