"""Numbered databases in a cluster of many partitions. All tests use the same key names in several
databases, so that a mix-up shows."""

import os
import subprocess
import tempfile
import unittest

from support.cluster import DOWN_S, JOIN_S, Cluster, ClusterTest
from support.compare import Pair, compare
from support.datasets.contents import contents
from support.datasets.stored_data import fill_with_types, value_format
from support.fixtures.moving import check_same
from support.fixtures.replicaof import MovingTest, info_of
from support.fixtures.restoring import Restoring
from support.harness import QUORIS, need_oracle, quoris_is_oracle, start_oracle

DATABASES = (0, 1, 15)
KEYS = 40
SCRIPT = """redis.call('SELECT', ARGV[1]); redis.call('INCR', KEYS[1])
redis.call('SELECT', 0); return redis.call('GET', KEYS[1])"""


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has no such cluster")


def fill(server, owner, kinds=8):
    with server.client() as client:
        for db in DATABASES:
            client.call("SELECT", db)
            client.call("FLUSHDB")
            fill_with_types(client, db, KEYS, f"{owner} {db}", kinds)


def everything(server):
    with server.client() as client:
        return contents(client, DATABASES)


def selected(test, server, db):
    client = server.client()
    test.addCleanup(client.close)
    client.call("SELECT", db)
    return client


def start_cluster(cluster):
    """Returns once every node serves the other databases."""
    cluster.start(3)
    for node in cluster.nodes:
        with node.client() as client:
            client.call("SELECT", 1)
            cluster.wait(lambda: client.call("DBSIZE") == 0, "it has met all members", JOIN_S)
    return cluster


