"""Each feature through each interface on three default nodes, over its time on a durable Redis.

Run by `scripts/bench breadth`; not a test. TMPDIR must be on a real disk. A run takes a minute.

One client repeats an operation, and a cell is the ratio of the median times, so less is better.
Redis has two replicas and `appendfsync always`, and gets `WAITAOF 1 1` after each write. Its client
is always at the primary. Redis has no HTTP, so its plain connection stands for that. For JSON,
Bloom filters and search, it runs a built-in command with as many bytes.
"""

import argparse
import contextlib
import hashlib
import itertools
import json
import re
import socket
import ssl
import statistics
import sys
import time
from collections.abc import Callable
from typing import NamedTuple

from load import row
from cost import positive, print_head
from replicated import PATIENCE_S
from replication import Peers
from support import peers
from support.cluster import Cluster, steady_port
from support.harness import Server
from support.resp import Frame, encode
from support.tls_server import Certificates

HOST = "127.0.0.1"
DEPTH = 16
SAMPLES_MIN = 3
WORST_SHOWN = 12
# A lone client of Redis may wait for a replica's periodic report. Giving up early favours Redis.
WAITAOF = encode(["WAITAOF", 1, 1, 5])
INTERFACES = ("plain", "pipeline", "MULTI", "script", "TLS", "HTTP")

Commands = list[list[str]]


class Feature(NamedTuple):
    """In the texts, `;` separates commands, and `@` stands for the value."""
    name: str
    operation: str
    writes: bool = True
    setup: str = ""
    on_redis: str = ""  # the name of the feature that stands for this one


FEATURES = {feature.name: feature for feature in (
    Feature("SET", "SET k @ EX 1000"),
    Feature("GET", "GET k", False, "SET k @"),
    Feature("MSET", "MSET a @ b @"),
    Feature("MGET", "MGET a b", False, "MSET a @ b @"),
    Feature("hash", "HSET k f @; HEXPIRE k 1000 FIELDS 1 f; HDEL k f", setup="HSET k g 1"),
    Feature("HGETALL", "HGETALL k", False, "HSET k f @ g 1"),
    Feature("list", "RPUSH k @; LMOVE k done LEFT RIGHT; LPOP done"),
    Feature("blocking pop", "RPUSH k @; BLPOP k 1"),
    Feature("set", "SADD k @; SPOP k"),
    Feature("sorted set", "ZADD k 1 @; ZPOPMIN k"),
    Feature("stream", "XADD k MAXLEN 10 * f @; XREADGROUP GROUP g c NOACK STREAMS k >",
            setup="XGROUP CREATE k g $ MKSTREAM"),
    Feature("XRANGE", "XRANGE k - +", False, "XADD k * f @"),
    Feature("WATCH", "WATCH k; GET k; MULTI; SET k @; EXEC"),
    Feature("PUBLISH", "PUBLISH channel @", False),
    Feature("JSON.SET", 'JSON.SET k $.f "@"', setup='JSON.SET k $ {"f":1}', on_redis="SET"),
    Feature("JSON.GET", "JSON.GET k $.f", False, 'JSON.SET k $ {"f":"@"}', on_redis="GET"),
    Feature("Bloom filter", "BF.ADD k @; DEL k", on_redis="SET"),
    Feature("search", "FT.SEARCH index *", False,
            "FT.CREATE index SCHEMA n NUMERIC; HSET k n 1 f @", on_redis="HGETALL"))}


def commands_of(text: str, size: int) -> Commands:
    return [command.replace("@", "v" * size).split() for command in text.split(";") if command]


def script_of(commands: Commands) -> str:
    ends = list(itertools.accumulate(map(len, commands), initial=0))
    calls = (f"redis.call(unpack(ARGV, {a + 1}, {b}))" for a, b in itertools.pairwise(ends))
    return "return {" + ", ".join(calls) + "}"


def fits(feature: Feature, interface: str) -> bool:
    if feature.name == "WATCH":
        return interface not in ("MULTI", "script")
    return feature.name != "search" or interface != "script"


def exchange(stream: socket.socket, request: bytes, replies: int) -> bytearray:
    stream.sendall(request)
    received, frame = bytearray(), Frame()
    frame.pending = replies
    while frame.find_end(received) is None:
        received += stream.recv(1 << 20) or sys.exit("a server has closed the connection")
    return received


def post(stream: socket.socket, body: bytes) -> bytearray:
    stream.sendall(b"POST /commands HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n"
                   b"Content-Type: application/json\r\n\r\n%s" % (len(body), body))
    received = bytearray()
    while True:
        received += stream.recv(1 << 20) or sys.exit("a server has closed the connection")
        head = re.match(rb"(?is).*?content-length: (\d+).*?\r\n\r\n", received)
        if head and len(received) >= head.end() + int(head[1]):
            return received


