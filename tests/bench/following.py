"""What a follower costs its source, and how closely a standby in another region follows.

Run by `scripts/bench following`; not a test. Each site has three nodes that log with
`appendfsync everysec`. To compare the CPU without a follower with another binary, use
`scripts/bench workloads --beside`.

Parts:
  cpu       the busiest node's CPU per SET, with and without a pipeline: without a follower, with
            one, and in a standby
  distant   at an 80 ms round trip: the lag at 20,000 SETs a second, and the pause of FAILOVER
"""

import statistics
import time

from load import row
from cost import Series, in_turn, print_head
from distance import FAR_HOST, distance
from replicated import PATIENCE_S, Rounds
from deployments import Deployment, fill
from support.following import catch_up, follow, full_syncs, wait_for_link
from support.harness import QUORIS, wait_until
from transactions import checked
from workloads import (WORKLOADS, Result, Workload, commands, options_parser, pipelines_file, run,
                       start_quoris)

SETS = WORKLOADS["set16"]
SINGLE_SETS = Workload("SET", 1, lambda: commands("SET", 1))
ROUND_TRIP_S = 0.08
WRITES_PER_S = 20_000
PROBE_INTERVAL_S = 0.005
LAG_S = 10


class Site:
    def __init__(self, stack, options):
        cluster, self.master = start_quoris(stack, QUORIS, options)
        self.nodes = cluster.nodes
        fill(Deployment(self.nodes, {self.master.port: None}))

    def load(self, path, seconds, writes_per_s=0, depth=SETS.replies):
        return Rounds([self.master.port], seconds, depth, "%" + path, rate=writes_per_s // depth)


def cpu(stack, options):
    alone, source, standby = (Site(stack, options) for _ in range(3))
    follow(standby.master, source.master, "FORCE")

    def measure(loaded, measured):
        before = [node.cpu_s() for node in measured.nodes]
        writes = checked(loaded.load(path, options.seconds, depth=depth).result()).rounds * depth
        if loaded is source:
            catch_up(standby.master, source.master)
        busiest_s = max(node.cpu_s() - start_s for node, start_s in zip(measured.nodes, before))
        return Result(busiest_s * 1e6 / writes)

    for sets in (SETS, SINGLE_SETS):
        path, depth = stack.enter_context(pipelines_file(sets)), sets.replies
        plain = Series(lambda: measure(alone, alone))
        rows = {"without a follower": plain, "with one": Series(lambda: measure(source, source)),
                "its standby": Series(lambda: measure(source, standby))}
        in_turn(rows.values(), options)
        print_head(f"CPU per {sets.label}:", "site", "microseconds", "multiple")
        for label, series in rows.items():
            row(label, f"{series.median('cpu_us'):.2f}", series.over(plain, "cpu_us"))
    print(f"\nFull copies after the first: {full_syncs(source.nodes) - 1}")


def lags_ms(source, standby):
    """Returns the times from the acknowledgement of a write until the standby shows it."""
    acknowledged, lags, end = [], [], time.monotonic() + LAG_S
    with source.master.client() as writer, standby.master.client() as reader:
        while time.monotonic() < end or len(lags) < len(acknowledged):
            assert time.monotonic() < end + PATIENCE_S, "the standby does not catch up"
            if time.monotonic() < end:
                writer.call("INCR", "probe")
                acknowledged.append(time.monotonic())
            shown = int(reader.call("GET", "probe") or 0)
            lags += [(time.monotonic() - then) * 1000 for then in acknowledged[len(lags):shown]]
            time.sleep(PROBE_INTERVAL_S)
    return lags


def switchover_ms(source, standby, path):
    """Returns the time from FAILOVER, sent under load, until the standby accepts a write."""
    load = source.load(path, PATIENCE_S, WRITES_PER_S)
    time.sleep(1)
    with standby.master.client() as writer:
        start = time.monotonic()
        source.master.call("FAILOVER")
        while writer.ask("SET", "switched", 1).is_error:
            assert time.monotonic() < start + PATIENCE_S, "the standby stays read-only"
            time.sleep(PROBE_INTERVAL_S)
        took_ms = (time.monotonic() - start) * 1000
    load.end()
    wait_for_link(source.master)
    wait_until(lambda: b"state=online" in standby.master.call("INFO", "replication"),
               "the former source follows", PATIENCE_S)
    return took_ms


def distant(stack, options):
    sites = source, standby = Site(stack, options), Site(stack, options)
    nodes = source.nodes + standby.nodes
    stack.enter_context(distance([node.port for node in nodes], ROUND_TRIP_S))
    standby.master.call("REPLICAOF", FAR_HOST, source.master.port)
    wait_for_link(standby.master)
    path = stack.enter_context(pipelines_file(SETS))
    load = source.load(path, LAG_S, WRITES_PER_S)
    lags = statistics.quantiles(lags_ms(source, standby), n=100)
    rate = checked(load.result()).rate * SETS.replies
    pauses = [switchover_ms(sites[turn % 2], sites[1 - turn % 2], path)
              for turn in range(options.rounds)]
    print_head(f"At a round trip of {ROUND_TRIP_S * 1000:.0f} ms:", "SETs a second",
               "lag: median, p99", "FAILOVER: median, longest", "full copies after the first")
    row(f"{rate:,.0f}", f"{lags[49]:.0f}, {lags[98]:.0f} ms",
        f"{statistics.median(pauses):.0f}, {max(pauses):.0f} ms", full_syncs(nodes) - 1)


PARTS = {part.__name__: part for part in (cpu, distant)}

if __name__ == "__main__":
    run(options_parser("following", __doc__, PARTS), binaries={"this": QUORIS})
