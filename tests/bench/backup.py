"""`quoris backup` of one node and of three under load: time, memory, and the clients' p99.

Run by `scripts/bench backup`; not a test. One client measures GETs while another writes.
"""

import argparse
import contextlib
import os
import re
import subprocess
import tempfile
import time
from pathlib import Path

from load import row, set_keys

# isort: split
from support.cluster import SHARDED, Cluster
from support.harness import QUORIS, start_quoris
from persistence import EVERYSEC, WRITES_PER_S, get_latencies, percentile, verdict, writers
from replicated import started

BAR_P99 = 2.0
BASELINE_S = 5


def timed(*words):
    began = time.monotonic()
    subprocess.run([QUORIS, *words], check=True, stdout=subprocess.DEVNULL)
    return time.monotonic() - began


def back_up(port, keys, folder):
    """Returns the seconds, the tool's peak memory in KiB, and the latencies of GETs meanwhile."""
    began = time.monotonic()
    peaks = [0]
    words = [QUORIS, "backup", "--from", f"127.0.0.1:{port}", folder]
    with subprocess.Popen(words, stdout=subprocess.DEVNULL) as tool:

        def has_ended():
            status = Path(f"/proc/{tool.pid}/status").read_text(encoding="ascii")
            peaks.extend(map(int, re.findall(r"VmHWM:\s*(\d+)", status)))
            return tool.poll() is not None

        latencies = get_latencies(port, keys, has_ended)
    assert tool.returncode == 0
    return time.monotonic() - began, peaks[-1], latencies


def measure(nodes, keys, stack):
    if nodes == 1:
        server = start_quoris(*EVERYSEC)
        stack.callback(server.stop)
    else:
        cluster = Cluster(*SHARDED, *EVERYSEC)
        stack.callback(cluster.remove)
        started(cluster, nodes)
        server = cluster.nodes[0]
    folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="quoris-bench-"))
    set_keys(server.port, keys)
    with writers(server, keys):
        end = time.monotonic() + BASELINE_S
        before = percentile(get_latencies(server.port, keys, lambda: time.monotonic() > end), 0.99)
        took, peak_kib, latencies = back_up(server.port, keys, folder)
    during = percentile(latencies, 0.99)
    size = sum(entry.stat().st_size for entry in os.scandir(folder))
    check = timed("check", folder)
    restore = timed("restore", folder, "--replace", "--to", f"127.0.0.1:{server.port}")
    figures = (took, check, restore, size / 2**20, peak_kib / 1024, before / 1000, during / 1000)
    ratio = f"{during / before:.2f} (at most {BAR_P99}{verdict(during <= before * BAR_P99)})"
    row(nodes, *(f"{figure:.2f}" for figure in figures), ratio)


def main():
    parser = argparse.ArgumentParser(prog="scripts/bench backup", description=__doc__)
    parser.add_argument("--keys", type=int, default=5_000_000)
    parser.add_argument("--nodes", type=int, nargs="+", default=[1, 3])
    options = parser.parse_args()
    print(f"\nA backup of {options.keys:,} keys under up to {WRITES_PER_S:,} SETs a second.\n")
    heads = ["nodes", "backup, s", "check, s", "restore, s", "file, MiB", "tool's memory, MiB"]
    row(*heads, "p99 of GETs before, ms", "meanwhile", "ratio")
    row(*["---"] * 9)
    for nodes in options.nodes:
        with contextlib.ExitStack() as stack:
            measure(nodes, options.keys, stack)


if __name__ == "__main__":
    main()
