"""A cluster follows a master that three real Sentinels monitor, as in docs/migration.md."""

import os
import re
import subprocess

from support.cluster import steady_port
from support.fixtures.replicaof import info_of
from support.fixtures.sentinel_port import RealSentinel
from support.following import PATIENCE_S, FollowingTest, call, catch_up, follow, wait_for_link
from support.harness import ORACLE, ROOT, wait_until
from support.links import read
from support.node_packages import install, script_command, script_environment
from support.peers import newest
from support.resp import Client

NAME = "shop"


def writes_through(sentinel_port):
    """Finds the master as Lettuce and rueidis do, which ask no second sentinel."""
    with Client(("127.0.0.1", sentinel_port)) as sentinel:
        named = sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME)
    if not named:
        return False
    with Client((named[0].decode(), int(named[1]))) as master:
        return master.raw("SET", "order", "paid") == b"+OK\r\n"


class Sentinel(RealSentinel):
    def view(self):
        words = call(self, "SENTINEL", "MASTER", NAME)
        return {name.decode(): value.decode() for name, value in zip(words[::2], words[1::2])}


class OfRedis(FollowingTest):
    def binary(self):
        return ORACLE

    def setUp(self):
        self.master, self.replica = (self.redis(binary=self.binary()) for _ in range(2))
        cluster = self.cluster(0, "--cluster-client-mode", "single", "--sentinel-master-name", NAME)
        self.sentinel_ports = [steady_port() for _ in range(3)]
        for port in self.sentinel_ports:
            cluster.add("--sentinel-port", str(port)).begin()
        cluster.wait_agreed(3)
        cluster.wait_formed()
        cluster.wait_settled()
        self.node = cluster.primary_first()[-1]
        follow(self.replica, self.master)
        follow(self.node, self.master)
        self.sentinels = [Sentinel(self.binary()) for _ in range(3)]
        for sentinel in self.sentinels:
            self.addCleanup(sentinel.stop)
            call(sentinel, "SENTINEL", "DEBUG", "info-period", 300, "publish-period", 300)
            call(sentinel, "SENTINEL", "MONITOR", NAME, "127.0.0.1", self.master.port, 2)
        self.await_view("num-slaves", 2)
        self.await_view("num-other-sentinels", 2)

    def await_view(self, field, value):
        wait_until(lambda: all(one.view()[field] == str(value) for one in self.sentinels),
                   f"all Sentinels show {field} {value}", 2 * PATIENCE_S, 0.1)

    def events(self):
        return "".join(sentinel.output() for sentinel in self.sentinels)

    def fail_over(self):
        # A split vote is repeated after twice the failover-timeout.
        for sentinel in self.sentinels:
            call(sentinel, "SENTINEL", "SET", NAME, "down-after-milliseconds", 2000,
                 "failover-timeout", 10000)
        self.master.kill()
        self.await_view("port", self.replica.port)
        self.assertNotRegex(self.events(), "end-for-timeout|reconf-sent-timeout")

    def test_their_failover_takes_the_cluster_along(self):
        reader = self.enterContext(self.node.client())
        self.fail_over()
        catch_up(self.node, self.replica)
        self.assertEqual(reader.call("EXISTS", "token"), 1)

    def test_they_neither_undo_a_promotion_nor_wait_for_the_promoted(self):
        catch_up(self.node, self.master)
        call(self.node, "REPLICAOF", "NO", "ONE")
        call(self.node, "SET", "order", "paid")
        wait_until(lambda: "refusing the Redis" in self.node.output(), "a refusal", PATIENCE_S)
        self.fail_over()
        self.assertEqual(info_of(self.node)["site_role"], "source")
        self.assertEqual(call(self.node, "GET", "order"), b"paid")

    def test_every_job_runs_once_there_and_back(self):
        if reason := install():
            self.skipTest(reason)
        ports = self.sentinel_ports + [sentinel.port for sentinel in self.sentinels]
        application = self.enterContext(subprocess.Popen(
            script_command("moving_queue.cjs", *ports), env=script_environment(), text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.addCleanup(application.kill)
        self.assertEqual(application.stdout.readline(), "running\n")

        call(self.master, "FAILOVER", "TO", "127.0.0.1", self.node.port)
        wait_until(lambda: "Sentinel monitors the source" in self.master.output(), "a refusal",
                   PATIENCE_S)
        self.assertEqual(info_of(self.master)["role"], "master")

        page = read(os.path.join(ROOT, "docs/migration.md"))
        section = page.split("## From Redis with Sentinel")[1].split("\n## ")[0]
        servers = {"6379": [self.master], "7001": [self.node], "26379": self.sentinels}
        demoted = []
        for port, line in re.findall(r"\$ redis-cli -p (\d+) (.*)", section):
            words = [servers[word][0].port if word in servers else word for word in line.split()]
            for server in servers[port]:
                call(server, *words)
            if "REMOVE" in words:
                with self.node.client() as client:
                    wait_until(lambda: b"Sentinel" not in client.raw("PSYNC", "x", 1, "FAILOVER"),
                               "the last hello is old", PATIENCE_S, 0.1)
            if "FAILOVER" in words:
                demoted.append(server)
                wait_until(lambda: info_of(demoted[-1])["master_failover_state"] == "no-failover",
                           "the roles have changed", PATIENCE_S)
                wait_for_link(server)
                wait_until(lambda: writes_through(ports[0]), "a write", PATIENCE_S)
                print(0, file=application.stdin, flush=True)
                self.assertEqual(application.stdout.readline(), "running\n")

        self.assertEqual(demoted, [self.master, self.node])
        self.assertIn("each once", application.communicate(timeout=PATIENCE_S)[0])
        self.await_view("num-slaves", 2)
        catch_up(self.node, self.master)


class OfValkey(OfRedis):
    def binary(self):
        return newest("valkey").path
