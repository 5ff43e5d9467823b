"""A bare Debian in a directory, into which a package is installed as on a machine of its own.

debootstrap makes it once, below build/; each `Machine` is a copy. What runs there sees its files
alone, has a /proc, and is in the network that it is given (namespaces.py). systemd doesn't run: a
`Service` is started by what the unit's file says, and is listened to as systemd would.
Needs root, debootstrap and a mirror of Debian for the first time.
"""

import fcntl
import os
import platform
import shutil
import signal
import socket
import subprocess
import tempfile

from support.harness import ROOT, STOP_DEADLINE_S, wait_until
from support.resp import Client

THIS_RELEASE = platform.freedesktop_os_release().get("VERSION_CODENAME")
MAKE_DEADLINE_S = 600
RUN_DEADLINE_S = 120
READY_DEADLINE_S = 30
APT = ["env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "-qq", "-y", "--no-install-recommends",
       "-o", "Dpkg::Options::=--force-unsafe-io", "-o", "Dpkg::Options::=--force-confold"]


def why_not():
    """The reason why there can be no bare Debian here, or None."""
    if os.geteuid() != 0:
        return "debootstrap and chroot need root"
    if not shutil.which("debootstrap"):
        return "debootstrap is not on the PATH: scripts/test --all installs it"
    return None


def run(*words, within_s=RUN_DEADLINE_S):
    """Its output; fails with all that it said."""
    done = subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace", timeout=within_s,
                          check=False)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(words)}: status {done.returncode}\n{done.stdout[-4000:]}")
    return done.stdout


def make_system(release):
    """Makes the system that machines are copies of, unless it is there, and returns its path."""
    system = os.path.join(ROOT, f"build/bare-{release}")
    with open(system + ".lock", "w", encoding="ascii") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        if os.path.exists(system):
            return system
        shutil.rmtree(system + ".new", ignore_errors=True)
        run("debootstrap", "--variant=minbase", release, system + ".new", within_s=MAKE_DEADLINE_S)
        run("chroot", system + ".new", "apt-get", "clean")
        os.rename(system + ".new", system)
    return system


class Machine:
    def __init__(self, release=THIS_RELEASE):
        self.system = make_system(release)
        self.folder = tempfile.mkdtemp(prefix="quoris-test-")
        self.root = os.path.join(self.folder, "root")
        run("cp", "-a", "--reflink=auto", self.system, self.root)

    def remove(self):
        shutil.rmtree(self.folder)

    def path(self, inside):
        return self.root + inside

    def command(self, *words):
        """The words as they run there; the process id stays the same."""
        script = 'mount -t proc proc "$0/proc" && exec chroot "$0" "$@"'
        return ["unshare", "--mount", "sh", "-c", script, self.root, *words]

    def run(self, *words):
        return run(*self.command(*words))

    def install(self, package):
        """As a user does: apt brings what the package needs. That is kept for other machines."""
        name = os.path.basename(package)
        shutil.copy(package, self.path("/tmp"))
        try:
            self.run(*APT, "install", f"/tmp/{name}")
        except AssertionError:  # the lists name libraries that the mirror has in a later version
            self.run(*APT, "update")
            self.run(*APT, "install", f"/tmp/{name}")
            shutil.rmtree(os.path.join(self.system, "var/lib/apt/lists"))
            run("cp", "-a", self.path("/var/lib/apt/lists"),
                os.path.join(self.system, "var/lib/apt"))
        run("cp", "-a", "--update", self.path("/var/cache/apt/archives"),
            os.path.join(self.system, "var/cache/apt"))


class Server:
    """A server there, as a user of that machine. `place`: the network it is in (namespaces.Port).
    Clients come by its unix socket, which its settings have to name."""

    def __init__(self, machine, place, unixsocket, password=None):
        self.machine, self.place, self.socket = machine, place, unixsocket
        self.password = password
        self.process = None

    def launch(self, words, environment, folder="/", user="quoris", group="quoris"):
        """Starts the words and waits for nothing."""
        with open(self.machine.path("/tmp/output"), "ab") as output:
            self.process = subprocess.Popen(
                [*self.place.command, *self.machine.command(
                    "env", "-i", "-C", folder, "PATH=/usr/bin:/bin",
                    *(f"{name}={value}" for name, value in environment.items()),
                    "setpriv", f"--reuid={user}", f"--regid={group}", "--init-groups",
                    "--bounding-set=-all", "--no-new-privs", *words)],
                stdin=subprocess.DEVNULL, stdout=output, stderr=output)

    def output(self):
        with open(self.machine.path("/tmp/output"), encoding="utf-8", errors="replace") as file:
            return file.read()[-4000:]

    def client(self):
        client = Client(self.machine.path(self.socket))
        if self.password:
            client.ask("AUTH", self.password)
        return client

    def ask_until(self, answer, *command):
        """Asks again until that is the answer: nodes of a cluster need a moment."""
        def answers():
            try:
                with self.client() as client:
                    return client.ask(*command).value == answer
            except OSError:
                return False

        try:
            wait_until(answers, f"{command}: {answer}", READY_DEADLINE_S)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.output()}") from None

    def stop(self):
        """The exit status, None if it never ran."""
        if self.process is None:
            return None
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
        try:
            return self.process.wait(STOP_DEADLINE_S)
        except subprocess.TimeoutExpired:
            self.process.kill()
            return self.process.wait()


class Service(Server):
    """What a unit of systemd's describes, started and listened to as systemd would."""

    def __init__(self, machine, place, unit, instance=""):
        self.settings = {}
        with open(machine.path(f"/lib/systemd/system/{unit}"), encoding="utf-8") as file:
            for line in file.read().replace("%i", instance).splitlines():
                name, found, value = line.partition("=")
                if found:
                    self.settings[name] = value
        self.manager = None
        super().__init__(machine, place, f"/run/{self.settings['RuntimeDirectory']}/socket")

    def start(self):
        """Returns when the server has said that it is ready."""
        user, group = self.settings["User"], self.settings["Group"]
        for kind, above in (("State", "/var/lib"), ("Logs", "/var/log"), ("Runtime", "/run")):
            self.machine.run("install", "-d", "-o", user, "-g", group, "-m",
                             self.settings.get(f"{kind}DirectoryMode", "0755"),
                             os.path.join(above, self.settings[f"{kind}Directory"]))
        path = tempfile.mktemp(dir=self.machine.path("/run"))
        self.manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.manager.bind(path)
        os.chmod(path, 0o666)
        self.manager.settimeout(READY_DEADLINE_S)
        self.launch(self.settings["ExecStart"].split(),
                    {"NOTIFY_SOCKET": path.removeprefix(self.machine.root),
                     "WATCHDOG_USEC": "120000000"}, self.settings["WorkingDirectory"], user, group)
        self._await(b"READY=1")

    def _await(self, news):
        try:
            while news not in self.manager.recv(1000).splitlines():
                pass
        except TimeoutError:
            raise AssertionError(f"it hasn't said {news}:\n{self.output()}") from None

    def stop(self):
        """The exit status. A stop is announced, too."""
        status = super().stop()
        if self.manager:
            with self.manager:
                self._await(b"STOPPING=1")
            self.manager = None
        return status
