"""The servers that the benchmarks compare with: the newest Redis and Valkey.

BENCH_PEERS names others: paths of server programs with `:` between them. A benchmark with one
column for a peer takes the first.
"""

import functools
import os
import unittest

import load  # noqa: F401: sets the path
from support.harness import ORACLE, Server, need_oracle
from support.peers import Peer, newest


@functools.cache
def bench_peers():
    named = [Peer(path) for path in os.environ.get("BENCH_PEERS", "").split(":") if path]
    try:
        return named or [newest("redis"), newest("valkey")]
    except unittest.SkipTest as missing:
        need_oracle()
        print(f"{missing}. Comparing with Redis 7.0.15 instead.")
        return [Peer(ORACLE)]


@functools.cache
def first_peer():
    peer = bench_peers()[0]
    print(f"The peer is {peer}.")
    return peer


def start_peer(*arguments):
    return Server(first_peer().path, *arguments)
