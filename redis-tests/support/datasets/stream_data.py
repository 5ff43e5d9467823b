"""Streams written with the commands of Redis 8."""

from support.datasets.contents import IDMP_FIELDS
from support.datasets.peer_data import flat_pairs
from support.harness import wait_until

STREAM_WRITES = [line.split() for line in """
XGROUP CREATE s g 0 MKSTREAM
XADD s 1 f v
XADD s 2 f v
XADD s 3 f v
XADD s 4 f v
XADD s 5 f v
XADD s 6 f v
XADD s 7 f v
XADD s 8 f v
XADD s MAXLEN ~ 100 LIMIT 10 9 f v
XREADGROUP GROUP g ann COUNT 8 STREAMS s >
XADD s DELREF MAXLEN 9 10 f v
XACKDEL s g ACKED IDS 1 8
XDELEX s DELREF IDS 1 7
XACK s g 3
XTRIM s ACKED MINID 5
XNACK s g FAIL IDS 1 2
XREADGROUP GROUP g bob COUNT 1 CLAIM 1000000 STREAMS s >
XNACK s g FATAL IDS 1 6
XNACK s g SILENT IDS 1 4
""".strip().splitlines()]

FUTURE_MS = 9_000_000_000_000  # of entry IDs whose iids do not expire
ADDS = [("XADD", "s", *option, "*", "f", "v", "n", 7) for option in (
    ("IDMP", "p", "deleted"), ("IDMP", "p", 12), ("IDMP", 7, "i"), ("IDMPAUTO", "p"))]
IDS = [b"%d-%d" % (FUTURE_MS, number) for number in range(1, len(ADDS) + 1)]


def write_producers(client):
    client.call("XADD", "s", FUTURE_MS, "f", "v")
    client.call("XCFGSET", "s", "IDMP-DURATION", 500, "IDMP-MAXSIZE", 3)
    for words in 2 * ADDS:
        client.call(*words)
    client.call("XTRIM", "s", "MINID", IDS[1])
    client.call("XGROUP", "CREATE", "s", "g", 0)
    client.call("XREADGROUP", "GROUP", "g", "never", "COUNT", 1, "NOACK", "STREAMS", "s", ">")
    client.call("XREADGROUP", "GROUP", "g", "ann", "STREAMS", "s", ">")

    def reads_later():
        client.call("XREADGROUP", "GROUP", "g", "ann", "STREAMS", "s", 0)
        (_, seen, active), _ = state_in(client)[1]
        return seen > active
    wait_until(reads_later, "the two times differ")


def state_in(client, key="s"):
    info = flat_pairs(client.call("XINFO", "STREAM", key, "FULL"))
    consumers = [consumer[1:6:2] for group in info[b"groups"] for consumer in group[-1]]
    return [info[name] for name in IDMP_FIELDS], consumers, info[b"entries"]
