"""Speed of one node beside Redis and Valkey: CPU per request, requests per second, latency.

Run by `scripts/bench speed`; not a test. All servers run at once, each pinned to the first core;
redis-benchmark, on the second, drives them in turn (A B C A B C), so that what disturbs the machine
disturbs all. The figure to look at is the server's CPU time per request (all threads, from the
scheduler's own accounting): where redis-benchmark is the bottleneck, it is still true.
"""

import argparse
import collections
import os
import statistics
import time

from load import SERVER_CORE, benchmark, info, median, pin, row
from bench_peers import bench_peers
from support.harness import QUORIS, ROOT, Server, need_quoris  # load.py has set the path
from targets import COMMON, KEYS, TARGETS, Target, fill_stream
from support.tls_server import Certificates, TlsServer

CLIENTS = 50
# Of a cell, by pipeline depth.
REQUESTS = collections.defaultdict(lambda: 1_000_000, {1: 100_000, 16: 500_000})
# Largest ratios to the better peer: the mean of CPU per request by pipeline depth, and p99.
MEAN_GOALS = {1: 1.02, 16: 0.60, 64: 0.45}
P99_GOAL = 1.15


def measure(server, target, pipeline, size, requests):
    return benchmark(server, CLIENTS, KEYS, size, pipeline, requests, *server.flags,
                     *target.arguments)


def started(programs, certificates):
    """The servers; they speak TLS where there are certificates."""
    servers = [Server(program) if certificates is None else
               TlsServer(certificates, "--port", "0", binary=program) for program in programs]
    for server in servers:
        pin(server.pid, SERVER_CORE)
        server.flags = certificates.cli_flags() if certificates else []
        if certificates:
            server.port = server.tls_port
    return servers


class Cell:
    """One target at one pipeline depth. `samples` has the rounds of Quoris, then of each peer."""

    def __init__(self, target, pipeline, samples):
        self.target, self.pipeline, self.samples = target, pipeline, samples

    def ratio(self, what):
        """Against the peer with the lower figure."""
        ours, *peers = self.samples
        # Of the rounds' pairs, so that a disturbance hits one pair and not the median.
        return max(statistics.median(getattr(a, what) / max(getattr(b, what), 1e-9)
                                     for a, b in zip(ours, theirs)) for theirs in peers)

    def medians(self, what, form):
        return " / ".join(format(median(rounds, what), form) for rounds in self.samples)

    def row(self):
        row(self.target.name, self.pipeline, self.medians("cpu_us", ".2f"),
            f"{self.ratio('cpu_us'):.2f}", self.medians("rate", ",.0f"), self.medians("p50", ".2f"),
            self.medians("p99", ".2f"))


HEAD = """
Values of {size} bytes; medians of {rounds} rounds. Each cell has {names}.

| command | -P | CPU us | ratio to the better peer | req/s | p50 ms | p99 ms |
| --- | --- | --- | --- | --- | --- | --- |"""


def run_cell(servers, target, pipeline, size, options):
    requests = options.requests or REQUESTS[pipeline]
    value = "x" * size
    samples = [[] for _ in servers]
    for _ in range(options.rounds):
        left = []
        for server, kept in zip(servers, samples):
            with server.client() as client:
                if target.fill:
                    target.fill(client, requests, value)
                kept.append(measure(server, target, pipeline, size, requests))
                left.append(target.check(client, requests))
        assert left.count(left[0]) == len(left), f"{target.name}: the servers differ: {left}"
    return Cell(target, pipeline, samples)


def null_row(pipeline, options):
    """GETs against a server without a store."""
    binary = os.path.join(ROOT, "build/release/quoris_null_server")
    server = NullServer(binary)
    server.flags = []
    pin(server.pid, SERVER_CORE)
    requests = options.requests or REQUESTS[pipeline]
    samples = [measure(server, Target("null", ["-t", "get"]), pipeline, 3, requests)
               for _ in range(options.rounds)]
    alone = Cell(None, pipeline, [samples])
    row("(null server)", pipeline, alone.medians("cpu_us", ".2f"), "",
        alone.medians("rate", ",.0f"), alone.medians("p50", ".2f"), alone.medians("p99", ".2f"))
    server.kill()


class NullServer(Server):
    """quoris_null_server takes its port and nothing else."""

    def _command(self):
        return [self.binary, str(self.port)]


def memory_at_rest(client):
    """What was deleted is freed by and by."""
    used, before = int(info(client, "used_memory")), None
    while used != before:
        time.sleep(0.2)
        used, before = int(info(client, "used_memory")), used
    return used


def print_stream_bytes(servers):
    """What an entry of a large stream takes: the difference in used_memory."""
    count = 1_000_000
    bytes_each = []
    for server in servers:
        with server.client() as client:
            client.call("FLUSHALL")
            before = memory_at_rest(client)
            fill_stream(client, count)
            bytes_each.append((int(info(client, "used_memory")) - before) / count)
    print(f"\nBytes per entry of a stream with {count:,} entries of two fields: "
          + " / ".join(f"{size:.1f}" for size in bytes_each))


def summary(cells):
    print()
    for pipeline in sorted({cell.pipeline for cell in cells}):
        ratios = [cell.ratio("cpu_us") for cell in cells
                  if cell.pipeline == pipeline and cell.target.name in COMMON]
        if ratios:
            goal = f" (at most {MEAN_GOALS[pipeline]})" if pipeline in MEAN_GOALS else ""
            print(f"Geometric mean of {len(ratios)} CPU ratios at -P {pipeline}: "
                  f"{statistics.geometric_mean(ratios):.2f}{goal}")
    worst = max(cells, key=lambda cell: cell.ratio("p99"))
    print(f"Largest ratio of p99: {worst.ratio('p99'):.2f}, {worst.target.name} at -P "
          f"{worst.pipeline} (at most {P99_GOAL})")


def main():
    parser = argparse.ArgumentParser(prog="scripts/bench speed", description=__doc__)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--requests", type=int, help="per cell (100,000 to 1,000,000)")
    parser.add_argument("--targets", default="", help="comma-separated, all by default")
    parser.add_argument("--pipelines", default="1,16,64")
    parser.add_argument("--sizes", default="3,128", help="of values, bytes")
    parser.add_argument("--beside", metavar="PROGRAM", action="append",
                        help="instead of the peers: an earlier Quoris, say (may be repeated)")
    parser.add_argument("--tls", action="store_true", help="all servers speak TLS")
    options = parser.parse_args()
    need_quoris()
    programs = [QUORIS, *(options.beside or (peer.path for peer in bench_peers()))]
    names = " / ".join(["Quoris", *(options.beside or map(str, bench_peers()))])
    certificates = Certificates() if options.tls else None
    if certificates:
        for name in ("server", "client"):
            certificates.make(name, "ca")
    wanted = [name.upper() for name in options.targets.split(",") if name]
    targets = [target for target in TARGETS if not wanted or target.name in wanted]
    pipelines = [int(text) for text in options.pipelines.split(",")]
    for size in (int(text) for text in options.sizes.split(",")):
        servers = started(programs, certificates)
        print(HEAD.format(size=size, rounds=options.rounds, names=names), flush=True)
        for pipeline in pipelines if certificates is None else []:
            null_row(pipeline, options)
        cells = []
        for target in targets:
            for pipeline in pipelines:
                cells.append(run_cell(servers, target, pipeline, size, options))
                cells[-1].row()
        summary(cells)
        if any(target.name == "XADD" for target in targets):
            print_stream_bytes(servers)
        for server in servers:
            server.stop()
    if certificates:
        certificates.remove()


if __name__ == "__main__":
    main()
