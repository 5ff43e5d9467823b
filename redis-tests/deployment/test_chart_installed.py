"""The Helm chart on a real Kubernetes control plane, with local processes as its pods."""

import os
import re
import shutil
import subprocess
import time
import unittest

from support.control_plane import PROGRAMS, ControlPlane
from support.harness import PEERS, QUORIS, ROOT, quoris_is_oracle, wait_until
from support.kubelet import Kubelet
from support.kubernetes_example import CHART, NAMESPACE, Example, unpack_previous_chart
from support.releases import PREVIOUS_BINARY, PREVIOUS_COMMIT, PREVIOUS_RELEASE

IMAGES = {f"quoris:{PREVIOUS_RELEASE}": PREVIOUS_BINARY, Example().container["image"]: QUORIS}
KEYS = [f"key:{number}" for number in range(200)]


def eventually(holds, what):
    wait_until(holds, what, 120, between_s=0.5)


@unittest.skipIf(quoris_is_oracle(), "the chart is about Quoris")
@unittest.skipUnless(os.path.exists(PROGRAMS), "no Kubernetes: run scripts/peers helm kubernetes")
@unittest.skipUnless(os.geteuid() == 0, "mount namespaces need root")
class Installed(unittest.TestCase):
    def setUp(self):
        self.plane = ControlPlane()
        self.addCleanup(self.plane.remove)
        self.plane.start()
        self.kubelet = Kubelet(self.plane, IMAGES)
        self.kubelet.start()
        self.addCleanup(self.print_logs)
        self.addCleanup(self.kubelet.stop)
        self.create_secret("quoris", "password=first", "cluster-secret=between-nodes")
        self.login = ["--pass", "first"]

    def print_logs(self):
        for log in sorted(self.kubelet.folder.glob("*.log")):
            print(log.name, *log.read_text().splitlines()[-30:], sep="\n")

    def create_secret(self, name, *pairs, source="literal"):
        self.plane.kubectl("create", "secret", "generic", name,
                           *(f"--from-{source}={pair}" for pair in pairs))

    def upgrade(self, *values, release="quoris"):
        self.plane.helm("upgrade", "--install", "--reuse-values", release, CHART,
                        *(f"--set={value}" for value in values))

    def wait_rolled_out(self, release="quoris"):
        self.plane.kubectl("rollout", "status", f"statefulset/{release}", "--timeout=5m")

    def cli(self, *words, pod="quoris-0", login=None):
        return subprocess.run(
            [os.path.join(PEERS, "redis-cli"), "-h", self.kubelet.pod(pod).address,
             *(login or self.login), *words], capture_output=True, text=True).stdout.strip()

    def info(self, field, pod="quoris-0"):
        return re.search(rf"^{field}:(.*)", self.cli("INFO", pod=pod), re.MULTILINE)[1]

    def write_keys(self):
        self.assertEqual(self.cli("MSET", *(word for key in KEYS for word in (key, key))), "OK")

    def assert_whole(self, nodes=3, release="quoris"):
        self.wait_rolled_out(release)
        for number in range(nodes):
            self.assertEqual(self.cli("MGET", *KEYS, pod=f"{release}-{number}").split(), KEYS)
        eventually(lambda: len(self.cli("NODES", pod=f"{release}-0").splitlines()) == nodes + 1,
                   "no other member is listed")

    def destroy_volumes(self, *pods):
        with self.kubelet.lock:
            for pod in pods:
                self.kubelet.pod(pod).kill()
                shutil.rmtree(self.kubelet.volume(f"data-{pod}"))

    def restart_all_pods(self):
        self.plane.kubectl("delete", "pods", "--selector", "app=quoris")

    def run_job(self, name):
        self.plane.kubectl("create", "job", name, f"--from=cronjob/{name}")
        self.plane.kubectl("wait", "--for=condition=complete", f"job/{name}", "--timeout=2m")

    def test_one_node_under_a_quota_is_backed_up_restored_and_resized_by_other_users(self):
        self.plane.kubectl("create", "quota", "all",
                           "--hard=requests.cpu=9,requests.memory=32Gi,limits.memory=32Gi")
        self.create_secret(
            "users", "users.acl=user default off\nuser ops on >word ~* &* +@all\n"
            "user backup on >word +sync +replconf +asking +info +dbsize +nodes +function|list "
            "+acl|list +config|get +cluster|config")
        for user in ("ops", "backup"):
            self.create_secret(user, f"username={user}", "password=word")
        self.login = ["--user", "ops", "--pass", "word"]
        self.plane.helm("install", "quoris", CHART, "--wait", "--set",
                        "nodes=1,users.existingSecret=users,jobs.existingSecret=ops,"
                        "backup.mode=nightly,backup.existingSecret=backup,"
                        "networkPolicy.enabled=true,"
                        "serviceAccount.create=true,commonLabels.team=shop,service.type=NodePort")
        self.write_keys()
        self.run_job("quoris-backup")
        self.assertEqual(self.cli("SET", KEYS[0], "a mistake"), "OK")
        self.upgrade("backup.mode=none", "restore.from=latest", "restore.flags={--replace}")
        self.run_job("quoris-restore")
        self.assert_whole(1)
        self.upgrade("backup.mode=nightly", "restore.from=", "nodes=3")
        self.assert_whole()
        self.upgrade("nodes=1")
        self.assert_whole(1)

    def test_an_upgrade_and_a_rollout_while_a_pod_is_down(self):
        self.plane.helm("install", "quoris", unpack_previous_chart(self.plane.folder))
        self.wait_rolled_out()
        self.write_keys()
        cluster_id = self.info("cluster_id")
        self.upgrade()
        self.assert_whole()
        self.assertEqual(self.info("cluster_id"), cluster_id)

        down, last = self.kubelet.pod("quoris-0"), self.kubelet.pod("quoris-2")
        with self.kubelet.lock:
            down.kill()
            down.restart_at = float("inf")
        eventually(lambda: "DOWN" in self.cli("NODES", pod="quoris-1"), "the failure is known")
        self.upgrade("settings.maxclients=500")
        eventually(lambda: last.hook, "the controller deletes a second pod")
        end = time.monotonic() + 20  # beyond each of the hook's early exits
        eventually(lambda: last.is_terminating or time.monotonic() > end, "the hook has its time")
        self.assertFalse(last.is_terminating)
        self.assertEqual(self.cli("SET", "order", "paid", pod="quoris-1"), "OK")
        down.restart_at = 0
        self.assert_whole()
        self.assertEqual(last.hook.returncode, 0)

    def test_rotating_the_password_and_recovering_a_lost_majority(self):
        self.upgrade()
        self.wait_rolled_out()
        self.write_keys()
        self.create_secret("rotated", "password=second", "cluster-secret=between-nodes")
        self.upgrade("auth.existingSecret=rotated")
        old_login, self.login = self.login, ["--pass", "second"]
        self.assert_whole()
        self.assertIn("NOAUTH", self.cli("PING", login=old_login))

        self.destroy_volumes("quoris-0", "quoris-2")
        eventually(lambda: not self.kubelet.pod("quoris-1").is_ready, "the majority is lost")
        lost = self.info("cluster_id", "quoris-1")
        self.upgrade("recovery.pod=quoris-2", f"recovery.clusterId={lost}")
        self.restart_all_pods()
        eventually(lambda: "Waiting for quoris-2" in self.kubelet.log("quoris-1").read_text(),
                   "naming an empty pod does no harm")
        self.upgrade("recovery.pod=quoris-1")
        self.restart_all_pods()
        self.assert_whole()
        recovered = self.info("cluster_id")
        self.assertNotEqual(recovered, lost)
        self.restart_all_pods()
        self.assert_whole()
        self.assertEqual(self.info("cluster_id"), recovered)

        # Old members that still have their volumes join the new cluster too.
        self.upgrade("recovery.pod=quoris-2", f"recovery.clusterId={recovered}")
        self.restart_all_pods()
        self.assert_whole()
        self.assertNotEqual(self.info("cluster_id"), recovered)

    def test_a_sharded_cluster_scales_up_and_down(self):
        self.upgrade("backup.mode=none")
        self.wait_rolled_out()
        self.write_keys()
        self.upgrade("nodes=5")
        self.assert_whole(5)
        self.assertEqual(self.info("cluster_split_state"), "unsplit")
        self.upgrade("sharding.enabled=true")
        self.wait_rolled_out()
        eventually(lambda: self.info("cluster_split_state") == "split"
                   and "settled" in self.cli("CLUSTER", "PLAN").split(), "the split")
        self.upgrade("nodes=3")
        self.assert_whole()
        eventually(lambda: len(self.kubelet.pods) == 3, "the surplus pods end")
        self.upgrade("nodes=4")
        self.assert_whole(4)

    def test_tls_users_a_continuous_backup_and_a_standby(self):
        certificates = self.plane.certificates
        certificates.make("tls", by="ca", extensions=[f"subjectAltName=DNS:quoris.{NAMESPACE}.svc"])
        self.create_secret("tls", *map(certificates.path, ("tls.crt", "tls.key", "ca.crt")),
                           source="file")
        self.create_secret("users", "users.acl=user shop on >buy ~key:* +get")
        tls = certificates.cli_flags("tls")
        self.login += tls
        self.upgrade("tls.existingSecret=tls", "users.existingSecret=users",
                     "backup.mode=continuous")
        self.wait_rolled_out()
        self.write_keys()
        self.assertEqual(self.cli("GET", KEYS[0], login=[*tls, "--user", "shop", "--pass", "buy"]),
                         KEYS[0])
        verify = [QUORIS, "verify", self.kubelet.volume("quoris-backups") / "current",
                  self.kubelet.pod("quoris-0").address, "--password=first", "--no-verify-name",
                  *tls]
        eventually(lambda: subprocess.run(verify, capture_output=True).returncode == 0,
                   "the backup is current")

        self.upgrade("tls.existingSecret=tls", "tls.requireClientCertificates=true",
                     "auth.existingSecret=quoris", "backup.mode=none",
                     f"standby.host=quoris.{NAMESPACE}.svc", "standby.existingSecret=quoris",
                     release="far")
        self.assert_whole(release="far")
        self.assertEqual(self.info("role", "far-1"), "slave")

        self.upgrade("backup.mode=none", "restore.from=current")
        eventually(lambda: len(self.kubelet.pods) == 6, "the backup has stopped")
        self.assertEqual(self.cli("FLUSHALL"), "OK")
        self.run_job("quoris-restore")
        self.assert_whole()

    def test_the_example_applies_over_that_of_the_previous_release(self):
        older = subprocess.check_output(
            ["git", "-C", ROOT, "show", f"{PREVIOUS_COMMIT}:docs/kubernetes.yaml"], text=True)
        self.plane.kubectl("apply", "-f", self.plane.write("older.yaml", older))
        self.wait_rolled_out()
        self.write_keys()
        applied = self.plane.kubectl("apply", "-f", os.path.join(ROOT, "docs/kubernetes.yaml"))
        self.assertEqual(re.findall(r"(\w+)\S* created", applied), [])
        self.assert_whole()
        self.run_job("quoris-backup")
        self.assertEqual(len(list(self.kubelet.volume("quoris-backups").glob("backup-*"))), 1)
        self.plane.helm("install", "quoris", CHART, "--take-ownership", "--force-conflicts",
                        "--set", "sentinel.enabled=false")
        self.assert_whole()
