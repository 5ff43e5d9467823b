"""The redis-server that transcripts are compared with.

The oracle is the newest Redis of `scripts/peers others`. The baseline, Redis 7.0.15, is the
reference for replies that Quoris keeps in their 7.0 form, and replaces the oracle where that is
missing. ORACLE=baseline forces this fallback.
"""

import functools
import os
import unittest

from support.harness import ORACLE as BASELINE, Server, need_oracle, quoris_is_oracle
from support.peers import newest

FALLBACK = ("Redis 8.8 is not in use (scripts/peers others): the oracle is Redis 7.0.15, and "
            "transcripts of newer commands are skipped")


@functools.cache
def oracle_path():
    if os.environ.get("ORACLE") == "baseline" or quoris_is_oracle():
        return BASELINE
    try:
        peer = newest("redis")
    except unittest.SkipTest:
        return BASELINE
    return peer.path if peer.version >= (8, 8) else BASELINE


def has_newer_oracle():
    return oracle_path() != BASELINE


def start_newest_oracle(*arguments):
    need_oracle()
    return Server(oracle_path(), *arguments)
