"""What the Helm chart renders. test_chart_installed.py installs it."""

import json
import os
import pathlib
import subprocess
import unittest

import yaml

from support.harness import QUORIS, ROOT, quoris_is_oracle
from support.kubernetes_example import CHART, HELM, NAMESPACE, fields_of, variables_of


def template(values):
    return subprocess.run([HELM, "template", "db", CHART, "--namespace", NAMESPACE, "-f", "-"],
                          input=json.dumps(values), capture_output=True, text=True)


def container_of(workload):
    return workload["spec"]["template"]["spec"]["containers"][0]


@unittest.skipIf(quoris_is_oracle(), "the chart is about Quoris")
@unittest.skipUnless(os.path.exists(HELM), "no helm: run scripts/peers helm")
class Rendered(unittest.TestCase):
    def render(self, **values):
        done = template(values)
        self.assertEqual(done.returncode, 0, done.stderr)
        return {part["kind"]: part for part in yaml.safe_load_all(done.stdout)}

    def test_the_example_is_the_chart_without_the_sentinel_port(self):
        rendered = subprocess.check_output(os.path.join(ROOT, "scripts/render-chart"), text=True)
        self.assertEqual(rendered, pathlib.Path(ROOT, "docs/kubernetes.yaml").read_text())

    def test_the_image_has_the_version_of_the_server(self):
        version = subprocess.check_output([QUORIS, "--version"], text=True).split()[1]
        self.assertEqual(container_of(self.render()["StatefulSet"])["image"], f"quoris:{version}")

    def test_the_server_accepts_the_settings(self):
        parts = self.render(zones={"primary": "a"}, standby={"host": "far", "user": "site"},
                            settings={"appendonly": False, "repl-backlog-size": 100_000_000})
        variables = variables_of(container_of(parts["StatefulSet"]), fields_of("db-0", "uid"))
        done = subprocess.run([QUORIS, "check-config", "-"], input="", env=variables,
                              capture_output=True, text=True)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        for line in ("auto-split no", "appendonly no", "repl-backlog-size 100000000",
                     "primary-rack a", "replicaof far 6379", "masteruser site",
                     "sentinel-port 26379", "cluster-client-mode single"):
            self.assertIn(line, done.stdout.replace('"', "").splitlines())

    def test_the_sentinel_port_gets_tls_and_its_password_in_any_client_mode(self):
        parts = self.render(sentinel={"passwordKey": "watch"}, tls={"existingSecret": "tls"},
                            settings={"cluster-client-mode": "any"})
        variables = {each["name"]: each for each in container_of(parts["StatefulSet"])["env"]}
        self.assertEqual(variables["QUORIS_TLS_SENTINEL"]["value"], "yes")
        self.assertEqual(variables["QUORIS_CLUSTER_CLIENT_MODE"]["value"], "any")
        self.assertEqual(variables["QUORIS_SENTINEL_PASSWORD"]["valueFrom"],
                         {"secretKeyRef": {"name": "db", "key": "watch"}})
        self.assertIn({"name": "sentinel", "port": 26379}, parts["Service"]["spec"]["ports"])

    def test_a_mistake_is_refused_by_name(self):
        for values, named in (
                ({"nodes": 2}, "nodes"), ({"replicas": 5}, "replicas"),
                ({"memory": "4gb"}, "memory"), ({"backup": {"mode": "daily"}}, "mode"),
                ({"sharding": {"slotsPort": True}}, "sharding.enabled"),
                ({"tls": {"requireClientCertificates": True}}, "tls.existingSecret"),
                ({"settings": {"auto-split": True}}, "settings.auto-split"),
                ({"recovery": {"pod": "db-1"}}, "recovery.clusterId"),
                ({"recovery": {"pod": "db-3", "clusterId": "a" * 40}}, "recovery.pod")):
            with self.subTest(values=values):
                done = template(values)
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(named, done.stderr)

    def test_neither_size_nor_recovery_starts_a_rolling_update(self):
        changed = self.render(nodes=5, recovery={"pod": "db-1", "clusterId": "a" * 40})
        self.assertEqual(changed["StatefulSet"]["spec"]["template"],
                         self.render()["StatefulSet"]["spec"]["template"])

    def test_consent_reaches_the_recovery_and_the_backup(self):
        parts = self.render(
            recovery={"pod": "db-1", "clusterId": "a" * 40, "allowMissingPartitions": True},
            backup={"mode": "continuous", "newSource": "b" * 40})
        self.assertEqual(parts["ConfigMap"]["data"]["recovery"].split(),
                         ["db-1", "a" * 40, "allow-missing"])
        self.assertIn(f" --new-source {'b' * 40} ", str(container_of(parts["Deployment"])))

    def test_only_surplus_nodes_leave(self):
        self.assertNotIn("Job", self.render(nodes=5, previousNodes=3))
        script = container_of(self.render(previousNodes=5)["Job"])["command"][-1]
        self.assertEqual([word for word in script.split() if "db-" in word], ["db-4", "db-3"])
        self.assertIn("--ignore-missing", script, "the Job may run twice")

    def test_the_alerts_watch_the_job_of_the_service_monitor(self):
        parts = self.render(monitoring={"enabled": True}, tls={"existingSecret": "tls"})
        endpoint = parts["ServiceMonitor"]["spec"]["endpoints"][0]
        self.assertEqual(endpoint["scheme"], "https")
        job = endpoint["relabelings"][0]["replacement"]
        alerts = pathlib.Path(ROOT, "docs/alerts.yaml").read_text()
        self.assertIn('job="quoris"', alerts)
        self.assertEqual(parts["PrometheusRule"]["spec"],
                         yaml.safe_load(alerts.replace('job="quoris"', f'job="{job}"')))
