"""A platform that looks only at /health/ready maintains a cluster while BullMQ runs jobs."""

import contextlib
import http.client
import json
import os
import pathlib
import subprocess
import tempfile
import unittest

from support import node_packages
from support.applications import outages
from support.cluster import ClusterTest
from support.deadline import HARD_LIMIT_S
from support.harness import QUORIS, clean_environment, quoris_is_oracle
from support.http_client import Http
from support.ports import free_port

MACHINES = 3
MORE_JOBS = 50


class Platform:
    """Starts and stops processes, and lists the ready ones in a file. It sends no command."""

    def __init__(self, cluster, endpoints_file, password):
        self.cluster, self.endpoints_file, self.password = cluster, endpoints_file, password
        self.machines, self.http_ports, self.endpoints = [], {}, {}
        for _ in range(MACHINES):
            self.allocate()
        self.start(*self.machines)

    def allocate(self):
        """Returns an empty machine with a new name and address."""
        node = self.cluster.add("--bootstrap-expect", str(MACHINES), "--cluster-secret", "shared",
                                "--shutdown-drain-time", "0")
        self.machines.append(node)
        self.http_ports[node] = free_port()
        return node

    def start(self, *nodes):
        for node in nodes:
            node.seeds = [each.cluster_address for each in self.machines]
            node.login = ("default", self.password)
            node.begin("--http-port", str(self.http_ports[node]), "--requirepass", self.password)
        self.cluster.wait(lambda: all(map(self.is_ready, nodes)), "the started nodes are ready",
                          HARD_LIMIT_S, between_s=0.05)
        for node in nodes:
            self.endpoints[node] = {**outages.address_of(node), "password": self.password}
        self.publish()

    def stop(self, node, is_clean=True):
        del self.endpoints[node]
        self.publish()
        if is_clean:
            assert node.terminate() == 0, node.tail()
        else:
            node.kill()

    def is_ready(self, node):
        probe = Http(self.http_ports[node])
        try:
            return probe.ask("GET", "/health/ready")[0] == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            probe.connection.close()

    def publish(self):
        draft = pathlib.Path(self.endpoints_file + ".new")
        draft.write_text(json.dumps(list(self.endpoints.values())), encoding="ascii")
        draft.replace(self.endpoints_file)

    def replace_machines(self, killed):
        """Replaces all machines in turn. Those that are not in `killed` stop cleanly."""
        for node in list(self.machines):
            self.stop(node, is_clean=node not in killed)
            node.wipe()
            self.machines.remove(node)
            self.start(self.allocate())

    def rotate_password(self, password):
        self.password = password
        for node in self.machines:
            self.stop(node)
            self.start(node)

    def damage_files(self, node):
        self.stop(node)
        files = [path for pattern in ("log-*", "snapshot-*")
                 for path in pathlib.Path(node.data).glob(pattern)]
        assert files
        for path in files:
            with path.open("r+b") as file:
                file.seek(path.stat().st_size // 2)
                file.write(b"bad sector")
        self.start(node)


@unittest.skipIf(quoris_is_oracle(), "a cluster of Redis does not heal itself")
class UnattendedCluster(ClusterTest):
    def test_every_job_runs_once_while_all_machines_are_replaced(self):
        with self.platform_with_jobs() as platform:
            platform.replace_machines(killed=[platform.machines[1]])

    def test_every_job_runs_once_through_new_machines_a_new_password_and_damaged_files(self):
        with self.platform_with_jobs() as platform:
            platform.replace_machines(killed=[])
            platform.rotate_password("rotated")
            # The repaired node is replaced last, so the others' successors depend on its data.
            platform.damage_files(platform.machines[-1])
            platform.replace_machines(killed=list(platform.machines))
        for node in platform.machines:
            self.assertIn("WRONGPASS", node.reply("AUTH", "leaked"))

    @contextlib.contextmanager
    def platform_with_jobs(self):
        """Checks at the end that each job ran once, and that the cluster is green and unsplit."""
        if reason := node_packages.install():
            self.skipTest(reason)
        cluster = self.cluster()
        endpoints = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "endpoints")
        platform = Platform(cluster, endpoints, "leaked")
        service = {"endpoints": endpoints}
        application = self.enterContext(outages.running_application(
            {"producer": service, "workers": [service] * 2, "pause_ms": 200}))

        def wait(holds, what):
            cluster.wait(holds, what, HARD_LIMIT_S, between_s=0.2)

        def wait_for_more_jobs():
            goal = application.counters()["run"] + MORE_JOBS
            wait(lambda: application.counters()["run"] >= goal, "jobs run")

        wait_for_more_jobs()
        yield platform
        wait_for_more_jobs()

        def count(state):
            return platform.machines[0].call("ZCARD", f"bull:outage:{state}")

        added = application.counters("stop")["added"]
        wait(lambda: count("completed") + count("failed") == added, "all jobs are finished")
        counters = application.counters()
        self.assertEqual((count("completed"), counters["run"], counters["repeated"]),
                         (added, added, 0), counters)

        def is_green(node):
            return subprocess.run([QUORIS, "status", node.address], capture_output=True,
                                  env={**clean_environment(), "REDISCLI_AUTH": platform.password},
                                  check=False).returncode == 0

        wait(lambda: all(map(is_green, platform.machines)), "every verdict is green")
        for node in platform.machines:
            self.assertEqual(node.info("cluster")["cluster_split_state"], "unsplit")