class Target:
    """A server, with a connection for each of its ports."""

    def __init__(self, stack: contextlib.ExitStack, server: Server, tls: ssl.SSLContext) -> None:
        def connect(port: int | str) -> socket.socket:
            stream = stack.enter_context(socket.create_connection((HOST, int(port))))
            stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return stream

        ports = dict(itertools.pairwise(server.arguments))
        self.client = stack.enter_context(server.client())
        self.plain = connect(server.port)
        self.tls = stack.enter_context(
            tls.wrap_socket(connect(ports["--tls-port"]), server_hostname=HOST))
        self.http = connect(ports["--http-port"]) if "--http-port" in ports else None
        self.is_redis = self.http is None

    def prepare(self, feature: Feature, size: int) -> None:
        self.client.ask("FT.DROPINDEX", "index")
        self.client.call("DEL", "k", "a", "b", "done")
        for command in commands_of(feature.setup, size):
            self.client.call(*command)
        self.client.call("SCRIPT", "LOAD", script_of(commands_of(feature.operation, size)))

    def operation(self, feature: Feature, size: int, interface: str) -> Callable[[], bytearray]:
        commands = commands_of(feature.operation, size)
        if interface == "HTTP" and self.http is not None:
            http, body = self.http, json.dumps(commands).encode()
            return lambda: post(http, body)
        if interface == "pipeline":
            commands *= DEPTH
        elif interface == "MULTI":
            commands = [["MULTI"], *commands, ["EXEC"]]
        elif interface == "script":
            digest = hashlib.sha1(script_of(commands).encode()).hexdigest()
            commands = [["EVALSHA", digest, "1", "k", *itertools.chain(*commands)]]
        stream = self.tls if interface == "TLS" else self.plain
        request = b"".join(map(encode, commands))
        if self.is_redis and feature.writes:
            return lambda: exchange(stream, request, len(commands)) + exchange(stream, WAITAOF, 1)
        return lambda: exchange(stream, request, len(commands))


def median_ms(operation: Callable[[], bytearray], seconds: float) -> float:
    if error := re.search(rb'(^|\n)-[A-Z].{,200}|"error".{,200}', operation()):
        sys.exit(f"a server has replied with an error: {error[0].decode()}")
    times = [time.monotonic()]
    while len(times) <= SAMPLES_MIN or times[-1] < times[0] + seconds:
        operation()
        times.append(time.monotonic())
    return statistics.median(b - a for a, b in itertools.pairwise(times)) * 1000


def start_targets(stack: contextlib.ExitStack) -> list[Target]:
    """Returns Redis, the primary of Quoris, and a replica."""
    certificates = Certificates()
    stack.callback(certificates.remove)
    certificates.make("server", "ca")
    tls = ssl.create_default_context(cafile=certificates.path("ca.crt"))
    tls.verify_flags &= ~ssl.VERIFY_X509_STRICT

    def with_tls() -> list[str]:
        return ["--tls-port", str(steady_port()), "--tls-auth-clients", "no",
                *certificates.settings("server")]

    redis = Peers("always", lambda *arguments: peers.newest("redis").start(
        *arguments, *with_tls(), "--repl-diskless-sync-delay", "0"))
    stack.callback(redis.remove)
    cluster = Cluster()
    stack.callback(cluster.remove)
    for _ in range(3):
        node = cluster.add(*with_tls(), "--http-port", str(steady_port()))
        node.may_serve_alone = False
        node.begin()
    cluster.wait_agreed(3, PATIENCE_S)
    cluster.wait_settled(PATIENCE_S)
    return [Target(stack, server, tls)
            for server in (redis.servers[0], *cluster.primary_first()[:2])]


def measure(targets: list[Target], feature: Feature, size: int,
            options: argparse.Namespace) -> dict[str, list[float]]:
    """Returns each target's milliseconds, by interface."""
    features = [FEATURES.get(feature.on_redis, feature), feature, feature]
    for target, own in zip(targets, features):
        target.prepare(own, size)
    times = {}
    for interface in (each for each in options.interfaces if fits(feature, each)):
        operations = [target.operation(own, size, interface)
                      for target, own in zip(targets, features)]
        rounds = [[median_ms(operation, options.seconds) for operation in operations]
                  for _ in range(options.rounds)]
        times[interface] = [statistics.median(own) for own in zip(*rounds)]
    return times


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/bench breadth", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--features", nargs="+", choices=FEATURES, default=FEATURES)
    parser.add_argument("--interfaces", nargs="+", choices=INTERFACES, default=INTERFACES)
    parser.add_argument("--sizes", metavar="BYTES", nargs="+", type=positive(int),
                        default=[32, 65536], help="of values (32 65536)")
    parser.add_argument("--rounds", type=positive(int), default=3, help="(%(default)s)")
    parser.add_argument("--seconds", type=positive(float), default=0.015,
                        help="of one measurement (%(default)s)")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    cells = []
    with contextlib.ExitStack() as stack:
        targets = start_targets(stack)
        print_head("Time over Redis's, at the primary and at a replica:", "feature", "bytes",
                   *options.interfaces)
        for size, name in itertools.product(options.sizes, options.features):
            times, texts = measure(targets, FEATURES[name], size, options), {}
            for interface, (redis, *ours) in times.items():
                texts[interface] = "; ".join(f"{ms / redis:.1f}" for ms in ours)
                cells += [(ms / redis, name, size, interface, node, f"{ms:.2f}", f"{redis:.2f}")
                          for node, ms in zip(("primary", "replica"), ours)]
            row(name, size, *(texts.get(interface, "") for interface in options.interfaces))
    print_head("The worst cells:", "feature", "bytes", "interface", "at the", "ms", "Redis, ms",
               "ratio")
    for ratio, *cell in sorted(cells, reverse=True)[:WORST_SHOWN]:
        row(*cell, f"{ratio:.1f}")


if __name__ == "__main__":
    main()
