"""Servers of other versions than the oracle's: older and newer Redis, and Valkey.

`scripts/peers others` gets them below build/peers/others, where micromamba is there to do so.
PEER_SERVERS names others, or more of them: paths of server programs with `:` between them.
"""

import functools
import glob
import os
import re
import subprocess
import unittest

from support.harness import PEERS, Server

OTHERS = os.path.join(os.path.dirname(PEERS), "others")
VERSION = re.compile(r"^(Redis|Valkey) server v=(\d+)\.(\d+)")


class Peer:
    """A program, and what it is: `name` "redis" or "valkey", `version` (8, 8)."""

    def __init__(self, path):
        self.path = path
        said = subprocess.run([path, "--version"], capture_output=True, text=True,
                              check=False).stdout
        found = VERSION.match(said)
        if not found:
            raise unittest.SkipTest(f"{path} is no server of Redis or Valkey: {said!r}")
        self.name = found.group(1).lower()
        self.version = int(found.group(2)), int(found.group(3))

    def __str__(self):
        return f"{self.name} {self.version[0]}.{self.version[1]}"

    def start(self, *arguments):
        return Server(self.path, *arguments)


@functools.cache
def peers():
    """All that are there, the oldest Redis first, then Valkey."""
    paths = [path for path in os.environ.get("PEER_SERVERS", "").split(":") if path]
    for name in ("redis", "valkey"):
        paths += glob.glob(os.path.join(OTHERS, f"{name}-*", "bin", f"{name}-server"))
    found = {str(peer): peer for peer in map(Peer, paths)}
    if not found:
        raise unittest.SkipTest("no servers of other versions: run scripts/peers others")
    return sorted(found.values(), key=lambda peer: (peer.name, peer.version))


def newest(name):
    """The newest of this name."""
    of_name = [peer for peer in peers() if peer.name == name]
    if not of_name:
        raise unittest.SkipTest(f"no {name}-server: run scripts/peers others")
    return of_name[-1]
