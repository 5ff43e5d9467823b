"""The client recipes in docs/clients.md run as printed, while the master is killed or stopped.

No error may reach an application but those that the manual names, no acknowledged write may be
lost, and a worker that was blocked must get its next job. The class Newest also bounds and prints
the pauses. RECIPE_ROUNDS sets its number of failovers for each fault and order of the sentinels.
The class Silence tests a master that doesn't answer, because it is frozen or the command is slow.
"""

import collections
import contextlib
import os
import statistics
import time
import unittest

from support import node_packages
from support.applications import queue_load
from support.applications.queue_load import PLAIN
from support.fixtures.sentinel_port import SentinelCluster, start_with_sentinels
from support.following import PATIENCE_S
from support.harness import quoris_is_oracle, wait_until
from support.ports import free_port
from support.tls_server import Certificates

EXTRA_PAUSE_S_MAX = 1.0
# The manual names what these libraries don't resend.
NEVER_RESENT = ("error in a transaction of go-redis:", "error in a pipeline of redis-py 4:")
IOREDIS_BATCH = "Command aborted due to connection close"
# The timeouts that the manual names. redis-rb adds its read timeout to BLPOP's own second.
FROZEN_TIMEOUTS = {"go-redis": ["no reply in time"], "redis-rb": ["Waited 6 seconds"]}
FROZEN_PAUSE_S_MAX = 20
# An overloaded machine may stall the surviving nodes. No recipe hides that.
STALLED_CLUSTER = ("UNAVAILABLE", "UNCERTAIN", "NOPRIMARY")


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no sentinel port")


def kill(node):
    node.kill()


def stop(node):
    assert node.terminate() == 0, node.tail()


def pause_s(application, began, ended):
    """The longest time without a push or a pop, or from the node's end to taking the rare job."""
    gaps = [later - max(earlier, began) for kind in ("pushed", "popped")
            for earlier, later in zip(application.times[kind], application.times[kind][1:])]
    return max(*gaps, application.times["woken"][0] - ended)


def unexcused_errors(application, excused):
    return [line for line in application.messages
            if line.startswith("error ") and not any(text in line for text in excused)]


class Recipes(unittest.TestCase):
    NEEDS_CALM_MACHINE = False

    def fail_over(self, libraries, fault, is_master_first=True):
        """Returns the pause of each application."""
        with contextlib.ExitStack() as stack:
            cluster = start_with_sentinels(stack.callback)
            master = cluster.master()
            survivor, last = cluster.others(master)
            order = (master, survivor, last) if is_master_first else (last, survivor, master)
            applications = queue_load.start_applications(
                stack.callback, libraries, "recipe", ["%s:%d" % node.sentinel for node in order])
            cluster.wait(lambda: int(master.info("clients")["blocked_clients"]) > len(applications),
                         "workers are blocked", PATIENCE_S)
            began = time.monotonic()
            fault(master)
            ended = time.monotonic()
            for each in applications:
                cluster.wait(lambda: survivor.ask("RPUSH", f"{each.name}:rare", 1),
                             "a survivor takes writes", PATIENCE_S)
            for each in applications:
                wait_until(lambda: each.numbers["woken"], f"{each.name} wakes up after "
                           f"{dict(each.messages)}", PATIENCE_S)
            queue_load.finish(applications)
            for each in applications[1:]:
                self.check(each, each.outcome(survivor), fault)
            return {each.name: pause_s(each, began, ended) for each in applications}

    def check(self, application, outcome, fault):
        excused = [*NEVER_RESENT, *([IOREDIS_BATCH] if fault is kill else []),
                   *([] if self.NEEDS_CALM_MACHINE else STALLED_CLUSTER)]
        self.assertEqual(unexcused_errors(application, excused), [], application.name)
        self.assertEqual(outcome.lost_writes, [], application.name)
        if fault is stop and self.NEEDS_CALM_MACHINE:
            self.assertEqual(outcome, queue_load.Outcome([], [], []), application.name)


class Pinned(Recipes):
    def setUp(self):
        if reason := node_packages.install():
            self.skipTest(reason)

    def test_a_kill(self):
        self.fail_over(queue_load.pinned_libraries(), kill)

    def test_a_planned_stop(self):
        self.fail_over(queue_load.pinned_libraries(), stop)


