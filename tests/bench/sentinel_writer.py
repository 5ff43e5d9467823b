"""An application for `scripts/bench sentinel`: NAME HOST:PORT...

It finds the master through these sentinels with redis-py, and adds unique members to one set until
its standard input ends. It repeats no write. Then it prints its writes as JSON.
"""

import json
import select
import sys
import time

import redis
from redis.sentinel import Sentinel

WRITE_INTERVAL_S = 0.002
ERROR_PAUSE_S = 0.1
SENTINEL_TIMEOUT_S = 0.25
MASTER_TIMEOUT_S = 1


def main(name, *addresses):
    sentinels = Sentinel([address.split(":") for address in addresses],
                         socket_timeout=SENTINEL_TIMEOUT_S)
    master = sentinels.master_for("mymaster", socket_timeout=MASTER_TIMEOUT_S)
    master.ping()
    print("ready", flush=True)
    writes, is_ok = [], True
    while not select.select([sys.stdin], [], [], WRITE_INTERVAL_S if is_ok else ERROR_PAUSE_S)[0]:
        member, start = f"{name}-{len(writes)}", time.monotonic()
        try:
            master.sadd("members", member)
            is_ok = True
        except redis.RedisError:
            is_ok = False
            master.connection_pool.disconnect()
        writes.append((member, is_ok, start, time.monotonic()))
    json.dump(writes, sys.stdout)


if __name__ == "__main__":
    main(*sys.argv[1:])
