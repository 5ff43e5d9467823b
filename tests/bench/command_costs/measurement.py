"""Measures the CPU time that a server's main thread spends on one operation of a row."""

import itertools
import math
import re
import select
import tempfile
import time

from command_costs.requests import request, varies
from support.harness import wait_until
from support.resp import Closed, Refused, encode

SAMPLE_S = 0.002  # the CPU time of one sample
PIPELINE_OPERATIONS, PIPELINE_BYTES = 2000, 1 << 20
VARIANTS = 200  # distinct operations of a row with @r
PREPARED_OPERATIONS = 100  # @j has two digits
PREPARED_ELEMENTS = 40_000  # in all the values that one pipeline consumes
PATIENCE_S = 60
LOGGED_BYTES = 16 << 20  # enough for the logs of three nodes in one sample

MARKER = b"end of the pipeline"
ERROR = re.compile(rb"\r\n-([A-Za-z]{3,} [^\r]*)")


def exchange(client, requests):
    """Sends a pipeline and skips its replies, which are too many to parse. Returns their size."""
    client.send_raw(requests + encode(["PING", MARKER]))
    size, window = 0, b"\r\n"
    while MARKER + b"\r\n" not in window[-256:]:
        received = client.socket.recv(1 << 18)
        if not received:
            raise Closed("the server closed the connection")
        size += len(received)
        window = window[-64:] + received
        if error := ERROR.search(window):
            raise Refused(error[1].decode(errors="replace"))
    return size


def is_asleep(server):
    with open(f"/proc/{server.pid}/stat", encoding="ascii") as file:
        return file.read().rpartition(") ")[2].startswith("S")


