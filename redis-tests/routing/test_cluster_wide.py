"""A cluster as one server to its operator: MONITOR CLUSTER, SLOWLOG ... CLUSTER, CLIENT PAUSE,
CLUSTER CONFIG and cluster-client-mode single."""

import http.client
import os
import re
import subprocess
import threading
import unittest

from support.cluster import (DOWN_S, JOIN_S, RETURN_S, SHARDED, Cluster, ClusterTest, key_at,
                             values_of)
from support.fixtures.connections import LONG_MS, Clients, shown_until
from support.harness import (PEERS, need_oracle, quoris_is_oracle, start_oracle, start_quoris,
                             wait_until)
from support.ports import free_port
from support.resp import DEADLINE_S


def setUpModule():
    if quoris_is_oracle():
        raise unittest.SkipTest("Redis has none of these")


class ThreeNodes(Clients):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(*SHARDED)
        cls.addClassCleanup(cls.cluster.remove)
        cls.cluster.start(3)
        cls.nodes = cls.cluster.nodes
        cls.keys = [key_at(cls.cluster, node) for node in cls.nodes]

    def setUp(self):
        self.first, self.second, self.third = self.nodes
        self.first.call("FLUSHALL")

    def configure(self, name, value):
        self.assertEqual(self.first.ask("CLUSTER", "CONFIG", "SET", name, value), "OK")
        self.addCleanup(self.first.call, "CLUSTER", "CONFIG", "UNSET", name)

    def pause(self, mode="WRITE"):
        self.addCleanup(self.third.call, "CLIENT", "UNPAUSE")
        self.assertEqual(self.connect(self.first).call("CLIENT", "PAUSE", LONG_MS, mode), b"OK")

    # --- MONITOR --------------------------------------------------------------------------------

    def test_monitor_shows_each_command_of_all_nodes_once(self):
        everything, plain = self.connect(self.first), self.connect(self.first)
        self.assertEqual(everything.call("MONITOR", "CLUSTER"), b"OK")
        plain.call("MONITOR")
        client = self.connect(self.second)
        client.ask("AUTH", "nobody", "secret")
        for key in self.keys[::-1]:
            client.call("SET", key, "a\nb")
            client.call("EVAL", "return redis.call('STRLEN', KEYS[1])", 1, key)
        shown = shown_until(everything, *(f'^"STRLEN" "{key}"' for key in self.keys))
        for key in self.keys:
            self.assertEqual(shown.count(f'"SET" "{key}" "a\\nb"'), 1)
        self.assertIn('"AUTH" "(redacted)" "(redacted)"', shown)
        local = [line for line in shown_until(plain, '^"STRLEN"') if line.startswith('"SET"')]
        self.assertEqual(local, [f'"SET" "{self.keys[0]}" "a\\nb"'])

    def monitored(self, commands):
        """What MONITOR CLUSTER shows when one client sends the commands."""
        monitor = self.connect(self.first)
        monitor.call("MONITOR", "CLUSTER")
        self.connect(self.second).pipeline(commands)
        for node in self.nodes:
            node.call("ECHO", node.name)
        return shown_until(monitor, *(f'"ECHO" "{node.name}"' for node in self.nodes))

    def test_monitor_shows_each_exec_once(self):
        self.cluster.wait_takes_transactions()
        for keys in ([], self.keys[:1], self.keys[1:2], self.keys):
            shown = self.monitored([("MULTI",), *(("INCR", key) for key in keys), ("EXEC",)])
            self.assertEqual([line for line in shown if line in ('"MULTI"', '"EXEC"')],
                             ['"MULTI"', '"EXEC"'])

    def test_a_split_command_is_shown_and_counted_once(self):
        self.cluster.wait_takes_transactions()
        for words in (("FLUSHDB",), ("SWAPDB", 0, 1), ("KEYS", "*"), ("DBSIZE",), ("SCAN", 0),
                      ("RANDOMKEY",), ("MGET", *self.keys), ("TOUCH", *self.keys),
                      ("EXISTS", self.keys[0]), ("DEL", *self.keys)):
            for level in ("QUORUM", "ONE"):
                for node in self.nodes:
                    node.call("CONFIG", "RESETSTAT")
                shown = self.monitored([("CONSISTENCY", level), words])
                self.assertEqual([line for line in shown if line.startswith(f'"{words[0]}"')],
                                 [" ".join(f'"{word}"' for word in words)])
                lines = [node.info("commandstats").get(f"cmdstat_{words[0].lower()}", "calls=0")
                         for node in self.nodes]
                self.assertEqual(sorted(line.split(",")[0] for line in lines),
                                 ["calls=0", "calls=0", "calls=1"], words)
        shown = self.monitored([("MULTI",), ("FLUSHDB",), ("EXEC",)])
        self.assertEqual(shown.count('"FLUSHDB"'), 1)

    def test_redis_cli_monitors_the_cluster(self):
        with subprocess.Popen([os.path.join(PEERS, "redis-cli"), "-p", str(self.first.port),
                               "MONITOR", "CLUSTER"], stdout=subprocess.PIPE, text=True) as cli:
            try:
                self.assertEqual(cli.stdout.readline(), "OK\n")
                self.third.call("ECHO", "hello")
                self.assertIn('"ECHO" "hello"', cli.stdout.readline())
            finally:
                cli.kill()

    def test_monitor_shortens_large_commands(self):
        monitor = self.connect(self.first)
        monitor.call("MONITOR", "CLUSTER")
        self.second.call("SET", self.keys[1], b"\0" * 2_000_000)
        shown_until(monitor, r'^"SET" .*\(1999872 more bytes\)"$')

    def test_a_monitor_that_does_not_read_is_disconnected(self):
        self.configure("client-output-buffer-limit", "pubsub 256kb 0 0")
        self.connect(self.first).call("MONITOR", "CLUSTER")

        def is_disconnected():
            self.second.call("ECHO", "x" * 100_000)
            return "flags=O" not in self.first.ask("CLIENT", "LIST")
        wait_until(is_disconnected, "the monitor is disconnected")

    # --- SLOWLOG --------------------------------------------------------------------------------

    def test_slowlog_merges_all_nodes_newest_first(self):
        self.configure("replica-reads", "no")
        self.configure("slowlog-log-slower-than", 0)
        self.assertEqual(self.third.ask("SLOWLOG", "RESET", "CLUSTER"), "OK")
        for key in self.keys:
            self.first.call("GET", key)
        entries = self.second.ask("SLOWLOG", "GET", -1, "CLUSTER")
        self.assertEqual(sorted((entry[6], entry[3]) for entry in entries if entry[3][0] == "GET"),
                         [(node.name, ["GET", key]) for node, key in zip(self.nodes, self.keys)])
        self.assertEqual([entry[3][1] for entry in self.second.ask("SLOWLOG", "GET", -1)
                          if entry[3][0] == "GET"], [self.keys[1]])
        self.assertEqual(len(self.second.ask("SLOWLOG", "GET", 2, "CLUSTER")), 2)
        self.configure("slowlog-log-slower-than", -1)
        self.assertEqual(self.first.ask("SLOWLOG", "LEN", "CLUSTER"),
                         sum(node.ask("SLOWLOG", "LEN") for node in self.nodes))
        self.first.call("SLOWLOG", "RESET", "CLUSTER")
        self.assertEqual([node.ask("SLOWLOG", "LEN") for node in self.nodes], [0, 0, 0])

    # --- CLIENT PAUSE ---------------------------------------------------------------------------

    def test_pause_holds_every_kind_of_write_on_other_nodes(self):
        own, _, remote = self.keys
        at_any, in_multi = self.connect(self.second), self.connect(self.third)
        at_any.call("CONSISTENCY", "ANY")
        in_multi.pipeline([("MULTI",), ("INCR", own)])
        port = free_port()
        self.second.call("CONFIG", "SET", "http-port", port)
        web = http.client.HTTPConnection("127.0.0.1", port, timeout=DEADLINE_S)
        self.addCleanup(web.close)
        self.pause()
        web.request("PUT", "/keys/web", b"1")
        wait_until(lambda: self.second.info("clients")["blocked_clients"] == "1", "HTTP waits")
        held = [self.held(self.second, "SET", remote, 1, client=at_any),
                self.held(self.third, "EXEC", client=in_multi),
                self.held(self.third, "EVAL", "return redis.call('INCR', KEYS[1])", 1, own),
                self.held(self.second, "CONSISTENCY", "ALL", "INCR", own),
                self.held(self.first, "MSET", "a", 1, "b", 2)]
        self.assertEqual([node.ask("DBSIZE") for node in self.nodes], [0, 0, 0])
        self.assertEqual(self.second.ask("CLIENT", "UNPAUSE"), "OK")
        self.assertEqual([client.read().is_error for client in held], [False] * len(held))
        self.assertLess(web.getresponse().status, 300)
        self.assertEqual(self.first.ask("GET", own), "3")

    def test_no_write_follows_the_ok_of_a_pause(self):
        errors, is_over = [], threading.Event()

        def write(client):
            while not is_over.is_set():
                replies = client.pipeline([("INCR", key) for key in self.keys] * 20)
                errors.extend(reply for reply in replies if reply.is_error)
        self.second.call("FAULT", "DELAY", 20, "TO", "n3")
        self.addCleanup(self.second.call, "FAULT", "CLEAR")
        writers = [threading.Thread(target=write, args=[self.connect(node)])
                   for node in (self.second, self.third)]
        for writer in writers:
            writer.start()
        try:
            counts = None
            for _ in range(3):
                wait_until(lambda: self.first.ask("MGET", *self.keys) != counts, "writes go on")
                self.pause()
                counts = self.first.ask("MGET", *self.keys)
                wait_until(lambda: all(node.info("clients")["blocked_clients"] == "1"
                                       for node in (self.second, self.third)), "both wait")
                self.assertEqual(self.first.ask("MGET", *self.keys), counts)
                self.first.call("CLIENT", "UNPAUSE")
        finally:
            is_over.set()
            self.first.call("CLIENT", "UNPAUSE")
            for writer in writers:
                writer.join()
        self.assertEqual(errors, [])

    def test_a_pause_waits_for_the_delivery_of_hints(self):
        wait_until(lambda: self.second.info("replication")["may_store_hints"] == "1", "hints")
        client = self.connect(self.second)
        client.call("CONSISTENCY", "ANY")
        self.addCleanup(self.second.call, "FAULT", "CLEAR")
        self.second.call("FAULT", "DELAY", 150, "TO", "n3")
        client.call("SET", self.keys[2], "hinted")
        self.assertEqual(self.second.info("replication")["hints_pending"], "1")
        self.pause()
        self.assertEqual(self.third.ask("GET", self.keys[2]), "hinted")

    def test_pause_stops_expiry_on_other_nodes(self):
        self.third.call("SET", self.keys[2], 1, "PX", 400)
        self.pause()
        expired = self.third.info("stats")["expired_keys"]
        wait_until(lambda: self.second.ask("GET", self.keys[2]) is None, "the key is hidden")
        self.assertEqual(self.third.info("stats")["expired_keys"], expired)
        self.first.call("CLIENT", "UNPAUSE")
        wait_until(lambda: self.third.info("stats")["expired_keys"] != expired, "it is removed")

    def test_pause_all_holds_reads_too_and_another_node_can_end_it(self):
        at_origin = self.connect(self.first)
        self.pause("ALL")
        at_origin.send("PING")
        reader = self.held(self.second, "GET", self.keys[1])
        self.assertEqual(self.second.ask("PING"), "PONG")
        self.assertTrue(at_origin.silent())
        self.second.call("CLIENT", "UNPAUSE")
        self.assertEqual([reader.read().plain(), at_origin.read().plain()], [None, b"PONG"])

    def test_a_pause_ends_by_itself_and_a_shorter_one_does_not_shorten_it(self):
        self.first.call("CLIENT", "PAUSE", 100, "WRITE")
        self.assertEqual(self.second.ask("SET", "a", 1), "OK")
        self.pause()
        self.second.call("CLIENT", "PAUSE", 1, "WRITE")
        self.held(self.third, "SET", "a", 2)

    def test_with_slots_a_pause_is_for_one_node(self):
        self.configure("cluster-client-mode", "slots")
        self.addCleanup(self.first.call, "CLIENT", "UNPAUSE")
        self.pause()
        self.assertEqual(self.second.ask("SET", self.keys[1], 1), "OK")
        self.assertIn("CROSSSLOT", self.second.reply("MGET", *self.keys))

    # --- CLUSTER CONFIG -------------------------------------------------------------------------

    def test_config_is_in_force_everywhere_at_its_ok(self):
        self.second.call("CONFIG", "SET", "hz", 11)
        self.first.call("CLUSTER", "CONFIG", "SET", "hz", 20, "lua-time-limit", 777)
        self.assertEqual(values_of(self.nodes, "busy-reply-threshold"), ["777"] * 3)
        self.assertEqual(self.third.ask("CLUSTER", "CONFIG", "GET", "h?", "lua-time-limit"),
                         {"busy-reply-threshold": "777", "hz": "20"})
        self.third.call("CONFIG", "SET", "hz", 30)
        self.first.call("CLUSTER", "CONFIG", "UNSET", "lua-time-limit")
        self.assertEqual(values_of(self.nodes, "hz"), ["20", "20", "30"])
        self.first.call("CLUSTER", "CONFIG", "SET", "hz", 20)
        self.assertEqual(values_of(self.nodes, "hz"), ["20"] * 3)
        self.first.call("CLUSTER", "CONFIG", "UNSET", "hz")
        self.assertEqual(values_of(self.nodes, "hz"), ["10", "11", "10"])
        self.first.call("CLUSTER", "CONFIG", "SET", "repair-interval", 1234)
        self.assertEqual(values_of(self.nodes, "repair-interval"), ["1234"] * 3)

    def test_config_changes_nothing_if_it_refuses_a_part(self):
        for words, reason in ((("maxmemory", "much"), "memory value"), (("nosuch", 1), "Unknown"),
                              (("port", 1), "specific to a node"), (("dir", "/tmp"), "immutable"),
                              (("tls-cert-file", "x"), "specific to a node"),
                              (("rack", "a"), "specific to a node"), (("timeout", 8), "duplicate"),
                              (("requirepass", "x"), "secrets"),
                              (("consistency", "ONE"), "separate command"), (("hz",), "syntax"),
                              (("masteruser", "x" * 5000), "4 KiB")):
            with self.subTest(words[0]):
                self.assertRegex(self.first.reply("CLUSTER", "CONFIG", "SET", "timeout", 7, *words),
                                 f"^-ERR .*{reason}")
        self.assertEqual(values_of(self.nodes, "timeout"), ["0"] * 3)

    def test_config_help_lists_the_actions(self):
        lines = self.first.ask("CLUSTER", "CONFIG", "help")
        self.assertEqual([line.split()[0] for line in lines[1::2]],
                         ["GET", "SET", "LOCAL", "UNSET", "HELP"])
        for action in ("GET", "SET", "LOCAL", "UNSET"):
            self.assertIn("wrong number of arguments for 'cluster|config'",
                          self.first.reply("CLUSTER", "CONFIG", action))

    def test_config_names_the_nodes_that_fail(self):
        self.addCleanup(self.first.call, "CLUSTER", "CONFIG", "UNSET", "maxclients")
        self.assertRegex(self.first.reply("CLUSTER", "CONFIG", "SET", "maxclients", 2 ** 32 - 1),
                         "^-ERR the change is committed, but .*n2 failed .*maxclients")

    def test_config_keeps_secrets_out_of_the_slow_log(self):
        self.configure("slowlog-log-slower-than", 0)
        self.first.reply("CLUSTER", "CONFIG", "SET", "hz", 10, "masterauth", "hunter2")
        self.assertEqual(self.first.ask("SLOWLOG", "GET", 1)[0][3],
                         ["CLUSTER", "CONFIG", "SET", "hz", "10", "masterauth", "(redacted)"])

    def test_rules_for_the_commands_of_one_node_also_cover_the_cluster(self):
        self.first.call("ACL", "SETUSER", "ops", "on", "nopass", "+@all", "-config|set", "-slowlog",
                        "-monitor", "-client|pause")
        client = self.connect(self.first)
        client.call("AUTH", "ops", "")
        for words in (("CLUSTER", "CONFIG", "SET", "hz", 20), ("CLUSTER", "CONFIG", "UNSET", "hz"),
                      ("SLOWLOG", "GET", "CLUSTER"), ("MONITOR", "CLUSTER"),
                      ("CLIENT", "PAUSE", 1)):
            self.assertRegex(client.raw(*words), b"^-NOPERM", words)
        self.assertEqual(client.call("CLUSTER", "CONFIG", "GET", "hz"), [])

    def test_inside_multi_only_a_pause_reaches_other_nodes(self):
        self.addCleanup(self.first.call, "CLIENT", "UNPAUSE")
        slowlog, pause = self.connect(self.first).pipeline(
            [("MULTI",), ("SLOWLOG", "LEN", "CLUSTER"), ("CLIENT", "PAUSE", LONG_MS, "WRITE"),
             ("EXEC",)])[-1].value
        self.assertEqual((slowlog.is_error, pause.plain()), (True, b"OK"))
        self.configure("hz", 10)  # returns once all nodes have a later map
        self.held(self.second, "SET", "a", 1)

    # --- cluster-client-mode single -------------------------------------------------------------

    def test_single_answers_as_a_standalone_redis(self):
        need_oracle()
        oracle = start_oracle()
        self.addCleanup(oracle.stop)
        self.configure("cluster-client-mode", "single")
        ours, theirs = self.connect(self.second), self.connect(oracle)
        for words in ("CLUSTER INFO", "CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES",
                      "CLUSTER MYID", "CLUSTER KEYSLOT a", "CLUSTER LINKS", "CLUSTER REPLICAS a",
                      "CLUSTER COUNTKEYSINSLOT 0", "CLUSTER MEET 127.0.0.1 1", "READONLY",
                      "READWRITE", "ASKING", "SENTINEL MASTERS", "CONFIG GET cluster-enabled",
                      "CONFIG GET databases", "ROLE", "SELECT 3"):
            self.assertEqual(ours.raw(*words.split()), theirs.raw(*words.split()), words)
        fields = rb"(?m)^(?:redis_mode|cluster_enabled|role):\S+"
        self.assertEqual(*(re.findall(fields, client.call("INFO")) for client in (ours, theirs)))
        self.assertEqual(*(client.call("HELLO", 3)[b"mode"] for client in (ours, theirs)))

    def test_info_shows_one_shard_unless_clients_route_by_slot(self):
        for mode, size in (("single", "1"), ("any", "1"), ("slots", "3")):
            self.configure("cluster-client-mode", mode)
            self.assertEqual(self.cluster.nodes[0].info("cluster")["cluster_size"], size, mode)

    def test_single_runs_scripts_with_the_flag_no_cluster(self):
        script = "#!lua flags=no-cluster\nreturn redis.call('INCR', KEYS[1])"
        self.assertIn("'no-cluster' flag", self.second.reply("EVAL", script, 1, self.keys[0]))
        self.configure("cluster-client-mode", "single")
        self.assertEqual([self.second.ask("EVAL", script, 1, key) for key in self.keys], [1] * 3)

    def test_single_keeps_the_administration_of_quoris(self):
        self.configure("cluster-client-mode", "single")
        self.assertIs(self.cluster.primary_of(self.keys[2]), self.third)
        self.assertEqual(len(self.second.members()), 3)
        self.cluster.wait_settled()
        self.assertEqual(self.second.ask("CLUSTER", "REBALANCE", "RESUME"), "OK")
        self.assertEqual(self.second.ask("MSET", "a", 1, "b", 2), "OK")


