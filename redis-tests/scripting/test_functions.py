"""Functions outlive the server, and a cluster has them on every node."""

import os
import unittest

from support.cluster import ClusterTest
from support.harness import free_port, quoris_is_oracle, start_quoris, wait_until

KNOWN_S = 2.0  # another node takes a map over


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis keeps functions in its dumps")


def library(name, value, size=0):
    return (f"#!lua name={name}\n-- {'x' * size}\n"
            f"redis.register_function('{name}', function() return '{value}' end)")


class Kept(unittest.TestCase):
    def setUp(self):
        self.server = start_quoris()
        self.addCleanup(self.server.stop)
        self.file = os.path.join(self.server.folder, "quoris.functions")

    def ask(self, *words):
        with self.server.client() as client:
            return client.ask(*words)

    def start_again(self):
        self.server.kill()
        self.assertTrue(self.server._start_on_port(), self.server.output())

    def test_a_library_is_there_after_a_kill(self):
        self.assertFalse(os.path.exists(self.file))
        self.assertEqual(self.ask("FUNCTION", "LOAD", library("a", 1)).value, b"a")
        self.assertEqual(self.ask("FUNCTION", "LOAD", library("b", 2)).value, b"b")
        self.assertEqual(self.ask("FUNCTION", "LOAD", "REPLACE", library("a", 3)).value, b"a")
        self.start_again()
        self.assertEqual(self.ask("FCALL", "a", "0").value, b"3")
        self.assertEqual(self.ask("FUNCTION", "DELETE", "a").value, b"OK")
        self.start_again()
        self.assertTrue(self.ask("FCALL", "a", "0").is_error)
        self.assertEqual(self.ask("FCALL", "b", "0").value, b"2")
        self.assertEqual(self.ask("FUNCTION", "FLUSH").value, b"OK")
        self.start_again()
        self.assertEqual(self.ask("FUNCTION", "LIST").value, [])

    def test_an_unchanged_library_is_not_written_again(self):
        self.ask("FUNCTION", "LOAD", library("a", 1))
        os.utime(self.file, (0, 0))
        self.assertEqual(self.ask("FUNCTION", "LOAD", "REPLACE", library("a", 1)).value, b"a")
        self.assertEqual(os.stat(self.file).st_mtime, 0)

    def test_a_damaged_file_is_said_and_kept(self):
        self.ask("FUNCTION", "LOAD", library("a", 1))
        self.server.kill()
        with open(self.file, "r+b") as file:
            file.write(b"garbage")
        self.assertTrue(self.server._start_on_port(), self.server.output())
        self.assertIn("quoris.functions is damaged", self.server.output())
        self.assertTrue(os.path.exists(self.file + ".damaged"))
        self.assertEqual(self.ask("FUNCTION", "LOAD", library("a", 2)).value, b"a")


class Founder(unittest.TestCase):
    def test_a_cluster_has_the_functions_of_the_node_that_founds_it(self):
        server = start_quoris()
        self.addCleanup(server.stop)
        with server.client() as client:
            client.ask("FUNCTION", "LOAD", library("a", 1, 30_000))
        server.arguments = [*server.arguments, "--node-id", "n1", "--cluster-port",
                            str(free_port()), "--bootstrap-expect", "1"]
        for _ in range(2):
            server.kill()
            self.assertTrue(server._start_on_port(), server.output())
            with server.client() as client:
                wait_until(lambda: client.ask("FCALL", "a", "0").value == b"1", "it is there",
                           KNOWN_S)
            self.assertFalse(os.path.exists(os.path.join(server.folder, "quoris.functions")))


class EveryNode(ClusterTest):
    def test_functions_are_on_every_node_also_on_one_that_joins_later(self):
        cluster = self.cluster(3)
        first, second, third = cluster.nodes
        self.assertEqual(first.ask("FUNCTION", "LOAD", library("a", 1)), "a")
        # In several pieces of the map.
        self.assertEqual(second.ask("FUNCTION", "LOAD", library("b", 2, 30_000)), "b")
        self.assertEqual(second.ask("FUNCTION", "LOAD", "REPLACE", library("a", 3)), "a")

        def all_say(name, value):
            return all(node.reply("FCALL", name, "1", key) == f"$1\r\n{value}\r\n"
                       for node in cluster.up for key in ("x", "y", "z"))

        cluster.wait(lambda: all_say("a", "3") and all_say("b", "2"), "all know them", KNOWN_S)
        self.assertIn("already exists", first.reply("FUNCTION", "LOAD", library("a", 4)))
        self.assertIn("512 KiB", first.reply("FUNCTION", "LOAD", library("big", 4, 600_000)))
        cluster.add().begin()
        cluster.wait_agreed(4)
        cluster.wait(lambda: all_say("a", "3") and all_say("b", "2"), "the fourth does", KNOWN_S)
        third.kill()
        cluster.wait(lambda: first.reply("FUNCTION", "DELETE", "b") == "+OK\r\n", "it is gone", 10)
        cluster.wait(lambda: all("not found" in node.reply("FCALL", "b", "0")
                                 for node in cluster.up), "all have forgotten it", KNOWN_S)
        third.begin()
        cluster.wait_agreed(4)
        cluster.wait(lambda: all_say("a", "3") and "not found" in third.reply("FCALL", "b", 0),
                     "a node that comes back has the same", KNOWN_S)


if __name__ == "__main__":
    unittest.main()