class BesideRedis(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        need_oracle()
        events = ("--notify-keyspace-events", "KEA")
        cls.cluster = Cluster("--partitions", "8", *events)
        cls.addClassCleanup(cls.cluster.remove)
        start_cluster(cls.cluster)
        cls.oracle = start_oracle(*events)
        cls.addClassCleanup(cls.oracle.stop)

    def setUp(self):
        self.pair = self.connect(0)
        self.same("FLUSHALL")

    def connect(self, node):
        pair = Pair(self.cluster.nodes[node], self.oracle, 2)
        self.addCleanup(pair.close)
        return pair

    def same(self, *lines, pair=None, how="exact"):
        for line in lines:
            words = line.split() if isinstance(line, str) else line
            self.assertIsNone(compare(*(pair or self.pair).ask(*words), how), words)

    def same_contents(self):
        self.assertEqual(everything(self.cluster.nodes[1]), everything(self.oracle))

    def test_commands_on_keys_and_on_whole_databases(self):
        for server in (self.cluster.nodes[0], self.oracle):
            fill(server, "both", kinds=6)
        self.same("SELECT 16", "SELECT -1", "SELECT x", "CONFIG GET databases", "SELECT 1",
                  "DBSIZE", "MGET key:0 key:6 key:12", "MSET a 1 b 2 c 3", "DEL a key:0 key:7",
                  "EXISTS a b c", "MOVE b 1", "MOVE b 16", "MOVE b x", "COPY c c DB 16")
        for number in range(20):
            key = f"key:{number}"
            self.same(f"MOVE {key} 15", f"COPY {key} {{{key}}}2 DB 0", f"COPY {key} {key} DB 0",
                      f"COPY {key} {key} DB 15 REPLACE")
        self.same("KEYS *", how="unordered")
        ours, theirs = self.pair.scan(["SCAN", "0", "COUNT", "7"])
        self.assertEqual(sorted(ours), sorted(theirs))
        self.same_contents()
        self.same("SWAPDB 0 15", "SWAPDB 1 1", "SWAPDB 1 16", "SWAPDB x 1", "SWAPDB 1 0")
        self.same_contents()
        self.same("FLUSHDB", "RANDOMKEY", "SET only 1", "RANDOMKEY", "RESET", "DBSIZE")
        self.same_contents()
        self.same("FLUSHALL")
        self.assertEqual(everything(self.cluster.nodes[2]), {})

    def test_transactions_and_scripts_select(self):
        other = self.connect(1)
        for key in "abcdef":
            self.same("SELECT 1", "MULTI", f"SET {key} 1", "SELECT 15", f"SET {key} 15",
                      "SELECT 99", f"INCR {key}", "SELECT 0", f"SET {key} 0", "SELECT 15", "EXEC",
                      f"GET {key}", ("EVAL", SCRIPT, 1, key, 1), f"GET {key}")
            for written in DATABASES:
                self.same("SELECT 1", f"WATCH {key}", "SELECT 0", f"WATCH {key}", "SELECT 15")
                self.same(f"SELECT {written}", f"INCR {key}", pair=other)
                self.same("MULTI", f"INCR {key}", "SELECT 1", "EXEC", f"GET {key}")
        self.same_contents()

    def test_a_script_lists_the_keys_of_a_slot_in_its_database(self):
        script = "return redis.call('CLUSTER', 'GETKEYSINSLOT', ARGV[1], 9)"
        for db in DATABASES:
            client = selected(self, self.cluster.nodes[0], db)
            key = f"{{a}}{db}".encode()
            client.call("SET", key, 1)
            slot = client.call("CLUSTER", "KEYSLOT", key)
            self.assertEqual(client.call("EVAL", script, 1, key, slot), [key])

    def test_swapdb_in_a_transaction(self):
        self.same("SELECT 1", "MSET both 1 one 1", "HSET hash f v", "SELECT 0",
                  "MSET both 0 zero 0", "RPUSH list " + " ".join(map(str, range(2000))),
                  "SET timed v EXAT 4000000000")
        self.same("MULTI", "INCR zero", "SWAPDB 0 1", "DBSIZE", "MGET both zero one", "INCR one",
                  "SELECT 1", "LPOP list", "EXPIRETIME timed", "EXEC")
        self.same_contents()
        self.same("MULTI", "SWAPDB 1 7", "SWAPDB 7 0", "SWAPDB 1 16", "EXEC")
        self.same_contents()
        self.same("EVAL redis.call('SWAPDB',0,2)return(redis.call('GET','both')) 1 both")
        self.same_contents()

    def test_a_blocked_client_is_served_only_from_its_database(self):
        waiter = self.connect(2)
        self.same("SELECT 1", pair=waiter)
        fillers = (("SELECT 1", "RPUSH {} here"), ("MOVE {} 1",), ("SWAPDB 0 1",))
        for key, filler in zip("abcdef", fillers * 2):
            self.same("FLUSHALL", "SELECT 0")
            waiter.send("BLPOP", key, 0)
            self.cluster.wait(lambda: info_of(self.cluster.nodes[2], "clients")["blocked_clients"]
                              == info_of(self.oracle, "clients")["blocked_clients"] == "1",
                              "both wait", JOIN_S)
            self.same(f"RPUSH {key} other", *[line.format(key) for line in filler])
            self.assertIsNone(compare(*waiter.read()))
            self.same_contents()

    def test_events_and_info_name_the_database(self):
        listener = self.connect(1)
        self.same("PSUBSCRIBE __keyevent@*", pair=listener)
        self.same("SELECT 15")
        for line, events in (("SET a 1", 1), ("MOVE a 1", 2), ("SET b 1 PX 1", 3)):
            self.same(line)
            for _ in range(events):
                self.assertIsNone(compare(*listener.read()), line)
        shown = [node.info("keyspace") for node in self.cluster.nodes]
        self.assertEqual([each for each in shown if each], [{"db1": "keys=1,expires=0,avg_ttl=0"}])


class FirstSwap(ClusterTest):
    def test_a_primary_that_offers_one_database_swaps_its_partitions_too(self):
        cluster = self.cluster(0, "--partitions", "8")
        first = cluster.add()
        first.begin()
        cluster.add("--cluster-client-mode", "slots").begin()
        cluster.start(1)
        zero, one = (selected(self, first, db) for db in (0, 1))
        cluster.wait(lambda: one.call("DBSIZE") == 0, "it has met all members", JOIN_S)
        zero.call("MSET", *range(2 * KEYS))
        self.assertEqual(zero.call("SWAPDB", 0, 1), b"OK")
        self.assertEqual((zero.call("DBSIZE"), one.call("DBSIZE")), (0, KEYS))


class Restarted(ClusterTest):
    def test_a_transaction_may_use_another_database_while_a_member_is_absent(self):
        cluster = start_cluster(self.cluster(0, "--partitions", "8"))
        *living, absent = cluster.nodes
        living[0].call("SET", "{t}a", "1")
        absent.kill()
        for node in living:
            node.terminate()
            node.begin()
        cluster.wait(lambda: all(node.call("GET", "{t}a") == b"1" for node in living),
                     "the key is readable", 2 * JOIN_S)

        def run(*command):
            with living[0].client() as client:
                for words in (("MULTI",), command, ("DEL", "{t}a")):
                    client.call(*words)
                return client.ask("EXEC").raw

        self.assertEqual(run("COPY", "{t}a", "{t}b", "DB", 1), b"*2\r\n:1\r\n:1\r\n")


class Faults(Restoring):
    def setUp(self):
        self.nodes = start_cluster(self.cluster(0, "--partitions", "8", "--repl-backlog-size", "1"))

    def wait_for_replicas(self, wanted):
        """Every node is a primary again, so its own replicas answer."""
        self.nodes.wait_agreed(len(self.nodes.nodes), 2 * JOIN_S)
        self.nodes.wait_settled()
        for node in self.nodes.nodes:
            self.assertEqual(everything(node), wanted, node.name)

    def test_restart_resync_join_and_backup(self):
        first, _, third = self.nodes.nodes
        first.call("SET", "a", "1")
        with first.client() as client:
            # In strict order a flush is a transaction, whose records need format 4.
            client.call("CONSISTENCY", "ORDER", "RELAXED")
            client.call("FLUSHALL")
        self.assertEqual([value_format(node) for node in self.nodes.nodes], [1, 1, 1])
        fill(first, "old")
        third.call("SAVE")
        self.assertEqual(value_format(third), 4)
        third.kill()
        self.nodes.wait(lambda: self.nodes.all_say(third.name, "DOWN"), "it is down", DOWN_S)
        with first.client() as client:
            client.call("SELECT", 1)
            client.call("DEL", "key:1", "key:20")
            client.call("RPUSH", "large", *range(5000))
            client.call("SWAPDB", 1, 15)
            client.call("SET", "key:20", "new")
        wanted = everything(first)
        third.begin()
        self.wait_for_replicas(wanted)
        self.assertGreater(int(third.info("replication")["resync_keys_received"]), 0)
        self.nodes.add().begin()
        self.wait_for_replicas(wanted)

        target = start_cluster(self.cluster(0, "--partitions", "2"))
        copies = self.backups(*[node.data for node in self.nodes.nodes[2:]])
        self.restore(*copies, "--partial", "--to", target.nodes[0].address)
        self.check_same(target.nodes[1], wanted, DATABASES)

    def test_hints_and_read_repair_keep_their_database(self):
        first, _, third = self.nodes.nodes
        for db in DATABASES:
            writer = selected(self, first, db)
            for key in "abc":  # an MSET replies when the replicas have prepared it, not applied it
                writer.call("CONSISTENCY", "ALL", "SET", key, db)
        clients = {db: selected(self, third, db) for db in DATABASES}
        self.assertEqual(clients[15].call("FAULT", "CORRUPT", "c"), b"OK")
        self.assertEqual(clients[15].call("CONSISTENCY", "ALL", "GET", "c"), b"15")
        self.nodes.wait(lambda: third.info("replication")["read_repairs"] == "1", "it is repaired",
                        JOIN_S)
        self.nodes.wait_settled()

        self.nodes.cut_off(third)
        clients[1].call("CONSISTENCY", "ANY", "SET", "a", "hinted")
        clients[15].call("CONSISTENCY", "ANY", "DEL", "b")
        clients[1].call("CONSISTENCY", "ANY", "SET", "c", "loses against a later DEL")
        local = [clients[db].call("CONSISTENCY", "ONE", "MGET", "a", "b") for db in DATABASES]
        self.assertEqual(local, [[b"0", b"0"], [b"hinted", b"1"], [b"15", None]])
        self.nodes.wait_later_than(third)
        remover = selected(self, first, 1)
        self.nodes.wait(lambda: remover.call("DEL", "c") is not None, "it is deleted", DOWN_S)
        third.kill()
        third.begin()
        self.nodes.wait(lambda: third.info("replication").get("hints_pending") == "0"
                        and third.ask("DBSIZE"), "the hints are delivered", 2 * JOIN_S)
        found = [selected(self, first, db).call("MGET", "a", "b", "c") for db in DATABASES]
        self.assertEqual(found, [[b"0", b"0", b"0"], [b"hinted", b"1", None], [b"15", None, b"15"]])


class Moving(MovingTest, Restoring):
    def test_import_of_a_log_with_commands_across_slots(self):
        cluster = start_cluster(self.cluster(0, "--partitions", "8"))
        with tempfile.TemporaryDirectory() as folder:
            source = self.source("--dir", folder, "--appendonly", "yes", "--appendfsync", "always")
            with source.client() as client:
                client.pipeline([line.split() for line in (
                    "RPUSH a 1 2 3", "LMOVE a b LEFT RIGHT", "RENAME a c", "SADD x 1", "MULTI",
                    "SADD y 2", "SUNIONSTORE z x y", "COPY z w DB 1", "EXEC")])
            subprocess.run([QUORIS, "import", folder, "--to", cluster.nodes[1].address],
                           check=True, capture_output=True)
            self.assertEqual(check_same(self, source, cluster.nodes[0], 2), 6)
            source.stop()

    def test_replicaof_and_export(self):
        source = self.source()
        fill(source, "snapshot", kinds=6)
        cluster = start_cluster(self.cluster(0, "--partitions", "8"))
        keeper = cluster.nodes[1]
        self.follow(keeper, source)
        with source.client() as client:
            client.pipeline([line.split() for line in (
                "SELECT 1", "INCR n", "MOVE key:2 3", "SWAPDB 0 15", "MULTI", "INCR n", "SELECT 2",
                "INCR n", "EXEC", "INCR n", "MULTI", "INCR a", "SELECT 0", "INCR b", "EXEC",
                "SELECT 15", "FLUSHDB", "INCR n")])
        self.wait_in_line(keeper, source)
        self.assertEqual(info_of(keeper)["master_not_taken"], "0")
        self.switch(keeper)
        check_same(self, source, cluster.nodes[0], 16)

        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([QUORIS, "export", "--rdb", os.path.join(folder, "dump.rdb"), "--from",
                            keeper.address], check=True, capture_output=True)
            check_same(self, source, self.server(start_oracle, "--dir", folder), 16)


if __name__ == "__main__":
    unittest.main()
