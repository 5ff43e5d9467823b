"""Upgrades and rollbacks of a source and its standby, which begin with the previous release."""

import contextlib
import json
import random
import subprocess
import time

from support.cluster import SHARDED
from support.fixtures.tools import ToolTest, url
from support.fixtures.transactions import repeating
from support.following import PATIENCE_S, FollowingTest, catch_up, follow, full_syncs
from support.generators.random_writes import Features, RandomWrites
from support.harness import QUORIS, clean_environment, need_quoris
from support.releases import older_release, roll_back, start_release

LISTS = 8
PAUSE_S = 0.05  # between the rounds of writes
TRANSFER = "redis.call('DECR', KEYS[1]) return redis.call('INCR', KEYS[2])"


def wait_in_service(site):
    site.wait_agreed(3, PATIENCE_S)
    site.wait_settled(PATIENCE_S)


class TwoSites(FollowingTest, ToolTest):
    @classmethod
    def setUpClass(cls):
        need_quoris()
        cls.older = older_release()

    def setUp(self):
        super().setUp()
        self.source, self.standby = (
            start_release(self.cluster(0, "--repl-backlog-size", "64kb"), self.older, 3)
            for _ in range(2))
        follow(self.standby.nodes[0], self.source.nodes[0])
        self.rounds = 0  # acknowledged
        self.syncs_wanted, self.syncs_of_ended_processes = 1, 0

    def write_round(self, client):
        number = self.rounds + 1
        client.call("RPUSH", f"list:{number % LISTS}", number)
        self.assertEqual(client.call("EVAL", TRANSFER, 2, "debit", "credit"), number)
        client.call("BF.MADD", "filter", number, -number)
        client.call("JSON.SET", "document", "$", number)
        self.rounds = number
        time.sleep(PAUSE_S)

    @contextlib.contextmanager
    def writing(self, node):
        """No write may fail."""
        with node.client() as client:
            with repeating(lambda: self.write_round(client)):
                yield
            self.write_round(client)

    def restart_as(self, binary, node):
        self.assertEqual(node.terminate(), 0)
        self.assertNotRegex(node.output(), "malformed message|shutdown-timeout has passed")
        node.binary = binary
        node.begin()

    def install(self, binary, site, nodes=None):
        """Restarts these nodes, or all, one at a time and under writes."""
        for node in nodes or site.nodes:
            with self.writing(self.source.others(node)[0]):
                self.syncs_of_ended_processes += full_syncs([node])
                if binary == self.older:
                    self.assertNotIn("malformed message", node.output())
                    roll_back(site, node)
                else:
                    self.restart_as(binary, node)
                wait_in_service(site)
            if self.standby.up:
                self.check_standby()

    def check_standby(self):
        """The standby gets each acknowledged write once, without another full sync."""
        node = self.standby.nodes[-1]
        lists = [[str(number) for number in range(index or LISTS, self.rounds + 1, LISTS)]
                 for index in range(LISTS)]
        catch_up(node, self.source.nodes[0])
        self.standby.wait(
            lambda: [node.ask("LRANGE", f"list:{index}", 0, -1) for index in range(LISTS)] == lists
            and node.ask("MGET", "debit", "credit") == [str(-self.rounds), str(self.rounds)],
            "the standby has all writes", PATIENCE_S)
        self.source.wait(
            lambda: all("slave0" in member.info("replication") for member in self.source.nodes),
            "every member lists the standby", PATIENCE_S)
        self.check_syncs()

    def check_syncs(self):
        nodes = self.source.nodes + self.standby.nodes
        self.assertEqual(self.syncs_of_ended_processes + full_syncs(nodes), self.syncs_wanted)

    def wait_equal(self, copy):
        words = [QUORIS, "verify", copy, url(self.source.nodes[0])]
        self.standby.wait(
            lambda: subprocess.run(words, env=clean_environment(), check=False).returncode == 0,
            "the copy equals the source", PATIENCE_S, between_s=0.5)

    def switch_over(self, through):
        def all_show(site, **fields):
            return all(fields.items() <= node.info("replication").items() for node in site.nodes)

        old, new = self.source, self.standby
        old.wait(lambda: "state=online" in through.info("replication").get("slave0", ""),
                 "the standby is listed", PATIENCE_S)
        with through.client() as client:
            client.call("INCR", "switchovers")
            client.call("FAILOVER")
        old.wait(lambda: all_show(new, role="master")
                 and all_show(old, master_link_status="up", master_failover_state="no-failover"),
                 "the sites have swapped roles", PATIENCE_S)
        self.source, self.standby = new, old
        with new.nodes[0].client() as client:
            self.write_round(client)
        self.check_standby()
        self.assert_same(old.nodes[0], new.nodes[0])


