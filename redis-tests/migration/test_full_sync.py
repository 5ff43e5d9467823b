"""A follower that stops in the middle of a full sync, and the restore of its directories."""

from support.fixtures.replicaof import PATIENCE_S, MovingTest, info_of
from support.fixtures.restoring import Restoring
from support.harness import start_quoris, wait_until

KEYS = 400


class InterruptedLoadTest(MovingTest, Restoring):
    def stall_second_sync(self, source, nodes):
        """The second snapshot doesn't fit, so its load stops halfway."""
        with source.client() as client:
            client.call("SET", "old", 1)
            self.wait_in_line(nodes[0], source)
            for node in nodes:
                with node.client() as ours:
                    used = int(info_of(node, "memory")["used_memory"])
                    # So small a standby may take twice its maxmemory.
                    command = ("CLUSTER", "CONFIG", "LOCAL") if nodes[1:] else ("CONFIG", "SET")
                    ours.call(*command, "maxmemory", (used + 3_000_000) // 2)
            client.call("DEBUG", "POPULATE", KEYS, "key", 50_000)
            client.call("DEBUG", "CHANGE-REPL-ID")
            client.call("CLIENT", "KILL", "TYPE", "replica")
        wait_until(lambda: "OOM" in info_of(nodes[0])["master_link_problem"], "the load pauses",
                   PATIENCE_S)

    def check_restore_is_refused(self, *directories):
        target = self.server()
        words = (*self.backups(*directories), "--to", f"127.0.0.1:{target.port}")
        self.refused("middle of a REPLICAOF full sync", *words)
        self.assertIn("NOT COMPLETE", self.restore(*words, "--partial", "--dry-run"))
        self.assertNotIn("had expired", self.restore(*words, "--before-flush"))
        with target.client() as client:
            self.assertEqual(client.call("KEYS", "*"), [b"old"])

    def test_a_node(self):
        source = self.source("--enable-debug-command", "yes")
        node = self.server(start_quoris, "--appendonly", "yes",
                           "--replicaof", f"127.0.0.1 {source.port}")
        wait_until(lambda: info_of(node)["master_link_status"] == "up", "the link is up")
        self.stall_second_sync(source, [node])
        with node.client() as client:
            wait_until(lambda: not client.ask("SAVE").is_error, "a snapshot has the marker")
        node.kill()
        self.check_restore_is_refused(node.folder)
        with source.client() as admin:
            admin.call("ACL", "SETUSER", "default", "-psync")
            node.start()
            with node.client() as client:
                for command in (("GET", "old"), ("REPLICAOF", "NO", "ONE")):
                    self.assertTrue(client.ask(*command).value.startswith(b"LOADING"))
            admin.call("ACL", "SETUSER", "default", "+psync")
        wait_until(lambda: info_of(node)["master_link_status"] == "up", "it syncs", PATIENCE_S)
        with node.client() as client:
            client.call("DBSIZE")  # waits until the end of the sync is in the log
        node.kill()
        self.assertIn(f"{KEYS + 1} keys", self.restore(node.folder, "--dry-run"))

    def test_a_cluster(self):
        source = self.source("--enable-debug-command", "yes")
        cluster = self.cluster(3, "--partitions", "4")
        cluster.wait_settled()
        self.follow(cluster.nodes[0], source)
        self.stall_second_sync(source, cluster.nodes)
        self.check_restore_is_refused(*(node.data for node in cluster.nodes))
