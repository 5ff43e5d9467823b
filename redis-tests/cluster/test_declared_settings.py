"""A rolling restart with other flags changes the cluster, or shows as a condition."""

import pathlib
import re
import tempfile
import unittest

from support.cluster import AUTO_SPLIT, FORM_S, JOIN_S, values_of
from support.fixtures.config_file import use_config
from support.following import PATIENCE_S, FollowingTest, catch_up, full_syncs
from support.harness import quoris_is_oracle
from support.resp import Client


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("a cluster of Redis is not built by flags")


def accepting(cluster, password):
    """Counts the nodes that accept the password."""
    count = 0
    for node in cluster.up:
        with Client((node.host, node.port)) as client:
            count += not client.ask("AUTH", password).is_error
    return count


class DeclaredSettings(FollowingTest):
    def restart(self, cluster, node, *flags):
        self.assertEqual(node.terminate(), 0)
        node.begin(*flags)
        cluster.wait_agreed(len(cluster.nodes))

    def wait_pending(self, cluster, is_pending):
        cluster.wait(lambda: all(("setting-pending" in node.ask("INFO", "conditions")) == is_pending
                                 for node in cluster.up), f"pending is {is_pending}", JOIN_S)

    def test_a_rolling_restart_rotates_the_password_and_undoes_no_command(self):
        cluster = self.cluster(0, "--requirepass", "old", "--repair-interval", "40",
                               "--user", "admin on >admin ~* &* +@all")
        first, second, third = cluster.begin(3)
        for node in cluster.nodes:
            node.login = ("admin", "admin")
        cluster.wait_agreed(3, FORM_S)
        first.call("ACL", "SETUSER", "default", "-flushall")
        first.call("CONFIG", "SET", "repair-interval", "50")
        changed = ("--requirepass", "new", *AUTO_SPLIT)

        self.restart(cluster, first, *changed)
        cluster.wait(lambda: accepting(cluster, "new") == 3, "the new password works", JOIN_S)
        self.assertEqual(accepting(cluster, "old"), 3)
        self.wait_pending(cluster, True)
        for node in (second, third):
            self.restart(cluster, node, *changed)
        self.wait_pending(cluster, False)

        self.restart(cluster, first)
        self.wait_pending(cluster, True)
        self.assertEqual((accepting(cluster, "old"), accepting(cluster, "new")), (0, 3))
        self.assertIn("-flushall", first.ask("ACL", "GETUSER", "default")["commands"])
        self.assertEqual(values_of(cluster.nodes, "auto-split"), ["yes"] * 3)
        self.assertEqual(values_of(cluster.nodes, "repair-interval"), ["50"] * 3)
        self.assertIn("setting-overridden", first.ask("INFO", "conditions"))

    def test_a_saved_acl_file_undoes_no_later_command(self):
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "users.acl")
        file.write_text("user default on nopass ~* &* +@all\n")
        cluster = self.cluster(0)
        node = cluster.add()
        node.begin("--aclfile", str(file))
        cluster.wait_agreed(1, FORM_S)
        node.call("SET", "formed", "1")
        for command in ("SETUSER gone on >a", "SETUSER shop on >a", "SAVE", "DELUSER gone",
                        "SETUSER shop resetpass >b"):
            node.call("ACL", *command.split())
        file.write_text(file.read_text() + "user added on >a\n")
        self.restart(cluster, node, "--aclfile", str(file))

        def works(*login):
            with Client((node.host, node.port)) as client:
                return not client.ask("AUTH", *login).is_error

        cluster.wait(lambda: works("added", "a"), "the edit applies", JOIN_S)
        self.wait_pending(cluster, False)
        self.assertEqual([works("gone", "a"), works("shop", "a"), works("shop", "b")],
                         [False, False, True])

    def test_no_member_rewrites_its_file_with_a_revoked_password(self):
        cluster = self.cluster(0, "--user", "admin on >admin ~* &* +@all")
        for node in (first := cluster.add(), second := cluster.add()):
            node.login = ("admin", "admin")
            file = use_config(node, "requirepass leaked\n")
            node.begin()
        cluster.wait_agreed(2, FORM_S)
        second.call("CONFIG", "REWRITE")
        first.call("CONFIG", "SET", "requirepass", "fresh")
        cluster.wait(lambda: accepting(cluster, "leaked") == 0, "it is revoked", JOIN_S)
        self.assertIn("has been revoked", second.reply("CONFIG", "REWRITE"))
        second.call("CONFIG", "SET", "requirepass", "fresh")
        second.call("CONFIG", "REWRITE")
        self.assertIn('requirepass "fresh"', file.read_text())

    def test_a_deleted_user_line_is_applied_and_a_deleted_setting_is_reported(self):
        cluster = self.cluster(0)
        node = cluster.add()
        node.begin("--user", "former on >a", "--user", "kept on >b", "--consistency", "ONE")
        cluster.wait_agreed(1, FORM_S)
        node.call("SET", "formed", "1")

        def wait_for(pattern, is_shown=True):
            cluster.wait(lambda: is_shown == bool(re.search(
                pattern, node.ask("INFO", "conditions") or "", re.DOTALL)), pattern, JOIN_S)

        node.call("ACL", "SETUSER", "commanded")
        self.restart(cluster, node, "--user", "kept on >b")
        cluster.wait(lambda: node.ask("ACL", "USERS") == ["commanded", "default", "kept"],
                     "the user is deleted", JOIN_S)
        wait_for("setting-undeclared,severity=notice.*consistency ONE")
        node.call("CLUSTER", "CONFIG", "SET", "consistency", "ONE")
        wait_for("undeclared", False)

    def test_a_newcomer_with_auto_split_off_does_not_shard_the_cluster(self):
        cluster = self.cluster(3, *AUTO_SPLIT)
        cluster.add("--auto-split", "no").begin()
        cluster.wait_agreed(4, JOIN_S)
        cluster.wait_settled()
        self.assertEqual(cluster.nodes[0].info("cluster")["cluster_split_state"], "unsplit")

    def test_a_standby_follows_its_configuration_but_keeps_its_history(self):
        [source], stranger = self.site("--bind", "127.0.0.1", "127.0.0.2"), self.redis()
        cluster = self.cluster(0, "--replicaof", f"127.0.0.1 {source.port}")
        [node] = cluster.begin(1)

        def wait_for(**fields):
            cluster.wait(lambda: fields.items() <= node.info("replication").items(), str(fields),
                         PATIENCE_S)

        wait_for(master_link_status="up")
        catch_up(node, source)
        self.restart(cluster, node, "--replicaof", f"127.0.0.2 {source.port}")
        wait_for(master_host="127.0.0.2", master_link_status="up")
        catch_up(node, source)
        self.assertEqual(full_syncs([source]), 1)

        self.restart(cluster, node, "--replicaof", f"127.0.0.1 {stranger.port}")
        wait_for(master_port=str(stranger.port), master_link_needs_operator="1")
        self.assertEqual(node.ask("EXISTS", "token"), 1)

        self.restart(cluster, node)
        wait_for(master_port=str(source.port), master_link_status="up")
        node.call("REPLICAOF", "NO", "ONE")
        self.restart(cluster, node)
        cluster.wait(lambda: node.ask("SET", "own", "1") == "OK", "it takes writes", JOIN_S)
        self.assertIn("setting-overridden", node.ask("INFO", "conditions"))


if __name__ == "__main__":
    unittest.main()
