"""Accidents in a data directory: files deleted under a running node, and tools run under sudo."""

import glob
import os
import subprocess
import unittest

from support.cluster import RETURN_S, ClusterTest
from support.harness import QUORIS, quoris_is_oracle, wait_until
from support.power_cut import DurableTest

LIBRARY = "#!lua name=kept\nredis.register_function('seven', function() return 7 end)"
SERVICE_USER = 6379


def files_in(directory):
    return glob.glob(os.path.join(directory, "*"))


def empty(directory):
    for path in files_in(directory):
        if not path.endswith(".tmp"):
            os.remove(path)


@unittest.skipIf(quoris_is_oracle(), "Redis has other files")
class Standalone(DurableTest):
    def test_a_snapshot_restores_an_emptied_directory(self):
        self.start_server("--appendonly", "yes", power_cuts=False)
        client = self.connect()
        client.call("FUNCTION", "LOAD", LIBRARY)
        client.call("INCR", "count")
        empty(os.path.join(self.server.folder, "data"))
        wait_until(lambda: not client.ask("SAVE").is_error, "a snapshot is saved", 30)
        client.call("INCR", "count")
        self.kill_server()
        self.restart_server()
        client = self.connect()
        self.assertEqual(client.call("INCR", "count"), 3)
        self.assertEqual(client.call("FCALL", "seven", 0), 7)


@unittest.skipIf(quoris_is_oracle(), "Redis has other files")
class Member(ClusterTest):
    def test_a_stop_restores_an_emptied_directory(self):
        cluster = self.cluster(1)
        node = cluster.nodes[0]
        node.call("SADD", "set", "a")
        empty(node.data)
        self.assertEqual(node.terminate(), 0)
        subprocess.run([QUORIS, "check", node.data], check=True, capture_output=True)
        node.begin(bare=True)
        cluster.wait_agreed(1)
        cluster.wait(lambda: node.reply("SCARD", "set") == ":1\r\n", "the key is back", RETURN_S)

    @unittest.skipUnless(os.geteuid() == 0, "changing a file's owner needs root")
    def test_recover_keeps_the_owner_of_the_files(self):
        node = self.cluster(1).nodes[0]
        self.assertEqual(node.terminate(), 0)
        os.remove(os.path.join(node.data, "LOCK"))
        for path in files_in(node.data):
            os.chown(path, SERVICE_USER, SERVICE_USER)
        subprocess.run([QUORIS, "recover", "--new-cluster", node.data], check=True,
                       capture_output=True)
        self.assertEqual({os.stat(path).st_uid for path in files_in(node.data)}, {SERVICE_USER})
