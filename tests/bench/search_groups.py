"""The parts of `scripts/bench search` that measure one long GROUPBY."""

import time

from load import cpu_ns, heading, row
from search_load import PATIENCE_S, create, send, serving, wait_built
from support.cluster import Cluster  # load.py has set the path
from support.harness import start_quoris, wait_until
from support.process_memory import peak_bytes

QUERY = ("FT.AGGREGATE index * GROUPBY 1 @kind REDUCE COUNT 0 REDUCE SUM 1 @price "
         f"TIMEOUT {PATIENCE_S * 1000}").split()
FILL = "for i = 1, 500 do redis.call('HSET', KEYS[1] .. i, 'kind', i % 10, 'price', i / 100) end"
ROUND_TRIP_MS = 100


def fill(client, documents):
    create(client, "kind TAG price NUMERIC")
    for batch in range(documents // 500):
        send(client, [("EVAL", FILL, 1, f"{{{batch}}}")])
    wait_built(client)


def groups(options):
    heading("counts and sums of ten groups", "CPU ms", "MB", "goal")
    for count in options.documents:
        with serving(start_quoris("--appendonly", "no", "--save", "")) as (server, client):
            fill(client, count)
            client.call("MEMORY", "PURGE")
            with open(f"/proc/{server.pid}/clear_refs", "w") as control:
                control.write("5")  # resets the peak
            resident, cpu = peak_bytes(server.pid), cpu_ns(server.pid)
            send(client, [QUERY])
            row(f"{count:,} documents", f"{(cpu_ns(server.pid) - cpu) / 1e6:.0f}",
                f"{(peak_bytes(server.pid) - resident) / 1e6:.1f}", 16)


def query_ms(node):
    times = []
    with node.client() as client:
        for _ in range(3):
            began = time.monotonic()
            send(client, [QUERY])
            times.append(1000 * (time.monotonic() - began))
    return min(times)


def reads_locally(node):
    return "answered from the local replica" in str(node.ask("TRACE", *QUERY))


def round_trips(size, partitions, documents):
    """Returns the time that distance adds at each node, beginning with partition 0's primary."""
    cluster = Cluster("--partitions", str(partitions), "--enable-fault-command", "yes",
                      "--degraded-latency", "0")
    try:
        cluster.start(size)
        cluster.wait_settled()
        nodes = cluster.primary_first()
        with nodes[0].client() as client:
            fill(client, documents)
        near = [query_ms(node) for node in nodes]
        for node in nodes:
            node.ask("FAULT", "DELAY", ROUND_TRIP_MS // 4)  # at both ends, in both directions
        if partitions == 1:  # after a sudden delay, replicas forward their reads for a while
            wait_until(lambda: sum(map(reads_locally, nodes[1:])) == 2,
                       "both replicas read locally", PATIENCE_S)
        return [(query_ms(node) - own) / ROUND_TRIP_MS for node, own in zip(nodes, near)]
    finally:
        cluster.remove()


def trips(options):
    heading("round trips of a long query", "Quoris", "goal")
    primary, *others = round_trips(4, 1, options.documents[0])
    row("at the primary", f"{primary:.1f}", 2)
    row("at a replica", f"{min(others):.1f}", 2)
    row("at a spare", f"{max(others):.1f}", 4)
    row("sharded", f"{max(round_trips(3, 512, options.documents[0])):.1f}", 4)
