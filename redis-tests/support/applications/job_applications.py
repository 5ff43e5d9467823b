"""Applications of job queues with default settings and no hash tags, for test_jobs_defaults.py.

An application is a producer and a worker, each a process. The producer reads job numbers from its
input, enqueues each, and prints it. At the end of its input it waits until the library reports no
unfinished job. The worker appends the number of each job that it runs to the file named by RUNS.
Neither retries after an error, unless its library does.
"""

import collections
import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import threading

from support import node_packages
from support.applications import PROGRAMS
from support.applications.installed import HAS_LARAVEL, NO_LARAVEL

PORT = "<port>"  # in a command; the programs also get REDIS_URL
BACKLOG = 10  # the producer pauses while so many jobs wait
PAUSE_S = 0.02  # between two jobs

# Celery and Sidekiq log a failed command and go on.
LOGGED_ERROR = re.compile(r"^.*(ERROR|CRITICAL|WARN:|Error|Traceback).*$", re.MULTILINE)

# `why_not`: returns the reason why the library can't be used, or None.
Library = collections.namedtuple("Library", "producer worker why_not")


def node_library(name):
    producer, worker = (node_packages.script_command("default_queue.cjs", name, role, PORT)
                        for role in ("produce", "work"))
    return Library(producer, worker, node_packages.install)


def python_library(name, *worker):
    return Library([sys.executable, "-m", f"{__package__}.job_default_{name}"],
                   [sys.executable, "-m", *worker], lambda: None)


SIDEKIQ = os.path.join(PROGRAMS, "ruby/default_queue.rb")
LARAVEL = ["php", os.path.join(PROGRAMS, "php/laravel_default_queue.php"), "phpredis", PORT]
LIBRARIES = {
    **{name: node_library(name) for name in ("bullmq", "bull", "bee-queue")},
    "rq": python_library("rq", "rq.cli", "worker", "--url", f"redis://127.0.0.1:{PORT}"),
    "celery": python_library("celery", "celery", "-A", f"{__package__}.job_default_celery",
                             "worker"),
    "sidekiq": Library(["ruby", SIDEKIQ], ["sidekiq", "-r", SIDEKIQ],
                       lambda: None if shutil.which("sidekiq") else "sidekiq is not installed"),
    "laravel": Library([*LARAVEL, "produce"], [*LARAVEL, "work"],
                       lambda: None if HAS_LARAVEL else NO_LARAVEL),
}


class Application:
    """Enqueues and runs jobs from now until stop_enqueuing(). Its files go into `folder`."""

    def __init__(self, library, folder, producer_port, worker_port):
        os.mkdir(folder)
        self.folder, self.enqueued = folder, 0
        self._runs, self._log = os.path.join(folder, "runs"), os.path.join(folder, "log")
        with open(self._runs, "x", encoding="ascii"), open(self._log, "ab") as log:
            self._worker = self._start(library.worker, worker_port, subprocess.DEVNULL, log, log)
            self._producer = self._start(library.producer, producer_port, subprocess.PIPE,
                                         subprocess.PIPE, log)
        self._ends = threading.Event()
        self._feeder = threading.Thread(target=self._feed)
        self._feeder.start()

    def _start(self, command, port, stdin, stdout, stderr):
        return subprocess.Popen(
            [word.replace(PORT, str(port)) for word in command], cwd=self.folder, bufsize=0,
            stdin=stdin, stdout=stdout, stderr=stderr, start_new_session=True,
            env={**node_packages.script_environment(), "LC_ALL": "C.UTF-8",
                 "RUNS": self._runs, "REDIS_URL": f"redis://127.0.0.1:{port}"})

    def _feed(self):
        with self._producer.stdin as jobs, contextlib.suppress(BrokenPipeError):
            while not self._ends.wait(PAUSE_S):
                if self.enqueued - len(self.runs()) < BACKLOG:
                    jobs.write(b"%d\n" % self.enqueued)
                    if not self._producer.stdout.readline():
                        return
                    self.enqueued += 1

    def runs(self):
        """The numbers of the jobs that have run."""
        with open(self._runs, "rb") as runs:
            return list(map(int, runs.read().split()))

    def log(self):
        with open(self._log, errors="replace") as log:
            return log.read()

    def problems(self):
        """What has gone wrong so far, as a list."""
        found = [match[0] for match in LOGGED_ERROR.finditer(self.log())]
        if self._worker.poll() is not None:
            found.append(f"the worker has exited with {self._worker.returncode}")
        if self._producer.poll() not in ((None, 0) if self._ends.is_set() else (None,)):
            found.append(f"the producer has exited with {self._producer.returncode}")
        return found

    def stop_enqueuing(self):
        self._ends.set()

    def is_finished(self):
        return self._producer.poll() == 0 and len(self.runs()) >= self.enqueued

    def __str__(self):
        missing = sorted(set(range(self.enqueued)) - set(self.runs()))
        return f"{self.enqueued} jobs are enqueued; these have not run: {missing}"

    def kill(self):
        """Both processes, with their children."""
        self._ends.set()
        for process in (self._producer, self._worker):
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        self._feeder.join()
        self._producer.stdout.close()
