"""Key groups: how they are set and fixed, and that no node or tool misplaces a key.

The manual's lines for job queues: test_jobs_groups.py."""

import glob
import os
import shutil
from concurrent.futures import ThreadPoolExecutor

from support.cluster import AUTO_SPLIT, FORM_S, JOIN_S, LEAVE_S, steady_port
from support.datasets.contents import contents
from support.datasets.stored_data import save, unpack, value_format
from support.fixtures.tools import ToolTest, call, url
from support.following import PATIENCE_S, catch_up, follow
from support.harness import start_quoris
from support.resp import Client

GROUPS = "job:*: queue,retry"
OTHER_GROUPS = "job:*:*: *1"
SMALL = ("--partitions", "16")
KEYS = [f"job:{queue}:{part}" for queue in range(12) for part in ("id", "wait", "1:log", "1:lock")]
INDEX = "FT.CREATE jobs PREFIX 1 job: SCHEMA n NUMERIC".split()


def fill(node):
    with node.client() as client:
        client.call(*INDEX)
        client.pipeline([("HSET", key, "n", number) for number, key in enumerate(KEYS)])


def state(node):
    with node.client() as client:
        return contents(client, (0,))


def replace_map(directory, source):
    for path in glob.glob(f"{directory}/*raft*"):
        os.remove(path)
    for path in glob.glob(f"{source}/*raft*"):
        shutil.copy(path, directory)


class GroupsTest(ToolTest):
    SHAPE = ()

    def split(self, cluster):
        cluster.wait(lambda: cluster.up[0].ask("CLUSTER", "SPLIT"), "it splits", LEAVE_S)
        cluster.wait_settled(2 * LEAVE_S)

    def check_keys(self, cluster, node):
        """The node finds each key by its name, and by a query."""
        cluster.wait(lambda: node.ask("EXISTS", *KEYS) == len(KEYS), "it finds all keys", JOIN_S)
        found = node.ask("FT.SEARCH", "jobs", "*", "LIMIT", 0, 100)["results"]
        self.assertEqual({row["id"]: int(row["extra_attributes"]["n"]) for row in found},
                         {key: number for number, key in enumerate(KEYS)})

    def check_grouped(self, node):
        self.assertEqual(node.ask("CONFIG", "GET", "key-groups"), {"key-groups": GROUPS})
        self.assertEqual(node.ask("CLUSTER", "KEYSLOT", "job:7:id"),
                         node.ask("CLUSTER", "KEYSLOT", "{job:7:}"))
        self.assertRegex(node.reply("TRACE", "SUNION", "job:7:a", "job:7:b"), "route: (?!seq)")
        self.assertIn("route: sequencer", node.reply("TRACE", "SUNION", "job:7:a", "job:8:b"))

    def wait_condition(self, cluster, node, *words):
        cluster.wait(lambda: all(word in node.ask("INFO", "conditions") for word in words),
                     f"{node.name} reports {words}", JOIN_S)


