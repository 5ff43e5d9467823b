"""Random JSON commands against a naive model: on one node through restarts, and on every replica
of a cluster. RANDOM_SEED chooses other commands, and RANDOM_ROUNDS more of them."""

import os
import unittest

from support.cluster import KNOWN_S, RETURN_S, ClusterTest
from support.fixtures.saving import LOG, saves_nothing
from support.generators.json_model import is_reply
from support.generators.random_json import KEYS, RandomJson
from support.harness import quoris_is_oracle, start_quoris, wait_until

SEED = int(os.environ.get("RANDOM_SEED", "1"))
ROUNDS = int(os.environ.get("RANDOM_ROUNDS", "4"))
WIDTH = 1500  # makes documents of about 50 KB
SHOWN = 600  # characters of a value in a failure


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("the oracle lacks these commands")


def documents_at(server):
    with server.client() as client:
        return client.ask("JSON.MGET", *KEYS, ".").plain()


class ModelTest(ClusterTest):
    def run_commands(self, client, session, count):
        for _ in range(count):
            words, expected = session.step()
            before, reply = client.pipeline([("JSON.GET", words[1]), words] if not session.width
                                            else [("PING",), words])
            if not is_reply(expected, reply):
                self.fail("\n".join(f"{name}: {value!r:.{SHOWN}}" for name, value in (
                    ("document", before), ("command", words), ("reply", reply),
                    ("expected", expected))))
        self.assertTrue(client.call("JSON.MGET", *KEYS, ".") == session.expected_documents(),
                        "the documents differ from the model's")


class OneNode(ModelTest):
    def check(self, protocol, width, count):
        server = start_quoris(*LOG[:2])
        self.addCleanup(server.stop)
        session = RandomJson(SEED * 10 + protocol, protocol, width)
        for number in range(ROUNDS):
            with server.client(protocol) as client:
                if number % 2 == 1:  # the log goes on over a snapshot that is being written
                    client.call("BGSAVE")
                self.run_commands(client, session, count)
                wait_until(lambda client=client: saves_nothing(client), "it is saved")
                client.call("WAITAOF", 1, 0, 0)
            server.kill()
            server.start()
            wait_until(lambda: documents_at(server) == session.expected_documents(),
                       "the documents are loaded")

    def test_small_documents_in_resp2(self):
        self.check(2, 0, 600)

    def test_small_documents_in_resp3(self):
        self.check(3, 0, 600)

    def test_large_documents_in_resp2(self):
        self.check(2, WIDTH, 80)

    def test_large_documents_in_resp3(self):
        self.check(3, WIDTH, 80)


class ThreeNodes(ModelTest):
    def check_replicas(self, cluster, session):
        """At ONE, each node answers from its own replica."""
        expected = session.expected_documents()
        for node in cluster.up:
            cluster.wait(lambda node=node: expected == [
                node.call("CONSISTENCY", "ONE", "JSON.GET", key) for key in KEYS],
                f"{node.name} has the model's documents", RETURN_S)

    def test_all_replicas_agree_with_the_model_also_after_an_absence(self):
        cluster = self.cluster(3, "--partitions", "16")
        cluster.wait(lambda: cluster.nodes[0].ask("JSON.MSET", "a", "$", 1, "b", "$", 2),
                     "JSON is accepted", KNOWN_S)
        session = RandomJson(SEED, 3, WIDTH)
        absent = cluster.primary_of(KEYS[0])
        with cluster.others(absent)[0].client(3) as client:
            self.run_commands(client, session, 25 * ROUNDS)
            self.check_replicas(cluster, session)
            absent.kill()
            self.run_commands(client, session, 15 * ROUNDS)
            absent.begin()
            self.run_commands(client, session, 15 * ROUNDS)
        cluster.wait_agreed(3)
        self.check_replicas(cluster, session)


del ModelTest, ClusterTest

if __name__ == "__main__":
    unittest.main()
