"""Three etcd nodes, and a load for their gRPC API. The JSON gateway would be several times slower.

The client implements only what unary calls need of HTTP/2 and protobuf. It decodes no headers: a
call has succeeded if its stream carried a message.
"""

import contextlib
import itertools
import os
import random
import selectors
import socket
import statistics
import struct
import subprocess
import tempfile
import time
import unittest
import urllib.request
from collections.abc import Iterator

from load import VALUE, key_name
from replicated import PATIENCE_S, Said
from support.harness import ROOT, wait_until  # load.py has set the path
from support.ports import free_port

PROGRAM = os.path.join(ROOT, "build/peers/etcd/bin/etcd")
CONNECTIONS_MAX = 8  # gRPC clients multiplex their calls
PUTS_PER_TRANSACTION = 100

DATA, HEADERS, RST_STREAM, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 3, 4, 6, 8
END_STREAM = ACK = 1
END_HEADERS = 4
FRAME_HEAD = 9

Call = tuple[str, bytes]  # a method of the KV service, and its request


def field(number: int, value: bytes) -> bytes:
    """A length-delimited protobuf field of less than 128 bytes."""
    return bytes([number << 3 | 2, len(value)]) + value


def put(number: int) -> Call:
    return "Put", field(1, key_name(number).encode()) + field(2, VALUE)


def get(number: int) -> Call:
    """A linearizable read, which is the default."""
    return "Range", field(1, key_name(number).encode())


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload


def headers_of(method: str) -> bytes:
    headers = {":method": "POST", ":scheme": "http", ":path": f"/etcdserverpb.KV/{method}",
               ":authority": "etcd", "content-type": "application/grpc", "te": "trailers"}
    return b"".join(b"\0%c%s%c%s" % (len(name), name.encode(), len(value), value.encode())
                    for name, value in headers.items())


HEADER_BLOCKS = {method: headers_of(method) for method in ("Put", "Range", "Txn")}


class Channel:
    def __init__(self, port: int):
        self.socket = socket.create_connection(("127.0.0.1", port), PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, b"") +
                            frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))
        self.streams, self.input = itertools.count(1, 2), b""
        self.began: dict[int, float] = {}
        self.answered: set[int] = set()

    def send(self, calls: Iterator[Call]) -> None:
        output = b""
        for (method, request), stream in zip(calls, self.streams):
            self.began[stream] = time.monotonic()
            output += (frame(HEADERS, END_HEADERS, stream, HEADER_BLOCKS[method]) +
                       frame(DATA, END_STREAM, stream, struct.pack(">xI", len(request)) + request))
        self.socket.sendall(output)

    def receive(self) -> list[float]:
        """Returns the durations of the calls that have ended."""
        received = self.socket.recv(1 << 16)
        assert received, "etcd has closed the connection"
        data, at, durations = self.input + received, 0, []
        while at + FRAME_HEAD <= len(data):
            size_and_kind, flags, stream = struct.unpack_from(">IBI", data, at)
            kind, end = size_and_kind & 0xff, at + FRAME_HEAD + (size_and_kind >> 8)
            if end > len(data):
                break
            if kind == DATA:
                self.answered.add(stream)
            elif kind == HEADERS and flags & END_STREAM:
                assert stream in self.answered, "etcd has refused a call"
                self.answered.remove(stream)
                durations.append(time.monotonic() - self.began.pop(stream))
            elif kind in (SETTINGS, PING) and not flags & ACK:
                echo = data[at + FRAME_HEAD:end] if kind == PING else b""
                self.socket.sendall(frame(kind, ACK, 0, echo))
            else:
                assert kind != RST_STREAM or stream not in self.began, "etcd has cancelled a call"
            at = end
        self.input = data[at:]
        return durations


def run_calls(port: int, calls: Iterator[Call], open_calls: int) -> Said:
    """Keeps so many calls open until there are no more."""
    count, durations = min(open_calls, CONNECTIONS_MAX), []
    with contextlib.ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        channels, began = [Channel(port) for _ in range(count)], time.monotonic()
        for first, channel in enumerate(channels):
            selector.register(stack.enter_context(channel.socket), selectors.EVENT_READ, channel)
            channel.send(itertools.islice(calls, len(range(first, open_calls, count))))
        while any(channel.began for channel in channels):
            ready = selector.select(PATIENCE_S)
            assert ready, "etcd does not answer"
            for key, _ in ready:
                if ended := key.data.receive():
                    durations += ended
                    key.data.send(itertools.islice(calls, len(ended)))
    return Said(len(durations), len(durations) / (time.monotonic() - began),
                statistics.median(durations) * 1e6,
                sorted(durations)[len(durations) * 99 // 100] * 1e6, 0)


def is_leader(port: int) -> bool:
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with contextlib.suppress(OSError), direct.open(f"http://127.0.0.1:{port}/metrics", None,
                                                   PATIENCE_S) as metrics:
        return b"\netcd_server_is_leader 1" in metrics.read()
    return False


class Etcd:
    """Three nodes with default settings, which hold `keys`. Calls go to the leader."""

    def __init__(self, stack: contextlib.ExitStack, keys: range):
        if not os.access(PROGRAM, os.X_OK):
            raise unittest.SkipTest("no etcd: run scripts/peers etcd")
        version = subprocess.check_output([PROGRAM, "--version"], text=True).split()[2]
        self.name, self.keys = "etcd " + version.rpartition(".")[0], keys
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="quoris-etcd-"))
        self.ports = [free_port() for _ in range(3)]
        peers = {f"n{port}": f"http://127.0.0.1:{free_port()}" for port in self.ports}
        for port, (name, peer) in zip(self.ports, peers.items()):
            clients = f"http://127.0.0.1:{port}"
            process = stack.enter_context(subprocess.Popen(
                [PROGRAM, "--name", name, "--listen-client-urls", clients,
                 "--advertise-client-urls", clients, "--listen-peer-urls", peer,
                 "--initial-advertise-peer-urls", peer,
                 "--initial-cluster", ",".join(map("=".join, peers.items()))],
                cwd=folder, stderr=subprocess.DEVNULL))
            stack.callback(process.kill)
        run_calls(self._leader(), map(self._puts_from, keys[::PUTS_PER_TRANSACTION]), 4)

    def measure(self, open_calls: int, read_share: float, seconds: float) -> Said:
        port = self._leader()

        def calls() -> Iterator[Call]:
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                yield (get if random.random() < read_share else put)(random.choice(self.keys))

        return run_calls(port, calls(), open_calls)

    def _leader(self) -> int:
        return wait_until(lambda: next(filter(is_leader, self.ports), None), "etcd has a leader",
                          PATIENCE_S, 0.2)

    @staticmethod
    def _puts_from(first: int) -> Call:
        numbers = range(first, first + PUTS_PER_TRANSACTION)
        return "Txn", b"".join(field(2, field(2, put(number)[1])) for number in numbers)
