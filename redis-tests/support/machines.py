"""Nodes on real file systems, whose power can be cut.

A machine's data directory is an image on a loop device, mounted only in its process's own mount
namespace, so that no mount outlives the process. A power cut shuts the file system down without
flushing its journal, which loses the page cache, and the next start sees another boot id. What the
kernel has sent to the device stays: a drive's volatile cache is not modelled.
"""

import contextlib
import fcntl
import os
import signal
import struct
import subprocess
import tempfile
import typing
import uuid

from support.cluster import Cluster, Node
from support.harness import wait_until

FILE_SYSTEM = os.environ.get("POWER_CUT_FS", "ext4")  # or xfs
IMAGE_BYTES = 1 << 30
FS_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, struct.pack("I", 2)
FIFREEZE, FITHAW = 0xC0045877, 0xC0045878
BOOT = ["unshare", "--mount", "sh", "-ec", """
        mount -o loop "$1" "$2"
        mount --bind "$3" /proc/sys/kernel/random/boot_id
        shift 3
        exec "$@"
        """, "sh"]


class Volume(typing.NamedTuple):
    file_system: str = FILE_SYSTEM
    images: str | None = None  # a folder for the images, instead of each machine's own


def make_volume(folder, volume):
    """Returns the words that run a command with a new file system at `data` in the folder."""
    image, data, boot_id = (os.path.join(folder, name) for name in ("image", "data", "boot-id"))
    os.mkdir(data)
    if volume.images:
        os.symlink(os.path.join(volume.images, os.path.basename(folder)), image)
    with open(image, "wb") as file:
        file.truncate(IMAGE_BYTES)
    subprocess.run([f"mkfs.{volume.file_system}", "-q", image], check=True, capture_output=True)
    renew_boot_id(folder)
    return [*BOOT, image, data, boot_id]


def renew_boot_id(folder):
    with open(os.path.join(folder, "boot-id"), "w") as file:
        print(uuid.uuid4(), file=file)


def why_not(volume):
    """Returns why there can be no machines here, or None."""
    with tempfile.TemporaryDirectory(prefix="quoris-test-") as folder:
        try:
            subprocess.run([*make_volume(folder, volume), "true"], check=True, capture_output=True)
        except (OSError, subprocess.CalledProcessError) as error:
            return f"no loop devices here: {getattr(error, 'stderr', None) or error}"
    return None


class Machine(Node):
    def __init__(self, name, seeds, arguments, is_standalone, volume):
        super().__init__(name, seeds, arguments)
        self.is_standalone = is_standalone
        self.prefix = make_volume(self.folder, volume)

    def _command(self):
        if not self.is_standalone:
            return [*self.prefix, *super()._command()]
        return [*self.prefix, self.binary, "--data-dir", self.data, "--port", str(self.port),
                "--bind", self.host, *self.arguments]

    def power_on(self):
        """Returns when the volume is mounted."""
        image = os.path.join(self.folder, "image")
        wait_until(lambda: not subprocess.check_output(["losetup", "--associated", image]),
                   "the last mount has ended", 60)
        renew_boot_id(self.folder)
        self.begin()
        wait_until(lambda: not self.running or self._is_mounted(),
                   "the volume is mounted", 60)

    def shut_volume_down(self):
        with self._volume() as volume:
            fcntl.ioctl(volume, FS_IOC_SHUTDOWN, NO_LOG_FLUSH)

    @contextlib.contextmanager
    def frozen_volume(self):
        with self._volume() as volume:
            fcntl.ioctl(volume, FIFREEZE, 0)
            try:
                yield
            finally:
                fcntl.ioctl(volume, FITHAW, 0)

    @contextlib.contextmanager
    def _volume(self):
        volume = os.open(self._mount_point(), os.O_RDONLY)
        try:
            # An ioctl would also affect a file system that merely contains the directory.
            assert os.fstat(volume).st_dev != os.stat(self.folder).st_dev
            yield volume
        finally:
            os.close(volume)

    def _is_mounted(self):
        return os.stat(self._mount_point()).st_dev != os.stat(self.folder).st_dev

    def _mount_point(self):
        return f"/proc/{self.pid}/root{self.data}"


class Machines(Cluster):
    """A single machine is a standalone node."""

    def __init__(self, count, volume, *arguments):
        super().__init__(*arguments)
        for number in range(1, count + 1):
            seeds = [node.cluster_address for node in self.nodes[:1]]
            self.nodes.append(Machine(f"n{number}", seeds, arguments, count == 1, volume))

    @staticmethod
    def cut_power(machines):
        """At the same instant: no process sees that another one's disk has failed."""
        for machine in machines:
            machine.process.send_signal(signal.SIGSTOP)
        for machine in machines:
            machine.shut_volume_down()
        for machine in machines:
            machine.kill()
