"""The package for Debian, on a system that has nothing else: its service, a cluster, its end."""

import functools
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import unittest

from support import bare_debian, kubernetes_example, namespaces
from support.bare_debian import Machine, Server, Service, run
from support.harness import ROOT, wait_until
from support.packages import package, products

CONFIG = "/etc/quoris/quoris.conf"
FRAME_WITHOUT_LINE = r"quoris::program::Server::run\(\) in "
FRAME_WITH_LINE = r"quoris::program::Server::run\(\) at \S*src/program/server.cc:\d+"


@functools.cache
def why_not():
    return bare_debian.why_not() or namespaces.why_not()


def crash_report(server):
    server.ask_until(b"PONG", "PING")
    server.process.send_signal(signal.SIGSEGV)
    server.process.wait(30)
    return server.output().rpartition("stack addresses")[2]


def next_version(machine):
    """The same package with a higher version and another configuration file."""
    tree = os.path.join(machine.folder, "next")
    run("dpkg-deb", "-R", package(), tree)
    for path, old, new in ((tree + CONFIG, "\nport 6379\n", "\nport 6380\n"),
                           (tree + "/DEBIAN/control", "\nVersion: ", "\nVersion: 1:")):
        with open(path, encoding="utf-8") as file:
            text = file.read()
        assert old in text
        with open(path, "w", encoding="utf-8") as file:
            file.write(text.replace(old, new))
    deb = os.path.join(machine.folder, "next.deb")
    run("dpkg-deb", "--root-owner-group", "-b", tree, deb)
    return deb


def container_file():
    """Its text, each instruction in one line."""
    with open(os.path.join(ROOT, "scripts/package.d/Dockerfile"), encoding="utf-8") as file:
        return re.sub(r"\s*\\\n\s*", " ", file.read())


class TestContents(unittest.TestCase):
    """What the package holds; needs no machine to install it on."""

    @classmethod
    def setUpClass(cls):
        if not shutil.which("dpkg-shlibdeps"):
            raise unittest.SkipTest("dpkg-dev is not installed")
        folder = tempfile.TemporaryDirectory(prefix="quoris-test-")
        cls.addClassCleanup(folder.cleanup)
        cls.tree = pathlib.Path(folder.name)
        cls.documents = cls.tree / "usr/share/doc/quoris"
        run("dpkg-deb", "-x", package(), folder.name)

    def test_it_has_every_page_that_its_programs_name(self):
        pages = {"docs/grafana.json", "docs/alerts.yaml"}
        for program in (self.tree / "usr/bin").iterdir():
            pages.update(map(bytes.decode, re.findall(rb"docs/[a-z]+\.md", program.read_bytes())))
        self.assertIn("docs/backup.md", pages)
        self.assertEqual([page for page in pages if not (self.documents / page).exists()], [])

    def test_each_library_is_a_dependency_or_has_its_notice(self):
        depends = run("dpkg-deb", "-f", package(), "Depends")
        self.assertIn("procps", depends)  # the unit's ExecReload runs /bin/kill
        notices = (self.documents / "copyright").read_text(encoding="utf-8")
        embedded = set(re.findall(r"^==== .* \((\S+-dev|libjs-\S+)\) ====$", notices, re.MULTILINE))
        embedded = {re.sub(r"^libboost.*", "libboost-dev", name) for name in embedded}
        built_with = run("bash", "-c",
                         '. "$0"; echo "${build_packages[@]/#libboost*/libboost-dev}"',
                         os.path.join(ROOT, "scripts/lib.sh")).split()
        libraries = {name for name in built_with if re.search(r"-dev$|^libjs-", name)}
        shared = {name for name in libraries if name.removesuffix("-dev") in depends}
        self.assertEqual(libraries - shared - embedded, set())
        self.assertEqual(embedded - libraries, set())

    @unittest.skipUnless(shutil.which("lintian"), "lintian is not installed")
    def test_lintian_finds_nothing(self):
        run("lintian", "--fail-on", "error,warning", package())


class PackageTest(unittest.TestCase):
    """Each class has a machine with the package installed."""

    @classmethod
    def prepare(cls):
        """The machine before the installation."""

    @classmethod
    def setUpClass(cls):
        if why_not():
            raise unittest.SkipTest(why_not())
        deb = package()
        cls.machine = Machine()
        cls.addClassCleanup(cls.machine.remove)
        cls.prepare()
        cls.machine.install(deb)
        cls.network = namespaces.Network()
        cls.addClassCleanup(cls.network.remove)

    def service(self, place, unit, instance=""):
        service = Service(self.machine, place, unit, instance)
        self.addCleanup(service.stop)
        return service

    def append(self, path, text):
        with open(self.machine.path(path), "a", encoding="utf-8") as file:
            file.write(text)