class Setting(GroupsTest):
    def test_the_split_fixes_the_groups(self):
        cluster = self.cluster(3)
        first, second, third = cluster.nodes
        fill(first)
        self.assertIn("needs the character", first.reply("CONFIG", "SET", "key-groups", "job:*"))
        first.call("CONFIG", "SET", "key-groups", OTHER_GROUPS)
        second.call("CONFIG", "SET", "key-groups", GROUPS)
        self.assertEqual(second.ask("EXPLAIN", "job:7:id")["group"], "job:7:")
        cluster.wait(lambda: all(value_format(node) == 13 for node in cluster.nodes),
                     "the format is raised before the split", JOIN_S)
        self.split(cluster)
        for node in cluster.nodes:
            self.check_grouped(node)
            self.check_keys(cluster, node)
        self.assertEqual(first.ask("RING", "KEY", "retry")["group"], "queue")
        self.assertNotIn("group", first.ask("EXPLAIN", "job:{7}:id"))
        for value in (OTHER_GROUPS, ""):
            self.assertIn("can't change once the cluster is sharded",
                          first.reply("CONFIG", "SET", "key-groups", value))

        save(second.client())
        for node in cluster.nodes:
            node.kill()
        third.wipe()
        for node in cluster.nodes:
            node.begin("--key-groups", OTHER_GROUPS)
        cluster.wait_agreed(3, 4 * LEAVE_S)
        cluster.wait_settled(2 * LEAVE_S)
        for node in cluster.nodes:
            self.check_grouped(node)
            self.check_keys(cluster, node)
            self.wait_condition(cluster, node, "setting-pending", "can't change")

    def test_a_split_waits_for_configured_groups(self):
        cluster = self.cluster(1, *AUTO_SPLIT, "--replication-factor", "1")
        first, second = cluster.nodes[0], cluster.add("--key-groups", GROUPS)
        fill(first)
        second.begin()
        cluster.wait_agreed(2)
        veto = "n2 is configured with key-groups"
        cluster.wait(lambda: veto in first.ask("CLUSTER", "PLAN")["split-detail"], veto, JOIN_S)
        self.assertIn(veto, first.reply("CLUSTER", "SPLIT"))
        first.call("CONFIG", "SET", "key-groups", GROUPS)
        cluster.wait(lambda: first.info("cluster")["cluster_split_state"] == "split",
                     "it splits by itself", LEAVE_S)
        self.check_grouped(first)

    def test_a_standalone_node_creates_a_sharded_cluster(self):
        cluster = self.cluster(0, *SMALL)
        first = cluster.add("--key-groups", GROUPS)
        alone = start_quoris("--dir", first.data, "--appendonly", "yes", "--key-groups", GROUPS)
        self.addCleanup(alone.stop)
        fill(alone)
        alone.stop()
        self.assertLess(value_format(first), 13)
        first.begin()
        cluster.wait(lambda: first.ask("DBSIZE"), "it serves", FORM_S)
        cluster.start(1)
        for node in cluster.nodes:
            self.check_grouped(node)
            self.check_keys(cluster, node)
            self.assertEqual(value_format(node), 13)

    def test_groups_raise_the_format_without_a_log(self):
        node = self.cluster(1, "--appendonly", "no").nodes[0]
        self.assertLess(value_format(node), 13)
        node.call("CONFIG", "SET", "key-groups", GROUPS)
        node.call("PING")  # the turn of the change has ended
        node.kill()
        self.assertEqual(value_format(node), 13)

    def test_slips_in_a_configuration_file_are_refused(self):
        node = self.cluster(1).add()
        config = self.folder / "quoris.conf"
        for line, cause in (('key-groups "job:*:" # jobs', "comment"), ("key-groups = job:", "'='"),
                            ("key-groups \u201cjob:\u201d", "curly"),
                            ("key-groups `bull:*: user:*:`", "backquote"),
                            ("key-groups bull:*:\u00a0user:*:", "U+00A0"),
                            ("key-groups caf\u00e9: bull:*:\u200b user:*:", "U+200B")):
            config.write_text(line + "\n", encoding="utf-8")
            status, output = node.run_to_the_end("--include", str(config))
            self.assertEqual(status, 1)
            self.assertIn(cause, output)

    def test_groups_and_clients_of_slots_refuse_each_other(self):
        cluster = self.cluster(1, *SMALL, "--key-groups", GROUPS)
        first, port = cluster.nodes[0], steady_port()
        for command in (("CONFIG",), ("CLUSTER", "CONFIG")):
            self.assertRegex(first.reply(*command, "SET", "cluster-client-mode", "slots"),
                             "^-ERR CONFIG SET failed .* key-groups excludes")
        status, output = cluster.add().run_to_the_end("--slots-port", str(port))
        self.assertEqual(status, 1)
        self.assertIn("key-groups excludes", output)
        newcomer = cluster.add()
        newcomer.arguments = ["--slots-port", str(port)]
        newcomer.begin()
        cluster.wait_agreed(2)
        self.wait_condition(cluster, newcomer, "slots-with-key-groups")
        with Client(("127.0.0.1", port)) as client:
            self.assertIn(b"has key-groups", client.ask("CLUSTER", "SLOTS").raw)
        self.assertTrue(newcomer.ask("CLUSTER", "SLOTS"))

        unsplit = self.cluster(1).nodes[0]
        unsplit.call("CONFIG", "SET", "cluster-client-mode", "slots")
        self.assertRegex(unsplit.reply("CONFIG", "SET", "key-groups", GROUPS), "^-ERR .* slots")


