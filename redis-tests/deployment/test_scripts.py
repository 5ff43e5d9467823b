"""What scripts/cluster says and obeys. Its build is left out: it runs the binary under test."""

import json
import os
import subprocess
import threading
import unittest
import urllib.request

from support import harness
from support.fixtures.built_clone import built_clone, free_base_port
from support.fixtures.slots_ports import listed_ports
from support.resp import Client

SAID_S = 30


@unittest.skipIf(harness.quoris_is_oracle(), "the script runs Quoris")
class ClusterScript(unittest.TestCase):
    def setUp(self):
        self.folder = built_clone(self.addCleanup)
        self.port = str(free_base_port())

    def start(self, count, *options, password=""):
        script = subprocess.Popen(
            [os.path.join(self.folder, "scripts/cluster"), str(count), "--base-port", self.port,
             "--dir", os.path.join(self.folder, "data"), *options],
            env={**harness.clean_environment(), "REDISCLI_AUTH": password},
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.addCleanup(self.end, script)
        return script

    def end(self, script):
        if script.returncode is None:
            script.terminate()
            script.communicate()

    def hear(self, script, text):
        """Waits until the script says this."""
        patience = threading.Timer(SAID_S, script.terminate)
        patience.start()
        said = []
        for line in script.stdout:
            said.append(line)
            if text in line:
                break
        patience.cancel()
        self.assertIn(text, "".join(said))

    def tell(self, script, line, answer):
        print(line, file=script.stdin, flush=True)
        self.hear(script, answer)

    def ask(self, number, *words):
        """The reply of a node; None: nobody listens."""
        try:
            with Client(("127.0.0.1", int(self.port) + number - 1)) as client:
                return client.ask(*words).value
        except ConnectionError:
            return None

    def test_slots_ports_are_numbered_like_the_others(self):
        first = int(self.port) + 100
        self.hear(self.start(2, "--slots-port", str(first)), f"redis-cli -c -p {first}")
        wanted = {first, first + 1}, {first + 1000, first + 1001}
        harness.wait_until(lambda: listed_ports(first) == wanted, "the ports are listed")

    def test_without_sentinel_ports_the_nodes_show_a_cluster(self):
        self.hear(self.start(1, "--sentinel-port", "0"), "ready: 1 nodes")
        self.assertIn(b"redis_mode:cluster", self.ask(1, "INFO", "server"))

    def test_a_start_without_a_majority_says_whom_it_waits_for(self):
        script = self.start(3)
        self.hear(script, "ready: 3 nodes")
        self.end(script)
        self.hear(self.start(1), "waiting for node2 node3:")

    def test_a_cluster_with_a_password_starts_again(self):
        script = self.start(1)
        self.hear(script, "ready: 1 nodes")
        self.assertEqual(self.ask(1, "ACL", "SETUSER", "default", ">pä$s"), b"OK")
        self.end(script)
        for password, said in (("", "set REDISCLI_AUTH"), ("wrong", "set REDISCLI_AUTH"),
                               ("pä$s", "ready: 1 nodes")):
            script = self.start(1, password=password)
            self.hear(script, said)
            self.end(script)

    def test_nodes_are_killed_stopped_and_started_by_typed_lines(self):
        script = self.start(3)
        self.hear(script, "ready: 3 nodes")
        http_port = int(self.port) + 2000
        self.hear(script, f"Console: http://127.0.0.1:{http_port}/")
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://127.0.0.1:{http_port + 2}/admin/status") as answer:
            self.assertEqual(json.load(answer)["node"], "node3")
        self.assertEqual(self.ask(1, "SET", "greeting", "hello"), b"OK")
        self.tell(script, "kill 4", "the number of a node: 1 to 3")
        self.tell(script, "start 2", "node2 is already running")
        for word, number in (("kill", 2), ("stop", 3)):
            self.tell(script, f"{word} {number}", f"node{number} has exited")
            self.assertIsNone(self.ask(number, "PING"))
            with open(os.path.join(self.folder, f"data/node{number}.log"), encoding="utf-8") as log:
                self.assertEqual("SIGTERM" in log.read(), word == "stop")
            self.tell(script, f"start {number}", f"node{number} started")
            harness.wait_until(lambda each=number: self.ask(each, "GET", "greeting") == b"hello",
                               "it serves again", SAID_S)


if __name__ == "__main__":
    unittest.main()
