"""Free ports for test servers, safe while several pytest-xdist workers run at once.

Each worker has a share of its own, so none takes the port of a node that is about to restart. The
ports lie below the ephemeral range: otherwise a node that dials a dead peer could get the peer's
port for its own end, and connect to itself. A port plus 10000, the default cluster port of Quoris
and of Redis, is below that range too, and in nobody's share.
"""

import itertools
import os
import random
import socket

FIRST, END = 10_000, 20_000


def own_share():
    """In random order, so that independent test runs on one machine rarely collide."""
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
    share = range(FIRST + worker, END, int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1")))
    return random.SystemRandom().sample(share, len(share))


_candidates = itertools.cycle(own_share())


def free_port():
    """A port that nothing uses. It is not handed out again until the whole share has been."""
    for port in itertools.islice(_candidates, END - FIRST):
        with socket.socket() as probe:
            try:
                probe.bind(("0.0.0.0", port))
            except OSError:
                continue
        return port
    raise AssertionError("no free port")