class Moving(GroupsTest):
    def test_backup_restore_and_copy_between_different_groups(self):
        source = self.cluster(1, *SMALL, "--key-groups", GROUPS).nodes[0]
        targets = self.cluster(1, *SMALL, "--key-groups", OTHER_GROUPS)
        target = targets.nodes[0]
        fill(source)
        self.quoris("backup", "--from", url(source), self.backup)
        for words in (("restore", self.backup, "--to", url(target), "--settings"),
                      ("restore", *self.backups(source.data), "--to", url(target)),
                      ("copy", url(source), url(target))):
            self.quoris(*words)
            self.check_keys(targets, target)
            self.quoris("verify", url(source), url(target))
            call(target, "FLUSHALL")

    def test_directories_with_and_without_the_split_are_restored(self):
        found = unpack("format13-split", self.folder)
        for name in found:
            self.quoris("check", self.folder / name)
        self.restore(*(self.folder / name for name in found), *self.to)
        self.check_same(self.target, found["n1"], range(16))

    def test_recover_takes_the_groups_from_the_data(self):
        cluster = self.cluster(1, "--appendfsync", "always")
        node = cluster.nodes[0]
        fill(node)
        old, = self.backups(node.data)
        node.call("CONFIG", "SET", "key-groups", GROUPS)
        self.split(cluster)
        node.kill()
        replace_map(node.data, old)
        self.quoris("recover", "--new-cluster", node.data)
        node.begin()
        self.check_keys(cluster, node)
        self.check_grouped(node)

    def test_a_node_exits_if_its_map_has_other_groups_than_its_data(self):
        cluster = self.cluster(1, "--appendfsync", "always")
        node = cluster.nodes[0]
        node.terminate()
        unsplit = shutil.copytree(node.data, self.folder / "unsplit")
        for number, groups in enumerate((OTHER_GROUPS, GROUPS)):
            shutil.move(node.data, self.folder / f"before{number}")
            shutil.copytree(unsplit, node.data)
            node.begin()
            cluster.wait(lambda groups=groups: node.ask("CONFIG", "SET", "key-groups", groups),
                         "it takes the groups", JOIN_S)
            self.split(cluster)
            node.terminate()
        replace_map(node.data, self.folder / "before1")
        shutil.copy(self.folder / "before1/quoris.cluster", node.data)  # or it goes into quarantine
        status, output = node.run_to_the_end()
        self.assertEqual(status, 1)
        self.assertIn(f'data is placed by key-groups "{GROUPS}"', output)

    def test_a_dead_member_is_healed(self):
        cluster = self.cluster(0, *SMALL, "--replication-factor", "2", "--heal-after", "1")
        cluster.add("--key-groups", GROUPS).begin()
        cluster.start(3)
        first, *_, dead = cluster.nodes
        fill(first)
        dead.kill()
        cluster.wait(lambda: "member-vacated" in first.ask("INFO", "conditions"), "it heals",
                     2 * LEAVE_S)
        cluster.wait_settled(LEAVE_S)
        for node in cluster.up:
            self.check_keys(cluster, node)

    def test_a_standby_with_other_groups_takes_over(self):
        """The manual's way to change the groups."""
        old = self.cluster(3, *SMALL, "--key-groups", OTHER_GROUPS)
        new = self.cluster(3, *SMALL, "--key-groups", GROUPS)
        source, target = old.nodes[0], new.nodes[0]
        fill(source)
        follow(target, source)
        # One pair crosses slots only in the old cluster, and the other only in the new one.
        pairs = (("queue:a", "retry"), ("n1a", "n1b"))

        def write_until_demoted():
            script = "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])"
            counts = {}
            with old.nodes[1].client() as client:
                while True:
                    for pair in pairs:
                        client.send("EVAL", script, 2, *pair)
                        reply = client.read(PATIENCE_S)
                        if b"READONLY" in reply.raw:
                            return counts
                        if not reply.is_error:
                            counts[pair] = str(reply.plain())

        pool = ThreadPoolExecutor()
        self.addCleanup(pool.shutdown, wait=False)
        writer = pool.submit(write_until_demoted)
        new.wait(lambda: int(target.ask("GET", "n1b") or 0) > 20, "it follows", PATIENCE_S)
        source.call("FAILOVER", "TIMEOUT", PATIENCE_S * 1000)
        counts = writer.result(PATIENCE_S)
        catch_up(source, target)
        self.assertEqual(state(target), state(source))
        for node in old.nodes:
            node.kill()
        for pair in pairs:
            self.assertEqual(target.ask("MGET", *pair), [counts[pair]] * 2)
        self.check_grouped(target)
        self.check_keys(new, target)
