"""Measures saturated servers on one core, for `scripts/bench sharding`.

A server is cheap per request only if much has arrived since its last turn, as on a machine at its
limit. So the servers are stopped, and each in turn runs until it is idle. Their clients keep one
request open each. With slowed clocks, neither timeouts nor timers notice the stops.
"""

import collections
import contextlib
import os
import random
import select
import signal
import socket
import struct
import subprocess
import tempfile
import time

import load  # noqa: F401: sets the path
from support.resp import Frame, encode, parse

SLOWDOWN = 100
STALL_S = 120


class SlowClock:
    """Servers that are started with `environment` get slow clocks once `begin` is called."""

    def __init__(self, stack):
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="quoris-clock-"))
        library, self.path = os.path.join(folder, "slow_clock.so"), os.path.join(folder, "control")
        source = os.path.join(os.path.dirname(os.path.abspath(__file__)), "slow_clock.c")
        subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", library, source], check=True)
        with open(self.path, "wb") as file:
            file.write(struct.pack("3q", 0, 0, 0))
        self.environment = {"LD_PRELOAD": library, "SLOW_CLOCK_FILE": self.path}

    def begin(self):
        """The change lies ahead, so that no server sees its clock go back."""
        ahead_ns = 500_000_000
        with open(self.path, "r+b", buffering=0) as file:
            file.write(struct.pack("2q", time.monotonic_ns() + ahead_ns, time.time_ns() + ahead_ns))
            file.write(struct.pack("q", SLOWDOWN))
        time.sleep(2 * ahead_ns / 1e9)


class Connection:
    def __init__(self, client, port):
        self.client = client
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.buffer, self.frame = bytearray(), Frame()

    def receive(self):
        """Returns the replies that are complete."""
        data = self.socket.recv(1 << 16)
        assert data, "a server has closed a connection"
        self.buffer += data
        replies = []
        while (end := self.frame.find_end(self.buffer)) is not None:
            reply, _ = parse(self.buffer)
            items = reply.value if isinstance(reply.value, list) else []
            assert not any(each.is_error for each in (reply, *items)), reply
            replies.append(reply)
            del self.buffer[:end]
            self.frame = Frame()
        return replies


class Client:
    """Does one unit of work at a time. That is a generator, which yields a list of commands and
    gets the last reply. `route(commands)` returns the commands for each port."""

    def __init__(self, ports, route):
        self.connections = {port: Connection(self, port) for port in ports}
        self.route, self.unit, self.awaited = route, None, 0

    def begin(self, unit):
        self.unit = unit
        self.send(next(unit))

    def send(self, commands):
        for port, part in self.route(commands).items():
            self.connections[port].socket.sendall(b"".join(map(encode, part)))
            self.awaited += len(part)

    def take(self, replies):
        """Returns true if the unit is finished."""
        self.awaited -= len(replies)
        if self.awaited:
            return False
        try:
            self.send(self.unit.send(replies[-1]))
        except StopIteration:
            return True
        return False


class Rig:
    """Servers with their clients. Between measurements the servers run freely."""

    def __init__(self, stack, servers, clients):
        self.servers, self.clients = servers, clients
        self.poll = stack.enter_context(select.epoll())
        self.connections = {}
        for client in clients:
            for connection in client.connections.values():
                stack.enter_context(connection.socket)
                self.connections[connection.socket.fileno()] = connection
                self.poll.register(connection.socket, select.EPOLLIN)
        self.states = {server: stack.enter_context(open(f"/proc/{server.pid}/stat", "rb", 0))
                       for server in servers}
        self.order = random.Random(1)

    def signal_all(self, number):
        for server in self.servers:
            server.process.send_signal(number)

    @contextlib.contextmanager
    def in_turns(self):
        """Under SCHED_BATCH on one core, no server is preempted by the process that it wakes."""
        cores = os.sched_getaffinity(0)
        for pid in (0, *(server.pid for server in self.servers)):
            os.sched_setaffinity(pid, {max(cores)})
            os.sched_setscheduler(pid, os.SCHED_BATCH, os.sched_param(0))
        self.signal_all(signal.SIGSTOP)
        try:
            yield
        finally:
            self.signal_all(signal.SIGCONT)
            os.sched_setaffinity(0, cores)

    def is_working(self, server):
        state = os.pread(self.states[server].fileno(), 256, 0).rpartition(b") ")[2][:1]
        return state in b"RD"

    def give_turns(self):
        for server in self.order.sample(self.servers, len(self.servers)):
            server.process.send_signal(signal.SIGCONT)
            while self.is_working(server):
                time.sleep(0.0005)
            server.process.send_signal(signal.SIGSTOP)

    def measure(self, work, units_per_client):
        """Returns each server's CPU microseconds per unit of `work()`."""
        units = units_per_client * len(self.clients)
        idle, begun, heard_s = collections.deque(self.clients), 0, time.monotonic()
        with self.in_turns():
            before = [server.cpu_s() for server in self.servers]
            while begun < units or len(idle) < len(self.clients):
                while idle and begun < units:
                    idle.popleft().begin(work())
                    begun += 1
                self.give_turns()
                for number, _ in self.poll.poll(0, len(self.connections)):
                    connection, heard_s = self.connections[number], time.monotonic()
                    replies = connection.receive()
                    if replies and connection.client.take(replies):
                        idle.append(connection.client)
                assert time.monotonic() < heard_s + STALL_S, "the servers don't answer"
            self.give_turns()  # for the replicas that no reply has waited for
            return [(server.cpu_s() - earlier) * 1e6 / units
                    for server, earlier in zip(self.servers, before)]
