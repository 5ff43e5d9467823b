"""Commands that redis-server 7.0.15 lacks, with the replies that newer servers gave.

newer/*.txt hold a command per line and its reply below it; redis_8_* were recorded from
redis-server 8.8, valkey_9 from valkey-server 9.1. `QUORIS_BINARY=/path/to/redis-server` plays them
to another server. What only some time shows: tests/command/hashes/field_commands_test.cc.
"""

import glob
import os
import unittest

from support.cluster import RETURN_S, ClusterTest
from support.datasets.all_types import FAR_MS
from support.datasets.expiring_fields import FIELDS, fill
from support.fixtures.saving import saves_nothing
from support.harness import ServerTest, quoris_is_oracle, wait_until
from support.power_cut import DurableTest
from support.transcript import NEWER, sections, split_line

KNOWN_S = 5.0  # from a start until each node knows what programs the others run


def text_of(reply):
    return reply.raw.decode("latin-1").replace("\r\n", " ").rstrip(" ")


class Replies(ServerTest):
    def check(self, name):
        differences = []
        for title, commands in sections(os.path.join(NEWER, name)):
            self.client.ask("FLUSHALL")
            for line, wanted in commands:
                answered = text_of(self.client.ask(*split_line(line)))
                if answered != wanted:
                    differences.append(f"{title}: {line}\n  wanted   {wanted}\n"
                                       f"  answered {answered}")
        self.assertEqual(differences, [], "\n".join(differences))

    def test_every_file_has_a_test(self):
        names = {os.path.basename(path)[:-4] for path in glob.glob(os.path.join(NEWER, "*.txt"))}
        self.assertEqual(names, {"redis_8_fields", "redis_8_stream_lag", "redis_8_strings",
                                 "redis_8_counters", "redis_8_streams", "redis_8_producers",
                                 "valkey_9"})

    def test_fields_that_expire(self):
        self.check("redis_8_fields.txt")

    def test_strings_on_a_condition(self):
        self.check("redis_8_strings.txt")

    def test_lag_of_a_stream_group_after_trimming_and_deleting(self):
        self.check("redis_8_stream_lag.txt")

    def test_msetex_increx_and_bitop(self):
        self.check("redis_8_counters.txt")

    def test_deleting_releasing_and_claiming_stream_entries(self):
        self.check("redis_8_streams.txt")

    def test_idempotent_producers(self):
        # Redis 8.8 always shows the fields, and refuses this setting.
        self.client.ask("CONFIG", "SET", "stream-idmp-always-show", "yes")
        self.check("redis_8_producers.txt")
        self.client.ask("CONFIG", "SET", "stream-idmp-always-show", "no")

    def test_what_valkey_has(self):
        self.check("valkey_9.txt")


def field_contents(client):
    found = {}
    for key in ("small", "large"):
        names = sorted(client.call("HKEYS", key))
        found[key] = list(zip(names, client.call("HMGET", key, *names),
                              client.call("HPEXPIRETIME", key, "FIELDS", len(names), *names)))
    return found


@unittest.skipIf(quoris_is_oracle(), "other servers keep their data in other ways")
class Kept(DurableTest):
    def start(self, *arguments):
        self.start_server(*arguments, power_cuts=False)
        self.client = self.connect()

    def start_again(self):
        self.kill_server()
        self.restart_server()
        self.client = self.connect()

    def test_fields_and_their_times_outlive_the_server(self):
        self.start("--appendonly", "yes", "--appendfsync", "always")
        fill(self.client)
        wait_until(lambda: self.client.call("HEXISTS", "small", "5") == 0, "a field is gone")
        wanted = field_contents(self.client)
        self.assertEqual(len(wanted["small"]), 19)
        self.assertEqual(len(wanted["large"]), FIELDS - 2)
        self.start_again()
        self.assertEqual(field_contents(self.client), wanted)
        self.client.call("BGSAVE")
        wait_until(lambda: saves_nothing(self.client), "it is saved", 30)
        self.client.call("HPEXPIREAT", "large", FAR_MS + 1, "FIELDS", 2, "1", "2")
        wanted = field_contents(self.client)
        self.start_again()
        self.assertEqual(field_contents(self.client), wanted)

    def test_what_nobody_asks_for_goes_as_well(self):
        self.start()
        self.client.call("HSET", "h", "a", "1", "b", "2")
        self.client.call("HPEXPIRE", "h", 30, "FIELDS", 2, "a", "b")
        wait_until(lambda: self.client.call("DBSIZE") == 0, "the hash is gone")
        self.assertIn(b"expired_subkeys:2", self.client.call("INFO", "stats"))
        self.assertIn(b"expired_fields:2", self.client.call("INFO", "stats"))


@unittest.skipIf(quoris_is_oracle(), "a cluster of Redis is not built by flags")
class InCluster(ClusterTest):
    def test_fields_and_their_times_outlive_a_primary(self):
        cluster = self.cluster(3)
        cluster.wait(lambda: all(self.takes_times(node) for node in cluster.nodes),
                     "fields that expire are taken", KNOWN_S)
        with cluster.nodes[0].client() as client:
            fill(client)
            wait_until(lambda: client.call("HEXISTS", "small", "5") == 0, "the first field is gone")
            wanted = field_contents(client)
        name = dict(cluster.nodes[0].ask("RING", "KEY", "large"))["primary"].split()[0]
        primary = next(node for node in cluster.nodes if node.name == name)
        primary.kill()
        for node in cluster.others(primary):
            cluster.wait(lambda node=node: self.answers(node), "the next primary answers", RETURN_S)
            with node.client() as client:
                self.assertEqual(field_contents(client), wanted)
        with cluster.others(primary)[0].client() as client:
            client.call("HPEXPIRE", "small", 20, "FIELDS", 2, "1", "2")
            wait_until(lambda: client.call("HLEN", "small") == 17, "the next primary lets them go")
            wanted = field_contents(client)
        primary.begin()
        cluster.wait_agreed(3)
        for node in cluster.nodes:
            cluster.wait(lambda node=node: self.answers(node), "it answers again", RETURN_S)
            with node.client() as client:
                self.assertEqual(field_contents(client), wanted)

    def takes_times(self, node):
        with node.client() as client:
            return not client.ask("HSETEX", "first", "EX", 100, "FIELDS", 1, "a", "b").is_error

    def answers(self, node):
        with node.client() as client:
            return not any(client.ask("HLEN", key).is_error for key in ("small", "large"))


del ServerTest, DurableTest, ClusterTest

if __name__ == "__main__":
    unittest.main()
