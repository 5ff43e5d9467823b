"""The stop hook and the backup script of docs/kubernetes.yaml, against local servers."""

import os
import pathlib
import subprocess
import tempfile
import unittest

from support.cluster import DOWN_S, JOIN_S, ClusterTest, steady_port
from support.harness import QUORIS, quoris_is_oracle
from support.kubernetes_example import CHART, Example
from support.tls_server import Certificates


def hook_passes(port, **variables):
    """Runs the hook with a `sleep` that only advances the shell's clock."""
    script = 'sleep() { ((SECONDS += 10 * $1)); }; source "$0" 180'
    return subprocess.run(
        ["bash", "-c", script, f"{CHART}/files/stop"], capture_output=True,
        env={"PATH": os.environ["PATH"], "QUORIS_HTTP_PORT": str(port), **variables}
    ).returncode == 0


@unittest.skipIf(quoris_is_oracle(), "the example is about Quoris")
class StopHook(ClusterTest):
    def test_it_waits_only_while_that_saves_the_majority(self):
        certificates = Certificates()
        self.addCleanup(certificates.remove)
        certificates.make("tls", by="ca")
        cluster, plain, encrypted = self.cluster(1), steady_port(), steady_port()
        cluster.add("--http-port", str(plain)).begin()
        cluster.wait_agreed(2)
        cluster.wait_settled()
        self.assertTrue(hook_passes(plain), "with two replicas, waiting can't help")

        cluster.add("--http-port", str(encrypted), "--tls-http", "yes", "--tls-auth-clients", "no",
                    "--tls-cert-file", certificates.path("tls.crt"),
                    "--tls-key-file", certificates.path("tls.key"),
                    "--tls-ca-cert-file", certificates.path("ca.crt")).begin()
        cluster.wait_agreed(3)
        cluster.wait_settled()
        cluster.wait(lambda: hook_passes(plain), "a whole cluster can spare a node", JOIN_S)
        cluster.nodes[0].kill()
        cluster.wait(lambda: cluster.all_say(cluster.nodes[0].name, "DOWN")
                     and not hook_passes(plain)
                     and not hook_passes(encrypted, QUORIS_TLS_HTTP="yes"),
                     "both survivors wait to the end", DOWN_S + JOIN_S)
        cluster.nodes[2].kill()
        self.assertTrue(hook_passes(encrypted), "the server has exited")
        cluster.wait(lambda: hook_passes(plain), "the majority is gone", DOWN_S + JOIN_S)


class NightlyBackup(unittest.TestCase):
    def back_up(self, room, error):
        """Returns the exit status, and the remaining ones of nine backups.

        The stand-in for the tool fails with `error` unless there are fewer than `room`.
        """
        volume = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for number in range(1, 10):
            (volume / f"backup-0{number}").mkdir()
        tool = f"""quoris() {{
          mkdir -p incomplete && set -- backup-*
          if (($# >= {room})); then echo '{error}' >&2 && return 1; fi
        }}\n"""
        *shell, script = Example().backup_container["command"]
        done = subprocess.run([*shell, tool + script], cwd=volume, capture_output=True)
        return done.returncode, sorted(path.name[-1] for path in volume.iterdir())

    def test_a_full_volume_loses_its_oldest_backups_but_never_the_last(self):
        self.assertEqual(self.back_up(3, "No space left on device"), (0, list("89Z")))
        self.assertEqual(self.back_up(1, "Disk quota exceeded"), (1, ["9"]))

    def test_another_failure_keeps_seven(self):
        self.assertEqual(self.back_up(0, "Connection refused"), (1, list("3456789")))


@unittest.skipIf(quoris_is_oracle(), "the example is about Quoris")
class Start(unittest.TestCase):
    def test_a_misspelt_setting_is_refused(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        os.symlink(QUORIS, f"{folder}/quoris")
        done = subprocess.run(
            ["bash", f"{CHART}/files/start"], capture_output=True, text=True, timeout=60,
            env={"PATH": f"{folder}:{os.environ['PATH']}", "QUORIS_DATA_DIR": folder,
                 "QUORIS_PORT": str(steady_port()),
                 "QUORIS_SAVE": "60 1 300 2", "QUORIS_APPEND_FSYNC": "always"})
        self.assertEqual(done.returncode, 1)
        self.assertIn("QUORIS_APPEND_FSYNC", done.stderr)
