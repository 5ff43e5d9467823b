"""What node's tests take from npm, installed once below build/node, and how scripts see it."""

import fcntl
import functools
import os
import pathlib
import shutil
import subprocess

from support.harness import ROOT

SCRIPTS = os.path.join(ROOT, "redis-tests/support/applications/node")
INSTALLED = os.path.join(ROOT, "build/node")
MANIFESTS = ("package.json", "package-lock.json")
OLDEST_NODE = 26  # as `engines` in package.json
INSTALL_DEADLINE_S = 300
RUN_DEADLINE_S = 60


def same_file(one, other):
    try:
        with open(one, "rb") as first, open(other, "rb") as second:
            return first.read() == second.read()
    except OSError:
        return False


@functools.cache
def install():
    """Installs the pinned packages once; the reason why not, or None."""
    if not shutil.which("node") or not shutil.which("npm"):
        return f"Node.js {OLDEST_NODE} is needed, but node or npm is not on the PATH"
    version = subprocess.check_output(["node", "--version"], text=True).strip()
    if int(version.removeprefix("v").split(".")[0]) < OLDEST_NODE:
        return f"Node.js {OLDEST_NODE} is needed, but the one on the PATH is {version}"
    os.makedirs(INSTALLED, exist_ok=True)
    with open(os.path.join(INSTALLED, "lock"), "w", encoding="ascii") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)  # tests of another file may want it too
        return install_alone()


def marker_of(name):
    return os.path.join(INSTALLED, f"installed-{name}")


def install_alone():
    if all(same_file(os.path.join(SCRIPTS, name), marker_of(name)) for name in MANIFESTS):
        return None
    for name in MANIFESTS:
        shutil.copy(os.path.join(SCRIPTS, name), INSTALLED)
        pathlib.Path(marker_of(name)).unlink(missing_ok=True)
    try:
        done = subprocess.run(
            ["npm", "ci", "--loglevel=error", "--no-audit", "--no-fund", "--ignore-scripts",
             "--fetch-retries=1", "--fetch-retry-mintimeout=1000", "--fetch-timeout=10000"],
            cwd=INSTALLED, capture_output=True, text=True, timeout=INSTALL_DEADLINE_S, check=False)
    except subprocess.TimeoutExpired:
        return f"npm ci took longer than {INSTALL_DEADLINE_S} s"
    if done.returncode != 0:
        # The first lines name the error; what follows is advice.
        lines = [line.removeprefix("npm error").strip() for line in done.stderr.splitlines()]
        return "npm ci failed: " + "; ".join(filter(None, lines[:3]))[:300]
    for name in MANIFESTS:
        shutil.copy(os.path.join(SCRIPTS, name), marker_of(name))
    return None


def script_command(name, *words):
    return ["node", os.path.join(SCRIPTS, name), *map(str, words)]


def script_environment():
    preload = os.path.join(os.path.dirname(__file__), "only_pinned.cjs")
    return {**os.environ, "NODE_PATH": os.path.realpath(os.path.join(INSTALLED, "node_modules")),
            "NODE_OPTIONS": f'--require "{preload}"'}
