"""Servers whose fsync takes a chosen time. slow_disk.c describes the model."""

import contextlib
import mmap
import pathlib
import subprocess
import tempfile

import load  # noqa: F401: sets the path
from replicated import PATIENCE_S, started
from support.cluster import Cluster, Node

INSTANT_MS = 0.001  # an fsync that costs nothing, unlike the real one
DELAY_NS, FSYNCS = range(2)  # the fields of struct control


class SlowDisk:
    """Applies to the servers that are started with `environment`."""

    def __init__(self, stack: contextlib.ExitStack, fsync_ms: float = INSTANT_MS):
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="quoris-disk-"))
        library, control = pathlib.Path(folder, "slow_disk.so"), pathlib.Path(folder, "control")
        source = pathlib.Path(__file__).with_suffix(".c")
        subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", library, source], check=True)
        control.write_bytes(bytes(mmap.PAGESIZE))
        with control.open("r+b") as file:
            self.fields = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")
        self.environment = {"LD_PRELOAD": str(library), "SLOW_DISK_FILE": str(control)}
        self.set_fsync_ms(fsync_ms)

    def set_fsync_ms(self, fsync_ms: float) -> None:
        """0 selects the real disk."""
        self.fields[DELAY_NS] = round(fsync_ms * 1e6)

    def fsyncs(self) -> int:
        """The total of all its servers so far."""
        return self.fields[FSYNCS]


class SlowCluster(Cluster):
    """Three started nodes on a SlowDisk, with default settings except for `arguments`."""

    def __init__(self, stack: contextlib.ExitStack, disk: SlowDisk, *arguments: str):
        super().__init__(*arguments)
        self.disk = disk
        stack.callback(self.remove)
        started(self, 3)
        self.wait_settled(PATIENCE_S)

    def add(self, *arguments: str, **options: object) -> Node:
        node = super().add(*arguments, **options)
        node.environment |= self.disk.environment
        return node
