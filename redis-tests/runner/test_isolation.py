"""The tests and their subprocesses use the pinned libraries, whatever else the machine has."""

import importlib.metadata
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

import redis.utils

from support import node_packages
from support.harness import ROOT, TESTS

BROKEN_MODULE = "raise SystemExit('a module of the machine was imported')\n"


def output_of(*command, env=None):
    return subprocess.run(command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=120, check=False).stdout


class ThisRun(unittest.TestCase):
    def test_redis_py_does_not_use_hiredis(self):
        self.assertFalse(redis.utils.HIREDIS_AVAILABLE)

    def test_only_the_pinned_plugins_are_found(self):
        plugins = importlib.metadata.entry_points(group="pytest11")
        self.assertEqual({plugin.dist.name for plugin in plugins},
                         {"pytest-subtests", "pytest-xdist"})

    def test_workers_and_shell_examples_search_no_folder_of_the_machine(self):
        allowed = (ROOT, *filter(None, os.environ.get("TEST_PYTHONPATH", "").split(":")))
        for python in (sys.executable, "python3"):
            folders = output_of(python, "-c", r"import sys; print(*sys.path[1:], sep='\n')")
            self.assertIn("dist-packages", folders)
            self.assertEqual([folder for folder in folders.splitlines()
                              if not folder.startswith(allowed)], [])


class ClutteredMachine(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, name, text):
        path = self.home / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def test_the_runner_ignores_user_packages_and_variables(self):
        self.write(".local/lib/python%d.%d/site-packages/hiredis.py" % sys.version_info[:2],
                   BROKEN_MODULE)
        self.write("path/redis.py", BROKEN_MODULE)
        environment = {"PATH": os.defpath, "HOME": self.home, "PYTHONPATH": self.home / "path",
                       "PYTEST_PLUGINS": "no_such_plugin", "PYTEST_ADDOPTS": "--no-such-option"}
        output = output_of(os.path.join(TESTS, "run"), "-k", "ThisRun", __file__, env=environment)
        self.assertEqual(output.splitlines()[-1], "3 passed, 0 failed", output)

    def test_an_older_node_is_the_reason_for_a_skip(self):
        for name in ("node", "npm"):
            self.write(name, "#!/bin/sh\necho v24.9.0\n").chmod(0o755)
        with unittest.mock.patch.dict(os.environ, PATH=str(self.home)):
            self.assertEqual(node_packages.install.__wrapped__(),
                             "Node.js 26 is needed, but the one on the PATH is v24.9.0")

    def test_node_ignores_parent_and_global_folders(self):
        if reason := node_packages.install():
            self.skipTest(reason)
        self.write("node_modules/ioredis/index.js", "")
        self.write(".node_modules/hiredis/index.js", "")
        script = self.write("checkout/script.cjs",
                            "console.log(require.resolve('ioredis')); require('hiredis');")
        output = output_of("node", script,
                           env={**node_packages.script_environment(), "HOME": self.home})
        self.assertTrue(output.startswith(os.path.realpath(node_packages.INSTALLED)), output)
        self.assertIn("Cannot find module 'hiredis'", output)
