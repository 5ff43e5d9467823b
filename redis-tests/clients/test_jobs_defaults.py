"""Unchanged job queues on clusters, while a node that they don't use is killed or replaced.

Every job runs once, and no client gets an error. All installed libraries of job_applications.py run
at the same time, with the producers at one node and the workers at another.
"""

import os
import re
import shutil
import tempfile
import unittest

from support.applications.job_applications import BACKLOG, LIBRARIES, Application
from support.cluster import LEAVE_S, RETURN_S, SHARDED, ClusterTest
from support.harness import ServerTest, quoris_is_oracle, wait_until

JOBS = 2 * BACKLOG  # that each library runs before and after a fault
JOBS_S = 15
BETWEEN_LOOKS_S = 0.1  # each look reads all logs
REBALANCING_S = 3 * LEAVE_S  # under load


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("a cluster of Redis is not built by flags")


def unexpected_errors(node):
    """Counts by code, without the errors that these libraries also get from Redis."""
    errors = node.info("errorstats")
    errors.pop("errorstat_NOSCRIPT", None)  # a library then sends the script's text
    # ioredis looks up its version asynchronously, and may announce it after it has subscribed.
    setinfo = node.info("commandstats").get("cmdstat_client|setinfo", "")
    rejected = re.search(r"rejected_calls=(\d+)", setinfo)
    if rejected and errors.get("errorstat_ERR") == f"count={rejected[1]}":
        del errors["errorstat_ERR"]
    return errors


class Faults:
    """Beside a ClusterTest that has NODES."""

    def setUp(self):
        # By default a crash disconnects subscribers, which Celery and rq log as an error.
        self.nodes = self.cluster(self.NODES, "--pubsub-disconnect-on-loss", "no")
        self.nodes.wait_takes_transactions()
        for node in self.nodes.up:
            node.call("CONFIG", "RESETSTAT")
        self.folder = tempfile.mkdtemp(prefix="quoris-jobs-")
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)

    def test_the_sequencer_is_killed(self):
        self.kill_under_load(self.nodes.sequencer())

    def test_another_node_is_killed(self):
        self.kill_under_load(self.nodes.others(self.nodes.sequencer())[0])

    def test_a_node_joins_and_the_sequencer_leaves(self):
        leaving = self.nodes.sequencer()
        self.start_applications(leaving)
        self.start_node(self.nodes.add())
        self.wait_for_more_jobs()
        leaving.is_wanted = False
        leaving.ask("CLUSTER", "LEAVE")
        self.assertEqual(leaving.wait_for_the_end(REBALANCING_S), 0)
        self.check_applications()

    def kill_under_load(self, victim):
        self.start_applications(victim)
        victim.kill()
        self.wait_for_more_jobs()
        self.start_node(victim)
        self.check_applications()

    def start_node(self, node):
        node.begin()
        self.nodes.wait_agreed(len(self.nodes.nodes), REBALANCING_S)
        node.call("CONFIG", "RESETSTAT")  # it refuses our polls until it has a cluster map

    def start_applications(self, unused_node, names=LIBRARIES):
        self.used_nodes = self.nodes.others(unused_node)[:2]
        self.applications = {}
        for name, library in LIBRARIES.items():
            if name in names and not library.why_not():
                self.applications[name] = Application(library, os.path.join(self.folder, name),
                                                      *(node.port for node in self.used_nodes))
                self.addCleanup(self.applications[name].kill)
        if not self.applications:
            self.skipTest("no job queue is installed")
        self.wait_for_more_jobs()

    def wait_for_each(self, holds, what):
        """Fails as soon as an application has a problem."""
        def holds_for_all():
            for name, each in self.applications.items():
                self.assertEqual(each.problems(), [], f"{name}:\n{each.log()[-3000:]}")
            return all(map(holds, self.applications.values()))

        try:
            self.nodes.wait(holds_for_all, what, JOBS_S, BETWEEN_LOOKS_S)
        except AssertionError as error:
            broken = [name for name, each in self.applications.items() if each.problems()]
            blamed = broken or [name for name, each in self.applications.items() if not holds(each)]
            late = [f"{name}: {self.applications[name]}" for name in blamed]
            sections = [f"{node.name} {node.info('transactions')}" for node in self.nodes.up]
            raise AssertionError("\n".join([*late, *sections, str(error)])) from None

    def wait_for_more_jobs(self):
        goals = {each: len(each.runs()) + JOBS for each in self.applications.values()}
        self.wait_for_each(lambda each: len(each.runs()) >= goals[each], "more jobs run")

    def check_applications(self):
        self.wait_for_more_jobs()
        for application in self.applications.values():
            application.stop_enqueuing()
        self.wait_for_each(Application.is_finished, "all jobs are finished")
        for name, application in self.applications.items():
            self.assertEqual(application.problems(), [], name)
            application.kill()
            self.assertEqual(sorted(application.runs()), list(range(application.enqueued)), name)
        self.check_error_counts()
        self.nodes.wait(lambda: not self.nodes.transaction_leftovers(), "no lock or record is left",
                        RETURN_S)

    def check_error_counts(self):
        """Finds errors that a library has hidden by a retry. The node that runs a command counts
        its error, and the client's node counts the requests that failed on their way."""
        for node in self.nodes.up:
            self.assertEqual(unexpected_errors(node), {}, node.info("commandstats"))
        for node in self.used_nodes:
            for field in ("consistency_reads_quorum", "consistency_writes_quorum"):
                self.assertRegex(node.info("consistency")[field], ",refused=0,uncertain=0$")


class ThreeNodes(Faults, ClusterTest):
    NODES = 3

    def test_three_nodes_grow_to_six_and_one_is_killed(self):
        primary = self.nodes.sequencer()
        self.assertEqual(primary.ask("CLUSTER", "PLAN")["partitions"], 1)
        primary.call("CONFIG", "SET", "auto-split", "yes")
        self.start_applications(primary, ["bullmq"])
        for _ in range(3):
            self.start_node(self.nodes.add())
            self.wait_for_more_jobs()
        self.nodes.wait_settled(REBALANCING_S)
        self.assertTrue(all(each["partitions-primary"] for each in primary.members().values()))
        primary.kill()
        self.check_applications()


class ThreeShardedNodes(Faults, ClusterTest):
    NODES, SHAPE = 3, SHARDED


class FiveNodes(Faults, ClusterTest):
    NODES, SHAPE = 5, SHARDED


class EachLibrary(ServerTest):
    """One test per library, on a standalone node. A missing library skips only its test here."""

    def run_a_job(self, name):
        library = LIBRARIES[name]
        if reason := library.why_not():
            self.skipTest(reason)
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="quoris-jobs-"))
        port = self.server.port
        application = Application(library, os.path.join(folder, name), port, port)
        self.addCleanup(application.kill)
        wait_until(lambda: application.runs() or application.problems(), "a job runs", 4 * JOBS_S)
        self.assertEqual(application.problems(), [], application.log())


for _name in LIBRARIES:
    setattr(EachLibrary, f"test_{_name.replace('-', '_')}",
            lambda self, name=_name: self.run_a_job(name))

del ClusterTest, ServerTest

if __name__ == "__main__":
    unittest.main()
