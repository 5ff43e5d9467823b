"""Resident bytes per key, beside the newest Valkey and Redis.

Run by `scripts/bench memory`; not a test. Each figure is the growth of a fresh server's resident
memory, after its allocator has returned free pages. Keys have 16 bytes.
"""

import argparse
import time

from load import key_name, pipelined, row
from support.harness import QUORIS, Server, need_quoris  # load.py has set the path
from bench_peers import bench_peers

NO_PERSISTENCE = ("--appendonly", "no", "--save", "")
DECAY_S = 11  # jemalloc returns free pages within ten seconds
ELEMENTS = 10

# For each kind of value: the command that makes it, and the arguments for its element n.
KINDS = {
    "string of 32 bytes": ("SET", lambda n: ["x" * 32] if n == 0 else []),
    "list of ten items of 8 bytes": ("RPUSH", lambda n: [f"item{n:04}"]),
    "list of ten items of 10 bytes": ("RPUSH", lambda n: [f"item{n:06}"]),
    "hash of ten fields, 6 + 8 bytes": ("HSET", lambda n: [f"fld{n:03}", f"value{n:03}"]),
    "set of ten integers": ("SADD", lambda n: [str(100_000 + n)]),
    "set of ten members of 8 bytes": ("SADD", lambda n: [f"mbr{n:05}"]),
    "sorted set of ten members of 8 bytes": ("ZADD", lambda n: [str(n), f"mbr{n:05}"]),
    "sorted set of ten members of 10 bytes": ("ZADD", lambda n: [str(n), f"mbr{n:07}"]),
}


def bytes_per_key(programs, command, element, keys):
    arguments = [word for n in range(ELEMENTS) for word in element(n)]
    servers = [Server(program, *NO_PERSISTENCE) for program in programs]
    before = [server.rss_bytes() for server in servers]
    for server in servers:
        with server.client() as client:
            pipelined(client, ([command, key_name(n), *arguments] for n in range(keys)))
    time.sleep(DECAY_S)
    grown = [server.rss_bytes() - start for server, start in zip(servers, before)]
    for server in servers:
        server.stop()
    return [size / keys for size in grown]


def main():
    parser = argparse.ArgumentParser(prog="scripts/bench memory", description=__doc__)
    parser.add_argument("--keys", type=int, default=1_000_000)
    options = parser.parse_args()
    need_quoris()
    peers = bench_peers()
    programs = [QUORIS, *(peer.path for peer in peers)]
    row("resident bytes per key", "Quoris", *peers)
    row(*["---"] * (len(programs) + 1))
    for name, (command, element) in KINDS.items():
        sizes = bytes_per_key(programs, command, element, options.keys)
        row(name, *(f"{size:.0f}" for size in sizes))


if __name__ == "__main__":
    main()
