"""`quoris restore` from an S3 server on loopback, beside that from the local directory.

Run by `scripts/bench remote`; not a test. CPU and memory are the tool's, with its rclone.
"""

import argparse
import contextlib
import os
import subprocess
import tempfile
import time
from pathlib import Path

from load import heading, row

# isort: split
from support.fixtures.remotes import REMOTE
from support.harness import QUORIS, start_quoris, wait_until
from support.s3_server import S3Server

PATIENCE_S = 600
BATCH = 1000


def write(server, numbers):
    """Half of each value is random, so it compresses as real data does."""
    with server.client() as client:
        for first in numbers[::BATCH]:
            client.call("MSET", *(word for number in range(first, first + BATCH)
                                  for word in (b"key:%012d" % number, os.urandom(16).hex())))


def back_up(folder, keys):
    """The last tenth of the keys is in the journal."""
    with contextlib.ExitStack() as stack:
        source = start_quoris()
        stack.callback(source.stop)
        in_base = keys * 9 // 10
        write(source, range(in_base))
        log = folder / "log"
        backup = subprocess.Popen(
            [QUORIS, "backup", "--follow", "--from", f"127.0.0.1:{source.port}", folder / "local",
             "--remote", REMOTE, "--init"], stdout=stack.enter_context(log.open("w")))
        stack.callback(backup.wait)
        stack.callback(backup.kill)
        wait_until(lambda: "uploaded" in log.read_text(), "the base is uploaded", PATIENCE_S, 1)
        write(source, range(in_base, keys))
        time.sleep(60)  # the remote is at most that far behind


def restore(name, keys, *words):
    target = start_quoris()
    try:
        began = time.monotonic()
        tool = subprocess.Popen([QUORIS, "restore", *words, "--to", f"127.0.0.1:{target.port}"],
                                stdout=subprocess.DEVNULL)
        _, status, usage = os.wait4(tool.pid, 0)
        row(name, f"{time.monotonic() - began:.1f}", f"{usage.ru_utime + usage.ru_stime:.1f}",
            f"{usage.ru_maxrss / 1024:.1f}")
        with target.client() as client:
            assert (status, client.call("DBSIZE")) == (0, keys)
    finally:
        target.stop()


def main():
    parser = argparse.ArgumentParser(prog="scripts/bench remote", description=__doc__)
    parser.add_argument("--keys", type=int, default=5_000_000, help="a multiple of 10,000")
    parser.add_argument("--rounds", type=int, default=2)
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="quoris-bench-")))
        store = S3Server(folder)
        os.environ["RCLONE_CONFIG"] = store.config
        stack.callback(store.kill)
        store.start()
        back_up(folder, options.keys)
        heading("from", "seconds", "CPU seconds", "peak memory, MiB")
        for _ in range(options.rounds):
            restore("directory", options.keys, folder / "local")
            restore("remote", options.keys, "--remote", REMOTE)


if __name__ == "__main__":
    main()
