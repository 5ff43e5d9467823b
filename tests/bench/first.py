"""redis-benchmark on one default node, beside durable Redis and Valkey, and a volatile Redis.

Run by `scripts/bench first`; not a test. TMPDIR must be on a real disk. README.md has the method.
"""

import argparse
import contextlib
import functools
import os
import statistics
import typing

from load import PEERS, info, row, run_benchmark
from cost import Series, in_turn, print_head
from support import peers
from support.harness import Server, start_quoris


class Load(typing.NamedTuple):
    label: str
    requests: int  # of each command
    commands: tuple[str, ...]
    options: tuple[str, ...] = ()


class Result(typing.NamedTuple):
    rate: float


LOADS = (Load("SET, INCR, LPUSH and HSET", 20_000, ("set", "incr", "lpush", "hset")),
         Load("SET, `-P 16`", 256_000, ("set",), ("-P", "16")),
         Load("SET, `-c 1`", 2_000, ("set",), ("-c", "1")),
         Load("GET", 30_000, ("get",)))
DURABLE = ("--appendonly", "yes", "--appendfsync", "always")


def measure(server: Server, load: Load) -> Result:
    command = [os.path.join(PEERS, "redis-benchmark"), "-p", str(server.port), "--csv",
               "-n", str(load.requests), *load.options, "-t"]
    return Result(statistics.geometric_mean(
        run_benchmark([*command, name], load.requests, []).rate for name in load.commands))


def start_servers(stack: contextlib.ExitStack) -> dict[str, Server]:
    def started(server: Server) -> Server:
        stack.callback(server.stop)
        measure(server, LOADS[0])
        return server

    redis, valkey = peers.newest("redis"), peers.newest("valkey")
    return {"Quoris": started(start_quoris("--appendonly", "yes")),
            str(redis).capitalize(): started(redis.start(*DURABLE)),
            str(valkey).capitalize(): started(valkey.start(*DURABLE)),
            "volatile Redis": started(redis.start())}


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/bench first", description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="of each cell (5)")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        servers = start_servers(stack)
        print_head("Requests a second:", "load", *servers,
                   "Quoris over the better durable peer", "over volatile Redis")
        for load in LOADS:
            ours, *durable, volatile = series = [
                Series(functools.partial(measure, server, load)) for server in servers.values()]
            in_turn(series, options)
            better = max(durable, key=lambda each: each.median("rate"))
            row(load.label, *(f"{round(each.median('rate'), -2):,.0f}" for each in series),
                ours.over(better, "rate"), ours.over(volatile, "rate"))
        with servers["Quoris"].client() as client:
            share = int(info(client, "log_direct_writes")) / int(info(client, "log_fsyncs"))
        print(f"\n{share:.0%} of Quoris's fsyncs were direct writes.")


if __name__ == "__main__":
    main()