def warm_free_pages():
    """Leaves recently used pages for the logs. A virtual machine may return idle pages to its
    host, and the time to get them back counts as the writer's CPU time."""
    megabyte = bytes(1 << 20)
    with tempfile.TemporaryFile(buffering=0) as file:
        for _ in range(LOGGED_BYTES // len(megabyte)):
            file.write(megabyte)


def commands_that_write(client, key):
    """The plain commands with which a client would store the current value of `key`."""
    kind = client.call("TYPE", key)
    if kind == b"string":
        return [["SET", key, client.call("GET", key)]]
    if kind == b"list":
        write = ["RPUSH", key, *client.call("LRANGE", key, 0, -1)]
    elif kind == b"set":
        write = ["SADD", key, *client.call("SMEMBERS", key)]
    elif kind == b"hash":
        write = ["HSET", key, *client.call("HGETALL", key)]
    elif kind == b"zset":
        write = ["ZADD", key, *reversed(client.call("ZREVRANGE", key, 0, -1, "WITHSCORES"))]
    else:
        write = ["RESTORE", key, 0, client.call("DUMP", key)]
    return [["DEL", key], write]


class Side:
    """One server, or the nodes of a cluster with the primary first. Requests go to the first."""

    def __init__(self, servers):
        self.servers = servers
        self.observers = [server.client() for server in servers]
        self.commands = {name.decode().lower()
                         for name in self.observers[0].call("COMMAND", "LIST")}
        self.client, self.others, self.size = None, [], 0
        self.readable = select.poll()

    def close(self):
        self._disconnect()
        for observer in self.observers:
            observer.close()

    def load(self, dataset, size):
        """Replaces all data and connections by those of `dataset`."""
        self._disconnect()
        self.client, self.size = self._connect(), size
        for step in ("FLUSHALL SYNC", "SCRIPT FLUSH", "FUNCTION FLUSH", *dataset.setup):
            self._set_up(step)

    def run_once(self, row):
        self._send(self.prepared_operations(row, 1))

    def prepared_operations(self, row, count):
        """Prepares up to `count` operations, and returns the requests of each."""
        if row.preparation and "@j" not in row.text:
            count = 1
        self._clear_scratch_keys()
        self._prepare(row, count)
        return self._operations(row.steps, count)

    def samples_us(self, row):
        """An endless series of samples: the busiest node's CPU time per operation."""
        self._clear_scratch_keys()
        if row.preparation:
            return self._prepared_samples_us(row)
        count = VARIANTS if any(map(varies, row.steps)) else 1
        return self._samples_us(self._operations(row.steps, count))

    def write_samples_us(self):
        """The same for storing the value that the last row left in d."""
        return self._samples_us([b"".join(map(encode, commands_that_write(self.client, "d")))])

    def _samples_us(self, operations):
        depth = max(1, min(PIPELINE_OPERATIONS, PIPELINE_BYTES // self._bytes_of(operations[0])))
        # A pipeline costs a write to each other connection, so its depth must not vary by side.
        unit = depth if self.others else 1
        source, count = itertools.cycle(operations), unit
        before = self._cpu_s()
        while True:
            for done in range(0, count, depth):
                self._send(itertools.islice(source, min(depth, count - done)))
            spent, before = self._spent_s(before)
            if spent >= SAMPLE_S:
                yield spent / count * 1e6
                before = self._cpu_s()
            count = unit * math.ceil(count / unit * min(100, 1.3 * SAMPLE_S / spent))

    def _bytes_of(self, operation):
        """Runs it once, which also warms up. Returns the bytes that all connections moved."""
        self._drain_others()
        moved = self._send([operation])
        return moved + self._drain_others()

    def _drain_others(self):
        moved = 0
        while self.others:
            self._await_idle()
            if not (received := self._read_others()):
                break
            moved += received
        return moved

    def _prepared_samples_us(self, row):
        count = 1
        if "@j" in row.text:
            count = max(1, min(PREPARED_OPERATIONS, PREPARED_ELEMENTS // self.size))
        while True:
            operations, before = self.prepared_operations(row, count), self._cpu_s()
            self._send(operations)
            yield self._spent_s(before)[0] / count * 1e6

    def _prepare(self, row, count):
        for step in row.preparation:
            if "@j" in step:
                self._send(self._operations([step], count))
            else:
                self._set_up(step)

    def _clear_scratch_keys(self):
        self.client.call("DEL", "d", "e", *(f"t{at:02}" for at in range(PREPARED_OPERATIONS)))

    def _operations(self, steps, count):
        def encoded(step, index):
            data = request(step, self.size, index, self.client)
            return data.replace(b"@j", b"%02d" % index) if "@j" in step else data

        return [b"".join(encoded(step, index) for step in steps) for index in range(count)]

    def _send(self, operations):
        """Returns the bytes that all connections sent and received."""
        requests = b"".join(operations)
        return len(requests) + exchange(self.client, requests) + self._read_others()

    def _read_others(self):
        ready = {descriptor for descriptor, _ in self.readable.poll(0)}
        return sum(len(other.socket.recv(1 << 18)) for other in self.others
                   if other.socket.fileno() in ready)

    def _set_up(self, step):
        prefix, _, command = step.partition(": ")
        if prefix not in ("other", "clients", "blocked"):
            self._send(self._operations([step], 1))
            return
        for index in range(1 if prefix == "other" else self.size):
            if index == len(self.others):
                self.others.append(self._connect())
                self.readable.register(self.others[index].socket, select.POLLIN)
            data = request(command, self.size, index, self.client)
            if prefix == "blocked":
                self.others[index].send_raw(data)
            else:
                exchange(self.others[index], data)
        if prefix == "blocked":
            line = b"\nblocked_clients:%d\r" % self.size
            wait_until(lambda: line in self.client.call("INFO", "clients"), step, PATIENCE_S)

    def _connect(self):
        client = self.servers[0].client()
        client.socket.settimeout(PATIENCE_S)
        return client

    def _disconnect(self):
        for client in filter(None, [self.client, *self.others]):
            client.close()
        self.client, self.others, self.readable = None, [], select.poll()

    def _await_idle(self):
        """Waits until replicas have caught up and deferred work has ended."""
        for observer in self.observers:
            observer.send("EXISTS", "d")
        for observer in self.observers:
            observer.read(PATIENCE_S)
        end = time.monotonic() + 0.3
        while not all(map(is_asleep, self.servers)) and time.monotonic() < end:
            time.sleep(0.0002)

    def _cpu_s(self):
        self._await_idle()
        return [server.cpu_s() for server in self.servers]

    def _spent_s(self, before):
        after = self._cpu_s()
        return max(1e-6, *(new - old for new, old in zip(after, before))), after