class TestPackage(PackageTest):

    def exists(self, path):
        return os.path.lexists(self.machine.path(path))

    def owner(self, path):
        return self.machine.run("stat", "-c", "%U:%G %a", path).strip()

    def test_from_the_installation_to_the_purge(self):
        self.assertEqual(self.owner("/var/lib/quoris"), "quoris:quoris 750")
        self.assertEqual(self.owner(CONFIG), "root:quoris 660")
        self.assertIn("settings are fine", self.machine.run("quoris", "check-config", CONFIG))
        for path in ("man/man1/quoris.1.gz", "bash-completion/completions/quoris"):
            self.assertTrue(self.exists("/usr/share/" + path), path)
        wanted = "/etc/systemd/system/multi-user.target.wants/quoris.service"
        self.assertTrue(self.exists(wanted))

        # An administrator's change, and one by the server itself.
        service = self.service(self.network.plug_in(), "quoris.service")
        self.append(CONFIG, f"unixsocket {service.socket}\n")
        service.start()
        with service.client() as client:
            self.assertEqual(client.call("CONFIG", "GET", "port", "bind", "protected-mode"),
                             [b"port", b"6379", b"bind", b"127.0.0.1 -::1",
                              b"protected-mode", b"yes"])
            client.call("SET", "greeting", "hello")
            client.call("CONFIG", "SET", "timeout", "77")
            self.assertEqual(client.call("CONFIG", "REWRITE"), b"OK")
        self.assertEqual(service.stop(), 0)

        self.machine.install(next_version(self.machine))
        with open(self.machine.path(CONFIG), encoding="utf-8") as file:
            lines = file.read().splitlines()
        self.assertIn("timeout 77", lines)
        self.assertIn("port 6379", lines)
        service.start()
        with service.client() as client:
            self.assertEqual(client.call("GET", "greeting"), b"hello")
        self.assertEqual(service.stop(), 0)

        self.assertTrue(self.exists("/lib/systemd/system/quoris-backup@.service"))
        backup = "/var/lib/quoris-backup/main"
        self.machine.run("install", "-d", "-o", "quoris", "-g", "quoris", "-m", "700", backup)

        self.machine.run("apt-get", "-qq", "-y", "remove", "quoris")
        self.assertFalse(self.exists("/usr/bin/quoris"))
        self.assertTrue(self.exists("/var/lib/quoris/quoris.identity"))
        self.assertTrue(self.exists(CONFIG))
        self.machine.run("apt-get", "-qq", "-y", "purge", "quoris")
        self.assertEqual(self.owner(backup), "root:root 700")
        for path in ("/etc/quoris", "/var/lib/quoris", "/var/log/quoris", "/etc/logrotate.d/quoris",
                     "/usr/share/doc/quoris", wanted):
            self.assertFalse(self.exists(path), path)
        with open(self.machine.path("/etc/passwd"), encoding="utf-8") as file:
            self.assertNotIn("quoris", file.read())


class TestDebugPackage(PackageTest):

    def test_it_adds_source_lines_to_a_crash_report(self):
        server = Server(self.machine, self.network.plug_in(), "/tmp/socket")
        self.addCleanup(server.stop)
        command = ["quoris", CONFIG, "--unixsocket", server.socket]
        server.launch(command, {})
        self.assertRegex(crash_report(server), FRAME_WITHOUT_LINE)
        self.machine.install(products()["debug deb"])
        server.launch(command, {})
        self.assertRegex(crash_report(server), FRAME_WITH_LINE)


