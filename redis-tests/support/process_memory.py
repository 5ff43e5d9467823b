"""The memory of a process, as the kernel reports it."""

import re
from pathlib import Path


def peak_bytes(pid):
    status = Path(f"/proc/{pid}/status").read_text(encoding="ascii")
    peak = re.search(r"VmHWM:\s*(\d+)", status)  # a process that is exiting has none
    return int(peak[1]) * 1024 if peak else 0


def anonymous_bytes(pid):
    status = Path(f"/proc/{pid}/status").read_text(encoding="ascii")
    return int(re.search(r"RssAnon:\s*(\d+)", status)[1]) * 1024


def send_queue_bytes(port):
    """What the kernel holds for the clients of a port, also after the server has closed them."""
    rows = Path("/proc/net/tcp").read_text(encoding="ascii").splitlines()[1:]
    # A socket may be listed twice if others open or close meanwhile.
    queues = {remote: int(queue.split(":")[0], 16)
              for _, local, remote, _, queue, *_ in map(str.split, rows)
              if local.endswith(f":{port:04X}")}
    return sum(queues.values())


def memory_limit_in(command):
    """The bytes of the last --memory-limit among the words, or 0."""
    limits = re.findall(r" --memory-limit[ =](\d+)(mb|gb|)\b", " ".join(map(str, command)))
    return int(limits[-1][0]) << {"": 0, "mb": 20, "gb": 30}[limits[-1][1]] if limits else 0


def reset_peak(pid):
    Path(f"/proc/{pid}/clear_refs").write_text("5", encoding="ascii")
