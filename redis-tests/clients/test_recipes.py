"""The client recipes in docs/clients.md run as printed, while the master is killed or stopped.

No error may reach an application but those that the manual names, no acknowledged write may be
lost, and a worker that was blocked must get its next job. The class Newest also bounds and prints
the pauses. RECIPE_ROUNDS sets its number of failovers for each fault and order of the sentinels.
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
from support.fixtures.sentinel_port import start_with_sentinels
from support.following import PATIENCE_S
from support.harness import quoris_is_oracle, wait_until

EXTRA_PAUSE_S_MAX = 1.0
# The manual names what these libraries don't resend.
NEVER_RESENT = ("error in a transaction of go-redis:", "error in a pipeline of redis-py 4:")
IOREDIS_BATCH = "Command aborted due to connection close"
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
        errors = [line for line in application.messages
                  if line.startswith("error ") and not any(text in line for text in excused)]
        self.assertEqual(errors, [], application.name)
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
