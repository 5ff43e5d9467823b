"""`quoris probe`, and a node whose address appears after its start."""

import subprocess
import unittest

from support import namespaces
from support.cluster import DOWN_S, FORM_S, ClusterTest, Node
from support.harness import QUORIS, quoris_is_oracle, start_quoris, wait_until
from support.tls_server import Certificates, TlsServer


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no probe")


def probe(*words, prefix=()):
    """Returns the exit status and the output."""
    done = subprocess.run([*prefix, QUORIS, "probe", *map(str, words)], capture_output=True,
                          text=True, timeout=60, check=False)
    return done.returncode, done.stdout


def passes(kind, node):
    return probe(kind, node.pid)[0] == 0


class Probe(ClusterTest):
    def test_it_needs_no_port_certificate_or_password(self):
        certificates = Certificates()
        self.addCleanup(certificates.remove)
        certificates.make("server", by="ca")
        node = TlsServer(certificates, "--port", "0", "--requirepass", "secret")
        self.addCleanup(node.stop)
        wait_until(lambda: passes("ready", node), "it is ready")
        self.assertEqual(probe("live", node.pid), (0, f"process {node.pid}: ready\n"))
        self.assertEqual(probe("alive", node.pid), (1, ""))
        node.kill()
        self.assertEqual(probe(node.pid), (1, f"process {node.pid}: not running\n"))

    def test_a_node_that_runs_an_endless_script_is_live(self):
        node = start_quoris("--busy-reply-threshold", "50")
        self.addCleanup(node.stop)
        self.addCleanup(node.kill)
        with node.client() as client:
            client.send("EVAL", "while true do end", 0)
            wait_until(lambda: "script" in probe("ready", node.pid)[1], "it names the script")
            self.assertEqual((passes("live", node), passes("ready", node)), (True, False))

    def test_only_a_frozen_node_is_not_live(self):
        cluster = self.cluster(3)
        cluster.wait_settled()
        first, second, third = cluster.nodes
        third.hold()
        self.assertEqual(probe("live", third.pid), (1, f"process {third.pid}: no answer\n"))
        cluster.wait(lambda: passes("ready", first), "a survivor is ready", DOWN_S)
        second.kill()
        cluster.wait(lambda: not passes("ready", first), "it misses its majority", DOWN_S)
        self.assertTrue(passes("live", first))

    def test_a_node_waits_for_its_address(self):
        if reason := namespaces.why_not():
            self.skipTest(reason)
        network = namespaces.Network()
        self.addCleanup(network.remove)
        place = network.plug_in()
        address = (f"{place.address}/24", "dev", "eth0")
        namespaces.ip("-n", place.namespace, "address", "del", *address)

        def ask(kind):
            return probe(kind, prefix=place.command)

        self.assertEqual(ask("live"), (1, "no node is running\n"))
        node = Node("late", place=place)
        self.addCleanup(node.remove)
        node.begin()
        wait_until(lambda: place.address in ask("live")[1], "it waits", FORM_S)
        self.assertEqual((ask("live")[0], ask("ready")[0]), (0, 1))
        self.assertIn("correct `bind`", node.output())
        namespaces.ip("-n", place.namespace, "address", "add", *address)
        wait_until(lambda: ask("ready")[0] == 0, "it is ready", FORM_S)
        self.assertEqual(node.ask("SET", "key", "value"), "OK")


del ClusterTest
