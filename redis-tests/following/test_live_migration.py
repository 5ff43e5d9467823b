"""Runs the commands of docs/migration.md that move a BullMQ application to Quoris and back."""

import os
import re
import subprocess

from support.cluster import SHARDED
from support.fixtures.replicaof import info_of
from support.following import PATIENCE_S, FollowingTest, call, full_syncs, wait_for_link
from support.harness import ROOT, wait_until
from support.links import read
from support.node_packages import install, script_command, script_environment


class Standalone(FollowingTest):
    def test_every_job_runs_once(self):
        if reason := install():
            self.skipTest(reason)
        page = read(os.path.join(ROOT, "docs/migration.md"))
        section = page.split("## Move a running application")[1].split("\n## ")[0]
        nodes, redis = self.site("--cluster-client-mode", "single"), self.redis()
        servers = {"6379": redis, "7001": nodes[-1]}
        command = script_command("moving_queue.cjs", redis.port)
        self.assertIn(re.search("reconnectOnError: .*", read(command[1]))[0], section)
        application = self.enterContext(subprocess.Popen(
            command, env=script_environment(), text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE))
        self.addCleanup(application.kill)
        self.assertEqual(application.stdout.readline(), "running\n")

        primaries = []
        for port, line in re.findall(r"\$ redis-cli -p (\d+) ((?:REPLICAOF|FAILOVER) .*)", section):
            server = servers[port]
            call(server, *(servers[word].port if word in servers else word
                           for word in line.split()))
            wait_for_link(server)
            primary = nodes[-1] if server is redis else redis
            wait_until(lambda primary=primary: "state=online" in info_of(primary).get("slave0", ""),
                       "the follower is online", PATIENCE_S)
            primaries.append(primary)
            print(primary.port, file=application.stdin, flush=True)
            self.assertEqual(application.stdout.readline(), "running\n")

        self.assertEqual(primaries, [redis, nodes[-1], redis])
        self.assertIn("each once", application.communicate(timeout=PATIENCE_S)[0])
        self.assertEqual((full_syncs([redis]), full_syncs(nodes)), (1, 0))
        self.assertEqual(info_of(nodes[-1])["master_not_taken"], "0")


class OnePartition(Standalone):
    NODES = 3


class Sharded(OnePartition):
    SHAPE = SHARDED
