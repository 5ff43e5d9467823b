"""Outages of six nodes in three zones, while BullMQ workers run jobs.

Shared by test_outages.py and `scripts/bench failures`. Each node, and the application, has a
network namespace. Faults hit the sequencer, which every BullMQ script needs, or the master.
"""

import contextlib
import json
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from support import namespaces, node_packages
from support.cluster import SHARDED, Cluster
from support.deadline import HARD_LIMIT_S
from support.resp import encode

ZONES = "aabbcc"
RECOVERY_S = 10.0  # from the start of a fault until the healthy nodes serve without errors
WARM_UP_JOBS = 100


def why_not():
    """The reason why outages cannot be staged on this machine, or None."""
    if not shutil.which("iptables"):
        return "iptables is not on the PATH"
    return namespaces.why_not() or node_packages.install()


class Outage:
    """A fault. `near` is the target's zone, target first; `second` and `third` are the others."""

    title = ""
    sick_count = 1  # how many nodes of `near` are faulty

    def __init__(self, cluster):
        self.cluster = cluster
        self.network = cluster.network
        self.is_over = threading.Event()
        self.target = self.choose_target()
        zones = [cluster.nodes[first:first + 2] for first in range(0, len(ZONES), 2)]
        self.near, self.second, self.third = sorted(zones, key=lambda zone: self.target not in zone)
        self.near.sort(key=lambda node: node is not self.target)
        self.sick = self.near[:self.sick_count]

    def choose_target(self):
        return self.cluster.sequencer()

    def entry_nodes(self):
        return self.second[1], self.third[1]

    def connections(self):
        """The ioredis options of the application."""
        direct = [address_of(node) for node in self.entry_nodes()]
        return {"producer": direct[0], "workers": direct}

    def through_sentinel(self):
        return {"name": "mymaster", "sentinels": [address_of(node) for node in self.cluster.nodes]}

    def break_link(self, one, other):
        self.network.lose(one.place, other.place)
        self.network.lose(other.place, one.place)

    def inject(self):
        """Runs in a thread. A fault that needs repeated action lasts until `is_over` is set."""
        raise NotImplementedError

    @contextlib.contextmanager
    def injected(self):
        """Yields the future of inject(). Faults of the network remain afterwards."""
        with ThreadPoolExecutor(1) as pool:
            injection = pool.submit(self.inject)
            try:
                yield injection
            finally:
                self.is_over.set()
            injection.result()


def address_of(node):
    return {"host": node.host, "port": node.port}


class ZoneLoss(Outage):
    title = "A zone is lost"
    sick_count = 2

    def inject(self):
        for node in self.sick:
            self.network.cut(node.place)


class BrokenLinks(Outage):
    title = "Two links are broken"
    sick_count = 2

    def inject(self):
        self.break_link(self.near[0], self.second[0])
        self.break_link(self.near[1], self.third[0])


class ZonesApart(Outage):
    title = "Two zones can't reach each other"
    sick_count = 2

    def entry_nodes(self):
        return self.third

    def inject(self):
        for one in self.near:
            for other in self.second:
                self.break_link(one, other)


class LargePacketsLost(Outage):
    title = "A node loses large packets"

    def inject(self):
        self.network.lose_large_packets(self.target.place, 1400)


class SlowNode(Outage):
    title = "A node runs a tenth of the time"
    frozen_s, running_s = 0.45, 0.05

    def inject(self):
        while not self.is_over.is_set():
            self.target.hold()
            self.is_over.wait(self.frozen_s)
            self.target.release()
            self.is_over.wait(self.running_s)


class FlappingNode(SlowNode):
    title = "A node freezes for half of every 5 s"
    frozen_s, running_s = 2.5, 2.5


class IsolatedMaster(Outage):
    """Only the producer uses the master: a worker there could not report its running jobs as
    finished, and BullMQ would repeat them."""

    title = "The master is isolated (Sentinel client)"

    def choose_target(self):
        host, _ = self.cluster.nodes[0].ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
        return next(node for node in self.cluster.nodes if node.host == host)

    def connections(self):
        return {**super().connections(), "producer": self.through_sentinel()}

    def inject(self):
        for other in self.cluster.others(self.target):
            self.break_link(self.target, other)


class RollingRestart(Outage):
    title = "Rolling restart (Sentinel clients)"
    sick_count = 0

    def connections(self):
        return {"producer": self.through_sentinel(), "workers": [self.through_sentinel()] * 2}

    def inject(self):
        for node in self.cluster.nodes:
            assert node.terminate() == 0, node.tail()
            node.begin()
            self.cluster.wait_settled(HARD_LIMIT_S)


class Burst(Outage):
    title = "A burst of 90,000 cross-slot commands"
    sick_count = 0
    clients, commands_each = 90, 1000

    def inject(self):
        nodes = self.cluster.nodes
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(nodes[number % len(nodes)].client())
                       for number in range(self.clients)]
            for number, client in enumerate(clients):
                client.send_raw(b"".join(
                    encode(["MSETNX", f"a{number}:{key}", 1, f"b{number}:{key}", 1])
                    for key in range(self.commands_each)))
            replies = {client.read(HARD_LIMIT_S).raw
                       for client in clients for _ in range(self.commands_each)}
        assert replies == {b":1\r\n"}, replies


OUTAGES = (ZoneLoss, BrokenLinks, ZonesApart, LargePacketsLost, SlowNode, FlappingNode,
           IsolatedMaster, RollingRestart, Burst)


class Application:
    """The process node/outage_jobs.cjs."""

    def __init__(self, process):
        self.process = process

    def counters(self, request=""):
        print(request, file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())

    def jobs_per_s(self, wait):
        """The rate while `wait` runs."""
        before, begin = self.counters()["run"], time.monotonic()
        wait()
        return (self.counters()["run"] - before) / (time.monotonic() - begin)


@contextlib.contextmanager
def running_application(options, command_prefix=()):
    script = node_packages.script_command("outage_jobs.cjs", json.dumps(options))
    with subprocess.Popen([*command_prefix, *script], env=node_packages.script_environment(),
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield Application(process)
        finally:
            process.kill()


@contextlib.contextmanager
def staged(kind):
    """Yields an outage of this kind that has not begun, and the running application."""
    with contextlib.ExitStack() as stack:
        cluster = Cluster(*SHARDED, "--protected-mode", "no", network=namespaces.Network())
        stack.callback(cluster.remove)
        for zone in ZONES:
            cluster.add("--rack", zone).begin()
        cluster.wait_agreed(len(ZONES), HARD_LIMIT_S)
        cluster.wait_settled(HARD_LIMIT_S)
        cluster.wait_takes_transactions()
        outage = kind(cluster)
        application = stack.enter_context(
            running_application(outage.connections(), cluster.network.plug_in().command))
        cluster.wait(lambda: application.counters()["run"] >= WARM_UP_JOBS, "jobs run",
                     HARD_LIMIT_S)
        yield outage, application