class EachShape:
    def test_the_standby_is_upgraded_first(self):
        self.install(QUORIS, self.standby)
        self.install(QUORIS, self.source)
        self.switch_over(self.source.nodes[0])

    def test_the_source_is_upgraded_first(self):
        self.install(QUORIS, self.source)
        with self.source.nodes[0].client() as client:
            client.call("SET", "moved", "x" * 1000)
            client.call("MOVE", "moved", 1)
        for _ in range(2):
            self.switch_over(self.source.nodes[0])
        self.install(QUORIS, self.standby)
        self.switch_over(self.source.nodes[0])

    def test_both_sites_are_rolled_back_from_the_middle(self):
        upgraded = self.source.primary_first()[:2]
        self.install(QUORIS, self.standby)
        self.install(QUORIS, self.source, upgraded)
        self.install(self.older, self.source, upgraded)
        self.install(self.older, self.standby)
        self.switch_over(self.source.nodes[0])

    def test_half_upgraded_sites_switch_over(self):
        for site in self.standby, self.source:
            self.install(QUORIS, site, site.nodes[:2])
        disks = json.loads(self.source.nodes[0].ask("STATUS", "DISKS"))["nodes"]
        self.assertEqual(sorted(disk["id"] for disk in disks), ["n1", "n2", "n3"])
        for index in 0, 2, 2, 0:
            self.switch_over(self.source.nodes[index])

    def test_half_upgraded_sites_carry_all_writes_through_crashes(self):
        writes = RandomWrites(random.Random(1), Features.MODULES)
        for site in self.standby, self.source:
            self.install(QUORIS, site, site.nodes[:2])
        for victims in zip(self.source.nodes, reversed(self.standby.nodes)):
            survivor = self.source.others(*victims)[-1]
            with survivor.client() as client:
                client.pipeline(writes.commands(200))
            self.syncs_of_ended_processes += full_syncs(victims)
            for victim in victims:
                victim.kill()
                victim.begin()
            for site in self.source, self.standby:
                wait_in_service(site)
            self.wait_equal(url(self.standby.nodes[0]))
        self.check_syncs()

    def test_an_absent_standby_resumes_from_the_older_disk_backlog(self):
        first = self.source.nodes[0]
        catch_up(self.standby.nodes[0], first)
        for node in self.standby.nodes:
            node.kill()
        for number in range(20):
            first.call("SET", f"large:{number}", "x" * 50_000)
        self.source.wait(
            lambda: all(int(info["repl_backlog_histlen"]) < 500_000
                        and int(info["repl_backlog_disk_histlen"]) > 1_000_000
                        for info in (node.info("replication") for node in self.source.nodes)),
            "only the files have these writes", PATIENCE_S)
        self.install(QUORIS, self.source)
        for node in self.standby.nodes:
            node.binary = QUORIS
            node.begin()
        wait_in_service(self.standby)
        self.check_standby()
        self.wait_equal(url(self.standby.nodes[0]))


class OnePartition(EachShape, TwoSites):
    pass


class Sharded(EachShape, TwoSites):
    SHAPE = SHARDED
