"""Keys that nodes had of their own become a cluster's: those of a node that ran alone and founds
one, and those of members that were founded before clusters kept their data together."""

import glob
import os
import shutil
import subprocess
import tempfile

from support.cluster import JOIN_S, ROLL_CALL_S, ClusterTest
from support.datasets.contents import contents
from support.datasets.stored_data import unpack
from support.harness import QUORIS, start_quoris

HANDED_OVER_S = 10.0


class Upgrade(ClusterTest):
    def unpacked(self, name):
        folder = tempfile.mkdtemp(prefix="quoris-test-")
        self.addCleanup(shutil.rmtree, folder)
        return folder, unpack(name, folder)

    def wait_served(self, cluster, nodes):
        cluster.wait(lambda: all(node.info("persistence").get("loading") == "0" for node in nodes),
                     "keys are handed over", HANDED_OVER_S + JOIN_S)

    def check_same(self, node, wanted):
        with node.client() as client:
            found = contents(client, [0])
        self.assertEqual(found.keys(), wanted.keys())
        for name, value in wanted.items():
            self.assertEqual(found[name], value, name)

    # --- a node that ran alone --------------------------------------------------------------------

    def founder(self, cluster):
        """In a directory of the first release, which had keys in several databases; what is in
        the first one."""
        folder, wanted = self.unpacked("format1-alone")
        node = cluster.add()
        shutil.copytree(os.path.join(folder, "data"), node.data)
        others = sorted({db for db, _ in wanted if db != 0})
        self.assertTrue(others)
        status, output = node.run_to_the_end()
        self.assertNotEqual(status, 0)
        self.assertIn(f"in databases other than 0 ({', '.join(map(str, others))})", output)
        self.assertNotIn("quoris.cluster", os.listdir(node.data))
        alone = start_quoris("--dir", node.data, "--appendonly", "yes")
        self.addCleanup(alone.stop)
        with alone.client() as client:
            for db in others:
                client.call("SELECT", db)
                client.call("FLUSHDB")
            client.call("SELECT", 0)
            client.call("SET", "newest", "x" * 2000)
            for words in ("MOVE", "newest", 1), ("SELECT", 1), ("MOVE", "newest", 0):
                client.call(*words)
            wanted = contents(client)
        alone.kill()
        self.assertGreater(len(wanted), 250)
        return node, wanted

    def test_a_node_that_ran_alone_founds_a_cluster(self):
        cluster = self.cluster()
        founder, wanted = self.founder(cluster)
        founder.begin()
        self.wait_served(cluster, [founder])
        self.check_same(founder, wanted)
        joined = cluster.begin(2)
        cluster.wait_agreed(3)
        cluster.wait_settled(HANDED_OVER_S)
        self.wait_served(cluster, joined)
        for node in cluster.nodes:
            node.kill()
            others = cluster.others(node)
            cluster.wait(lambda: cluster.all_say(node.name, "DOWN", others), "it is down", JOIN_S)
            for other in others:
                cluster.wait(lambda one=other: "UNAVAILABLE" not in one.reply("DBSIZE"),
                             "it hears a majority again", JOIN_S)
                self.check_same(other, wanted)
            node.begin(bare=True)
            cluster.wait_agreed(3)
            cluster.wait_settled(HANDED_OVER_S)

    def test_it_is_killed_on_the_way(self):
        cluster = self.cluster()
        founder, wanted = self.founder(cluster)
        for begun in ("cluster: created", "DB loaded", "merging this", "merging this", "Ready to"):
            founder.begin()
            cluster.wait(lambda: begun in founder.output() or "Ready to" in founder.output(),
                         begun, JOIN_S)
            founder.kill()
        founder.begin()
        self.wait_served(cluster, [founder])
        self.check_same(founder, wanted)

    def test_a_founder_with_a_repaired_log_trusts_its_replicas_after_a_crash(self):
        cluster = self.cluster()
        founder = cluster.add("--appendfsync", "always")
        alone = start_quoris("--dir", founder.data, "--appendonly", "yes",
                             "--appendfsync", "always")
        self.addCleanup(alone.stop)
        with alone.client() as client:
            for i in range(50):
                client.call("SET", f"key:{i}", f"value {i}")
        alone.kill()
        (path,) = glob.glob(os.path.join(founder.data, "log-*"))
        with open(path, "r+b") as file:
            file.seek(file.read().index(b"value 20"))
            file.write(b"VALUE")
        subprocess.run([QUORIS, "check", "--repair", founder.data], check=True, capture_output=True)
        founder.begin()
        self.wait_served(cluster, [founder])
        cluster.wait(lambda: founder.info("persistence").get("aof_rewrites") == "1",
                     "the repaired log is rewritten", JOIN_S)
        founder.kill()
        founder.begin()
        self.wait_served(cluster, [founder])
        cluster.wait(lambda: founder.reply("DBSIZE") == ":49\r\n", "it serves its keys", JOIN_S)
        self.assertNotIn("may be lost", founder.output())

    def test_a_node_with_keys_can_not_join(self):
        cluster = self.cluster(1)
        folder, _ = self.unpacked("format1-alone")
        node = cluster.add()
        shutil.copytree(os.path.join(folder, "data"), node.data)
        status, output = node.run_to_the_end()
        self.assertNotEqual(status, 0)
        self.assertIn("start the node with cluster-port and without seed", output)

    # --- members with keys of their own -----------------------------------------------------------

    def members(self):
        folder, found = self.unpacked("format1-members")
        cluster = self.cluster()
        for name in sorted(found):
            node = cluster.add("--appendfsync", "always", name=name)
            shutil.copytree(os.path.join(folder, name), node.data)
        return cluster, found

    def test_members_that_kept_their_keys_apart_bring_them_together(self):
        cluster, found = self.members()
        for node in cluster.nodes[:2]:
            node.begin()
        # Nothing changes before all are there.
        cluster.wait(lambda: cluster.all_say("n3", "DOWN"), "one is missing", ROLL_CALL_S + JOIN_S)
        for node in cluster.nodes[:2]:
            self.check_same(node, found[node.name])
        cluster.nodes[2].begin()
        cluster.wait(lambda: all("now serves all" in node.output() for node in cluster.nodes),
                     "all keys are handed over", HANDED_OVER_S + JOIN_S)
        # They were written one node after the other.
        wanted = {**found["n1"], **found["n2"], **found["n3"]}
        for node in cluster.nodes:
            self.check_same(node, wanted)
            node.kill()
            cluster.wait(lambda: cluster.all_say(node.name, "DOWN"), "it is down", JOIN_S)
            self.check_same(cluster.up[0], wanted)
            node.begin()
            cluster.wait_agreed(3)

    def test_a_member_that_is_given_up_is_not_waited_for(self):
        cluster, found = self.members()
        for node in cluster.nodes[:2]:
            node.begin()
        cluster.wait(lambda: cluster.all_say("n3", "DOWN"), "one is missing", ROLL_CALL_S + JOIN_S)
        cluster.nodes[0].call("CLUSTER", "REMOVE", "n3", "FORCE")
        cluster.wait(lambda: all("now serves all" in node.output() for node in cluster.up),
                     "all keys are handed over", HANDED_OVER_S + JOIN_S)
        for node in cluster.up:
            self.check_same(node, {**found["n1"], **found["n2"]})
