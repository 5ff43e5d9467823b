"""How long an empty node needs for its data, beside the full sync of a Valkey replica.

Values are 100 random bytes, and all servers write a log. Times run from the start of the process
until the cluster is settled, or Valkey's link is up. Valkey's time for the fourth node is that of
the first row.

The clients' share of a saturated primary is their commands per CPU second during the transfer,
over the same figure before it. The rest counts as the refill's.
"""

import argparse
import collections
import contextlib
import os
import time

from load import heading, info, key_name, row
from bench_peers import bench_peers
from replicated import Rounds, is_settled, started
from support.cluster import Cluster  # load.py has set the path
from support.harness import wait_until
from upkeep import come_to_rest

VALUE_BYTES = 100
KEYS_PER_MSET = 1000
PATIENCE_S = 1800
POLL_S = 0.1
BASELINE_S = 3
WRITE = rf"SET key:000000__key__ {'x' * VALUE_BYTES}\r\n"
READ = r"GET key:000000__key__\r\n"

Usage = collections.namedtuple("Usage", "commands cpu_s")


def light_load(port):
    return Rounds([port], PATIENCE_S, 1, WRITE, rate=200, connections=1)


def full_load(port):
    return Rounds([port], PATIENCE_S, 16, WRITE * 4 + READ * 12)


@contextlib.contextmanager
def running(load):
    try:
        yield
    finally:
        errors = load.end().errors
        if errors:
            print(f"clients got {errors} errors")


def fill(server, keys):
    with server.client() as client:
        for first in range(0, keys, KEYS_PER_MSET):
            words = []
            for number in range(first, min(first + KEYS_PER_MSET, keys)):
                words += key_name(number), os.urandom(VALUE_BYTES)
            client.call("MSET", *words)


def full_sync_s(peer, source, arguments):
    begin = time.monotonic()
    replica = peer.start(*arguments, "--replicaof", "127.0.0.1", str(source.port))
    try:
        with replica.client() as client:
            wait_until(lambda: info(client, "master_link_status") == "up", "the full sync",
                       PATIENCE_S, POLL_S)
        return time.monotonic() - begin
    finally:
        replica.kill()
        replica.stop()


def peer_times(peer, keys):
    """Returns the seconds of a full sync under the light load, and under the full one."""
    arguments = ("--save", "", "--appendonly", "yes", "--auto-aof-rewrite-percentage", "0",
                 "--repl-diskless-sync-delay", "0", "--client-output-buffer-limit", "replica 0 0 0")
    source, times = peer.start(*arguments), []
    try:
        fill(source, keys)
        for load in light_load, full_load:
            with running(load(source.port)):
                times.append(full_sync_s(peer, source, arguments))
        return times
    finally:
        source.stop()


def usage(node):
    return Usage(int(node.info("stats")["total_commands_processed"]), node.cpu_s())


def commands_per_cpu_s(first, last):
    return (last.commands - first.commands) / (last.cpu_s - first.cpu_s)


def turn_p99_ms(node):
    return node.ask("LATENCY", "LOOP")["p99"] / 1000


def has_its_data(cluster, node):
    return (int(node.info("replication").get("resync_keys_received", 0)) > 0
            and all(map(is_settled, cluster.nodes)))


def refill(cluster, load):
    """Empties a replica. Returns the seconds until it is back, and the cost for the primary."""
    come_to_rest(cluster.nodes)
    primary = next(node for node in cluster.nodes
                   if node.info("replication")["partitions_led"] == "1")
    replica = cluster.others(primary)[-1]
    samples = []

    def is_refilled():
        if primary.info("replication")["resyncs_sending"] != "0":
            samples.append(usage(primary))
        return has_its_data(cluster, replica)

    with running(load(primary.port)):
        primary.ask("LATENCY", "LOOP", "RESET")
        first = usage(primary)
        time.sleep(BASELINE_S)
        usual_rate, usual_ms = commands_per_cpu_s(first, usage(primary)), turn_p99_ms(primary)
        replica.kill()
        replica.wipe()
        primary.ask("LATENCY", "LOOP", "RESET")
        begin = time.monotonic()
        replica.begin()
        cluster.wait(is_refilled, "the refill", PATIENCE_S, POLL_S)
        took_s = time.monotonic() - begin
        cost = (f"p99 of a turn: {usual_ms:.2f} ms before, {turn_p99_ms(primary):.2f} during, "
                f"{turn_p99_ms(replica):.2f} at the replica")
    if load is full_load and len(samples) > 1:
        share = commands_per_cpu_s(samples[0], samples[-1]) / usual_rate
        cost = f"clients {share:.0%}, refill {1 - share:.0%}; {cost}"
    return took_s, cost


def join(cluster):
    come_to_rest(cluster.nodes)
    with running(light_load(cluster.nodes[0].port)):
        begin = time.monotonic()
        newcomer = cluster.begin(1)[0]
        cluster.wait(lambda: has_its_data(cluster, newcomer), "the join", PATIENCE_S, POLL_S)
        return time.monotonic() - begin


def report(what, peer_s, took_s, cost=""):
    row(what, f"{took_s:.1f} s", f"{peer_s:.1f} s", f"{took_s / peer_s:.2f}", cost)


def main():
    parser = argparse.ArgumentParser(prog="scripts/bench refill", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--keys", type=int, default=10_000_000, help="how many keys (10,000,000)")
    keys = parser.parse_args().keys
    peer = bench_peers()[-1]
    light_s, full_s = peer_times(peer, keys)
    cluster = Cluster("--auto-split", "yes", "--appendfsync", "everysec")  # the peer's default
    try:
        started(cluster, 3)
        fill(cluster.nodes[0], keys)
        heading(f"{keys:,} keys", "Quoris", peer, "ratio", "CPU time of the primary")
        report("an empty replica, at 200 writes a second", light_s, *refill(cluster, light_load))
        report("the same, with the primary saturated", full_s, *refill(cluster, full_load))
        report("a fourth node, until settled", light_s, join(cluster))
    finally:
        cluster.remove()


if __name__ == "__main__":
    main()
