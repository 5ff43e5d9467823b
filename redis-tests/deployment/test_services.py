"""The package's units and its scripts, with stand-ins for systemd."""

import os
import pathlib
import re
import socket
import subprocess
import tempfile
import unittest

from support.cluster import FORM_S, ClusterTest
from support.fixtures.remotes import REMOTE, write_config
from support.harness import QUORIS, ROOT, clean_environment, start_quoris, wait_until

PARTS = pathlib.Path(ROOT, "scripts/package.d")

# Each running unit is a file with its status text. A restarted one is ready after the next sleep.
SYSTEMD = r"""
getent() { :; }
deb-systemd-helper() { :; }
deb-systemd-invoke() {
  echo "$2" >>events
  echo 'not ready' >"$2"
  starting=$2
  [ "$2" != quoris@fails.service ]
}
runuser() {
  [[ $* == "-u quoris -- /usr/bin/quoris check-config "*".conf --supervised no" && $* != *@bad* ]]
}
sleep() {
  case $starting in
    '' | *@lags*) ;;
    *@dies*) echo dead >"$starting" ;;
    *) echo ready >"$starting" && echo ready >>events ;;
  esac
  starting=
}
systemctl() {
  case $* in
    list-units*) for unit in $*; do [ ! -f "$unit" ] || echo "$unit loaded active"; done ;;
    *is-active*) read -r text <"${!#}"; [ "$text" != dead ] ;;
    *=MainPID*) echo $$ ;;
    *=WorkingDirectory*) echo . ;;
    *=User*) echo quoris ;;
    *=ExecStart*) echo "{ path=/q ; argv[]=/q ${!#}.conf --supervised no ; ignore_errors=no }" ;;
    show*) read -r text <"${!#}"; echo "$text" ;;
  esac
}
"""


def relocated(name):
    """A maintainer script that takes the working directory for /, and finds systemd running."""
    script = (PARTS / name).read_text().replace("/run/systemd/system", ".")
    return re.sub(r"(?<=[ >])/(run/|(?=etc/|var/))", "./", script)


class PackageRemoval(unittest.TestCase):
    STAND_INS = """getent() { :; }; deluser() { :; }; chown() { :; }; systemctl() { :; }
        deb-systemd-helper() { :; }
        deb-systemd-invoke() { echo "$1 $2" >>events; [[ $* != start*@fails* ]]; }
        """
    LINKS = "etc/systemd/system/multi-user.target.wants"

    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def create(self, *paths):
        for path in paths:
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
            (self.root / path).touch()

    def run_scripts(self, *calls):
        """Returns the starts, stops and restarts."""
        (self.root / "events").write_text("")
        for name, *arguments in map(str.split, calls):
            subprocess.run(["bash", "-c", self.STAND_INS + relocated(name), name, *arguments],
                           cwd=self.root, check=True, capture_output=True)
        return (self.root / "events").read_text().replace(".service", "").splitlines()

    def test_a_reinstallation_starts_the_enabled_units_but_an_upgrade_does_not(self):
        self.create(f"{self.LINKS}/quoris-backup@main.service")
        self.assertEqual(self.run_scripts("preinst install 1", "postinst configure 1"),
                         ["start quoris", "start quoris-backup@main"])
        self.assertEqual(self.run_scripts("preinst upgrade 1", "postinst configure 1"),
                         ["restart quoris"])

    def test_a_unit_that_fails_at_the_installation_is_stopped(self):
        self.create(f"{self.LINKS}/quoris@fails.service")
        self.assertEqual(self.run_scripts("preinst install 1", "postinst configure 1"),
                         ["start quoris", "start quoris@fails", "stop quoris@fails"])

    def test_a_purge_keeps_only_the_backups_and_their_key(self):
        kept = {"etc/quoris/rclone.conf", "var/lib/quoris-backup/main/base", "events",
                f"{self.LINKS}/other.service"}
        self.create(*kept, "etc/quoris/quoris.conf", "etc/quoris/tls/key", "var/lib/quoris/log",
                    "etc/default/quoris-backup-main", f"{self.LINKS}/quoris@node1.service",
                    f"{self.LINKS}/quoris-backup@main.service")
        self.run_scripts("postrm purge")
        self.assertEqual({str(path.relative_to(self.root)) for path in self.root.rglob("*")
                          if path.is_file()}, kept)


