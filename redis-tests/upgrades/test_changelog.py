"""Rolling upgrades as CHANGELOG.md and docs/cluster.md describe them, under a light load.

Each node has a network namespace and a config file, and clients connect over TCP from another
namespace. With pytest's -s, each test prints its writes, errors and longest pause.
"""

import os
import pathlib
import ssl
import subprocess
import tempfile
import unittest

from support import booted_debian, control_plane, namespaces
from support.cluster import text
from support.fixtures.ledger import Ledger
from support.harness import QUORIS, Server, clean_environment, quoris_is_oracle, wait_until
from support.kubelet import Kubelet
from support.kubernetes_example import CHART, Example, unpack_previous_chart
from support.packages import package, previous_package
from support.releases import PREVIOUS_RELEASE, older_release
from support.resp import Client, Closed, Refused
from support.tls_server import Certificates

PASSWORD = "a-long-random-password"
SECRET = "another-long-random-password"
PATIENCE_S = 120
WRITES_BETWEEN_STEPS = 200


def eventually(holds, what):
    def attempt():
        try:
            return holds()
        except (OSError, Closed, Refused):
            return False

    wait_until(attempt, what, PATIENCE_S, between_s=0.2)


def recommended_settings(place, places):
    """The previous manual's set-up."""
    return {"node-id": f"node{place.number}", "bind": f"{place.address} 127.0.0.1",
            "announce-host": place.address, "cluster-port": 16379, "bootstrap-expect": 3,
            "seed": " ".join(f"{seed.address}:16379" for seed in places[:3]),
            "sentinel-port": 26379, "cluster-client-mode": "single", "maxmemory": "256mb",
            "requirepass": PASSWORD, "cluster-secret": SECRET}


def config_lines(settings):
    return "".join(f"{name} {value}\n" for name, value in settings.items() if value is not None)


class Host(Server):
    def __init__(self, place, settings):
        super().__init__(older_release(), started=False)
        self.place, self.address, self.settings = place, place.address, {}
        self.config = pathlib.Path(self.folder, "quoris.conf")
        self.configure({"data-dir": os.path.join(self.folder, "data"), **settings})

    def configure(self, settings):
        """None removes a line."""
        self.settings.update(settings)
        self.config.write_text(config_lines(self.settings))

    def _command(self):
        return [*self.place.command, self.binary, str(self.config)]

    def check_config(self):
        return subprocess.run([*self.place.command, QUORIS, "check-config", self.config],
                              env=self.environment, capture_output=True, text=True)

    def terminate(self):
        self.process.terminate()
        assert self.ends_within(PATIENCE_S) and self.process.returncode == 0, self.output()


@unittest.skipIf(quoris_is_oracle(), "Redis cannot join a cluster of Quoris")
class UpgradeTest(unittest.TestCase):
    certificates = None  # with them, clients use TLS

    def setUp(self):
        self.older = older_release()
        if reason := namespaces.why_not():
            self.skipTest(reason)
        self.folder = self.enterContext(tempfile.TemporaryDirectory(prefix="quoris-test-"))
        self.network = namespaces.Network()
        self.addCleanup(self.network.remove)
        self.clients_place = self.network.plug_in()

    def use_tls(self):
        self.certificates = Certificates()
        self.addCleanup(self.certificates.remove)
        self.certificates.make("client", by="ca")
        self.context = ssl.create_default_context(cafile=self.certificates.path("ca.crt"))
        self.context.load_cert_chain(*map(self.certificates.path, ("client.crt", "client.key")))

    def connect(self, address):
        client = Client((address, 6379))
        if self.certificates:
            client.socket = self.context.wrap_socket(client.socket, server_hostname=address)
        client.call("HELLO", 3, "AUTH", "default", PASSWORD)
        return client

    def call(self, address, *words):
        with self.connect(address) as client:
            return text(client.call(*words))

    def info(self, address):
        lines = self.call(address, "INFO", "everything").splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)

    def tool(self, *words, binary=QUORIS, prefix=()):
        flags = self.certificates.cli_flags() if self.certificates else []
        return subprocess.run([*prefix, binary, *words, *flags], text=True, timeout=PATIENCE_S,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env={**clean_environment(), "REDISCLI_AUTH": PASSWORD})

    def status(self, address):
        return self.tool("status", f"{address}:6379").stdout

    def wait_settled(self, address):
        eventually(lambda: self.call(address, "CLUSTER", "PLAN")["state"] == "settled"
                   and self.info(address)["loading"] == "0", f"{address} has settled")

    def wait_healthy(self, address):
        try:
            eventually(lambda: self.status(address).startswith("healthy\n"), "it is healthy")
        finally:
            print(self.status(address))

    def start_load(self, addresses):
        self.ledger = Ledger(addresses, self.connect)
        self.addCleanup(self.ledger.stop)
        self.wait_for_writes()

    def wait_for_writes(self):
        wanted = self.ledger.acknowledged() + WRITES_BETWEEN_STEPS
        eventually(lambda: self.ledger.acknowledged() >= wanted, "writes are acknowledged")

    def take_backup(self, address):
        done = self.tool("backup", "--from", f"{address}:6379", f"{self.folder}/backup",
                         binary=self.older)
        self.assertEqual(done.returncode, 0, done.stdout)

    def check_upgraded(self, addresses):
        self.wait_healthy(addresses[0])
        for address in addresses:
            versions = {member["version"] for member in self.call(address, "NODES", "FULL")}
            self.assertEqual(len(versions), 1)
            self.assertNotIn(PREVIOUS_RELEASE, versions.pop())

    def check_writes(self, addresses):
        self.wait_for_writes()
        self.assertEqual(self.ledger.stop(), [])
        for address in addresses:
            with self.connect(address) as client:
                self.assertEqual(self.ledger.differences(client), [], address)


