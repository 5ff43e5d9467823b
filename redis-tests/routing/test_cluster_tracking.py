"""Clients that keep values (CLIENT TRACKING) on three real nodes, also when one is killed."""

import random
import time
import unittest

from support.cluster import SHARDED, ClusterTest
from support.harness import quoris_is_oracle

TOLD_S = 1.0       # a change reaches every node
FAILOVER_S = 10.0  # another node leads, and clients know it
KEYS = 60


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("a cluster of Redis is not built by flags")


class KeepingClient:
    """Reads each key once, until it is told that the key has changed."""

    def __init__(self, node, *options):
        self.client = node.client(3)
        self.kept = {}
        self.drops = 0
        assert self.client.call("CLIENT", "TRACKING", "ON", *options) == b"OK"

    def close(self):
        self.client.close()

    def listen(self):
        """Takes what has come."""
        self.client.call("PING")
        for push in self.client.pushes:
            what, keys = push.plain()
            assert what == b"invalidate", push
            if keys is None:
                self.kept.clear()
                self.drops += 1
            else:
                for key in keys:
                    self.kept.pop(key.decode(), None)
        self.client.pushes.clear()

    def get(self, key):
        """The value, or None if nobody could say."""
        self.listen()
        if key not in self.kept:
            reply = self.client.ask("GET", key)
            if reply.is_error:
                return None
            # A message that came before the reply may be about an older change: then the key is
            # read again.
            if not self.client.pushes:
                self.kept[key] = reply.value
        return self.kept.get(key)


class Tracking(ClusterTest):
    def keeping(self, node, *options):
        client = KeepingClient(node, *options)
        self.addCleanup(client.close)
        return client

    def key_of_each_primary(self, cluster):
        return list({cluster.primary_of(key): key for key in map(str, range(64))}.values())

    def wait_forgotten(self, cluster, reader, key):
        def is_gone():
            reader.listen()
            return key not in reader.kept

        cluster.wait(is_gone, f"{key} is told as changed", TOLD_S)

    def test_changes_are_told_whoever_makes_them(self):
        cluster = self.cluster(3)
        readers = [self.keeping(node) for node in cluster.nodes]
        all_keys = self.keeping(cluster.nodes[0], "BCAST")
        quiet = self.keeping(cluster.nodes[0], "NOLOOP")
        for key in self.key_of_each_primary(cluster):
            for writer in cluster.nodes:
                for reader in readers:
                    reader.get(key)
                    self.assertIn(key, reader.kept)
                all_keys.kept[key] = b"old"
                self.assertEqual(writer.ask("SET", key, writer.name), "OK")
                for reader in (*readers, all_keys):
                    self.wait_forgotten(cluster, reader, key)
                self.assertEqual(readers[0].get(key), writer.name.encode())
            quiet.get(key)
            self.assertEqual(quiet.client.call("SET", key, "mine"), b"OK")
            self.wait_forgotten(cluster, readers[0], key)
            quiet.listen()
            self.assertIn(key, quiet.kept)
            # As in Redis, it has to read the key again to hear of it.
            quiet.kept.clear()
            quiet.get(key)
            self.assertEqual(cluster.nodes[1].ask("DEL", key), 1)
            self.wait_forgotten(cluster, quiet, key)
        for reader in readers:
            reader.get("any")
        self.assertEqual(cluster.nodes[2].ask("FLUSHALL"), "OK")
        for reader in readers:
            cluster.wait(lambda reader=reader: reader.listen() or reader.drops, "all is dropped",
                         TOLD_S)

    def test_a_flush_is_told_once(self):
        cluster = self.cluster(3)
        reader = self.keeping(cluster.nodes[0])
        keys = self.key_of_each_primary(cluster)
        for flushes, node in enumerate(cluster.nodes, 1):
            for key in keys:
                reader.get(key)
            self.assertEqual(node.ask("FLUSHALL"), "OK")
            # Each primary answers after it has sent its invalidations.
            self.assertEqual(reader.client.call("DEL", *keys), 0)
            reader.listen()
            self.assertEqual((reader.drops, reader.kept), (flushes, {}))

    def test_nobody_keeps_an_old_value_when_a_node_is_killed(self):
        cluster = self.cluster(3)
        draws = random.Random(7)
        primary, *others = cluster.primary_first()
        readers = [self.keeping(node) for node in others]
        writer = others[0].client()
        self.addCleanup(writer.close)
        keys = [f"k{number}" for number in range(KEYS)]
        drops = [reader.drops for reader in readers]
        begin = time.monotonic()
        is_killed = False
        value = 0
        while time.monotonic() - begin < 6:
            if not is_killed and time.monotonic() - begin > 2:
                primary.kill()
                is_killed = True
            value += 1
            writer.ask("SET", draws.choice(keys), str(value))
            for reader in readers:
                reader.get(draws.choice(keys))
        for reader, before in zip(readers, drops):
            cluster.wait(lambda: reader.listen() or reader.drops > before,
                         "the clients drop all", FAILOVER_S)

        def differences():
            found = []
            for reader in readers:
                reader.listen()
                found += [key for key, kept in reader.kept.items()
                          if writer.ask("GET", key).value != kept]
            return found

        cluster.wait(lambda: not differences(), "nobody keeps an old value", FAILOVER_S)
        self.assertGreater(sum(len(reader.kept) for reader in readers), 0)


class Sharded(Tracking):
    SHAPE = SHARDED


if __name__ == "__main__":
    unittest.main()
