"""What several benchmarks share: replicated Valkey servers, and the keys of a cache."""

import binascii
import collections
import contextlib
import functools
import itertools
import random
import socket

from load import VALUE, key_name
from support.harness import Server, wait_until  # load.py has set the path
from support.ports import free_port
from replicated import PATIENCE_S
from replication import Peers

KEYS = 100_000
SLOTS = 16384
ZIPF_EXPONENT = 0.99
FILL_CONNECTIONS = 20
AOF = ("--appendonly", "yes", "--appendfsync", "everysec")

# `servers`: all processes. `targets`: the slots that each port is asked for; None means all.
Deployment = collections.namedtuple("Deployment", "servers targets")


# --- servers ------------------------------------------------------------------------------------

def slots_by_port(server):
    targets = collections.defaultdict(set)
    with server.client() as client:
        for first, last, primary, *_ in client.call("CLUSTER", "SLOTS"):
            targets[primary[1]].update(range(first, last + 1))
    return dict(targets)


def call(server, *words):
    with server.client() as client:
        return client.call(*words)


def start_valkey_cluster(stack, valkey, count):
    servers, bus_ports = [], [free_port() for _ in range(count)]
    for port in bus_ports:
        servers.append(valkey.start(*AOF, "--cluster-enabled", "yes", "--cluster-port", str(port),
                                    "--repl-diskless-sync-delay", "0"))
        stack.callback(servers[-1].stop)
    primaries = servers[:count // 3]
    share = SLOTS // len(primaries)
    for number, primary in enumerate(primaries):
        call(primary, "CLUSTER", "ADDSLOTSRANGE", number * share, (number + 1) * share - 1)
    for server in servers[1:]:
        call(server, "CLUSTER", "MEET", "127.0.0.1", servers[0].port, bus_ports[0])
    for replica, primary in zip(servers[len(primaries):], itertools.cycle(primaries)):
        name = call(primary, "CLUSTER", "MYID")
        wait_until(lambda: name in call(replica, "CLUSTER", "NODES"), "nodes meet", PATIENCE_S)
        call(replica, "CLUSTER", "REPLICATE", name)
    wait_until(lambda: all(b"cluster_state:ok" in call(each, "CLUSTER", "INFO") and
                           call(each, "INFO", "replication").count(b"state=online") == 2
                           for each in primaries), "two replicas each", PATIENCE_S)
    return Deployment(servers, slots_by_port(primaries[0]))


def start_replicated_valkey(stack, binary):
    replicated = Peers("everysec", lambda *arguments: Server(
        binary, *arguments, "--repl-diskless-sync-delay", "0"))
    stack.callback(replicated.remove)
    return Deployment(replicated.servers, {replicated.port: None})


# --- load ---------------------------------------------------------------------------------------

def encoded(*words):
    return f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)


@functools.cache
def commands_of(name):
    """(slot, RESP) of the command for each key. Without a name, a sample of the Zipf mix."""
    if name is not None:
        value = [VALUE.decode()] if name == "SET" else []
        return [(binascii.crc_hqx(key.encode(), 0) % SLOTS, encoded(name, key, *value))
                for key in map(key_name, range(KEYS))]
    draw = random.Random(1)
    numbers = draw.choices(range(KEYS), [(rank + 1) ** -ZIPF_EXPONENT for rank in range(KEYS)],
                           k=KEYS)
    return [commands_of("GET" if draw.random() < 0.9 else "SET")[number] for number in numbers]


def commands_for(name, slots):
    return [text for slot, text in commands_of(name) if slots is None or slot in slots]


def fill(deployment):
    """Stores all keys, so that no read misses and no write adds a key."""
    ports = list(deployment.targets.items())
    for port, slots in ports[:1] if ports[0][1] is None else ports:
        commands = commands_for("SET", slots)
        with contextlib.ExitStack() as stack:
            streams = [stack.enter_context(socket.create_connection(("127.0.0.1", port)))
                       for _ in range(FILL_CONNECTIONS)]
            shares = [commands[first::FILL_CONNECTIONS] for first in range(FILL_CONNECTIONS)]
            for stream, share in zip(streams, shares):
                stream.sendall("".join(share).encode())
            for stream, share in zip(streams, shares):
                replies = b"+OK\r\n" * len(share)
                assert stream.recv(len(replies), socket.MSG_WAITALL) == replies
