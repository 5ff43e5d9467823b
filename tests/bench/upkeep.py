"""back: a node returns that missed a minute's changes, which are remembered, or not: until all
copies are in line, what was sent for it, and how long clients of its primary and of itself had to
wait meanwhile.
equal: what it costs a node to have equal copies compared.
join: a fourth node joins three that have a quarter of the load that they can bear: which copies
move, errors and latency of clients.
churn: all keys are deleted and written again, many times: memory of all nodes.
"""

import itertools
import multiprocessing
import random
import time

from load import VALUE, cpu_ns, in_tens, key_name, pipelined, row, set_keys
from support.cluster import Cluster  # load.py has set the path
from support.harness import wait_until
from replicated import PATIENCE_S, Rounds, is_settled, started
from support.resp import Client

WATCHED = 10_000  # keys that a watcher asks for
WATCH_EVERY_S = 0.002
LOOK_EVERY_S = 0.2  # where nodes are under load

AWAY_S = 60

COMPARISONS = 10

MOVES_S = 600
QUIET_S, LOAD_S = 10, 10
# Of join, before the node comes: under this load each node writes a snapshot every minute.
BEFORE_S = 65
# Of keys that set_keys() has written, a hundred thousand.
WRITE = r"SET key:000000__key__ %s\r\n" % VALUE.decode()
READ = r"GET key:000000__key__\r\n"

CHURNS, FIRST_LOOK = 20, 5


class Watcher:
    """A client of its own process that sends PING and GET in turn, and knows its longest waits."""

    def __init__(self, node):
        self.end, far = multiprocessing.Pipe()
        self.process = multiprocessing.Process(target=self.watch, args=(node.port, far),
                                               daemon=True)
        self.process.start()

    @staticmethod
    def watch(port, end):
        longest_s = [0.0, 0.0]
        with Client(("127.0.0.1", port), 2) as client:
            while not end.poll():
                key = key_name(random.randrange(WATCHED))
                for which, words in enumerate((("PING",), ("GET", key))):
                    begin = time.monotonic()
                    client.ask(*words)
                    longest_s[which] = max(longest_s[which], time.monotonic() - begin)
                time.sleep(WATCH_EVERY_S)
        end.send(longest_s)

    def stop(self):
        self.end.send(None)
        longest_s = self.end.recv()
        self.process.join()
        return " / ".join(f"{each * 1000:.0f}" for each in longest_s)


def data_bytes(node):
    """What it has sent to and got from the others since its start."""
    return sum(link["bytes-in"] + link["bytes-out"]
               for link in node.ask("FAULT", "STATUS")["links"] if link["link"] == "data")


def come_back(options, what, *settings):
    cluster = Cluster("--partitions", str(options.partitions), *settings)
    try:
        started(cluster, 3)
        first, away = cluster.nodes[0], cluster.nodes[2]
        set_keys(first.port, options.keys)
        away.kill()
        cluster.wait(lambda: cluster.all_say(away.name, "DOWN", cluster.others()), "down",
                     PATIENCE_S)
        changed = options.keys // 100
        set_keys(first.port, changed)
        time.sleep(AWAY_S)
        watcher = Watcher(first)
        returned = time.monotonic()
        away.begin()
        wait_until(lambda: away.info("persistence").get("loading") == "0", "loaded", PATIENCE_S)
        begin = time.monotonic()
        watchers = [watcher, Watcher(away)]
        cluster.wait(lambda: is_settled(first), "in line", PATIENCE_S)
        took_s = time.monotonic() - begin
        waits = ", ".join(each.stop() for each in watchers)
        times = data_bytes(away) / (changed * (len(key_name(0)) + len(VALUE)))
        row(f"{options.keys:,} keys, 1 % changed, {what}: in line after its data was loaded", 1,
            f"{took_s:.1f} s", f"loaded in {begin - returned:.1f} s; {times:.1f} times the bytes "
            f"that differ; longest PING / GET on another node, on this one: {waits} ms")
    finally:
        cluster.remove()


def back(options):
    come_back(options, "they are remembered")
    come_back(options, "all is compared", "--repl-backlog-size", "1")


def costs(node):
    """CPU in milliseconds and bytes of its data links, so far."""
    return cpu_ns(node.pid) / 1e6, data_bytes(node)


def spent(nodes, run):
    """What each of them spends while that runs, and a second's worth of it: (ms, bytes)."""
    begin, before = time.monotonic(), [costs(node) for node in nodes]
    run()
    took_s = time.monotonic() - begin
    return [((after[0] - was[0]) / took_s, (after[1] - was[1]) / took_s)
            for after, was in zip(map(costs, nodes), before)], took_s


def compare_all(nodes, copies):
    """All copies are compared COMPARISONS times, and time passes as it does at rest."""
    def compared():
        return sum(node.ask("REPAIR", "STATUS")["compared"] for node in nodes)

    for _ in range(COMPARISONS):
        before = compared()
        for node in nodes:
            node.ask("REPAIR", "NOW")
        wait_until(lambda: compared() == before + copies, "all copies are compared", PATIENCE_S)
        time.sleep(QUIET_S / COMPARISONS)