class Failures(Clients, ClusterTest):
    SHAPE = SHARDED

    def test_a_node_that_was_down_and_a_new_one_get_pause_settings_and_monitor(self):
        cluster = self.cluster(3)
        first, second, third = cluster.nodes
        key = key_at(cluster, first)
        monitor = self.connect(first)
        monitor.call("MONITOR", "CLUSTER")
        third.kill()
        self.assertEqual(first.ask("CLIENT", "PAUSE", LONG_MS, "WRITE"), "OK")
        self.assertEqual(second.ask("CLUSTER", "CONFIG", "SET", "timeout", 777,
                                    "cluster-client-mode", "single"), "OK")
        self.assertEqual(second.ask("SLOWLOG", "RESET", "CLUSTER"), "OK")
        shown_until(monitor, '"#" "n3 does not answer"')

        third.begin("--timeout", "5")
        cluster.wait(lambda: third.info("persistence").get("loading") == "0", "it serves", RETURN_S)
        early = self.held(third, "INCR", key)
        fourth, = cluster.begin(1)
        cluster.wait(lambda: fourth.info("persistence").get("loading") == "0"
                     and cluster.all_say("n3", "ALIVE") and cluster.all_say("n4", "ALIVE"),
                     "all are members", RETURN_S + JOIN_S)
        late = self.held(fourth, "INCR", key)
        self.assertEqual(values_of(cluster.nodes, "timeout"), ["777"] * 4)
        self.assertIsNone(first.ask("GET", key))
        shown_until(monitor, '"#" "n3 answers again"')
        third.call("ECHO", "back")
        shown_until(monitor, '"ECHO" "back"')
        self.assertEqual(fourth.ask("CLIENT", "UNPAUSE"), "OK")
        self.assertEqual({early.read().plain(), late.read().plain()}, {1, 2})

    def test_a_frozen_node_holds_its_writes_and_its_monitor_learns_of_the_gap(self):
        cluster = self.cluster(3)
        first = cluster.wait_leader()
        second, third = cluster.others(first)
        key, client = key_at(cluster, first), self.connect(third)
        client.call("PING")
        monitor = self.connect(third)
        monitor.call("MONITOR", "CLUSTER")
        third.hold()
        first.call("EVAL", "for i = 1, 1000 do redis.call('ECHO', ARGV[1]) end", 1, key,
                   "x" * 100_000)
        self.assertEqual(first.ask("CLIENT", "PAUSE", LONG_MS, "WRITE"), "OK")
        client.send("INCR", key)
        third.release()
        cluster.wait(lambda: cluster.all_say(third.name, "ALIVE"), "it is back", RETURN_S + DOWN_S)
        self.assertIsNone(second.ask("GET", key))
        second.call("CLIENT", "UNPAUSE")
        self.assertEqual(client.read().plain(), 1)
        shown = shown_until(monitor, f'^"#" "{first.name} ran')
        # A line may get through between two gaps.
        first.call("PING", "end")
        shown += shown_until(monitor, '^"PING" "end"')
        gaps = (re.match(f'"#" "{first.name} ran (\\d+) commands', line) for line in shown)
        dropped = sum(int(gap.group(1)) for gap in gaps if gap)
        echoes = sum(line.startswith('"ECHO"') for line in shown)
        self.assertLess(echoes, 500)
        self.assertGreaterEqual(echoes + dropped, 1000)

        cluster.cut_off(third)
        self.assertRegex(third.reply("CLIENT", "PAUSE", 1000, "WRITE"), "^-ERR this node is paused")
        self.assertRegex(third.reply("CLIENT", "UNPAUSE"), r"^\+OK")


class Alone(Clients):
    def test_the_option_cluster_means_this_node(self):
        server = start_quoris("--slowlog-log-slower-than", "0", "--node-id", "solo")
        self.addCleanup(server.stop)
        client, monitor = self.connect(server), self.connect(server)
        self.assertEqual(monitor.call("MONITOR", "CLUSTER"), b"OK")
        client.call("GET", "a")
        shown_until(monitor, '"GET" "a"')
        entry, = client.call("SLOWLOG", "GET", 1, "CLUSTER")
        self.assertEqual((entry[3], entry[6]), ([b"GET", b"a"], b"solo"))
        self.assertIn(b"cluster support disabled", client.raw("CLUSTER", "CONFIG", "SET", "hz", 1))


if __name__ == "__main__":
    unittest.main()
