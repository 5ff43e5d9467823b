"""Rolling restarts under load double no write, lose no popped job, and pause nobody for a second.

Each node is stopped as soon as the previous one is ready again. The libraries have their default
options. RESTART_ROUNDS sets the number of rolling restarts of the classes named Newest.
"""

import contextlib
import os
import threading
import unittest
from http.client import HTTPException

from support import node_packages
from support.applications import queue_load
from support.cluster import SHARDED, ClusterTest
from support.deadline import Deadline
from support.fixtures.haproxy import HAPROXY, NO_HAPROXY, manuals_configuration, start_haproxy
from support.fixtures.sentinel_port import start_with_sentinels
from support.following import PATIENCE_S
from support.harness import quoris_is_oracle
from support.http_client import Http

PAUSE_S_MAX = 1.0
WATCH_INTERVAL_S = 0.05
# A node drains only once the balancer has checked it three times. These jobs take four seconds.
JOBS_UNTIL_CHECKED = 200


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no sentinel port")


def is_ready(node):
    web = Http(node.http_port)
    with contextlib.suppress(OSError, HTTPException), contextlib.closing(web.connection):
        return web.ask("GET", "/health/ready")[0] == 200
    return False


@contextlib.contextmanager
def watching_for_pauses(application, cluster):
    """Yields a list of the times when the application took no job for too long."""
    pauses, ended = [], threading.Event()

    def watch():
        seen, deadline = None, None
        while not ended.wait(WATCH_INTERVAL_S):
            if seen != application.progress:
                seen, deadline = application.progress, Deadline(PAUSE_S_MAX, cluster.pids)
            elif deadline and deadline.has_passed():
                pauses.append(f"job {seen}: {deadline}")
                deadline = None

    watcher = threading.Thread(target=watch)
    watcher.start()
    try:
        yield pauses
    finally:
        ended.set()
        watcher.join()


class RollingRestarts(ClusterTest):
    def check(self, cluster, applications, rounds):
        plain = applications[0]
        with watching_for_pauses(plain, cluster) as pauses:
            for node in rounds * cluster.nodes:
                self.assertEqual(node.terminate(), 0, node.tail())
                node.begin()
                cluster.wait(lambda: is_ready(node), f"{node.name} is ready", PATIENCE_S)
            plain.wait_for_jobs(3)
        queue_load.finish(applications)
        faults = {"pauses": pauses} if pauses else {}
        for each in applications:
            outcome = each.outcome(cluster.nodes[0])
            print(f"{each.name}: {each.progress} jobs, paused {each.longest_pause_s():.2f} s,",
                  outcome, dict(each.messages.most_common(3)))
            faults |= {(each.name, kind): found for kind, found in vars(outcome).items() if found}
        self.maxDiff = None
        self.assertEqual(faults, {})

    def through_sentinels(self, libraries, rounds, drain_ms=0):
        # Without a balancer there is no drain, but is_ready() could be taken for one.
        cluster = start_with_sentinels(self.addCleanup, *self.SHAPE, "--shutdown-drain-time",
                                       str(drain_ms), has_http=True)
        addresses = ["%s:%d" % node.sentinel for node in cluster.nodes]
        applications = queue_load.start_applications(self.addCleanup, libraries, "sentinel",
                                                     addresses)
        self.check(cluster, applications, rounds)

    def through_haproxy(self, libraries, rounds, drain_ms=None):
        if not HAPROXY:
            self.skipTest(NO_HAPROXY)
        drain = ("--shutdown-drain-time", str(drain_ms)) if drain_ms else ()
        cluster = start_with_sentinels(self.addCleanup, *self.SHAPE, *drain, has_http=True)
        port = start_haproxy(self.addCleanup, cluster.nodes, manuals_configuration())
        applications = queue_load.start_applications(self.addCleanup, libraries, "direct",
                                                     [f"127.0.0.1:{port}"])
        if not drain:
            applications[0].wait_for_jobs(JOBS_UNTIL_CHECKED)
        self.check(cluster, applications, rounds)


class Pinned(RollingRestarts):
    def setUp(self):
        if reason := node_packages.install():
            self.skipTest(reason)

    def test_through_the_sentinel_port(self):
        self.through_sentinels(queue_load.pinned_libraries(), 2)

    def test_through_haproxy_sharded(self):
        self.SHAPE = SHARDED
        self.through_haproxy(queue_load.pinned_libraries(), 1, drain_ms=1500)


class Newest(RollingRestarts):
    ROUNDS = int(os.environ.get("RESTART_ROUNDS", "2"))

    def setUp(self):
        if reason := queue_load.why_not_newest():
            self.skipTest(reason)

    def test_through_the_sentinel_port(self):
        self.through_sentinels(queue_load.newest_libraries(), self.ROUNDS)

    def test_through_the_sentinel_port_with_a_drain(self):
        self.through_sentinels(queue_load.newest_libraries(), self.ROUNDS, drain_ms=1000)

    def test_through_haproxy(self):
        self.through_haproxy(queue_load.newest_libraries(), self.ROUNDS)


class NewestSharded(Newest):
    SHAPE = SHARDED
