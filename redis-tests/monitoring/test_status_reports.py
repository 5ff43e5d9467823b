"""What the console reads from STATUS: followers, each node's disk use, and the key counts."""

import json
import unittest

from support.fixtures.tools import ToolTest, url
from support.following import PATIENCE_S, FollowingTest, call, follow
from support.harness import start_quoris, wait_until


def follower_names(server):
    return [follower["name"] for follower in json.loads(call(server, "STATUS"))["followers"]]


def disks_in(reply):
    return {node["id"]: node["disk"] for node in json.loads(reply)["nodes"]}


class StatusReports(ToolTest, FollowingTest):
    NODES = 3

    def wait_for_event(self, server, text):
        def events():
            history = json.loads(call(server, "STATUS", "HISTORY"))
            return [event["text"] for event in history["events"]]
        wait_until(lambda: text in events(), text, PATIENCE_S)

    def test_every_node_names_the_standbys_and_backups(self):
        nodes = self.site("--cluster-name", "east")
        standby = start_quoris("--node-id", "west")
        self.addCleanup(standby.stop)
        follow(standby, nodes[0])
        directory = str(self.folder / "nightly copy")
        self.start_tool("backup", "--follow", "--from", url(nodes[1]), directory)
        for node in nodes:
            wait_until(lambda node=node: set(follower_names(node)) == {"west", directory[:128]},
                       "both names", PATIENCE_S)
        said = self.await_status(nodes[2], f'follower "west" at 127.0.0.1:{standby.port}: ')
        self.assertIn(f'follower "{directory[:128]}" at 127.0.0.1: '.encode(), said)
        self.wait_for_event(nodes[2], f'The follower "west" at 127.0.0.1:{standby.port} connected.')
        follow(nodes[0], self.target)
        self.assertEqual(set(follower_names(self.target)), {"east"})

    def test_every_node_has_the_key_counts_and_the_age_of_a_remote_backup(self):
        nodes = self.site()
        call(nodes[0], "MSET", "a", 1, "b", 2)
        call(nodes[0], "MOVE", "b", 3)
        backup = self.raw_follower(nodes[1])
        backup.psync()
        counts = {"complete": True,
                  "databases": [{"number": 0, "keys": 1}, {"number": 3, "keys": 1}]}
        for node in nodes:
            wait_until(lambda node=node: json.loads(call(node, "STATUS", "KEYS")) == counts,
                       "the counts", PATIENCE_S)
        for word, awaits_upload in ("remote-wait", True), ("remote-lag", False):
            backup.send("REPLCONF", "ACK", 0, "backup-held", 0, word, 42)
            for node in nodes:
                wait_until(lambda node=node, awaits=awaits_upload: [(42, awaits)] == [
                    (each["remote_lag_s"], each["awaits_upload"])
                    for each in json.loads(call(node, "STATUS"))["followers"]],
                    "the age", PATIENCE_S)

    def test_every_node_remembers_a_backup_until_it_is_forgotten(self):
        first, second, third = self.site()
        backup = self.start_tool("backup", "--follow", "--from", url(first), self.backup)
        forget = ("backup", "--forget", self.backup, "--from", url(second))
        self.await_status(third, f'backup "{self.backup}": restorable to ')
        backup.kill()

        def ages(node):
            return [each["restorable_s"] for each in json.loads(call(node, "STATUS"))["backups"]]
        wait_until(lambda: ages(second) > [5], "it ages", PATIENCE_S)
        self.quoris(*forget)
        wait_until(lambda: ages(first) == ages(third) == [], "it is forgotten", PATIENCE_S)
        self.quoris(*forget, status=1, says="no backup has this name")

    def test_a_name_is_optional_and_may_be_any_bytes(self):
        for words in (), ("name", b'a"\r\n\xff'), ("name", "n" * 1000):
            follower = self.raw_follower(self.target)
            self.assertRegex(follower.ask("REPLCONF", "quoris", 1, *words), r"^\+QUORIS")
            follower.psync()
        self.assertEqual(follower_names(self.target), [None, 'a"\r\n\ufffd', "n" * 128])
        self.wait_for_event(self.target, r'The follower "a\"\r\n\xff" at 127.0.0.1 connected.')

    def test_a_node_gathers_the_disk_use_of_those_that_answer(self):
        first, second, third = self.site()
        call(first, "SET", "key", "v" * 100_000)

        def logs():
            disks = disks_in(call(second, "STATUS", "DISKS"))
            return {name for name, disk in disks.items()
                    if disk and disk["log"] > 100_000 and disk["available"] > 0}
        wait_until(lambda: logs() == {first.name, second.name, third.name}, "all logs", PATIENCE_S)
        third.kill()
        wait_until(lambda: logs() == {first.name, second.name}, "two logs", PATIENCE_S)
        with second.client() as client:
            client.call("MULTI")
            client.call("STATUS", "DISKS")
            self.assertEqual(list(disks_in(client.call("EXEC")[0])), [second.name])
            self.assertEqual(client.raw("STATUS", "DISKS", "ALL"), b"-ERR syntax error\r\n")
        self.assertEqual(len(disks_in(call(self.target, "STATUS", "DISKS"))), 1)


if __name__ == "__main__":
    unittest.main()