class ByHand(UpgradeTest):
    syncs_of_ended_processes = 0

    def setUp(self):
        super().setUp()
        self.enterContext(self.clients_place.entered())

    def site(self, settings, count=3):
        places = [self.network.plug_in() for _ in range(count)]
        hosts = [Host(place, {**recommended_settings(place, places), **settings})
                 for place in places]
        for host in hosts:
            self.addCleanup(host.stop)
            if self.certificates:
                self.issue_certificate(host, hosts)
                host.configure({"port": 0, "tls-port": 6379,
                                "tls-cert-file": self.certificates.path(f"{host.address}.crt"),
                                "tls-key-file": self.certificates.path(f"{host.address}.key"),
                                "tls-ca-cert-file": self.certificates.path("ca.crt")})
            host.launch()
        eventually(lambda: len(self.call(hosts[0].address, "NODES", "FULL")) == count, "all join")
        for host in hosts:
            self.wait_settled(host.address)
        return hosts

    def issue_certificate(self, host, named):
        names = ",".join(f"IP:{each.address}" for each in named)
        self.certificates.make(host.address, by="ca", extensions=[f"subjectAltName={names}"])

    def begin(self, hosts):
        self.addresses = [host.address for host in hosts]
        self.start_load(lambda: self.addresses)
        self.take_backup(hosts[0].address)

    def upgrade(self, hosts):
        for host in hosts:
            checked = host.check_config()
            self.assertEqual(checked.returncode, 0, checked.stderr)
            self.syncs_of_ended_processes += self.full_syncs([host])
            host.terminate()
            host.binary = QUORIS
            host.launch()
            self.wait_settled(host.address)
            self.wait_for_writes()
        self.check_upgraded([host.address for host in hosts])

    def full_syncs(self, hosts):
        return sum(int(self.info(host.address)["sync_full"]) for host in hosts)


class Recommended(ByHand):
    def test_the_configuration_needs_no_change(self):
        hosts = self.site({})
        self.begin(hosts)
        self.upgrade(hosts)
        self.check_writes(self.addresses)


class OnlyTlsPort(ByHand):
    SWITCHES = ("tls-cluster", "tls-http", "tls-sentinel", "tls-replication")

    def check(self, encrypts):
        self.use_tls()
        hosts = self.site({"http-port": 8008, **dict.fromkeys(self.SWITCHES, encrypts)})
        self.begin(hosts)
        self.upgrade(hosts)
        emptied = hosts[-1]
        emptied.terminate()
        os.rename(emptied.settings["data-dir"], os.path.join(emptied.folder, "former"))
        emptied.launch()
        self.wait_settled(emptied.address)
        self.check_upgraded(self.addresses)
        self.check_writes(self.addresses)

    def test_the_other_ports_stay_plain(self):
        self.check("no")

    def test_the_other_ports_stay_encrypted(self):
        self.check("yes")


class ShardedWithStandby(ByHand):
    LINK_RULES = "+psync +replconf +ping +failover +info +acl|list".split()

    def check(self, settings):
        settings = {"auto-split": "yes", "masteruser": "link", "masterauth": SECRET, **settings}
        source = self.site({**settings, "cluster-name": "east"}, count=4)
        first = source[0].address
        eventually(lambda: self.info(first)["cluster_split_state"] == "split", "it splits")
        self.wait_settled(first)
        self.call(first, "ACL", "SETUSER", "link", "on", f">{SECRET}", *self.LINK_RULES)
        self.call(first, "ACL", "SETUSER", "shop", "on", f">{SECRET}", "~shop:*", "+@read")
        standby = self.site({**settings, "cluster-name": "west", "replicaof": f"{first} 6379"})
        far = standby[0].address
        self.call(far, "ACL", "SETUSER", "link", "on", f">{SECRET}", *self.LINK_RULES)
        eventually(lambda: self.info(far)["master_link_status"] == "up", "the link is up")
        self.begin(source)
        syncs = self.full_syncs(source)

        self.upgrade(standby)
        self.upgrade(source)
        self.check_writes(self.addresses)
        self.wait_healthy(far)
        with self.connect(far) as client:
            eventually(lambda: not self.ledger.differences(client), "the standby has all writes")
        eventually(lambda: "shop" in self.call(far, "ACL", "USERS"), "the standby has the users")
        self.assertEqual(self.syncs_of_ended_processes + self.full_syncs(source), syncs)

        self.call(first, "FAILOVER", "TIMEOUT", 30_000)
        eventually(lambda: self.info(far)["site_role"] == "source"
                   and self.info(first).get("master_link_status") == "up", "the sites swap roles")

    def test_a_plain_link(self):
        self.check({})

    def test_an_encrypted_link(self):
        self.use_tls()
        self.check(dict.fromkeys(OnlyTlsPort.SWITCHES, "yes"))


