"""METRICS as Prometheus reads it, by promtool and by a parser of our own, and STATUS as JSON: alone
and in a cluster, while names and texts hold quotes, line feeds and invalid UTF-8. And the dashboard
in docs/grafana.json: it asks for nothing that no node answers."""

import json
import os
import re
import subprocess
import unittest

from support.cluster import DOWN_S, ClusterTest
from support.harness import (ORACLE, ROOT, Server, ServerTest, need_oracle, quoris_is_oracle,
                             wait_until)
from support.metrics import promtool, read_metrics

BAD_TEXTS = (b'"', b"\n", b"\\", b"\xff\xfe", b"\x1b[31m", b"\0", b'x"} 1\nevil 1', "ä€".encode())


class MetricsTest(unittest.TestCase):
    def check(self, text):
        """As promtool sees it, where there is one; the metrics."""
        if promtool():
            done = subprocess.run([promtool(), "check", "metrics"], input=text, capture_output=True)
            self.assertEqual((done.returncode, done.stderr), (0, b""), done.stdout.decode())
        return read_metrics(text)


@unittest.skipIf(quoris_is_oracle(), "only Quoris has METRICS")
class Alone(ServerTest, MetricsTest):
    ARGUMENTS = ("--enable-debug-command", "yes")

    def test_promtool_accepts_all(self):
        if not promtool():
            self.skipTest("no promtool: run scripts/peers promtool")
        self.client.call("SET", "a", "1", "EX", "100")
        self.check(self.client.call("METRICS"))

    def test_texts_of_clients_stay_text(self):
        admin = self.client
        for bad in BAD_TEXTS:
            admin.ask("SET", b"hidden" + bad, bad)
            admin.ask("EVAL", b"return redis.error_reply(ARGV[1])", "0", b"E" + bad + b" told")
            admin.ask(b"PING" + bad)
            admin.ask("ACL", "SETUSER", b"user" + bad, "on", ">secret")
            with self.server.client() as stranger:
                stranger.ask("AUTH", b"user" + bad, bad)
            admin.ask("CONFIG", "SET", "slowlog-log-slower-than", "0")
            admin.ask("GET", b"hidden" + bad)
            admin.ask("CONFIG", "SET", "slowlog-log-slower-than", "10000")
        text = admin.call("METRICS")
        metrics = self.check(text)
        self.assertNotIn("evil", metrics)
        self.assertNotIn(b"hidden", text)
        status = json.loads(admin.call("STATUS"))
        self.assertEqual(len(status["slow"]), 8)
        self.assertTrue(any("ä€" in entry["command"] for entry in status["slow"]))

    def test_both_tell_the_same(self):
        self.client.call("CONFIG", "RESETSTAT")
        for i in range(50):
            self.client.call("SET", f"k{i}", "v" * i)
        metrics = read_metrics(self.client.call("METRICS"))
        status = json.loads(self.client.call("STATUS"))
        self.assertEqual(metrics["redis_db_keys"]['db="db0"'], 50)
        self.assertEqual(status["nodes"][0]["keys"], 50)
        self.assertEqual(metrics["redis_commands_total"]['cmd="set"'], 50)
        runs = metrics["redis_commands_latencies_usec_bucket"]
        counts = [count for labels, count in runs.items() if 'cmd="set"' in labels]
        self.assertEqual(counts, sorted(counts))
        self.assertEqual(counts[-1], 50)
        self.assertAlmostEqual(metrics["redis_memory_used_bytes"][None],
                               status["stats"]["memory"], delta=1 << 20)

    def test_system_memory_is_that_of_the_machine(self):
        metrics = read_metrics(self.client.call("METRICS"))
        self.assertEqual(metrics["redis_total_system_memory_bytes"][None],
                         os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE"))

    def test_the_link_to_a_source_is_reported_while_there_is_one(self):
        def link():
            return read_metrics(self.client.call("METRICS")).get("redis_master_link_up")

        need_oracle()
        source = Server(ORACLE, "--repl-diskless-sync-delay", "0")
        self.addCleanup(source.stop)
        self.assertIsNone(link())
        self.client.call("REPLICAOF", "127.0.0.1", source.port, "FORCE")
        self.addCleanup(self.client.call, "REPLICAOF", "NO", "ONE")
        labels = f'master_host="127.0.0.1",master_port="{source.port}"'
        wait_until(lambda: link() == {labels: 1}, "the link is up")
        source.kill()
        wait_until(lambda: link() == {labels: 0}, "the link is down")

    def test_a_scrape_costs_little_more_than_info(self):
        """That takes some tenths of a millisecond; other builds are slower at both alike."""
        for command in (("SET", "a", "1"), ("GET", "a"), ("INCR", "a"), ("HSET", "h", "f", "v"),
                        ("HGET", "h", "f"), ("LPUSH", "l", "v"), ("LRANGE", "l", "0", "1"),
                        ("SADD", "s", "v"), ("SMEMBERS", "s"), ("ZADD", "z", "1", "v")):
            self.client.call(*command)
        self.assertLess(self.cost_s("METRICS"), 4 * self.cost_s("INFO", "all"))

    def cost_s(self, *command):
        """CPU time of a hundred."""
        before = self.server.cpu_s()
        for _ in range(100):
            self.client.call(*command)
        return self.server.cpu_s() - before


@unittest.skipIf(quoris_is_oracle(), "only Quoris has METRICS")
class InACluster(ClusterTest, MetricsTest):
    def test_what_members_tell(self):
        cluster = self.cluster(3)
        cluster.wait_settled()
        nodes = cluster.primary_first()
        for i in range(100):
            nodes[0].call("SET", f"k{i}", "v")
        self.assertTrue(nodes[0].reply("NOSUCH").startswith("-"))  # errors are counted, too
        metrics = self.check(nodes[0].call("METRICS"))
        self.assertEqual(metrics["quoris_cluster_nodes"]['state="alive"'], 3)
        took = metrics["quoris_request_duration_seconds_count"]
        self.assertGreaterEqual(took['kind="write",level="quorum"'], 100)
        status = cluster.wait(lambda: self.complete_status(nodes[0]), "all tell their figures", 30)
        self.assertEqual(len(status["nodes"]), 3)
        self.assertEqual({len(partition) for partition in status["partitions"]}, {3})
        self.assertIn(status["cluster"]["leader"], [node["id"] for node in status["nodes"]])
        self.check_dashboard(metrics)
        self.check_alert_rules(metrics)
        self.assertEqual(metrics["redis_connected_slaves"][None], 2)
        self.assertEqual(self.slots(nodes[0]), [16384, 16384, 0, 0])
        nodes[1].kill()
        nodes[2].kill()
        cluster.wait(lambda: sum(self.slots(nodes[0])[2:]) > 0, "slots are failing", DOWN_S)

    def slots(self, node):
        metrics = read_metrics(node.call("METRICS"))
        return [metrics[f"redis_cluster_slots_{state}"][None]
                for state in ("assigned", "ok", "pfail", "fail")]

    def check_alert_rules(self, metrics):
        with open(os.path.join(ROOT, "docs", "alerts.yaml"), encoding="utf-8") as file:
            asked = set(re.findall(r"\b(?:redis|quoris)_[a-z_]+", file.read()))
        # It has samples only while a condition is active.
        self.assertLessEqual(asked - set(metrics), {"quoris_condition"})

    def complete_status(self, node):
        status = json.loads(node.call("STATUS"))
        known = all(other["memory"] and other["keys"] == 100 for other in status["nodes"])
        return status if known else None

    def check_dashboard(self, metrics):
        with open(os.path.join(ROOT, "docs", "grafana.json"), encoding="utf-8") as file:
            dashboard = json.load(file)
        asked = re.findall(r"\b((?:redis|quoris)_[a-z_]+)", json.dumps(
            [dashboard["panels"], dashboard["templating"]]))
        self.assertGreater(len(set(asked)), 20)
        # following/test_following_monitoring.py checks these, which need a second site.
        self.assertEqual(set(asked) - set(metrics), {
            "quoris_follower_lag_bytes", "quoris_standby_lag_seconds"})
