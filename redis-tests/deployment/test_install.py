"""`cmake --install` into a prefix, from a clone that is gone afterwards.

The clone has the program that is tested instead of one of its own: only its rules for installing
are looked at, and nothing is compiled.
"""

import glob
import os
import shutil
import subprocess
import tempfile
import unittest

from support.cluster import JOIN_S, ClusterTest
from support.harness import QUORIS, ROOT, Server, free_port, need_quoris, quoris_is_oracle
from support.links import broken_links

RUN_DEADLINE_S = 120


def run(*words, **options):
    """Its output; fails with all that it said."""
    done = subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=RUN_DEADLINE_S, check=False,
                          **options)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(words)}: status {done.returncode}\n{done.stdout[-4000:]}")
    return done.stdout


class NodeWithFile(Server):
    """A node that is told nothing but where its settings are."""

    def __init__(self, binary, settings, port):
        super().__init__(binary, started=False)
        self.settings, self.port = settings, port

    def _command(self):
        return [self.binary, self.settings]

    def start(self):
        if not self._start_on_port():
            raise AssertionError(f"it does not start:\n{self.output()}")


class Installed(ClusterTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        if quoris_is_oracle():
            raise unittest.SkipTest("Redis is installed otherwise")
        need_quoris()
        if not os.path.exists(os.path.join(ROOT, ".git")):
            raise unittest.SkipTest("this is no clone")
        folder = tempfile.TemporaryDirectory(prefix="quoris-install-")
        cls.addClassCleanup(folder.cleanup)
        cls.folder, cls.prefix = folder.name, os.path.join(folder.name, "prefix")
        cls.clone = os.path.join(folder.name, "clone")
        build = os.path.join(cls.clone, "build/release")
        run("git", "clone", "--quiet", ROOT, cls.clone)
        run("cmake", "--preset", "release", cwd=cls.clone)
        shutil.copy(QUORIS, os.path.join(build, "quoris"))
        shutil.copy(QUORIS + "-sim", build)
        run("cmake", "--install", build, "--prefix", cls.prefix, "--strip")
        shutil.rmtree(cls.clone)

    def path(self, *parts):
        return os.path.join(self.prefix, *parts)

    def test_what_there_is(self):
        program = self.path("bin/quoris")
        self.assertIn("PASSED", run(program, "sim", "--seed", "1"))
        self.assertEqual(run(program, "--version"), run(QUORIS, "--version"))
        with open(self.path("share/man/man1/quoris.1"), encoding="utf-8") as file:
            page = file.read()
        self.assertTrue(page.startswith(".TH"), page[:100])
        self.assertIn("appendfsync", page)
        complete = 'source "$1"; COMP_CWORD=1; _quoris "$2" --por quoris; echo "${COMPREPLY[@]}"'
        offered = run("bash", "-c", complete, "bash",
                      self.path("share/bash-completion/completions/quoris"), program)
        self.assertIn("--port", offered.split())

    def test_the_manual_links_only_to_installed_files(self):
        pages = glob.glob(self.path("share/doc/quoris/**/*.md"), recursive=True)
        for name in ("README.md", "CHANGELOG.md", "docs/install.md"):
            self.assertIn(self.path("share/doc/quoris", name), pages)
        self.assertEqual([(page, link) for page in pages for link in broken_links(page)], [])

    def test_one_node_with_the_settings_of_the_example(self):
        with open(self.path("share/doc/quoris/examples/quoris.conf"), encoding="utf-8") as file:
            example = file.read()
        data = os.path.join(self.folder, "data")
        port = free_port()
        for old, new in (("/var/lib/quoris", data), ("\nport 6379\n", f"\nport {port}\n")):
            self.assertIn(old, example)
            example = example.replace(old, new)
        settings = os.path.join(self.folder, "quoris.conf")
        with open(settings, "w", encoding="utf-8") as file:
            file.write(example)
        self.assertIn("settings are fine", run(self.path("bin/quoris"), "check-config", settings))

        server = NodeWithFile(self.path("bin/quoris"), settings, port)
        self.addCleanup(server.stop)
        for value in (None, b"hello"):  # and again on the same data
            server.start()
            with server.client() as client:
                self.assertEqual(client.call("GET", "greeting"), value)
                client.call("SET", "greeting", "hello")
            server.process.terminate()
            self.assertEqual(server.process.wait(RUN_DEADLINE_S), 0)

        copy = os.path.join(self.folder, "copy")
        run(self.path("bin/quoris-backup"), data, copy)
        self.assertTrue(run(self.path("bin/quoris"), "check", copy).endswith("\nsound\n"))

    def test_a_cluster_of_three(self):
        cluster = self.cluster()
        for _ in range(3):
            cluster.add().binary = self.path("bin/quoris")
        for node in cluster.nodes:
            node.begin()
        cluster.wait_agreed(3, JOIN_S)
        cluster.wait_settled()
        self.assertEqual(cluster.nodes[0].ask("SET", "greeting", "hello"), "OK")
        cluster.nodes[0].kill()
        for node in cluster.nodes[1:]:
            cluster.wait(lambda node=node: node.ask("GET", "greeting") == "hello",
                         "others have the key", JOIN_S)


if __name__ == "__main__":
    unittest.main()
