"""The manual's `key-groups` lines keep unchanged job queues away from the sequencer."""

import os
import re
import shutil
import tempfile

from support.applications.job_applications import BACKLOG, LIBRARIES, Application
from support.cluster import ClusterTest, text
from support.harness import ROOT
from support.links import read

JOBS_S = 30
NAMES = ("BullMQ", "Sidekiq", "Celery", "RQ")

# Keys that each library uses together, as its source names them.
TOGETHER = {
    "BullMQ": [[f"bull:mail:{name}" for name in ("id", "wait", "meta", "7", "7:lock", "events")]],
    "Sidekiq": [["queues", "queue:default", "queue:low", "schedule", "retry", "dead",
                 "stat:processed", "stat:failed:2027-01-01"]],
    "Celery": [["celery", "celery\x06\x163", "unacked", "unacked_index", "_kombu.binding.celery"],
               [f"celery-taskset-meta-0a1b2c3d-4e5f{end}" for end in ("", ".j", ".t", ".s")]],
    "RQ": [["rq:queue:default", "rq:queues", "rq:job:7", "rq:wip:default", "rq:worker:a"]],
}


def manual_lines():
    page = read(os.path.join(ROOT, "docs/sharding.md"))
    return {name: re.search(rf"^\| {name} \| `([^`]+)` \|", page, re.MULTILINE)[1]
            for name in NAMES}


class ManualLines(ClusterTest):
    def sharded(self, groups):
        return self.cluster(1, "--partitions", "16", "--key-groups", groups)

    def test_the_chart_has_the_same_lines(self):
        values = read(os.path.join(ROOT, "docs/chart/values.yaml"))
        for name, line in manual_lines().items():
            self.assertIn(f'key-groups: "{line}" # {name}\n', values)

    def test_the_lines_can_be_combined(self):
        node = self.sharded(" ".join(manual_lines().values())).nodes[0]
        for keys in (keys for sets in TOGETHER.values() for keys in sets):
            self.assertEqual(len({node.ask("CLUSTER", "KEYSLOT", key) for key in keys}), 1, keys)
        for pattern in ("bull:queue{}:id", "celery-task-meta-{}-4e5f"):
            slots = {node.ask("CLUSTER", "KEYSLOT", pattern.format(each)) for each in range(8)}
            self.assertEqual(len(slots), 8, pattern)

    def routes_of(self, name):
        """Runs jobs, and returns the requests at the sequencer, and the groups of all keys."""
        library = LIBRARIES[name.lower()]
        if reason := library.why_not():
            self.skipTest(reason)
        cluster = self.sharded(manual_lines()[name])
        node = cluster.nodes[0]
        folder = tempfile.mkdtemp(prefix="quoris-jobs-")
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        application = Application(library, os.path.join(folder, name), node.port, node.port)
        self.addCleanup(application.kill)
        sequenced = []  # a Celery worker looks for its peers at the start, on keys of its own
        for jobs in (1, 3 * BACKLOG):
            goal = len(application.runs()) + jobs
            cluster.wait(lambda goal=goal: len(application.runs()) >= goal, "jobs run", JOBS_S)
            sequenced.append(int(node.info("transactions")["transaction_requests"]))
        self.assertEqual(application.problems(), [])
        groups = {node.ask("EXPLAIN", key).get("group") for key in text(node.call("KEYS", "*"))}
        return sequenced[1] - sequenced[0], groups

    def test_bullmq(self):
        self.assertEqual(self.routes_of("BullMQ"), (0, {"bull:numbers:"}))

    def test_rq(self):
        self.assertEqual(self.routes_of("RQ"), (0, {"rq:"}))

    def test_celery(self):
        sequenced, groups = self.routes_of("Celery")
        self.assertEqual(sequenced, 0)
        self.assertEqual({group for group in groups if "-task-meta-" not in group}, {"celery"})

    def test_sidekiq(self):
        sequenced, groups = self.routes_of("Sidekiq")
        self.assertLess(sequenced, BACKLOG)  # the heartbeats of the worker's process
        self.assertEqual(groups - {None}, {"queue"})
