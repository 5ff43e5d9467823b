"""A node that ran standalone, as the package's service does, joins only if it holds no data."""

import glob
import os
import pathlib

from support.cluster import FORM_S, ClusterTest
from support.harness import start_quoris, wait_until

INDEX = ("FT.CREATE", "titles", "SCHEMA", "title", "TEXT")
LIBRARY = ("FUNCTION", "LOAD", "#!lua name=one\nredis.register_function('f', function() end)")


def data_files(directory):
    return {path.name: path.read_bytes() for pattern in ("*.qlog", "*.qsnp", "quoris.functions")
            for path in pathlib.Path(directory).glob(pattern)}


class FormerStandalone(ClusterTest):
    def run_standalone(self, node, *commands, appendonly="yes", crashes=False):
        server = start_quoris("--dir", node.data, "--appendonly", appendonly,
                              "--appendfsync", "always", "--save", "3600 1")
        self.addCleanup(server.stop)
        with server.client() as client:
            for command in commands:
                client.call(*command)
        if crashes:
            server.kill()
        server.stop()

    def check_refused(self, node):
        before = data_files(node.data)
        status, output = node.run_to_the_end()
        self.assertEqual(status, 1)
        self.assertIn("must be empty to join", output)
        self.assertEqual(data_files(node.data), before)

    def test_nodes_without_data_form_a_cluster_and_keep_their_old_files(self):
        cluster = self.cluster(0, "--bootstrap-expect", "3", "--aclfile", "users.acl")
        unused, emptied, interrupted = nodes = [cluster.add() for _ in range(3)]
        self.run_standalone(unused)
        self.run_standalone(emptied, ("SET", "old", "1"), INDEX, LIBRARY, ("FLUSHALL",),
                            ("FUNCTION", "FLUSH"), crashes=True)
        self.run_standalone(interrupted, ("SET", "old", "1"), ("DEL", "old"))
        before = [data_files(node.data) for node in nodes]
        # A crash has interrupted the move.
        pathlib.Path(interrupted.data, "quoris.set-aside").touch()
        os.renames(f"{interrupted.data}/quoris.manifest",
                   f"{interrupted.data}/set-aside/quoris.manifest")
        for node in nodes:
            pathlib.Path(node.data, "users.acl").write_text(
                "user default on nopass ~* &* +@all\nuser shop on\n", encoding="ascii")
            node.seeds = [each.cluster_address for each in nodes]
            node.begin()
        cluster.wait_agreed(3, FORM_S)
        cluster.wait(lambda: unused.ask("SET", "new", "1") == "OK", "a write succeeds", FORM_S)
        self.assertEqual(interrupted.terminate(), 0)
        interrupted.begin()
        for node, files in zip(nodes, before):
            cluster.wait(lambda: node.ask("KEYS", "*") == ["new"], "it serves the key", FORM_S)
            self.assertIn("shop", node.ask("ACL", "USERS"))
            self.assertEqual(data_files(f"{node.data}/set-aside"), files)
            self.assertNotIn("quoris.set-aside", os.listdir(node.data))

    def test_a_founder_brings_its_stored_users(self):
        cluster = self.cluster(0, "--user", "revoked on >a", "--bootstrap-expect", "1")
        node = cluster.add()
        server = start_quoris("--dir", node.data, "--appendonly", "yes", "--user", "revoked on >a")
        self.addCleanup(server.stop)
        with server.client() as client:
            client.call("ACL", "DELUSER", "revoked")
            client.call("ACL", "SETUSER", "shop", "on", ">a")
        server.stop()
        node.begin()
        cluster.wait(lambda: node.ask("SET", "new", "1") == "OK", "a write succeeds", FORM_S)
        self.assertEqual(node.ask("ACL", "USERS"), ["default", "shop"])

    def test_a_node_with_any_data_is_refused(self):
        cluster = self.cluster()
        cluster.add()
        for commands in ([("SET", "key", "1")], [("SELECT", 9), ("SET", "key", "1")], [INDEX],
                         [LIBRARY]):
            for crashes in (False, True):
                with self.subTest(commands[0][0], crashes=crashes):
                    node = cluster.add()
                    self.run_standalone(node, *commands, crashes=crashes)
                    self.check_refused(node)

    def test_functions_that_a_cluster_cannot_take_stop_its_bootstrap(self):
        cluster = self.cluster()
        node = cluster.add()
        huge = f"#!lua name=huge\n--{'x' * 600_000}\nredis.register_function('h', function() end)"
        self.run_standalone(node, LIBRARY, ("FUNCTION", "LOAD", huge))
        before = data_files(node.data)
        status, output = node.run_to_the_end()
        self.assertEqual(status, 1)
        self.assertIn("the limits are 524288", output)
        self.assertEqual(data_files(node.data), before)
        self.run_standalone(node, ("FUNCTION", "DELETE", "huge"))
        node.begin()
        cluster.wait(lambda: "'one'" in str(node.ask("FUNCTION", "LIST")), "the rest", FORM_S)

    def test_an_empty_standby_is_refused(self):
        cluster = self.cluster()
        _, node = cluster.add(), cluster.add()
        source = start_quoris()
        self.addCleanup(source.stop)
        standby = start_quoris("--dir", node.data, "--appendonly", "yes")
        self.addCleanup(standby.stop)
        with standby.client() as client:
            client.call("REPLICAOF", "127.0.0.1", source.port)
        wait_until(lambda: "quoris.role" in os.listdir(node.data), "the role is stored")
        standby.stop()
        self.check_refused(node)

    def test_a_damaged_snapshot_does_not_count_as_empty(self):
        cluster = self.cluster()
        _, node = cluster.add(), cluster.add()
        self.run_standalone(node, ("SAVE",), ("SET", "key", "1"), ("SAVE",), appendonly="no",
                            crashes=True)
        newest = max(glob.glob(f"{node.data}/*.qsnp"), key=os.path.getsize)
        os.truncate(newest, os.path.getsize(newest) - 1)
        self.check_refused(node)


del ClusterTest
