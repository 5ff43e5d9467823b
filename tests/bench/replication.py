"""How soon clients go on when one of three nodes is gone, and what its return costs.

Run by `scripts/bench replication`; not a test, for what it measures depends on the machine.

Parts: reads (GETs through another node while primaries are killed), kill, stop, cut (the first
write that succeeds of a key whose primary was killed, held still, cut off; through another node,
tried every 10 ms); and, in upkeep.py, what a cluster costs that lives on:
"""

import argparse
import multiprocessing
import random
import statistics
import time

from load import cpu_ns, row
from support.cluster import SHARDED, Cluster  # load.py has set the path
from bench_peers import start_peer
from support.harness import wait_until
from replicated import PATIENCE_S, Rounds, is_settled, started
from support.resp import Client, Closed
from support import namespaces
import upkeep

TRY_EVERY_S = 0.01
ANSWER_S = 3.0  # above the nodes' own timeout
WATCH_EVERY_S = 0.002
READ_KEYS, READERS, READ_S = 300, 8, 2.0
WAIT = r"WAIT 1 0\r\n"


def rounds(port, pids, replies, seconds, *texts):
    """Rate, the servers' CPU for each round in microseconds, latencies."""
    before = sum(map(cpu_ns, pids))
    said = Rounds([port], seconds, replies, *texts).result()
    assert said.errors == 0
    cpu_us = (sum(map(cpu_ns, pids)) - before) / 1000 / said.rounds
    return said.rate, cpu_us, said.p50_us, said.p99_us


def primary_of(cluster, key):
    """The node that leads the key's partition."""
    name = cluster.up[0].ask("RING", "KEY", key)["primary"].split()[0]
    return next(node for node in cluster.nodes if node.name == name)


class Peers:
    """redis-server, or the server that `start` starts, with two replicas."""

    def __init__(self, fsync, start=start_peer):
        options = ("--appendonly", "yes", "--appendfsync", fsync)
        self.servers = [start(*options)]
        self.port = self.servers[0].port
        for _ in range(2):
            self.servers.append(start(*options, "--replicaof", f"127.0.0.1 {self.port}"))
        with self.servers[0].client() as client:
            wait_until(lambda: client.call("INFO", "replication").count(b"state=online") == 2,
                       "two replicas", PATIENCE_S)

    def pids(self):
        return [server.pid for server in self.servers]

    def remove(self):
        for server in self.servers:
            server.stop()


def read_on(port, until, waits):
    """GETs of any of the READ_KEYS until then; puts how long each took, and how many failed."""
    took_s, errors = [], 0
    with Client(("127.0.0.1", port), 2) as client:
        while time.monotonic() < until:
            key = f"key:{random.randrange(READ_KEYS)}"
            begin = time.monotonic()
            errors += client.ask("GET", key).value != key.encode()
            took_s.append(time.monotonic() - begin)
            time.sleep(WATCH_EVERY_S)
    waits.put((took_s, errors))


def reads(options):
    """GETs of keys that nobody writes, while a third of their primaries dies."""
    took_s, errors, count = [], 0, options.rounds or 10
    cluster = Cluster(*SHARDED)
    try:
        started(cluster, 3)
        for number in range(READ_KEYS):
            cluster.nodes[0].ask("SET", f"key:{number}", f"key:{number}")
        for turn in range(count):
            time.sleep(1)  # what was written a moment ago waits for the next primary
            victim, through = cluster.nodes[1 + turn % 2], cluster.nodes[0]
            waits = multiprocessing.Queue()
            clients = [multiprocessing.Process(
                target=read_on, args=(through.port, time.monotonic() + READ_S, waits))
                       for _ in range(READERS)]
            for client in clients:
                client.start()
            time.sleep(READ_S / 10)
            victim.kill()
            for each, wrong in (waits.get() for _ in clients):
                took_s += each
                errors += wrong
            for client in clients:
                client.join()
            victim.begin()
            cluster.wait_agreed(3, PATIENCE_S)
            cluster.wait(lambda: is_settled(cluster.nodes[0]), "settled", PATIENCE_S)
    finally:
        cluster.remove()
    within = sum(each <= 0.5 for each in took_s) / len(took_s)
    row(f"{len(took_s):,} GETs while a primary was killed, {errors} without their value", count,
        f"{within:.2%} within 0.5 s", f"{max(took_s):.2f} s")


def first_write(client, key, begin):
    while True:
        try:
            if not client.ask("SET", key, "x").is_error:
                return time.monotonic() - begin
        except (OSError, Closed):
            pass
        time.sleep(TRY_EVERY_S)


def failovers(options, what, cluster, fail, heal):
    times = []
    try:
        started(cluster, 3)
        for turn in range(options.rounds or 50):
            cluster.wait(lambda: is_settled(cluster.nodes[0]), "settled", PATIENCE_S)
            key = f"key:{turn}"
            primary = primary_of(cluster, key)
            with cluster.others(primary)[0].client() as client:
                client.socket.settimeout(ANSWER_S)
                time.sleep(random.uniform(0, 0.2))  # so that it falls anywhere between two beats
                begin = time.monotonic()
                fail(primary)
                times.append(first_write(client, key, begin))
            heal(primary)
            cluster.wait_agreed(3, PATIENCE_S)
    finally:
        cluster.remove()
    row(what, len(times), f"{statistics.median(times):.2f} s", f"{max(times):.2f} s")


def kill(options):
    failovers(options, "first write, its primary was killed", Cluster(*SHARDED),
              lambda node: node.kill(), lambda node: node.begin())


def stop(options):
    failovers(options, "... was stopped (SIGSTOP)", Cluster(*SHARDED),
              lambda node: node.hold(), lambda node: node.release())


def cut(options):
    reason = namespaces.why_not()
    if reason:
        return row("... was cut off", 0, reason, "")
    cluster = Cluster(*SHARDED, network=namespaces.Network())
    return failovers(options, "... all its packets vanish", cluster,
                     lambda node: cluster.network.cut(node.place),
                     lambda node: cluster.network.mend(node.place))


PARTS = {part.__name__: part
         for part in (reads, kill, stop, cut, *upkeep.PARTS)}


def main():
    parser = argparse.ArgumentParser(prog="scripts/bench replication",
                                     description=__doc__ + upkeep.__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", default=",".join(PARTS), help=f"of {', '.join(PARTS)} (all)")
    parser.add_argument("--rounds", type=int, help="of reads (10), kill, stop and cut (50)")
    parser.add_argument("--keys", type=int, default=5_000_000,
                        help="of back, equal and join (5,000,000); churn takes a fifth")
    parser.add_argument("--partitions", type=int, default=512,
                        help="of back, equal, join and churn (%(default)s)")
    parser.add_argument("--moves", type=int, default=0,
                        help="rebalance-rate of join (as many as can)")
    options = parser.parse_args()
    names = options.parts.split(",")
    if not set(names) <= set(PARTS):
        parser.error(f"parts are {', '.join(PARTS)}")
    for name in names:
        PARTS[name](options)


if __name__ == "__main__":
    main()