def equal(options):
    cluster = Cluster("--partitions", str(options.partitions))
    try:
        started(cluster, 3)
        nodes = cluster.nodes
        set_keys(nodes[0].port, options.keys)
        come_to_rest(nodes)
        copies = 2 * nodes[0].ask("CLUSTER", "PLAN")["partitions"]  # beside the primaries'
        for node in nodes:
            node.ask("REPAIR", "PAUSE")
        rest, _ = spent(nodes, lambda: time.sleep(QUIET_S))
        busy, took_s = spent(nodes, lambda: compare_all(nodes, copies))
        cpu_ms, size = (max(b[i] - r[i] for b, r in zip(busy, rest)) * took_s / COMPARISONS
                        for i in range(2))
        row(f"{options.keys:,} keys, a round of comparison of equal copies, the busiest node",
            COMPARISONS, f"{cpu_ms:.1f} ms of CPU", f"{size / 1024:.0f} KiB")
        for node in nodes:
            node.ask("REPAIR", "RESUME")
        busy, _ = spent(nodes, lambda: time.sleep(3 * QUIET_S))
        cpu_ms, size = (max(b[i] - r[i] for b, r in zip(busy, rest)) for i in range(2))
        row("... the values in memory are read again and compared, a second of it", 1,
            f"{cpu_ms:.1f} ms of CPU", f"{size / 1024:.0f} KiB")
    finally:
        cluster.remove()


def copies_of(node):
    """(partition, holder) of each copy: of keys of any name, until all partitions were met."""
    partitions = node.ask("CLUSTER", "PLAN")["partitions"]
    found = {}
    for number in itertools.count():
        if len(found) == partitions:
            return {(index, name) for index, names in found.items() for name in names}
        place = node.ask("RING", "KEY", str(number))
        found[place["partition"]] = [name.split()[0]
                                     for name in (place["primary"], *place["replicas"])]


def join(options):
    cluster = Cluster("--partitions", str(options.partitions))
    load = None
    try:
        started(cluster, 3)
        first, ports = cluster.nodes[0], [node.port for node in cluster.nodes]
        set_keys(first.port, options.keys)
        come_to_rest(cluster.nodes)
        first.ask("CONFIG", "SET", "rebalance-rate", str(options.moves))
        rate = int(Rounds(ports, LOAD_S, 1, READ, WRITE).result().rate / 4)
        before = Rounds(ports, BEFORE_S, 1, READ, WRITE, rate=rate).result()
        places = copies_of(first)
        load = Rounds(ports, MOVES_S, 1, READ, WRITE, rate=rate)
        begin = time.monotonic()
        newcomer = cluster.begin(1)[0]
        cluster.wait(lambda: first.state_of(newcomer.name) == "ALIVE" and is_settled(first),
                     "it has its copies", MOVES_S, LOOK_EVERY_S)
        took_s = time.monotonic() - begin
        during = load.end()
        moved = copies_of(first) - places
        elsewhere = sum(name != newcomer.name for _, name in moved)
        pace = f", {options.moves} moves/s" if options.moves else ""
        row(f"a fourth node joins {options.keys:,} keys at {rate:,} requests/s{pace}", 1,
            f"{took_s:.1f} s",
            f"{len(moved) / len(places):.1%} of the copies moved, {elsewhere} of them elsewhere; "
            f"{before.errors + during.errors} errors; p50 / p99 before: {latency(before)}, "
            f"during: {latency(during)}")
    finally:
        if load is not None:
            load.process.kill()
        cluster.remove()


def latency(said):
    return f"{said.p50_us / 1000:.1f} / {said.p99_us / 1000:.1f} ms"


def come_to_rest(nodes):
    """All copies are equal, and no log is so long that a snapshot will come soon."""
    assert nodes[0].ask("WAITCONVERGED", "0") == 1
    for node in nodes:
        wait_for_snapshot(node)  # one that a full log has begun
        node.ask("BGSAVE")
        wait_for_snapshot(node)


def wait_for_snapshot(node):
    wait_until(lambda: node.info("persistence").get("rdb_bgsave_in_progress") == "0",
               "no snapshot is written", MOVES_S)


def churn(options):
    cluster, keys = Cluster("--partitions", str(options.partitions)), options.keys // 5
    try:
        started(cluster, 3)
        first, sizes = cluster.nodes[0], []
        set_keys(first.port, keys)
        for turn in range(1, CHURNS + 1):
            with first.client() as client:
                pipelined(client, in_tens(["DEL"], map(key_name, range(keys))))
            set_keys(first.port, keys)
            if turn not in (FIRST_LOOK, CHURNS):
                continue
            come_to_rest(cluster.nodes)
            sizes.append([(int(node.info("memory")["used_memory"]), node.rss_bytes())
                          for node in cluster.nodes])
        for which, what in enumerate(("used", "resident")):
            early, late = ([node[which] for node in nodes] for nodes in sizes)
            row(f"{keys:,} keys deleted and written again: memory {what}, all nodes", CHURNS,
                f"{sum(late) / sum(early) - 1:+.1%}",
                f"after {FIRST_LOOK} rounds {megabytes(early)}, "
                f"after {CHURNS} {megabytes(late)} MB")
    finally:
        cluster.remove()


def megabytes(sizes):
    return " + ".join(f"{size / 1e6:.0f}" for size in sizes)


PARTS = (back, equal, join, churn)
