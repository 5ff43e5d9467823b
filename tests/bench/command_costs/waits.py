"""Counts the fsyncs and the round trips between nodes that a row waits for in sequence.

A count is the time of a request over the delay that is injected: into each fsync on one cluster,
and into each message on another. Noise can only add to it, so a count above the minimum is
measured again, and the lowest one stands.
"""

import base64
import collections
import contextlib
import itertools
import json
import multiprocessing
import time
from collections.abc import Callable

from command_costs import table
from command_costs.measurement import ERROR, MARKER, Side
from load import heading, row as print_row
from slow_disk import INSTANT_MS, SlowCluster, SlowDisk
from support import resp
from support.http_client import JSON, Http
from support.ports import free_port

DEPTH = 4  # operations per request, so one that cannot share its wait counts four times
SIZE = 10  # so small that CPU time does not matter
SAMPLES = 4
TOLERANCE = 0.6  # a later write of a pipeline may wait a part of an fsync for its own to start

# ARGV has the length of each command, followed by its words.
SCRIPT = """local at = 1
while at <= #ARGV do
  redis.call(unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + 1 + ARGV[at]
end"""
SUBSCRIPTIONS = {"subscribe", "psubscribe", "ssubscribe"}

Command = list[bytes]
Operation = list[Command]
Probe = collections.namedtuple("Probe", "label is_disk at_replica minimum")
PROBES = (Probe("primary: fsyncs", True, False, 1), Probe("round trips", False, False, 1),
          Probe("replica: fsyncs", True, True, 1), Probe("round trips", False, True, 2))


def in_pipeline(operation: Operation) -> Operation:
    return operation


def in_multi(operation: Operation) -> Operation:
    return [[b"MULTI"], *operation, [b"EXEC"]]


def in_script(operation: Operation) -> Operation:
    words = [word for command in operation for word in (b"%d" % len(command), *command)]
    return [[b"EVAL", SCRIPT.encode(), b"1", b"k", *words]]


# `excluded`: commands that would change the connection's state if they were sent this way.
Way = collections.namedtuple("Way", "label wrap is_http excluded")
WAYS = (Way("pipeline", in_pipeline, False, set()),
        Way("MULTI", in_multi, False, {"multi", "watch", *SUBSCRIPTIONS}),
        Way("script", in_script, False, set()),
        Way("HTTP", in_pipeline, True, SUBSCRIPTIONS))


def commands_in(requests: bytes) -> Operation:
    commands, position = [], 0
    while position < len(requests):
        command, position = resp.parse(requests, position)
        commands.append(command.plain())
    return commands


class Meter:
    """Measures one probe, on a cluster of its own."""

    def __init__(self, stack: contextlib.ExitStack, probe: Probe, delay_ms: int):
        self.probe, self.delay_ms, self.disk = probe, delay_ms, SlowDisk(stack)
        cluster = SlowCluster(stack, self.disk, "--save", "", "--auto-aof-rewrite-percentage", "0")
        self.nodes = cluster.primary_first()
        node = self.nodes[1 if probe.at_replica else 0]
        self.side, self.http_port = Side([node]), free_port()
        stack.callback(self.side.close)
        node.call("CONFIG", "SET", "http-port", self.http_port)

    def sample(self, row: table.Row, ways: list[Way]) -> list[float | None]:
        """A count for each way. None: the server refuses the row that way."""
        self.side.load(row.dataset, SIZE)
        names, counts = set(map(table.command_of, row.steps)), []
        for way in ways:
            commands = [command for operation in self.side.prepared_operations(row, DEPTH)
                        for command in way.wrap(commands_in(operation))]
            counts.append(None if names & way.excluded else self._count(commands, way))
        return counts

    def _count(self, commands: list[Command], way: Way) -> float | None:
        with contextlib.ExitStack() as stack:
            send = self._http_sender(stack, commands) if way.is_http else self._sender(commands)
            self._set_delay(self.delay_ms)
            stack.callback(self._set_delay, 0)
            began = time.monotonic()
            is_accepted = send()
            return (time.monotonic() - began) * 1000 / self.delay_ms if is_accepted else None

    def _sender(self, commands: list[Command]) -> Callable[[], bool]:
        requests = b"".join(map(resp.encode, [*commands, ["PING", MARKER]]))

        def send() -> bool:
            self.side.client.send_raw(requests)
            replies = b"\r\n"
            while MARKER not in replies:
                replies += self.side.client.read(pushes=True).raw
            return not ERROR.search(replies)

        return send

    def _http_sender(self, stack: contextlib.ExitStack,
                     commands: list[Command]) -> Callable[[], bool]:
        http = Http(self.http_port)
        stack.callback(http.connection.close)
        http.connection.connect()
        body = json.dumps([[word.decode() if word.isascii() else
                            {"base64": base64.b64encode(word).decode()} for word in command]
                           for command in commands])

        def send() -> bool:
            status, replies = http.ask("POST", "/commands", body, JSON)
            return status == 200 and b'{"error":' not in replies

        return send

    def _set_delay(self, delay_ms: int) -> None:
        if self.probe.is_disk:
            self.disk.set_fsync_ms(delay_ms or INSTANT_MS)
        else:
            for node in self.nodes:
                node.call("FAULT", "DELAY", delay_ms // 2, "TO", "ALL")


def measure(probe: Probe, rows: list[table.Row], delay_ms: int) -> list[list[float | None]]:
    """The counts by row and way. Noise comes in bursts, so each sample is a pass over the rows."""
    with contextlib.ExitStack() as stack:
        meter = Meter(stack, probe, delay_ms)
        lowest = [meter.sample(row, list(WAYS)) for row in rows]
        for _, (row, counts) in itertools.product(range(1, SAMPLES), zip(rows, lowest)):
            high = [at for at, count in enumerate(counts)
                    if count is not None and count >= probe.minimum + TOLERANCE]
            if high:
                for at, count in zip(high, meter.sample(row, [WAYS[at] for at in high])):
                    counts[at] = min(counts[at], count or counts[at])
        return lowest


def excess(counts: tuple[float | None, ...]) -> float:
    return max((count or 0) - probe.minimum for probe, count in zip(PROBES, counts))


def run(rows: list[table.Row], delay_ms: int, prints_all: bool) -> None:
    """Prints the rows that wait longer than a single write does, the worst first."""
    rows = list({(row.dataset.setup, row.text): row for row in rows}.values())  # one size each
    # Forked processes would all choose the same ports.
    with multiprocessing.get_context("spawn").Pool(len(PROBES)) as pool:
        by_probe = pool.starmap(measure, [(probe, rows, delay_ms) for probe in PROBES])
    results = [(row, way, counts) for row, *of_row in zip(rows, *by_probe)
               for way, counts in zip(WAYS, zip(*of_row)) if set(counts) != {None}]
    results.sort(key=lambda result: -excess(result[2]))
    slow = list(itertools.takewhile(lambda result: excess(result[2]) >= TOLERANCE, results))
    print(f"Waits in sequence for {DEPTH} pipelined operations, in units of {delay_ms} ms.")
    heading("row", "through", *(probe.label for probe in PROBES))
    for row, way, counts in results if prints_all else slow:
        print_row(f"{row.dataset.name}: {row.text}", way.label,
                  *("-" if count is None else f"{count:.1f}" for count in counts))
    print(f"\n{len(slow)} of {len(results)} requests for {len(rows)} rows wait longer than a "
          "single write: one fsync, and one round trip at the primary or two at a replica.")