class Newest(Recipes):
    ROUNDS = int(os.environ.get("RECIPE_ROUNDS", "2"))
    NEEDS_CALM_MACHINE = True

    def setUp(self):
        if reason := queue_load.why_not_newest():
            self.skipTest(reason)

    def measure(self, fault):
        pauses = collections.defaultdict(list)
        for is_master_first in self.ROUNDS * (True, False):
            found = self.fail_over(queue_load.newest_libraries(), fault, is_master_first)
            for name, seconds in found.items():
                pauses[name].append(seconds)
        for name, all_s in pauses.items():
            print(f"{fault.__name__}, {name}: median {statistics.median(all_s):.2f} s,",
                  f"longest {max(all_s):.2f} s")
        extra_s = {name: [own - plain for own, plain in zip(all_s, pauses[PLAIN])]
                   for name, all_s in pauses.items()}
        self.assertEqual({name: all_s for name, all_s in extra_s.items()
                          if max(all_s) > EXTRA_PAUSE_S_MAX}, {})

    def test_a_kill(self):
        self.measure(kill)

    def test_a_planned_stop(self):
        self.measure(stop)


class Silence(unittest.TestCase):
    ca_file = None

    def setUp(self):
        if reason := queue_load.why_not_newest():
            self.skipTest(reason)
        self.libraries = queue_load.newest_libraries()
        self.cluster = self.start_cluster()
        self.master = self.cluster.master()
        self.survivors = self.cluster.others(self.master)

    def start_cluster(self):
        return start_with_sentinels(self.addCleanup)

    def start_applications(self, mode):
        addresses = ["%s:%d" % node.sentinel for node in (self.master, *self.survivors)]
        applications = []
        for name, program in self.libraries.items():
            applications.append(
                queue_load.Application(name, program, mode, addresses, ca_file=self.ca_file))
            self.addCleanup(applications[-1].close)
        return applications

    def test_a_slow_command_is_sent_once(self):
        for each in self.start_applications("slow"):
            wait_until(lambda: not each.reader.is_alive(), f"{each.name} ends its calls",
                       PATIENCE_S)
            self.assertEqual((each.process.wait(), self.master.ask("GET", f"{each.name}:count")),
                             (0, "1"), (each.name, each.messages))

    def test_a_frozen_master_is_left(self):
        applications = self.start_applications("recipe")
        for each in applications:
            each.wait_for_jobs(3)
        self.master.hold()
        for each in applications:
            self.cluster.wait(lambda: self.survivors[0].ask("RPUSH", f"{each.name}:rare", 1),
                              "a survivor takes writes", PATIENCE_S)
        for each in applications:
            # The manual says that redis-rb needs a timeout on blocking commands.
            wait_until(lambda: each.numbers["woken"] or each.name == "redis-rb",
                       f"{each.name} wakes up", PATIENCE_S)
        queue_load.finish(applications)
        for each in applications:
            print(f"freeze, {each.name}: {each.longest_pause_s():.1f} s")
        for each in applications:
            excused = [*NEVER_RESENT, *FROZEN_TIMEOUTS.get(each.name, [])]
            self.assertEqual(unexcused_errors(each, excused), [], each.name)
            self.assertEqual(each.outcome(self.survivors[0]).lost_writes, [], each.name)
            self.assertLess(each.longest_pause_s(), FROZEN_PAUSE_S_MAX, each.name)


class TlsCluster(SentinelCluster):
    def add(self, *arguments, **options):
        return super().add("--tls-port", str(free_port()), *arguments, **options)

    def master(self):
        """Finds it by INFO, because the tests' client can't reach the sentinel ports."""
        self.wait_settled()
        return self.wait(lambda: next((node for node in self.nodes if node.info("replication")
                                       .get("role") == "master"), None), "a master", PATIENCE_S)


class SilenceWithTls(Silence):
    def start_cluster(self):
        certificates = Certificates()
        self.addCleanup(certificates.remove)
        certificates.make("server", by="ca")
        self.ca_file = certificates.path("ca.crt")
        cluster = TlsCluster("--tls-sentinel", "yes", "--tls-auth-clients", "no",
                             *certificates.settings("server"))
        self.addCleanup(cluster.remove)
        cluster.start(3)
        return cluster