class TestTarball(unittest.TestCase):

    def test_a_cluster_runs_on_bare_systems(self):
        if why_not():
            self.skipTest(why_not())
        network = namespaces.Network()
        self.addCleanup(network.remove)
        for release in sorted({bare_debian.THIS_RELEASE, "trixie"}):
            with self.subTest(release):
                machine = Machine(release)
                self.addCleanup(machine.remove)
                self.check_cluster(machine, network.plug_in())

    def check_cluster(self, machine, place):
        def unpack(name):
            run("tar", "-xf", products()[name], "--strip-components=1", "-C", machine.path("/opt"))

        unpack("tarball")
        self.assertIn("PASSED", machine.run("/opt/bin/quoris", "sim", "--seed", "1"))
        nodes = [Server(machine, place, f"/tmp/socket{number}") for number in range(3)]
        for number, node in enumerate(nodes):
            self.addCleanup(node.stop)
            node.launch(f"/opt/bin/quoris --bind 127.0.0.1 --port 700{number} --node-id n{number} "
                        f"--cluster-port 800{number} --data-dir /tmp/data{number} "
                        f"--unixsocket {node.socket} --bootstrap-expect 3".split()
                        + (["--seed", "127.0.0.1:8000"] if number else []),
                        {}, user="nobody", group="nogroup")
        nodes[0].ask_until(b"OK", "JSON.SET", "document", "$", '{"a":1}')
        self.assertRegex(crash_report(nodes[0]), FRAME_WITHOUT_LINE)
        nodes[1].ask_until(b'{"a":1}', "JSON.GET", "document")
        unpack("debug tarball")
        self.assertRegex(crash_report(nodes[1]), FRAME_WITH_LINE)


class TestPackageCluster(PackageTest):

    @classmethod
    def prepare(cls):
        """As the container file does it: the user is there, with a number of its own."""
        users = re.search(r"groupadd .*?(?= && apt-get)", container_file())[0]
        cls.machine.run("sh", "-ec", users)

    def serve(self, nodes, start_again):
        """All of them serve the same keys, also after one of them was restarted."""
        nodes[0].ask_until(b"OK", "SET", "greeting", "hello")
        for node in nodes:
            node.ask_until(b"hello", "GET", "greeting")
        with nodes[0].client() as client:
            wait_until(lambda: b"settled" in client.call("CLUSTER", "PLAN"), "all keys' copies")
        self.assertEqual(nodes[1].stop(), 0)
        nodes[0].ask_until(b"OK", "SET", "greeting", "hello again")
        start_again(nodes[1])
        nodes[1].ask_until(b"hello again", "GET", "greeting")

    def test_three_nodes_on_one_machine(self):
        place = self.network.plug_in()
        nodes = []
        for number in (1, 2, 3):
            node = self.service(place, "quoris@.service", f"node{number}")
            self.append(f"/etc/quoris/node{number}.conf",
                        f"bind 127.0.0.1\nport 700{number}\nunixsocket {node.socket}\n"
                        f"node-id node{number}\ncluster-port 800{number}\ncluster-secret s\n" +
                        ("seed 127.0.0.1:8001\n" if number > 1 else ""))
            node.start()
            nodes.append(node)
        self.assertTrue(os.path.exists(self.machine.path("/var/lib/quoris/node3/data")))
        self.serve(nodes, Service.start)

    def test_the_pods_of_the_example_for_kubernetes(self):
        example = kubernetes_example.Example()
        os.mkdir(self.machine.path("/etc/quoris-start"))
        self.append("/etc/quoris-start/start", example.start_script)
        pods = []
        for number in range(3):
            place = self.network.plug_in()
            host = f"quoris-{number}.quoris-nodes"
            self.append("/etc/hosts",
                        f"{place.address} {host} {host}.{kubernetes_example.NAMESPACE}.svc\n")
            pods.append(Server(self.machine, place, f"/tmp/pod{number}", kubernetes_example.SECRET))
            self.addCleanup(pods[-1].stop)

        def start(pod):
            name = f"quoris-{pods.index(pod)}"
            volume = f"/tmp/data-{name}"
            self.machine.run("install", "-d", "-o", "quoris", volume)
            pod.launch(example.command, {**example.environment(name, uid=name),
                                         "QUORIS_DATA_DIR": volume,
                                         "QUORIS_UNIXSOCKET": pod.socket})

        for pod in pods:
            start(pod)
        self.serve(pods, start)
        self.is_healthy(pods[0])

        # An empty volume: the others have the cluster, so none is founded.
        self.assertEqual(pods[0].stop(), 0)
        shutil.rmtree(self.machine.path("/tmp/data-quoris-0"))
        start(pods[0])
        pods[0].ask_until(b"hello again", "GET", "greeting")

    def is_healthy(self, pod):
        """By the check that the container file names."""
        words = re.search(r"^HEALTHCHECK .* CMD (\[.*\])$", container_file(), re.MULTILINE)[1]
        check = [*pod.place.command, *self.machine.command(*json.loads(words))]
        run(*check)
        pod.process.send_signal(signal.SIGSTOP)
        self.addCleanup(pod.process.send_signal, signal.SIGCONT)
        with self.assertRaises(subprocess.TimeoutExpired):
            run(*check, within_s=1)
        pod.process.send_signal(signal.SIGCONT)


if __name__ == "__main__":
    unittest.main()
