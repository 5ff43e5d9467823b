"""The deployment examples of docs/, run as local processes with loopback addresses.

No container engine or systemd takes part. test_kubernetes.py covers scaling on old volumes.
"""

import glob
import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest

import kubernetes_example
from cluster import DOWN_S, JOIN_S, ClusterTest, Node
from harness import QUORIS, ROOT, clean_environment, quoris_is_oracle
from ports import free_port
from test_cluster_bootstrap import FORM_S

COMPOSE_FILE = os.path.join(ROOT, "docs/compose.yaml")
SECRET = kubernetes_example.SECRET


def read_install_page():
    with open(os.path.join(ROOT, "docs/install.md"), encoding="utf-8") as file:
        return file.read()


class Container(Node):
    """A node that gets all its settings from an example's command and variables."""

    def __init__(self, name, command):
        super().__init__(name)
        self.command, self.login = command, ("default", SECRET)
        os.mkdir(self.data)
        os.symlink(QUORIS, os.path.join(self.folder, "quoris"))
        self.environment["PATH"] = f"{self.folder}:{os.environ['PATH']}"

    def configure(self, variables, seeds):
        """`seeds` maps the example's seed addresses to containers."""
        self.environment.update(
            variables, QUORIS_DATA_DIR=self.data, QUORIS_BIND=self.host,
            QUORIS_ANNOUNCE_HOST=self.host, QUORIS_PORT=str(self.port),
            QUORIS_CLUSTER_PORT=str(self.cluster_port), QUORIS_HTTP_PORT=str(free_port()),
            QUORIS_SEED=" ".join(seeds[seed].cluster_address
                                 for seed in variables["QUORIS_SEED"].split()))

    def _command(self):
        return self.command

    def run(self, command, variables=None, **options):
        return subprocess.run(command, env={**self.environment, **(variables or {})}, check=True,
                              stdout=subprocess.PIPE, **options).stdout


@unittest.skipIf(quoris_is_oracle(), "the examples are about Quoris")
class Examples(ClusterTest):
    def start(self, nodes):
        cluster = self.cluster()
        cluster.nodes += nodes
        for node in nodes:
            node.begin()
        cluster.wait_agreed(len(nodes), FORM_S)
        cluster.wait_formed()
        self.assertEqual(nodes[0].ask("SET", "key", "value"), "OK")
        return cluster

    def temporary_folder(self):
        folder = tempfile.mkdtemp(prefix="quoris-deployment-")
        self.addCleanup(shutil.rmtree, folder)
        return folder

    def test_compose(self):
        if kubernetes_example.yaml is None:
            self.skipTest("python3-yaml is not installed")
        with open(COMPOSE_FILE, encoding="utf-8") as file:
            text = re.sub(r"\$\{.*?\}", SECRET, file.read())
        services = kubernetes_example.yaml.safe_load(text)["services"]
        nodes = [Container(name, ["quoris"]) for name in services]
        for node in nodes:
            node.configure(services[node.name]["environment"],
                           {f"{each.name}:16379": each for each in nodes})
        cluster = self.start(nodes)

        health_check = [*services["node1"]["healthcheck"]["test"][1:], nodes[0].address]
        cluster.wait(lambda: subprocess.run(health_check, env=nodes[0].environment,
                                            capture_output=True).returncode == 0,
                     "the health check passes", JOIN_S)
        backup = re.search(r"^docker compose exec -T node1 (quoris backup .*) >",
                           read_install_page(), re.MULTILINE)[1]
        stream = nodes[0].run(backup.replace("127.0.0.1:6379", nodes[0].address).split())
        self.assertRegex(nodes[0].run(["quoris", "check", "-"], input=stream), rb"\b1 key\b")

    @unittest.skipUnless(shutil.which("docker-compose"), "docker-compose is not installed")
    def test_compose_accepts_the_file_only_with_secrets(self):
        command = ["docker-compose", "-f", COMPOSE_FILE, "config", "--format", "json"]
        environment = clean_environment()
        self.assertNotEqual(
            subprocess.run(command, env=environment, capture_output=True).returncode, 0)
        environment.update(QUORIS_PASSWORD=SECRET, QUORIS_SECRET=SECRET)
        services = json.loads(subprocess.check_output(command, env=environment))["services"]
        self.assertEqual(services["node2"]["environment"]["QUORIS_REQUIREPASS"], SECRET)

    def test_kubernetes(self):
        example = kubernetes_example.Example()
        pods = [Container(f"quoris-{number}", ["bash", "-c", example.start_script])
                for number in range(3)]
        for pod, zone in zip(pods, "abc"):
            pod.configure(example.environment(pod.name, pod.name, zone),
                          {f"{each.name}.quoris-nodes:16379": each for each in pods})
        cluster = self.start(pods)
        self.assertEqual({member["rack"] for member in pods[0].members().values()}, set("abc"))

        backups = self.temporary_folder()
        for name in ("incomplete", *(f"backup-2000010{day}" for day in range(1, 8))):
            os.makedirs(os.path.join(backups, name, "content"))
        variables = kubernetes_example.variables_of(example.backup_container, {})
        pods[0].run(example.backup_container["command"], {**variables, "SOURCE": pods[0].address},
                    cwd=backups)
        kept = sorted(glob.glob(os.path.join(backups, "*")))
        self.assertEqual((len(kept), os.path.basename(kept[0])), (7, "backup-20000102"))
        self.assertRegex(pods[0].run(["quoris", "check", kept[-1]]), rb"\b1 key\b")

        founder = min(pods, key=lambda pod: pod.cluster_address)
        founder.kill()
        founder.wipe()
        os.mkdir(founder.data)
        founder.begin()
        cluster.wait(lambda: founder.ask("GET", "key") == "value", "an empty volume rejoins",
                     DOWN_S + JOIN_S)

    def test_several_nodes_per_host(self):
        """Runs the recipe up to systemctl, and then the command of the unit `quoris@`."""
        recipe = re.search(r"^### Several nodes per host$.*?^```text\n(.*?)^chown",
                           read_install_page(), re.MULTILINE | re.DOTALL)[1]
        folder = self.temporary_folder()
        nodes = [Container(f"node{n}", ["quoris", f"{folder}/node{n}.conf"]) for n in range(1, 5)]
        for path in ("/etc/quoris", "/var/lib/quoris"):
            recipe = recipe.replace(path, folder)
        seeds = " ".join(node.cluster_address for node in nodes[:3])
        recipe = re.sub(r"^seed .*", f"seed {seeds}", recipe, flags=re.MULTILINE)
        recipe = re.sub(r"^bootstrap-expect .*", "bootstrap-expect 4", recipe, flags=re.MULTILINE)
        subprocess.run(["bash", "-ec", recipe.replace("10.0.0.1", "127.0.0.1")], check=True)
        for node in nodes:
            node.login = ("default", re.search(r"^requirepass (.*)", recipe, re.MULTILINE)[1])
            node.command += ["--port", str(node.port), "--cluster-port", str(node.cluster_port)]
        self.start(nodes).wait_settled()
        self.assertEqual([node.ask("GET", "key") for node in nodes], ["value"] * 4)
        memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
        limits = [int(node.info("memory")["maxmemory"]) for node in nodes]
        self.assertTrue(all(limits) and sum(limits) <= 0.75 * memory, limits)


del ClusterTest

if __name__ == "__main__":
    unittest.main()
