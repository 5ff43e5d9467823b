"""The segments of a node's log, for tests that measure or damage them."""

import glob
import os


def segments(directory):
    """Their paths, the oldest first."""
    return sorted(glob.glob(os.path.join(directory, "log-*.qlog")))


def used_size(path):
    """The size of a file without its prewritten zeros, and any zeros that end its last frame."""
    with open(path, "rb") as file:
        return len(file.read().rstrip(b"\0"))
