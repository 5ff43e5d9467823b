"""docs/alerts.yaml: promtool accepts the rules, and each one fires for its fault and only then."""

import json
import os
import re
import subprocess
import tempfile
import unittest

from support.harness import ROOT
from support.metrics import promtool

RULES = os.path.join(ROOT, "docs", "alerts.yaml")
MINUTES = 61  # longer than any rule waits
SHORT_MINUTES = 11  # longer than any rule but QuorisNotSettled waits
GROWING = "0+1"  # a counter that grows by one each minute

HEALTHY = {
    "up": 1, "quoris_node_info": 1, 'redis_instance_info{maxmemory_policy="noeviction"}': 1,
    "redis_memory_used_bytes": 126, "redis_mem_not_counted_for_eviction_bytes": 61,
    "redis_memory_max_bytes": 100, "redis_memory_used_rss_bytes": 150,
    "redis_total_system_memory_bytes": 1000, "redis_connected_clients": 5, "redis_max_clients": 100,
    "redis_aof_last_write_status": 1, "redis_rdb_last_bgsave_status": 1, "redis_master_link_up": 1,
    "redis_cluster_slots_fail": 0, "quoris_cluster_in_touch": 1, "redis_cluster_known_nodes": 3,
    'quoris_cluster_nodes{state="alive"}': 3, "quoris_cluster_failures_tolerated": 1,
    "quoris_cluster_settled": 1, "quoris_replica_lag_seconds": 0, "quoris_clock_offset_seconds": 0,
    'quoris_requests_total{end="answered"}': GROWING, "quoris_replicas_differed_total": 0,
    "quoris_conflicts_total": 0, "quoris_possible_losses_total": 0,
    "quoris_transaction_losses_total": 0, "quoris_transaction_prepare_age_seconds": 1,
    "quoris_tls_certificate_expiry_timestamp_seconds": 15 * 86400,
    "quoris_cluster_survives_domain_loss": 1, "quoris_cluster_failure_domains": 3,
    "redis_uptime_in_seconds": 86400, "quoris_standby_lag_seconds": 1,
    "quoris_standby_needs_operator": 0, "quoris_follower_lag_bytes": 10**7, "quoris_followers": 2,
}
FAULTS = {
    "QuorisDown": {"up": 0},
    "QuorisMemoryHigh": {"redis_memory_used_bytes": 150},
    "QuorisSystemMemoryHigh": {"redis_memory_used_rss_bytes": 950},
    "QuorisConnectionsHigh": {"redis_connected_clients": 95},
    "QuorisLogWriteFailing": {"redis_aof_last_write_status": 0},
    "QuorisSnapshotFailing": {"redis_rdb_last_bgsave_status": 0},
    "QuorisCertificateExpiring": {"quoris_tls_certificate_expiry_timestamp_seconds": 13 * 86400},
    "QuorisStandbyLagging": {"quoris_standby_lag_seconds": 11},
    "QuorisStandbyStopped": {"quoris_standby_needs_operator": 1},
    "QuorisFollowerLagging": {"quoris_follower_lag_bytes": 3 * 10**8},
    "QuorisFollowerLost": {"quoris_followers": "2+0x5 1+0"},
    "QuorisSourceLinkDown": {"redis_master_link_up": 0},
    "QuorisSlotsUnavailable": {"redis_cluster_slots_fail": 32},
    "QuorisNodeIsolated": {"quoris_cluster_in_touch": 0},
    "QuorisMemberDown": {'quoris_cluster_nodes{state="down"}': 1},
    "QuorisNoFailureTolerated": {"quoris_cluster_failures_tolerated": 0},
    "QuorisDomainLossNotTolerated": {"quoris_cluster_survives_domain_loss": 0},
    "QuorisNotSettled": {"quoris_cluster_settled": 0},
    "QuorisReplicaLagging": {"quoris_replica_lag_seconds": 2},
    "QuorisRequestsFailing": {'quoris_requests_total{end="uncertain"}': GROWING},
    "QuorisClockSkew": {"quoris_clock_offset_seconds": -0.2},
    "QuorisReplicasDiffered": {"quoris_replicas_differed_total": GROWING},
    "QuorisWriteConflicts": {"quoris_conflicts_total": GROWING},
    "QuorisPossibleDataLoss": {"quoris_possible_losses_total": GROWING},
    "QuorisTransactionLost": {"quoris_transaction_losses_total": GROWING},
    "QuorisTransactionStuck": {"quoris_transaction_prepare_age_seconds": 11},
}


def series(metric, value):
    name, _, labels = metric.rstrip("}").partition("{")
    values = value if isinstance(value, str) else f"{value}+0"
    return {"series": f'{name}{{job="quoris",instance="a",{labels}}}',
            "values": f"{values}x{MINUTES}"}


def scenario(changes, alerts, minutes=SHORT_MINUTES):
    """A test for promtool: with these changes to a healthy node, exactly these alerts fire."""
    minutes = MINUTES if alerts == ["QuorisNotSettled"] else minutes
    return {
        "interval": "1m",
        "input_series": [series(*item) for item in {**HEALTHY, **changes}.items()],
        "promql_expr_test": [{
            "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
            "eval_time": f"{minutes}m",
            "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in alerts]}]}


@unittest.skipUnless(promtool(), "no promtool: run scripts/peers promtool")
class Alerts(unittest.TestCase):
    def run_promtool(self, *arguments):
        done = subprocess.run([promtool(), *arguments], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_promtool_accepts_the_rules(self):
        self.run_promtool("check", "rules", RULES)

    def test_each_alert_fires_for_its_fault_only(self):
        with open(RULES, encoding="utf-8") as file:
            self.assertCountEqual(re.findall(r"alert: (\w+)", file.read()), FAULTS)
        tests = [scenario(changes, [alert]) for alert, changes in FAULTS.items()]
        tests += [scenario({}, []), scenario({"redis_memory_max_bytes": 0}, [])]
        tests.append(scenario({"quoris_cluster_survives_domain_loss": 0,
                               "quoris_cluster_failure_domains": 1}, []))
        tests.append(scenario({"quoris_followers": "1 2 2 1+0"}, []))
        self.check(tests)

    def test_a_loss_before_the_first_scrape_fires_for_an_hour(self):
        lost, alerts = {"quoris_possible_losses_total": 3}, ["QuorisPossibleDataLoss"]
        self.check([scenario(lost, alerts), scenario(lost, [], MINUTES),
                    scenario({**lost, "redis_uptime_in_seconds": 60}, alerts, MINUTES)])

    def check(self, tests):
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            json.dump({"rule_files": [RULES], "tests": tests}, file)
            file.flush()
            self.run_promtool("test", "rules", file.name)


if __name__ == "__main__":
    unittest.main()
