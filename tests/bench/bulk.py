"""Bulk transfers into three nodes with slow disks: the default fsync policy beside `everysec`.

Run by `scripts/bench bulk`; not a test. Each transfer gets a new cluster. It fails if its median
time under the default is more than 1.5 times that under `everysec`.
"""

import argparse
import contextlib
import functools
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Callable

from load import VALUE, heading, key_name, row
from backup import timed
from bench_peers import start_peer
from command_costs.measurement import exchange
from cost import choices_of, positive
from deployments import call
from refill import has_its_data
from slow_disk import INSTANT_MS, SlowCluster, SlowDisk
from support.following import catch_up, follow
from support.harness import Server, start_quoris
from support.resp import encode

RATIO_MAX = 1.5
PATIENCE_S = 1800
SETS_AT_ONCE = 10_000
POLICIES = ((), ("--appendfsync", "everysec"))

Transfer = Callable[[], object]


class Sources:
    """The same keys as commands, in a Redis and its dump.rdb, and in a backup."""

    def __init__(self, stack: contextlib.ExitStack, keys: int):
        sets = [encode(["SET", key_name(number), VALUE]) for number in range(keys)]
        self.keys = keys
        self.batches = [b"".join(sets[at:at + SETS_AT_ONCE]) for at in range(0, keys, SETS_AT_ONCE)]
        redis = start_peer("--repl-diskless-sync-delay", "0")
        stack.callback(redis.stop)
        self.write_to(redis)
        call(redis, "SAVE")
        self.redis, self.dump = f"127.0.0.1:{redis.port}", os.path.join(redis.folder, "dump.rdb")
        self.backup = stack.enter_context(tempfile.TemporaryDirectory(prefix="quoris-bench-"))
        timed("backup", "--data-only", "--from", self.redis, self.backup)

    def write_to(self, server: Server) -> None:
        with server.client() as client:
            for batch in self.batches:
                exchange(client, batch)


# Each of these prepares a transfer, and returns the part that is timed.
def import_dump(_: contextlib.ExitStack, sources: Sources, cluster: SlowCluster) -> Transfer:
    return functools.partial(timed, "import", sources.dump, "--to", cluster.sequencer().address)


def restore(_: contextlib.ExitStack, sources: Sources, cluster: SlowCluster) -> Transfer:
    return functools.partial(timed, "restore", sources.backup, "--to", cluster.sequencer().address)


def copy(_: contextlib.ExitStack, sources: Sources, cluster: SlowCluster) -> Transfer:
    return functools.partial(timed, "copy", sources.redis, cluster.sequencer().address)


def refill(_: contextlib.ExitStack, sources: Sources, cluster: SlowCluster) -> Transfer:
    primary, replica = cluster.primary_first()[:2]
    sources.write_to(primary)
    replica.kill()
    replica.wipe()

    def transfer() -> None:
        replica.begin()
        cluster.wait(lambda: has_its_data(cluster, replica), "the refill", PATIENCE_S)

    return transfer


def start_site(stack: contextlib.ExitStack) -> Server:
    """A source without a log, which takes writes faster than its standby."""
    source = start_quoris("--repl-backlog-size", "1gb")
    stack.callback(source.stop)
    return source


def full_sync(stack: contextlib.ExitStack, sources: Sources, cluster: SlowCluster) -> Transfer:
    source, standby = start_site(stack), cluster.sequencer()
    sources.write_to(source)

    def transfer() -> None:
        standby.call("REPLICAOF", "127.0.0.1", source.port)
        cluster.wait(lambda: standby.info("replication").get("master_link_status") == "up",
                     "the full sync", PATIENCE_S)

    return transfer


def backlog(stack: contextlib.ExitStack, sources: Sources, cluster: SlowCluster) -> Transfer:
    source, standby = start_site(stack), cluster.sequencer()
    follow(standby, source)
    return lambda: (sources.write_to(source), catch_up(standby, source))


TRANSFERS = {"import": import_dump, "restore": restore, "copy": copy, "refill": refill,
             "standby-sync": full_sync, "standby-catch-up": backlog}


def measure(prepare: Callable[..., Transfer], policy: tuple[str, ...], sources: Sources,
            disk: SlowDisk, fsync_ms: float) -> tuple[float, int]:
    """Returns the seconds, and the fsyncs of all nodes."""
    with contextlib.ExitStack() as stack:
        disk.set_fsync_ms(INSTANT_MS)
        cluster = SlowCluster(stack, disk, *policy)
        transfer = prepare(stack, sources, cluster)
        disk.set_fsync_ms(fsync_ms)
        began, fsyncs = time.monotonic(), disk.fsyncs()
        transfer()
        result = time.monotonic() - began, disk.fsyncs() - fsyncs
        assert cluster.sequencer().call("DBSIZE") >= sources.keys, "keys are missing"
        return result


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/bench bulk", description=__doc__)
    parser.add_argument("--parts", type=choices_of({name: name for name in TRANSFERS}),
                        default=",".join(TRANSFERS), help="comma-separated (%(default)s)")
    parser.add_argument("--keys", type=positive(int), default=1_000_000, help="(%(default)s)")
    parser.add_argument("--fsync-ms", type=positive(float), default=5, help="(%(default)s)")
    parser.add_argument("--rounds", type=positive(int), default=3, help="(%(default)s)")
    options, ratios = parser.parse_args(), []
    with contextlib.ExitStack() as stack:
        sources, disk = Sources(stack, options.keys), SlowDisk(stack)
        heading(f"{options.keys:,} keys, fsync in {options.fsync_ms:g} ms", "default", "`everysec`",
                "ratio", "fsyncs of all nodes")
        for name in options.parts:
            rounds = [[measure(TRANSFERS[name], policy, sources, disk, options.fsync_ms)
                       for policy in POLICIES] for _ in range(options.rounds)]
            (default_s, fsyncs), (everysec_s, everysec_fsyncs) = (
                map(statistics.median, zip(*of_policy)) for of_policy in zip(*rounds))
            ratios.append(default_s / everysec_s)
            row(name, f"{default_s:.1f} s", f"{everysec_s:.1f} s", f"{ratios[-1]:.2f}",
                f"{fsyncs:,.0f} and {everysec_fsyncs:,.0f}")
    return int(max(ratios) > RATIO_MAX)


if __name__ == "__main__":
    sys.exit(main())
