"""Queue applications that run while nodes restart or crash, and what became of their work.

Each program uses one library, and takes the arguments `NAME sentinel|direct|recipe HOST:PORT...`.
Its producer appends each number to the lists NAME:writes and NAME:jobs: with two commands, in a
pipeline or in a transaction, in turn. Its consumer takes the jobs with BLPOP. Both repeat a call
that failed. The program prints `pushed N`, `popped N` and `error TEXT`. When its input ends, it
stops producing, empties the queue and exits.

The library has its default options, except in mode `recipe`. There NAME selects a recipe of the
manual, whose source is in the variable RECIPE. A further worker then blocks on NAME:rare without a
timeout, and prints `woken N` when it gets a job.

Mode `slow` uses the recipe too, but makes only two calls of SLOW_S seconds, which the library
doesn't know to be blocking: a BLPOP, and a pipeline that first increments NAME:count.
"""

import collections
import dataclasses
import functools
import glob
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import time

from support import node_packages
from support.applications import PROGRAMS, recipes
from support.harness import ROOT, TESTS, wait_until

NEWEST = os.path.join(ROOT, "build/peers/libraries")
PATIENCE_S = 60  # redis-py backs off for up to 10 s between its retries
SLOW_S = 6  # above each recipe's read timeout
# The application without a library. It reconnects at once, so its pauses are the server's.
PLAIN = "plain"


def python_program(library, python=sys.executable):
    return ([python, "-m", "support.applications.queue_python", library],
            {**os.environ, "PYTHONPATH": TESTS})


def node_program(package):
    return node_packages.script_command("queue.cjs", package), node_packages.script_environment()


def ruby_program():
    folders = glob.glob(f"{NEWEST}/debian/usr/share/rubygems-integration/all/gems/*/lib")
    return ([f"{NEWEST}/bin/ruby", os.path.join(PROGRAMS, "ruby/queue.rb")],
            {**os.environ, "RUBYLIB": os.pathsep.join(folders)})


@functools.cache
def go_program():
    program = f"{NEWEST}/queue-{os.getpid()}"
    environment = {**os.environ, "GO111MODULE": "off", "CGO_ENABLED": "0", "GOTOOLCHAIN": "local",
                   "GOPATH": f"{NEWEST}/debian/usr/share/gocode", "GOCACHE": f"{NEWEST}/go-cache"}
    with tempfile.TemporaryDirectory() as folder:
        shutil.copy(os.path.join(PROGRAMS, "go/queue.go"), folder)
        pathlib.Path(folder, "recipe.go").write_text(recipes.go_source(), encoding="utf-8")
        subprocess.run([f"{NEWEST}/bin/go", "build", "-o", program, "queue.go", "recipe.go"],
                       cwd=folder, env=environment, check=True)
    os.replace(program, f"{NEWEST}/queue")
    return [f"{NEWEST}/queue"], os.environ


def pinned_libraries():
    """The commands and environments of the programs that CI can run, by name."""
    return {"redis-py": python_program("redis-py"), "ioredis": node_program("ioredis"),
            "node-redis": node_program("redis")}


def newest_libraries():
    return {**pinned_libraries(), "redis-py": python_program("redis-py", f"{NEWEST}/bin/python"),
            "redis-rb": ruby_program(), "go-redis": go_program()}


def why_not_newest():
    if not os.path.exists(f"{NEWEST}/complete"):
        return "no current client libraries: run scripts/peers libraries"
    return node_packages.install()


@dataclasses.dataclass
class Outcome:
    doubled_writes: list
    lost_writes: list
    lost_jobs: list


class Application:
    """One running program. `prefix` is a command that it runs under."""

    def __init__(self, name, program, mode, addresses, prefix=(), ca_file=None):
        command, environment = program
        self.name = name
        if mode in ("recipe", "slow") and name != PLAIN:
            environment = {**environment, "SLOW_S": str(SLOW_S), "SSL_CERT_FILE": ca_file or "",
                           "RECIPE": recipes.with_addresses(name, addresses, ca_file)}
        self.numbers = {"pushed": [], "popped": [], "woken": []}
        self.times = {kind: [] for kind in self.numbers}
        self.messages = collections.Counter()
        self.process = subprocess.Popen(
            [*prefix, *command, name, mode, *addresses], env=environment, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self):
        with self.process.stdout as lines:
            for line in lines:
                kind, _, number = line.strip().partition(" ")
                if kind in self.numbers:
                    self.numbers[kind].append(int(number))
                    self.times[kind].append(time.monotonic())
                else:
                    self.messages[line.strip()] += 1

    def close(self):
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()

    @property
    def progress(self):
        return len(self.numbers["popped"])

    def wait_for_jobs(self, count):
        goal = self.progress + count
        wait_until(lambda: self.progress >= goal or self.process.poll() is not None,
                   f"{self.name} takes jobs", PATIENCE_S)
        assert self.process.poll() is None, f"{self.name} has exited: {self.messages}"

    def longest_pause_s(self):
        """The longest time without a push or without a pop."""
        return max(later - earlier for times in self.times.values()
                   for earlier, later in zip(times, times[1:]))

    def outcome(self, server):
        """REQUIRES: finish()."""
        with server.client() as client:
            writes, queued = (list(map(int, client.call("LRANGE", f"{self.name}:{key}", 0, -1)))
                              for key in ("writes", "jobs"))
        jobs, pushed = self.numbers["popped"] + queued, set(self.numbers["pushed"])
        return Outcome(doubled_writes=sorted({*repeated(writes), *repeated(jobs)}),
                       lost_writes=sorted(pushed - set(writes)),
                       lost_jobs=sorted((pushed & set(writes)) - set(jobs)))


def repeated(numbers):
    return [number for number, count in collections.Counter(numbers).items() if count > 1]


def start_applications(add_cleanup, programs, mode, addresses, prefix=()):
    """Returns them once all work. The first one is PLAIN."""
    applications = []
    for name, program in {PLAIN: python_program(PLAIN), **programs}.items():
        applications.append(Application(name, program, mode, addresses, prefix))
        add_cleanup(applications[-1].close)
    for application in applications:
        application.wait_for_jobs(3)
    return applications


def finish(applications):
    """Waits until all have recovered, and have then emptied their queues."""
    for application in applications:
        application.wait_for_jobs(3)
    for application in applications:
        application.process.stdin.close()
    for each in applications:
        wait_until(lambda: not each.reader.is_alive(), f"{each.name} exits", PATIENCE_S)
        assert each.process.wait() == 0, f"{each.name}: {each.messages}"