class ByPackage(UpgradeTest):
    CONFIG = "/etc/quoris/quoris.conf"

    def machine(self, place, places):
        machine = booted_debian.BootedMachine()
        self.addCleanup(machine.remove)
        machine.install(self.previous)
        machine.upgrade = machine.download(package())
        self.append(machine, self.CONFIG, recommended_settings(place, places))
        machine.boot(place)
        return machine

    def append(self, machine, path, settings):
        with open(machine.path(path), "a", encoding="utf-8") as file:
            file.write(config_lines(settings))

    def unit(self, machine, name, unit="quoris"):
        return machine.run("systemctl", "show", "--value", f"--property={name}", unit).strip()

    def install(self, machine):
        """Unattended, so it fails if dpkg asks which config file to keep."""
        return machine.run("apt-get", "-y", "--no-install-recommends", "install", machine.upgrade)

    def test_three_machines_with_systemd_and_a_continuous_backup(self):
        if reason := booted_debian.why_not():
            self.skipTest(reason)
        self.previous = previous_package(self.folder)
        places = [self.network.plug_in() for _ in range(3)]
        addresses = [place.address for place in places]
        machines = first, *_ = [self.machine(place, places) for place in places]
        self.enterContext(self.clients_place.entered())
        for address in addresses:
            self.wait_settled(address)
        pathlib.Path(first.path("/etc/default/quoris-backup-main")).write_text(
            f"OPTIONS=--from {addresses[1]}:6379 --from {addresses[2]}:6379\n"
            f"REDISCLI_AUTH={PASSWORD}\n")
        first.run("systemctl", "enable", "--now", "quoris-backup@main")
        self.start_load(lambda: addresses)

        for machine, address in zip(machines, addresses):
            self.assertNotIn("warning", self.install(machine))
            eventually(lambda: self.unit(machine, "StatusText") == "ready", "it is ready")
            self.wait_settled(address)
            self.assertEqual(self.unit(machine, "NRestarts"), "0")
            self.wait_for_writes()
        self.check_upgraded(addresses)
        self.check_writes(addresses)
        eventually(lambda: self.tool("verify", first.path("/var/lib/quoris-backup/main"),
                                     f"{addresses[0]}:6379").returncode == 0,
                   "the backup is current")


@unittest.skipUnless(os.path.exists(control_plane.PROGRAMS),
                     "no Kubernetes: run scripts/peers helm kubernetes")
class ByChart(UpgradeTest):
    def addresses(self):
        """The endpoints of the Service."""
        return [pod.address for pod in list(self.kubelet.pods.values())
                if pod.app == "quoris" and pod.is_ready]

    def status(self, address):
        """Inside a pod, which resolves the names of the others."""
        pid = self.kubelet.pod("quoris-0").process.pid
        return self.tool("status", f"{address}:6379",
                         prefix=["nsenter", "--mount", f"--target={pid}"]).stdout

    def helm(self, *words):
        self.plane.helm(*words)
        self.plane.kubectl("rollout", "status", "statefulset/quoris", "--timeout=5m")

    def install_previous(self, *flags):
        self.enterContext(self.clients_place.entered())
        self.plane = control_plane.ControlPlane()
        self.addCleanup(self.plane.remove)
        self.plane.start()
        images = {f"quoris:{PREVIOUS_RELEASE}": self.older, Example().container["image"]: QUORIS}
        self.kubelet = Kubelet(self.plane, images, self.network)
        self.kubelet.start()
        self.addCleanup(self.kubelet.stop)
        self.plane.kubectl("create", "secret", "generic", "quoris",
                           f"--from-literal=password={PASSWORD}",
                           f"--from-literal=cluster-secret={SECRET}")
        self.helm("install", "quoris", unpack_previous_chart(self.folder), *flags)
        self.start_load(self.addresses)

    def test_reused_values_and_a_continuous_backup(self):
        self.install_previous("--set=backup.mode=continuous")
        self.helm("upgrade", "quoris", CHART, "--reuse-values")
        self.check_upgraded(self.addresses())
        self.check_writes(self.addresses())
        eventually(lambda: self.tool("verify", self.kubelet.volume("quoris-backups") / "current",
                                     f"{self.addresses()[0]}:6379").returncode == 0,
                   "the backup is current")
