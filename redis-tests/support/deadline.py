"""Deadlines that allow for a busy machine: time spent waiting for a CPU or a disk doesn't count."""

import os
import time

HARD_LIMIT_S = 60.0  # whatever the machine has taken


def threads_waited_s(pid):
    """How long a process's threads could have run but others had the processors."""
    total_ns = 0
    try:
        for task in os.listdir(f"/proc/{pid}/task"):
            with open(f"/proc/{pid}/task/{task}/schedstat", encoding="ascii") as file:
                total_ns += int(file.read().split()[1])
    except (OSError, IndexError):
        pass
    return total_ns / 1e9


def disk_waited_s():
    """How long anybody waited for a disk; 0 where the kernel doesn't count it."""
    try:
        with open("/proc/pressure/io", encoding="ascii") as file:
            return int(file.readline().split("total=")[1]) / 1e6
    except (OSError, IndexError):
        return 0.0


class Stolen:
    """What the machine takes from these processes and this one from now on."""

    def __init__(self, pids):
        self.before = {pid: threads_waited_s(pid) for pid in [*pids, os.getpid()]}
        self.disk = disk_waited_s()

    def so_far_s(self, pids):
        now = {pid: threads_waited_s(pid) for pid in [*pids, os.getpid()]}
        taken = sum(max(waited - self.before.get(pid, 0.0), 0.0) for pid, waited in now.items())
        return taken + disk_waited_s() - self.disk


class Deadline:
    """Passes `promised_s` from now, plus what the machine takes from the processes of `pids()`."""

    def __init__(self, promised_s, pids):
        self.promised_s, self.pids = promised_s, pids
        self.stolen, self.begin = Stolen(pids()), time.monotonic()
        self.took_s = self.taken_s = 0.0

    def has_passed(self):
        self.took_s = time.monotonic() - self.begin
        if self.took_s <= self.promised_s:
            return False
        self.taken_s = self.stolen.so_far_s(self.pids())
        return self.took_s - self.taken_s > self.promised_s or self.took_s > HARD_LIMIT_S

    def __str__(self):
        return f"not in {self.took_s:.2f} s, of which the machine took {self.taken_s:.2f} s"
