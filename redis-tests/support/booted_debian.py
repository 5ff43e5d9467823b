"""A bare Debian that boots systemd in a container, so that units and package scripts really run.

Needs what bare_debian.py needs, and systemd-nspawn.
"""

import contextlib
import glob
import os
import pathlib
import shutil
import subprocess

from support import bare_debian
from support.bare_debian import APT, Machine, run
from support.harness import wait_until

BOOT_S = 60
# The hierarchies in which systemd tracks processes: the hybrid layout's, or else the unified one.
HIERARCHIES = glob.glob("/sys/fs/cgroup/systemd") + glob.glob("/sys/fs/cgroup/unified") \
    or ["/sys/fs/cgroup"]


def why_not():
    if not shutil.which("systemd-nspawn"):
        return "systemd-nspawn is not on the PATH: scripts/test --full installs it"
    return bare_debian.why_not()


class BootedMachine(Machine):
    """It has no way out of its network once it has booted, so `download` comes first."""

    def __init__(self):
        super().__init__()
        self.name = os.path.basename(self.folder).replace("_", "0")
        self.groups = [pathlib.Path(hierarchy, self.name) for hierarchy in HIERARCHIES]
        self.container = self.init_pid = None

    def download(self, package):
        """Fetches what the package needs, and returns its path in the machine."""
        inside = f"/var/tmp/{os.path.basename(package)}"
        shutil.copy(package, self.path(inside))
        self.run(*APT, "--download-only", "install", inside)
        return inside

    def boot(self, place):
        self.run(*APT, "install", "systemd")
        for group in self.groups:
            group.mkdir()
        join = "".join(f"echo $$ >{group}/cgroup.procs; " for group in self.groups)
        console = pathlib.Path(self.folder, "console")
        with open(console, "wb") as output:
            self.container = subprocess.Popen(
                ["sh", "-ec", join + 'exec "$@"', "sh", "systemd-nspawn", "--boot", "--keep-unit",
                 "--register=no", "--link-journal=no", "--console=read-only",
                 f"--machine={self.name}", f"--directory={self.root}",
                 f"--network-namespace-path=/run/netns/{place.namespace}"],
                stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        # Later targets wait for services, which may need other machines.
        wait_until(lambda: self.container.poll() is not None
                   or b"Basic System" in console.read_bytes(), "it boots", BOOT_S, 0.2)
        assert self.container.poll() is None, console.read_text()
        pid = self.container.pid
        [self.init_pid] = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()

    def command(self, *words):
        if not self.init_pid:
            return super().command(*words)
        return ["nsenter", "--all", f"--target={self.init_pid}", *words]

    def remove(self):
        if self.container:
            self.container.terminate()  # an orderly shutdown
            self.container.wait(2 * BOOT_S)
        for group in self.groups:
            with contextlib.suppress(AssertionError):  # it may not exist
                run("find", str(group), "-depth", "-type", "d", "-delete")
        super().remove()
