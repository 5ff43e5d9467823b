"""The workload whose profile guides `scripts/build --pgo` and the packages; not a test.

It sends common commands to three durable nodes, to a sharded cluster and to a single node: from
one client, from many, and in pipelines. The servers write their profile when they exit. It needs
only Python, so that a package can be built without downloading a load generator.
"""

import contextlib
import random
import sys

from load import VALUE
from replicated import PATIENCE_S, started
from support.cluster import SHARDED, Cluster  # load.py has set the path
from support.harness import Server, start_quoris, wait_until
from support.resp import encode

KEYS = 20_000
VARIANTS = 500  # of each operation, with different keys
# Clients, operations in a pipeline, and pipelines per client.
SHAPES = ((1, 1, 50), (50, 1, 6), (10, 16, 5))
SCRIPT = "redis.call('HSET', KEYS[1], 'state', ARGV[1]) return redis.call('INCR', KEYS[2])"

# Each operation's weight and commands. `#` stands for a random number, and `$` for a value.
OPERATIONS = (
    (12, "SET k# $"),
    (12, "GET k#"),
    (4, "GET k#; GET k#0; SET k# $; GET k#1"),
    (2, "SET t# $ EX 600; TTL t#; EXISTS t#; EXPIRE t# 900; DEL t#"),
    (2, "INCR n#"),
    (1, "MSET k# $ k#0 $ k#1 $ k#2 $; MGET k# k#0 k#1 k#2"),
    (1, "HSET h# name $ visits 1; HINCRBY h# visits 1; HGET h# name; HGETALL h#"),
    (1, "LPUSH list $; RPUSH list $ $; LRANGE list 0 9; RPOP list; BLPOP list 1"),
    (1, "SADD set m# n#; SISMEMBER set m#; SPOP set"),
    (1, "ZADD zset # m# # n#; ZRANGE zset 0 9; ZSCORE zset m#; ZPOPMIN zset"),
    (1, "XADD stream MAXLEN ~ 1000 * name $; XREVRANGE stream + - COUNT 2"),
    (1, "MULTI; HSET h# name $; INCR n#; EXEC"),
    (1, "WATCH {#}w; GET {#}w; MULTI; SET {#}w $; EXEC"),
    (2, "EVAL script 2 {#}job {#}count $"),
    (1, "PUBLISH news $"),
)

draw = random.Random(1)


def encoded(operation: str) -> bytes:
    text = operation.replace("#", str(draw.randrange(KEYS))).replace("$", VALUE.decode())
    return b"".join(encode([SCRIPT if word == "script" else word for word in command.split()])
                    for command in text.split("; "))


def train(server: Server, share: float = 1) -> None:
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(server.client()) for _ in range(max(SHAPES)[0])]
        for weight, operation in OPERATIONS:
            variants = [encoded(operation) for _ in range(VARIANTS)]
            commands, replies, errors = operation.count("; ") + 1, 0, []
            for count, depth, pipelines in SHAPES:
                for _ in range(max(1, round(pipelines * weight * share))):
                    for client in clients[:count]:
                        client.send_raw(b"".join(draw.choices(variants, k=depth)))
                    answers = [client.read(PATIENCE_S) for client in clients[:count]
                               for _ in range(depth * commands)]
                    replies += len(answers)
                    errors += [answer for answer in answers if answer.is_error]
            # A busy machine may cause a failover, and with it a few errors.
            if len(errors) > replies / 10:
                sys.exit(f"training: {operation}: {errors[0]}")


def check_exit(status: int) -> None:
    if status != 0:
        sys.exit(f"training: a server exited with status {status}, and has written no profile")


def train_cluster(arguments: tuple[str, ...], shares: tuple[float, ...]) -> None:
    """`shares`: how much of the workload each node gets, beginning with the primary."""
    cluster = Cluster(*arguments)
    try:
        started(cluster, 3)
        for node, share in zip(cluster.primary_first(), shares):
            train(node, share)
        for node in cluster.nodes:
            check_exit(node.terminate())
    finally:
        cluster.remove()


def main() -> None:
    train_cluster((), (1, 0.5))
    train_cluster(SHARDED, (0.25,))
    for appendonly in ("yes", "no"):
        server = start_quoris("--appendonly", appendonly)
        wait_until(lambda: "Ready to accept connections" in server.output(), "a start", PATIENCE_S)
        train(server, 0.5)
        check_exit(server.stop())


if __name__ == "__main__":
    main()