class PackageUpgrade(unittest.TestCase):
    def upgrade(self, units):
        """Returns the restarts and recoveries in their order, and the warnings."""
        script = relocated("postinst")
        script = re.sub(r"ready_timeout_s=\d+", "ready_timeout_s=3", script)
        with tempfile.TemporaryDirectory(prefix="quoris-test-") as folder:
            events = pathlib.Path(folder, "events")
            events.touch()
            for unit, status in units.items():
                pathlib.Path(folder, f"{unit}.service").write_text(status + "\n")
            done = subprocess.run(["bash", "-c", SYSTEMD + script, "postinst", "configure", "1"],
                                  cwd=folder, check=True, capture_output=True, text=True)
            return events.read_text().replace(".service", "").split(), done.stderr

    def test_each_node_is_ready_before_the_next_one_stops(self):
        self.assertEqual(self.upgrade(dict.fromkeys(("quoris", "quoris@a", "quoris@b"), "ready")),
                         (["quoris", "ready", "quoris@a", "ready", "quoris@b", "ready"], ""))

    def test_backups_and_a_single_node_restart_at_once(self):
        self.assertEqual(self.upgrade({"quoris": "not ready", "quoris-backup@main": ""}),
                         (["quoris-backup@main", "quoris"], ""))

    def test_no_node_stops_beside_an_unready_one(self):
        for status in ("not ready", ""):
            events, warnings = self.upgrade({"quoris@a": "ready", "quoris@b": status})
            self.assertEqual(events, [])
            self.assertIn("quoris@b.service is not ready", warnings)

    def test_no_node_stops_if_one_would_not_start(self):
        events, warnings = self.upgrade({"quoris@a": "ready", "quoris@bad": "ready"})
        self.assertEqual(events, [])
        self.assertIn("quoris@bad.service would not start", warnings)

    def test_a_node_that_does_not_return_ends_the_restarts(self):
        for unit in ("quoris@fails", "quoris@lags", "quoris@dies"):
            events, warnings = self.upgrade({unit: "ready", "quoris@z": "ready"})
            self.assertEqual(events, [unit])
            self.assertRegex(warnings, f"{unit}.service is not ready.*\n.*: quoris@z.service$")


class Services(ClusterTest):
    def test_the_status_text_follows_readiness(self):
        cluster = self.cluster(0, "--bootstrap-expect", "3")
        node = cluster.add("--supervised", "systemd")
        manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        self.addCleanup(manager.close)
        node.environment["NOTIFY_SOCKET"] = os.path.join(node.folder, "notify")
        manager.bind(node.environment["NOTIFY_SOCKET"])

        def receive():
            try:
                return re.match(r"(STATUS|READY)=.*", manager.recv(1000).decode())
            except BlockingIOError:
                return None

        def expect(message):
            self.assertEqual(cluster.wait(receive, message, FORM_S)[0], message)

        node.begin()
        expect("STATUS=not ready")
        expect("READY=1")
        peers = cluster.begin(2)
        cluster.wait_agreed(3, FORM_S)
        expect("STATUS=ready")
        for peer in peers:
            peer.kill()
        expect("STATUS=not ready")

    def test_the_backup_unit_follows_the_source_of_the_recipe(self):
        recipe = re.search(r"^cat >(\S+) <<EOF\nOPTIONS=(.*)\nREDISCLI_AUTH=(.*)\nEOF\n.*@(\w+)$",
                           pathlib.Path(ROOT, "docs/backup.md").read_text(), re.MULTILINE)
        path, options, password, instance = recipe.groups()
        unit = subprocess.check_output(["sed", "-f", "backup.sed", "quoris.service"], cwd=PARTS,
                                       text=True)
        fields = dict(re.findall(r"^(\w+)=(.*)", unit.replace("%i", instance), re.MULTILINE))
        self.assertEqual(fields["EnvironmentFile"], path)
        self.assertEqual(fields["ReadWritePaths"], "/etc/quoris", "rclone stores its tokens there")
        # The backup sends no notifications.
        self.assertEqual((fields["Type"], fields.get("WatchdogSec")), ("exec", None))

        source = start_quoris()
        self.addCleanup(source.stop)
        with source.client() as client:
            client.call("SET", "key", "value")
            client.call("CONFIG", "SET", "requirepass", password)
        directory = os.path.join(source.folder, fields["StateDirectory"])
        os.makedirs(directory)
        options = re.sub(r"--from \S+", f"--from 127.0.0.1:{source.port}", options)
        self.assertIn(fields["Environment"].removeprefix("RCLONE_CONFIG="),
                      pathlib.Path(ROOT, "docs/backup.md").read_text())
        environment = {**clean_environment(), "REDISCLI_AUTH": password,
                       "RCLONE_CONFIG": write_config(pathlib.Path(source.folder))}
        command = fields["ExecStart"].replace("/var/lib", source.folder)
        backup = subprocess.Popen([QUORIS, *command.replace("$OPTIONS", options).split()[1:]],
                                  env=environment, stdout=subprocess.DEVNULL,
                                  stderr=subprocess.DEVNULL)
        self.addCleanup(backup.wait)
        self.addCleanup(backup.kill)
        for place in (directory, f"--remote={REMOTE}"):
            wait_until(lambda: b" 1 key" in subprocess.run(
                [QUORIS, "check", place], env=environment, capture_output=True).stdout,
                "the backup has the key", 60)


del ClusterTest
