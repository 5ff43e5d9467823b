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

    def test_repair_now_rewrites_damaged_files(self):
        self.start_server("--appendonly", "yes", "--appendfsync", "always", power_cuts=False)
        client = self.connect()
        client.call("FUNCTION", "LOAD", LIBRARY)
        client.call("SET", "key", "seventy")
        data = os.path.join(self.server.folder, "data")
        for path in [*glob.glob(data + "/log-*.qlog"), data + "/quoris.functions"]:
            with open(path, "r+b") as file:
                if file.seek(max(file.read().find(b"seven"), 0)):
                    file.write(b"SEVEN")
        self.assertEqual(client.call("REPAIR", "NOW"), 0)
        wait_until(lambda: glob.glob(data + "/snapshot-*.qsnp"), "a snapshot replaces the log", 30)
        wait_until(lambda: b"files-missing" not in client.ask("INFO", "conditions").raw,
                   "it is complete", 30)
        self.kill_server()
        self.restart_server()
        client = self.connect()
        self.assertEqual(client.call("GET", "key"), b"seventy")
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
