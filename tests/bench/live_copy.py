"""`quoris copy --follow` from Redis under load: its memory, its first pass and its final pause.

Run by `scripts/bench copy`; not a test. `quoris restore` of the same keys is the baseline.
"""

import argparse
import contextlib
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from load import row, set_keys

# isort: split
from support.harness import QUORIS, start_quoris
from backup import timed
from bench_peers import start_peer
from persistence import EVERYSEC, verdict, writers

BAR_MEMORY_MB = 256
BAR_FIRST_PASS = 2
BAR_PAUSE_S = 3
FOLLOW_S = 5


@contextlib.contextmanager
def address_of(server):
    try:
        yield f"127.0.0.1:{server.port}"
    finally:
        server.stop()


def restore_s(source):
    with tempfile.TemporaryDirectory(prefix="quoris-bench-") as folder:
        timed("backup", "--data-only", "--from", source, folder)
        with address_of(start_quoris(*EVERYSEC)) as target:
            return timed("restore", folder, "--to", target)


def await_line(tool, start):
    for line in tool.stdout:
        sys.stderr.write(line)
        if line.startswith(start):
            return time.monotonic()
    raise SystemExit(f"quoris copy ended with status {tool.wait()} before it said {start!r}")


def measure_copy(source, load):
    """Returns the seconds of the first pass, the comparison and the pause, and the peak in MB."""
    with address_of(start_quoris(*EVERYSEC)) as target, contextlib.ExitStack() as stack:
        with load:
            began = time.monotonic()
            tool = stack.enter_context(subprocess.Popen(
                [QUORIS, "copy", source, target, "--follow"], stdout=subprocess.PIPE, text=True))
            stack.callback(tool.kill)
            copied, ready = await_line(tool, "copied "), await_line(tool, "ready: ")
            time.sleep(FOLLOW_S)
            status = Path(f"/proc/{tool.pid}/status").read_text(encoding="ascii")
        stopped = time.monotonic()
        tool.terminate()
        await_line(tool, "verified: ")
        assert tool.wait() == 0
        peak_mb = int(re.search(r"VmHWM:\s*(\d+)", status)[1]) * 1024 / 1e6
        return copied - began, ready - copied, time.monotonic() - stopped, peak_mb


def against(figure, bar):
    return f"{figure:.1f} (at most {bar}{verdict(figure <= bar)})"


def main():
    parser = argparse.ArgumentParser(prog="scripts/bench copy", description=__doc__)
    parser.add_argument("--keys", type=int, default=5_000_000)
    parser.add_argument("--rate", type=int, default=10_000, help="SETs a second")
    options = parser.parse_args()
    peer = start_peer("--repl-diskless-sync-delay", "0")
    with address_of(peer) as source:
        set_keys(peer.port, options.keys)
        restore = restore_s(source)
        first, comparison, pause, peak_mb = measure_copy(
            source, writers(peer, options.keys, options.rate))
    print(f"\nA copy of {options.keys:,} keys under up to {options.rate:,} SETs a second.\n")
    row("restore, s", "first pass, s", "comparison, s", "first pass over restore",
        "final pause, s", "tool's memory, MB")
    row(*["---"] * 6)
    row(*(f"{figure:.1f}" for figure in (restore, first, comparison)),
        against(first / restore, BAR_FIRST_PASS), against(pause, BAR_PAUSE_S),
        against(peak_mb, BAR_MEMORY_MB))


if __name__ == "__main__":
    main()
